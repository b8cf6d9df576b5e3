import { type ClusterSpec, type EffectContext, type Obstacle, RollgateError } from '../../../core/index.js';
import type { ChangingNode, StorageProspect } from '../../../core/ports/storage.js';
import { type AdapterDependencies, askAdapter } from '../adapter.js';
import type { Description } from '../describe.js';
import type { Verb } from '../protocol.js';
import { inWords, storagesOf } from './storages.js';

/** A change of storage needs each of them (R-MIG 6). */
const steps = {
  storages: 'says which storages a node has',
  wire: 'says what a node tells its peers',
  export: 'exports the state of a node at one entry',
  import: 'makes the new storage of an export',
  digest: 'reads a storage, so that both are compared',
  feed: 'lets both storages get every write',
  cutover: 'lets a node serve from the other storage',
  drop: 'removes a storage',
} as const satisfies Partial<Record<Verb, string>>;

export async function inspect(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  description: Description,
  nodes: readonly ChangingNode[],
  ctx: EffectContext,
): Promise<StorageProspect> {
  const obstacles = [...lacking(description), ...notOffered(description, nodes)];
  if (obstacles.length === 0)
    obstacles.push(...(await Promise.all(nodes.map((of) => tryNode(deps, cluster, of, ctx)))).flat());
  return {
    ...{ obstacles, cures: [], stopsNode: description.storage?.cutover !== 'running' },
    notes: [
      'whether each node has room for its export and a second storage is not known: adapters do not say it',
    ],
  };
}

const unsupported = (message: string, remedy: string): Obstacle => ({
  code: 'STORAGE_UNSUPPORTED',
  message,
  remedy,
});

function lacking({ system, verbs, storage }: Description): Obstacle[] {
  const absent = Object.entries(steps).flatMap(([verb, does]) =>
    verbs.includes(verb) ? [] : `"${verb}", which ${does}`,
  );
  if (!storage) absent.push('"storage" in what it describes, which names its engines');
  if (absent.length === 0) return [];
  return [
    unsupported(
      `the adapter of ${system} lacks ${absent.join('; ')}`,
      'No step of a change of storage is left out. Add it (docs/reference/adapter.md), then restart the workers.',
    ),
  ];
}

function notOffered({ system, storage }: Description, nodes: readonly ChangingNode[]): Obstacle[] {
  if (!storage) return [];
  const remedy = `Name an engine and nothing else, one of: ${storage.engines.join(', ')}.`;
  for (const { to } of nodes) {
    if (to.engine === undefined || to.directory !== undefined || to.checksums !== undefined)
      return [
        unsupported(
          `a storage of ${system} is chosen by its engine: directory and checksums are up to the service`,
          remedy,
        ),
      ];
    if (!storage.engines.includes(to.engine))
      return [unsupported(`the adapter of ${system} offers no engine ${to.engine}`, remedy)];
  }
  return [];
}

/** An adapter may know more than the release that this node runs. */
async function tryNode(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  { node, to }: ChangingNode,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  try {
    const storages = await storagesOf(deps, cluster, node, ctx);
    await askAdapter(deps, cluster, node, 'wire', {}, ctx);
    if (storages.filter((s) => s.engine !== to.engine).length < 2) return [];
    const message = `${node} has ${inWords(storages)}: another change of its storage has not ended`;
    return [{ ...unsupported(message, 'Start that change again, and accept it or roll it back.'), node }];
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError)) throw error;
    return [{ code: 'NODE_STATE_UNKNOWN', node, message: error.message, remedy: error.remedy }];
  }
}
