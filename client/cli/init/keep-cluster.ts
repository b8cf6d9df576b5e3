import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { parseDocument } from 'yaml';
import { isRecord } from '../../../core/api/shapes.js';
import type { ClusterSpec } from '../../../core/index.js';
import type { Questions } from '../../../adapters/discovery/setup/index.js';
import { checkCluster, parseSpecs } from '../../../adapters/spec/index.js';
import { saveClusterFile } from './files.js';

type Section = Readonly<Record<string, unknown>>;

export const sectionOf = (value: unknown): Section => (isRecord(value) ? value : {});
const listOf = (value: unknown): Section[] => [value ?? []].flat().map(sectionOf);

const nodesOf = (spec: Section) =>
  new Set(listOf(spec['nodes']).map(({ id, address, host }) => [id, address, sectionOf(host)['machine']]));

const isSameRouter = (a: Section, b: Section): boolean =>
  ['kind', 'machine', 'port'].every((key) => isDeepStrictEqual(a[key], b[key]));

/**
 * Keeps the source's cluster file when `init` is repeated with `--target-hosts`, so that the operator's edits
 * survive. Only the routing keys that a cutover needs are changed.
 * @returns `undefined` if the file is missing, or does not describe the discovered nodes and proxies.
 */
export async function keepCluster(
  questions: Questions,
  file: string,
  { name, spec: discovered }: { readonly name: string; readonly spec: Section },
): Promise<ClusterSpec | undefined> {
  if (!existsSync(file)) return undefined;
  const original = await readFile(file, 'utf8');
  const document = parseDocument(original);
  if (document.errors.length > 0 || document.getIn(['metadata', 'name']) !== name) return undefined;
  const spec = sectionOf(sectionOf(document.toJS())['spec']);
  if (!isDeepStrictEqual(nodesOf(spec), nodesOf(discovered))) return undefined;
  const routers = listOf(spec['routing']);
  let isChanged = false;
  for (const wanted of listOf(discovered['routing'])) {
    const index = routers.findIndex((router) => isSameRouter(router, wanted));
    const current = routers[index];
    if (!current) return undefined;
    const path = ['spec', 'routing', ...(Array.isArray(spec['routing']) ? [index] : [])];
    if (wanted['config'] !== undefined && current['config'] === undefined) {
      document.setIn([...path, 'config'], wanted['config']);
      isChanged = true;
    }
    // A cluster's only PgBouncer must follow the cutover.
    const isOnlyPooler = routers.filter(({ kind }) => kind === 'pgbouncer').length === 1;
    if (
      wanted['beside'] === undefined &&
      current['beside'] !== undefined &&
      (isOnlyPooler || nodesOf(spec).size === 1)
    )
      isChanged = document.deleteIn([...path, 'beside']);
  }
  const text = isChanged ? document.toString({ lineWidth: 0 }) : original;
  const cluster = checkCluster(parseSpecs([{ file, text }]), 'Correct the file, or pass --overwrite.');
  if (isChanged) await saveClusterFile(questions, file, text, true);
  questions.tell(
    `Keeping the settings in ${file}${isChanged ? ', with its routing adapted to the cutover' : ''}.`,
  );
  return cluster;
}
