import { type Obstacle, RollgateError } from '../../../../core/index.js';
import type { ChangingNode, StoragePreflight } from '../../../../core/ports/storage.js';
import { type AdapterContext, callAdapter } from '../adapter.js';
import type { Description } from '../describe.js';
import type { Verb } from '../protocol.js';
import { formatStorages, readStorages } from './storages.js';

/** See R-MIG 6 in test/RULES.md. */
const storageVerbs = {
  storages: "lists a node's storage engines",
  wire: "reports a node's identity and peer protocols",
  export: "exports a node's data as of a log entry",
  import: 'creates the new storage from an export',
  digest: "computes a digest of an engine's data",
  feed: 'starts writing to both engines',
  cutover: 'switches the active engine',
  drop: "deletes an engine's data",
} as const satisfies Partial<Record<Verb, string>>;

export async function inspectStorage(
  adapter: AdapterContext,
  description: Description,
  nodes: readonly ChangingNode[],
): Promise<StoragePreflight> {
  const obstacles = [...missingOperations(description), ...unsupportedTargets(description, nodes)];
  if (obstacles.length === 0)
    obstacles.push(...(await Promise.all(nodes.map((target) => checkNode(adapter, target)))).flat());
  return {
    obstacles,
    cures: [],
    minVersion: description.storage?.since?.[nodes[0]?.to.engine ?? ''],
    stopsNode: description.storage?.cutover !== 'running',
    notes: [
      'free disk space is not checked for custom services; each node needs space for an export and a second copy of its data',
    ],
  };
}

const unsupported = (message: string, remedy: string): Obstacle => ({
  code: 'STORAGE_UNSUPPORTED',
  message,
  remedy,
});

function missingOperations({ system, verbs, storage }: Description): Obstacle[] {
  const absent = Object.entries(storageVerbs).flatMap(([verb, purpose]) =>
    verbs.includes(verb) ? [] : `"${verb}" (${purpose})`,
  );
  if (!storage) absent.push('the "storage" field in "describe" (lists the available engines)');
  if (absent.length === 0) return [];
  return [
    unsupported(
      `cannot change storage because the ${system} adapter does not implement ${absent.join(', ')}`,
      'Implement all eight storage operations and the "storage" field (see docs/reference/adapter.md), then restart the workers.',
    ),
  ];
}

function unsupportedTargets({ system, storage }: Description, nodes: readonly ChangingNode[]): Obstacle[] {
  if (!storage) return [];
  const remedy = `Specify only a storage engine. Available engines: ${storage.engines.join(', ')}.`;
  for (const { to } of nodes) {
    if (to.engine === undefined || to.directory !== undefined || to.checksums !== undefined)
      return [
        unsupported(
          `a storage change for ${system} requires an engine name and does not support the "directory" and "checksums" options`,
          remedy,
        ),
      ];
    if (!storage.engines.includes(to.engine))
      return [
        unsupported(
          `the ${system} adapter does not support storage engine ${to.engine}`,
          `Choose one of ${storage.engines.join(', ')}. If a later version adds the engine, list it under storage.engines and storage.since in the adapter's "describe" response, then restart the workers.`,
        ),
      ];
  }
  return [];
}

/**
 * Calls the read-only storage operations on a node, whose version may support less than the adapter does.
 * Also detects an unfinished earlier change.
 */
async function checkNode(adapter: AdapterContext, { node, to }: ChangingNode): Promise<Obstacle[]> {
  try {
    const storages = await readStorages(adapter, node);
    await callAdapter(adapter, node, 'wire', {});
    // Besides the target engine, only the original may exist. A second one remains from a change to another
    // target.
    if (storages.filter((s) => s.engine !== to.engine).length < 2) return [];
    const message = `an earlier storage change on ${node} is unfinished; current engines: ${formatStorages(storages)}`;
    return [
      {
        ...unsupported(message, 'Start the earlier storage change again, then finalize it or roll it back.'),
        node,
      },
    ];
  } catch (error) {
    adapter.ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError)) throw error;
    return [{ code: 'NODE_STATE_UNKNOWN', node, message: error.message, remedy: error.remedy }];
  }
}
