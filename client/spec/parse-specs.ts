import type { ZodType } from 'zod';
import { apiVersion, type ClusterSpec, type Kind, kinds, RollgateError } from '../../core/index.js';
import { loadPlugins, noPlugins, type Plugins } from '../../registry/plugins.js';
import type { Mistake } from './cross-checks.js';
import { type AnyDocument, documentKinds, type Specs } from './document-kinds.js';
import type { SourceDocument } from './document-schemas.js';
import { documentSchemas, keysThatAreNoText, problemAt, valueAt } from './document-schemas.js';
import { kindName } from './former-spellings.js';
import { nearestWord, problemsOfIssue, showValue } from './problems.js';
import { readDocuments, type Source } from './read-documents.js';
import { readFiles } from './read-files.js';
import { SpecError, type SpecProblem } from './spec-error.js';

/**
 * Parses and validates YAML or JSON documents from strings.
 *
 * @example
 * ```ts
 * const specs = parseSpecs([{ file: 'inventory', text: yamlText }]);
 * ```
 *
 * @param sources - The texts to parse. Each `file` value is used only in error messages.
 * @param plugins - The result of {@link loadPlugins}, if the clusters use plugins.
 * @throws A {@link SpecError} that lists the problems found in all sources.
 */
export function parseSpecs(sources: readonly Source[], plugins: Plugins = noPlugins): Specs {
  const { specs, problems } = collectSpecs(sources, plugins);
  if (problems.length > 0) throw new SpecError(problems);
  return specs;
}

/**
 * As {@link parseSpecs}, with the problems beside what could be read.
 * @param isAll false: some file could not be read
 */
function collectSpecs(
  sources: readonly Source[],
  plugins: Plugins,
  isAll = true,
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
    trains: new Map(),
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
  const fleets: (() => SpecProblem[])[] = [];
  let complete = isAll;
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
        const value = { ...partOf(document, 'metadata'), ...partOf(document, 'spec') };
        const { kept, clusters, check: more, fit, fitAll } = documentKinds[kind];
        const parsed = kinds[kind].parse(value) as AnyDocument;
        const locate = (mistakes: Iterable<Mistake> = []): SpecProblem[] =>
          [...mistakes].map((mistake) => problemAt(document, ['spec', ...mistake.path], mistake));
        wrong.push(...locate(more?.(parsed)));
        for (const key of clusters) {
          const fits = (cluster: ClusterSpec) => locate(fit?.(parsed, cluster, specs));
          runs.push({ document, cluster: parsed[key], key, fit: fits });
        }
        if (fitAll) fleets.push(() => locate(fitAll(parsed, [...specs.clusters.values()])));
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
  const written = [...named.keys()].filter((key) => key.startsWith('Cluster '));
  if (complete && written.length === specs.clusters.size) problems.push(...fleets.flatMap((fit) => fit()));
  return { specs, problems };
}

const partOf = (document: SourceDocument, key: 'metadata' | 'spec'): object => {
  const part = valueAt(document.value, [key]);
  return typeof part === 'object' && part !== null ? part : {};
};

const isKind = (kind: string): kind is Kind => Object.hasOwn(kinds, kind);

/** The kind of a document, or what keeps it from having one. */
function kindOf(document: SourceDocument): Kind | SpecProblem[] {
  const { value } = document;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    const message = `found ${Array.isArray(value) ? 'a list' : 'a single value'}, but expected a document with apiVersion, kind, metadata and spec`;
    return [
      problemAt(document, [], { message, remedy: `Start the document with "apiVersion: ${apiVersion}".` }),
    ];
  }
  const version = valueAt(value, ['apiVersion']);
  if (version !== apiVersion) {
    const message =
      version === undefined
        ? '"apiVersion" is missing'
        : `found ${showValue(version, ['apiVersion'])}, but expected "${apiVersion}"`;
    return [problemAt(document, ['apiVersion'], { message, remedy: `Set "apiVersion: ${apiVersion}".` })];
  }
  const kind = valueAt(value, ['kind']);
  const known = Object.keys(kinds).map(kindName);
  if (typeof kind === 'string' && isKind(kind)) return kind;
  const near = typeof kind === 'string' ? nearestWord(kind, [...known, ...Object.keys(kinds)]) : undefined;
  return [
    problemAt(document, ['kind'], {
      message: `${kind === undefined ? '"kind" is missing;' : `found ${showValue(kind, ['kind'])}, but`} expected one of ${known.join(', ')}`,
      remedy:
        near === undefined
          ? 'Set "kind" to one of the supported document kinds.'
          : `Did you mean "${kindName(near)}"?`,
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
      message: `${kindName(kind)} "${name}" is already defined at ${first.file}:${first.line}`,
      remedy: 'Remove or rename one of the two documents.',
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
      message: `the input files do not define Cluster "${cluster}" (available: ${clusters.join(', ') || 'none'})`,
      remedy: `${near === undefined ? 'Also' : `Did you mean "${near}"? If not, also`} pass the file that defines the cluster.`,
    }),
  ];
}

/**
 * Reads and validates YAML or JSON configuration files.
 *
 * @example
 * ```ts
 * const specs = await loadSpecs(['clusters', 'upgrade.yaml']);
 * const cluster = specs.clusters.get('orders');
 * ```
 *
 * @param files - The paths to read. Directories are searched recursively for `.yaml`, `.yml` and `.json`
 * files.
 * @param modules - The plugin modules that the clusters use. See {@link loadPlugins}.
 * @throws A {@link SpecError} if a file is unreadable or invalid.
 * @throws A {@link RollgateError} with code `USAGE` if `files` is empty, or `PLUGIN_REFUSED` if a plugin is
 * invalid.
 */
export async function loadSpecs(files: readonly string[], modules: readonly string[] = []): Promise<Specs> {
  if (files.length === 0) {
    throw new RollgateError(
      'USAGE',
      'no input files were specified',
      'Pass the files that define the cluster and the operation to run.',
    );
  }
  const plugins = await loadPlugins(modules);
  const { sources, unreadable } = await readFiles(files);
  if (unreadable.length === 0) return parseSpecs(sources, plugins);
  // What is wrong in the other files is reported as well, but not what the missing file may hold.
  throw new SpecError([...unreadable, ...collectSpecs(sources, plugins, false).problems]);
}
