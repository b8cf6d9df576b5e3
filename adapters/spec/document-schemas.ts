import { type Document, type LineCounter, type Node, isMap, isNode, isScalar, isSeq } from 'yaml';
import { z, type ZodType } from 'zod';
import { apiVersion, ClusterSpec, Labels, Name, NodeSpec } from '../../core/index.js';
import { type Kind, kinds } from '../../core/schemas.js';
import type { Plugins } from '../registry/plugins.js';
import { hostSettings, routingSettings, systemSettings } from '../registry/settings.js';
import { kindName, spellingsOf } from './former-spellings.js';
import type { SpecProblem } from './spec-error.js';
import { pairsOf, resolveAlias } from './yaml-keys.js';
import { documentKinds } from './document-kinds.js';

/*
 * The imported `…Spec` schemas describe the flattened result of parsing, so `name` and `labels` are moved
 * from them to `metadata`.
 */

/**
 * The schema of each document kind, including the settings of every built-in or plugin system, host kind and
 * router. Both validation and the JSON Schema for editors use these schemas.
 */
export type DocumentSchemas = ReturnType<typeof makeSchemas>;

const schemaCache = new WeakMap<Plugins, DocumentSchemas>();

export function documentSchemas(plugins: Plugins): DocumentSchemas {
  const schemas = schemaCache.get(plugins) ?? makeSchemas(plugins);
  schemaCache.set(plugins, schemas);
  return schemas;
}

function makeSchemas(plugins: Plugins) {
  const pluginHosts = { ...plugins.hosts, ...plugins.hostKinds };
  const builtInHosts = Object.values(hostSettings).filter(({ shape }) => !(shape.kind.value in pluginHosts));
  const host = z
    .discriminatedUnion('kind', oneOrMore([...builtInHosts, ...settingsOf(pluginHosts)]))
    .describe('How rollgate installs, starts and stops the software on this node.');

  const router = z.discriminatedUnion(
    'kind',
    oneOrMore([...Object.values(routingSettings), ...settingsOf(plugins.routers)]),
  );
  const routing = z
    .union([router, z.array(router).min(1)])
    .prefault({ kind: 'none' })
    .describe(
      'The connection pooler or load balancer that routes client traffic to the nodes. List multiple proxies in the order in which client connections pass through them. Default: `kind: none`.',
    );

  const clusterSchema = (system: string, settings: ZodType) =>
    ClusterSpec.omit({ name: true, labels: true }).extend({
      system: z.literal(system).describe('The database or service that the cluster runs.'),
      // `settings` can be omitted if the system has no required setting. `prefault` then applies the
      // defaults.
      settings: (settings.safeParse({}).success ? settings.prefault({}) : settings).describe(
        `Settings specific to \`system: ${system}\`.`,
      ),
      nodes: z.array(NodeSpec.extend({ host })).min(1).describe('All nodes in the cluster.'),
      routing,
    });

  const cluster = z.discriminatedUnion(
    'system',
    oneOrMore([
      ...Object.entries(systemSettings)
        .filter(([system]) => !(system in plugins.systems))
        .map(([system, settings]) => clusterSchema(system, settings)),
      ...Object.entries(plugins.systems).map(([system, { settings }]) => clusterSchema(system, settings)),
    ]),
  );

  const labels = Labels.optional().describe(
    'Labels that a release train uses to assign the cluster to a wave.',
  );

  return { Cluster: documentSchema('Cluster', cluster, { labels }), ...runSchemas };
}

const runSchemas = Object.fromEntries(
  Object.entries<z.ZodObject>(kinds)
    .filter(([kind]) => kind !== 'Cluster')
    .map(([kind, schema]) => [kind, documentSchema(kind as Kind, schema.omit({ name: true }))]),
) as Record<Exclude<Kind, 'Cluster'>, ReturnType<typeof documentSchema>>;

function documentSchema(kind: Kind, spec: ZodType, metadata: z.ZodRawShape = {}) {
  const { description } = documentKinds[kind];
  return z
    .strictObject({
      apiVersion: z.literal(apiVersion).describe('The version of the file format.'),
      kind: z.literal(kind).describe(description),
      metadata: z
        .strictObject({
          name: Name.describe(
            `The name of this document. It must be unique among ${kindName(kind)} documents.`,
          ),
          ...metadata,
        })
        .describe('Identifies this document in commands and in other documents.'),
      spec: spec.describe(description),
    })
    .describe(description);
}

