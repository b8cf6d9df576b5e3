import { readFile, stat } from 'node:fs/promises';
import type { ZodType } from 'zod';
import { RollgateError } from '../../core/index.js';
import { apiVersion, type ClusterSpec, type Kind, kinds } from '../../core/spec.js';
import { loadPlugins, noPlugins, type Plugins } from '../../worker/plugins.js';
import { documentKinds, type Specs } from './document-kinds.js';
import type { SourceDocument } from './document-schemas.js';
import { documentSchemas, keysThatAreNoText, problemAt, valueAt } from './document-schemas.js';
import { nearestWord, problemsOfIssue, showValue } from './problems.js';
import { readDocuments, type Source } from './read-documents.js';
import { SpecError, type SpecProblem } from './spec-error.js';

/**
 * Read and check documents. All problems of all sources are found at once.
 * @param plugins by `loadPlugins`, for clusters of systems, hosts and routers from outside
 * @throws SpecError with SPEC_INVALID
 */
export function parseSpecs(sources: readonly Source[], plugins: Plugins = noPlugins): Specs {
  const { specs, problems } = collectSpecs(sources, plugins);
  if (problems.length > 0) throw new SpecError(problems);
  return specs;
}

/** As {@link parseSpecs}, with the problems beside what could be read. */
function collectSpecs(
  sources: readonly Source[],
  plugins: Plugins,
): { specs: Specs; problems: SpecProblem[] } {
  const schemas = documentSchemas(plugins);
  const specs: Specs = {
    clusters: new Map(),
    upgrades: new Map(),
    switches: new Map(),
    growths: new Map(),
    storageChanges: new Map(),
    formations: new Map(),
    migrations: new Map(),
    pipelines: new Map(),
  };
  const problems: SpecProblem[] = [];
  const named = new Map<string, SpecProblem>();
  const runs: {
    document: SourceDocument;
    cluster: string;
    /** Where it is named. */
    key: string;
    fit: (cluster: ClusterSpec) => SpecProblem[];
  }[] = [];
  let complete = true;
  for (const source of sources) {
    const read = readDocuments(source);
    problems.push(...read.problems);
    if (read.problems.length > 0) complete = false;
    for (const document of read.documents) {
      const kind = kindOf(document);
      if (typeof kind !== 'string') {
        problems.push(...kind);
        complete = false;
        continue;
      }
      const wrong = [
        ...keysThatAreNoText(document),
        ...duplicateOf(document, kind, named),
        ...check(document, schemas[kind]),
      ];
      if (wrong.length === 0) {
        const value = { name: valueAt(document.value, ['metadata', 'name']), ...specOf(document) };
        const { schema, kept, clusters, check: more, fit } = documentKinds[kind];
        const parsed = schema.parse(value);
        wrong.push(...(more?.(document, parsed) ?? []));
        for (const key of clusters) {
          const fits = (cluster: ClusterSpec) => fit?.(document, parsed, cluster, specs) ?? [];
          runs.push({ document, cluster: parsed[key], key, fit: fits });
        }
        (specs[kept] as Map<string, unknown>).set(parsed.name, parsed);
      }
      problems.push(...wrong);
    }
  }
  // A document that could not be read may be the very cluster: then nothing is said about its absence.
  if (complete) problems.push(...runs.flatMap((r) => missingCluster(r, [...named.keys()])));
  problems.push(
    ...runs.flatMap((run) => {
      const cluster = specs.clusters.get(run.cluster);
      return cluster ? run.fit(cluster) : [];
    }),
  );
  return { specs, problems };
}

const specOf = (document: SourceDocument): object => {
  const spec = valueAt(document.value, ['spec']);
  return typeof spec === 'object' && spec !== null ? spec : {};
};

const isKind = (kind: string): kind is Kind => Object.hasOwn(kinds, kind);

/** The kind of a document, or what keeps it from having one. */
function kindOf(document: SourceDocument): Kind | SpecProblem[] {
  const { value } = document;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    const message = `found ${Array.isArray(value) ? 'a list' : 'a single value'}; needs a document with apiVersion, kind, metadata and spec`;
    return [
      problemAt(document, [], { message, remedy: `begin the document with "apiVersion: ${apiVersion}"` }),
    ];
  }
  const version = valueAt(value, ['apiVersion']);
  if (version !== apiVersion) {
    const message =
      version === undefined
        ? '"apiVersion" is missing'
        : `found ${showValue(version, ['apiVersion'])}; needs "${apiVersion}"`;
    return [problemAt(document, ['apiVersion'], { message, remedy: `write apiVersion: ${apiVersion}` })];
  }
  const kind = valueAt(value, ['kind']);
  const known = Object.keys(kinds);
  if (typeof kind === 'string' && isKind(kind)) return kind;
  const near = typeof kind === 'string' ? nearestWord(kind, known) : undefined;
  return [
    problemAt(document, ['kind'], {
      message: `${kind === undefined ? '"kind" is missing' : `found ${showValue(kind, ['kind'])}`}; needs one of ${known.join(', ')}`,
      remedy: near === undefined ? `write kind: ${known.join(' or kind: ')}` : `did you mean "${near}"?`,
    }),
  ];
}