/** The cast is safe, because the plugin loader requires a literal `kind`. */
const settingsOf = (
  parts: Readonly<Record<string, Pick<Plugins['hosts'][string], 'settings'>>>,
): KindSettings[] => Object.values(parts).map(({ settings }) => settings as KindSettings);
type KindSettings = (typeof routingSettings)['none'];

function oneOrMore<T>(all: readonly T[]): [T, ...T[]] {
  const [first, ...rest] = all;
  if (first === undefined) throw new RangeError('no system, host or routing adapters are registered');
  return [first, ...rest];
}

export type Path = readonly PropertyKey[];

/** One YAML or JSON document, with the syntax tree that locates its values in the file. */
export interface SourceDocument {
  readonly file: string;
  readonly value: unknown;
  readonly yaml: Document.Parsed;
  /** Undefined if the document was passed as a value instead of as text. */
  readonly lines: LineCounter | undefined;
}

export function formatPath(path: Path): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === 'number') return `${text}[${part}]`;
    const key = String(part);
    if (!/^[A-Za-z0-9_-]+$/.test(key)) return `${text}[${JSON.stringify(key)}]`;
    return text === '' ? key : `${text}.${key}`;
  }, '');
}

export function valueAt(value: unknown, path: Path): unknown {
  let current = value;
  for (const part of path) {
    if (typeof current !== 'object' || current === null) return undefined;
    current = Object.entries(current).find(([key]) => key === String(part))?.[1];
  }
  return current;
}

/** Returns a scalar as it appears in the file, such as `17.10`, which YAML parses as 17.1. */
export function sourceTextAt(document: SourceDocument, path: Path): string | undefined {
  const node = resolveAlias(document.yaml, locate(document, path, false).node);
  return isScalar(node) ? node.source : undefined;
}

/**
 * Creates a problem located at `path`, or at its nearest existing ancestor. With `onKey`, the location is the
 * last key of the path instead of its value.
 */
export function problemAt(
  document: SourceDocument,
  path: Path,
  problem: { message: string; remedy: string; onKey?: boolean; shownPath?: string },
): SpecProblem {
  const { offset, sourcePath } = locate(document, path, problem.onKey === true);
  return { ...problemAtOffset(document, offset, problem), path: problem.shownPath ?? formatPath(sourcePath) };
}

export function problemAtOffset(
  { file, lines }: Pick<SourceDocument, 'file' | 'lines'>,
  offset: number,
  { message, remedy }: Pick<SpecProblem, 'message' | 'remedy'>,
): SpecProblem {
  const { line, col } = lines?.linePos(offset) ?? { line: 0, col: 0 };
  return { file, line, column: col, path: '', code: 'SPEC_INVALID', message, remedy };
}

/** Returns the node and character offset of a path, and the path with its keys spelled as in the file. */
function locate(
  { yaml }: SourceDocument,
  path: Path,
  onKey: boolean,
): { readonly offset: number; readonly sourcePath: Path; readonly node: unknown } {
  const sourcePath = [...path];
  let node: unknown = yaml.contents;
  let offset = isNode(node) ? (node.range?.[0] ?? 0) : yaml.range[0];
  for (const [depth, part] of path.entries()) {
    node = resolveAlias(yaml, node);
    const pairs = pairsOf(yaml, node);
    // Paths use the internal name of a renamed key, but the file can use either name.
    const [pair] = [String(part), ...spellingsOf(path.slice(0, depth + 1))].flatMap((name) =>
      pairs.filter((p) => keyText(p.key) === name),
    );
    // `key` and `value` are character offsets. Each is undefined if that part is absent from the file.
    const key = isNode(pair?.key) ? pair.key.range?.[0] : undefined;
    sourcePath[depth] = pair ? keyText(pair.key) : part;
    node = isMap(node) ? pair?.value : isSeq(node) && typeof part === 'number' ? node.items[part] : undefined;
    const value = isNode(node) && !isEmpty(node) ? node.range?.[0] : undefined;
    const last = depth === path.length - 1;
    const next = last && onKey ? (key ?? value) : (value ?? key);
    if (next === undefined) break;
    // Report a missing entry at the key of its parent map, which is easier to find than the map's first
    // entry.
    offset = last ? next : (key ?? next);
  }
  return { offset, sourcePath, node };
}

const isEmpty = (node: Node): boolean => isScalar(node) && node.value === null && (node.source ?? '') === '';

const keyText = (key: unknown): string => (isScalar(key) ? String(key.value) : '');