function check(document: SourceDocument, schema: ZodType): SpecProblem[] {
  const parsed = schema.safeParse(document.value);
  return parsed.success
    ? []
    : parsed.error.issues.flatMap((issue) => problemsOfIssue(document, schema, issue));
}

function duplicateOf(document: SourceDocument, kind: Kind, named: Map<string, SpecProblem>): SpecProblem[] {
  const name = valueAt(document.value, ['metadata', 'name']);
  if (typeof name !== 'string') return [];
  const key = `${kind} ${name}`;
  const here = problemAt(document, ['metadata', 'name'], { message: '', remedy: '' });
  const first = named.get(key);
  if (!first) {
    named.set(key, here);
    return [];
  }
  return [
    {
      ...here,
      message: `${key} is there already, in ${first.file}:${first.line}`,
      remedy: 'keep one of the two, or give one another name',
    },
  ];
}

function missingCluster(
  { document, cluster, key }: { document: SourceDocument; cluster: string; key: string },
  named: readonly string[],
): SpecProblem[] {
  const clusters = named.flatMap((n) => (n.startsWith('Cluster ') ? [n.slice('Cluster '.length)] : []));
  if (clusters.includes(cluster)) return [];
  const near = nearestWord(cluster, clusters);
  return [
    problemAt(document, ['spec', key], {
      message: `there is no Cluster "${cluster}" in the files given; there is ${clusters.join(', ') || 'none'}`,
      remedy: `${near === undefined ? '' : `did you mean "${near}"? If not, `}give the file of the cluster as well`,
    }),
  ];
}

/**
 * Read and check files of YAML or JSON documents.
 * @param modules plugins, for clusters of systems, hosts and routers from outside; as for {@link loadPlugins}
 * @throws SpecError with SPEC_UNREADABLE or SPEC_INVALID; USAGE when no file is named; PLUGIN_REFUSED
 */
export async function loadSpecs(files: readonly string[], modules: readonly string[] = []): Promise<Specs> {
  if (files.length === 0) {
    throw new RollgateError(
      'USAGE',
      'no file was named',
      'name the files with the cluster and what is to be run on it',
    );
  }
  const plugins = await loadPlugins(modules);
  const unreadable: SpecProblem[] = [];
  const sources: Source[] = [];
  for (const file of new Set(files)) {
    try {
      const { size } = await stat(file);
      if (size > mostBytes) unreadable.push({ ...whole(file), ...tooLarge(size) });
      else sources.push({ file, text: await readFile(file, 'utf8') });
    } catch (error) {
      unreadable.push({ ...whole(file), ...reasonOf(error) });
    }
  }
  if (unreadable.length === 0) return parseSpecs(sources, plugins);
  // What is wrong in the other files is reported as well, but not what the missing file may hold.
  const { problems } = collectSpecs(sources, plugins);
  throw new SpecError([...unreadable, ...problems.filter((p) => p.path !== 'spec.cluster')]);
}

const whole = (file: string) => ({ file, line: 0, column: 0, path: '', code: 'SPEC_UNREADABLE' }) as const;

/** Far above what a cluster needs; a parser would take minutes for a dump that was named by mistake. */
const mostBytes = 1024 ** 2;

const tooLarge = (size: number): { message: string; remedy: string } => ({
  message: `the file has ${(size / 1024 ** 2).toFixed(1)} MiB; one with a cluster or a run has at most 1`,
  remedy: 'check the path',
});

function reasonOf(error: unknown): { message: string; remedy: string } {
  const code = error instanceof Error && 'code' in error ? String(error.code) : 'unknown error';
  switch (code) {
    case 'ENOENT':
      return {
        message: 'there is no such file',
        remedy: 'check the path; it is relative to the current directory',
      };
    case 'EISDIR':
      return { message: 'this is a directory', remedy: 'name the files in it' };
    case 'EACCES':
    case 'EPERM':
      return { message: 'this user may not read the file', remedy: 'give the user the right to read it' };
    default:
      return {
        message: `the file cannot be read (${code})`,
        remedy: 'make the file readable, then try again',
      };
  }
}
