import { nodeSpec, RollgateError } from '../../../../core/index.js';
import type { ChangingNode, StorageFacet, WhichStorage } from '../../../../core/ports/storage.js';
import { type AdapterContext, type AdapterDependencies, callAdapter, settingsOf } from '../adapter.js';
import type { Describe } from '../describe.js';
import { launch, serviceUnknown } from '../launch.js';
import type { AdapterResponse, Arguments } from '../protocol.js';
import { compareStorages, entryPosition } from './compare.js';
import { inspectStorage } from './inspect.js';
import { formatStorages, isServing, type Storage, readStorages } from './storages.js';

/**
 * The adapter performs each step, and rollgate verifies the resulting state of the new engine:
 *
 * 1. `export` saves the data as of a log entry (state `partial`).
 * 2. `make` imports it into the new engine (`made`).
 * 3. `feed` catches up and starts writing to both engines (`fed`).
 * 4. `cutOver` activates the engine (`serving`), after which `drop` can delete the other one.
 */
export function createStorage(deps: AdapterDependencies, describe: Describe): StorageFacet {
  return {
    inspect: async (cluster, nodes, ctx) =>
      inspectStorage({ ...deps, cluster, ctx }, await describe(cluster, ctx), nodes),
    wire: async (cluster, node, ctx) => (await callAdapter({ ...deps, cluster, ctx }, node, 'wire', {})).wire,
    compare: (cluster, { node }, at, ctx) => compareStorages({ ...deps, cluster, ctx }, node, at?.offset),

    async another(cluster, node, ctx) {
      const { storage } = await describe(cluster, ctx);
      const serving = storage && (await readStorages({ ...deps, cluster, ctx }, node)).find(isServing);
      const engine = storage?.engines.find((name) => name !== serving?.engine);
      return engine === undefined ? undefined : { engine };
    },

    async look(cluster, target, ctx) {
      const all = await readStorages({ ...deps, cluster, ctx }, target.node);
      const serving = all.find(isServing);
      return {
        serves: serving ? oldOrNew(serving, target) : 'neither',
        name: serving?.engine ?? 'none',
        hasOther: all.length > 1,
        // The deletion of the old engine was interrupted, so a rollback is no longer possible.
        ...(serving &&
          oldOrNew(serving, target) === 'new' &&
          all.some((s) => s.state === 'partial') && { isOldPartial: true }),
      };
    },

    async export(cluster, target, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, target);
      const { engine } = target.to;
      // An export can be repeated until the import is complete.
      if (engine === undefined || (find('new')?.state ?? 'partial') !== 'partial')
        throw refusal(
          'data can be exported only for a target storage engine that the node does not have yet',
        );
      // The export must be listed as `partial`, or `drop` would never delete it.
      return entryPosition((await change('export', { engine }, 'partial')).at);
    },

    async make(cluster, target, at, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, target);
      const storage = find('new');
      if (!storage) throw refusal('no exported data is available to import into the new storage engine');
      // Any later state means that an earlier attempt completed the import.
      if (storage.state === 'partial')
        await change('import', { engine: storage.engine, at: at.offset }, 'made');
    },

    async feed(cluster, target, ctx) {
      const { all, refusal, change } = await openNode({ ...deps, cluster, ctx }, target);
      // After a cutover, the inactive engine is the old one. Keeping it up to date allows a rollback.
      const other = all.find((s) => !isServing(s));
      if (!other || other.state === 'partial')
        throw refusal('dual writes require a second storage engine with a complete copy of the data');
      if (other.state !== 'fed') await change('feed', { engine: other.engine }, 'fed');
    },

    async cutOver(cluster, target, use, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, target);
      const storage = find(use);
      if (storage?.state === 'serving') return;
      if (storage?.state !== 'fed')
        throw refusal(
          `the ${use} storage is not receiving writes, so switching to it could lose acknowledged data`,
        );
      const needed = (await describe(cluster, ctx)).storage?.cutover ?? 'stopped';
      const spec = nodeSpec(cluster, target.node);
      const status = await deps.host(spec).lifecycle.status(launch(cluster, target.node), ctx);
      if (status.kind === 'unknown') throw serviceUnknown(target.node, status.reason);
      // A stopped node is accepted even if the adapter wants it running, so that a node that fails to start
      // on the new engine can be rolled back.
      if (needed === 'stopped' && status.kind === 'running')
        throw refusal('the node is running but must be stopped for the cutover');
      await change('cutover', { engine: storage.engine }, 'serving');
    },

    async drop(cluster, target, which, ctx) {
      const { all, find, refusal, change } = await openNode({ ...deps, cluster, ctx }, target);
      const storage = find(which);
      if (!storage) return;
      if (isServing(storage) || !all.some(isServing))
        throw refusal(`${storage.engine} can be deleted only while another engine is active`);
      await change('drop', { engine: storage.engine }, 'gone');
    },
  };
}

const oldOrNew = ({ engine }: Storage, { to }: ChangingNode): WhichStorage =>
  engine === to.engine ? 'new' : 'old';

/**
 * Reads a node's storage engines and returns helpers for one step. `change` checks the fencing token, calls
 * the adapter and verifies the resulting state.
 * @throws SYSTEM_REFUSED if the old engine cannot be identified.
 */
async function openNode(adapter: AdapterContext, target: ChangingNode) {
  const { cluster, ctx } = adapter;
  const { node } = target;
  const all = await readStorages(adapter, node);
  const refusal = (reason: string, storages = all): RollgateError =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `cannot continue the storage change on ${node}: ${reason}; current engines: ${formatStorages(storages)}`,
      "Check the node's server log for the cause, then retry or roll back.",
    );
  if (all.filter((s) => oldOrNew(s, target) === 'old').length > 1)
    throw refusal('the original storage engine cannot be identified');

  async function change<V extends 'export' | 'import' | 'feed' | 'cutover' | 'drop'>(
    verb: V,
    args: Arguments[V],
    expected: Storage['state'] | 'gone',
  ): Promise<AdapterResponse<V>> {
    const spec = nodeSpec(cluster, node);
    await adapter.host(spec).lock.claim(ctx);
    const limits = { timeoutMs: settingsOf(cluster).storageWithin, killOnDeadline: true };
    const response = await callAdapter(adapter, node, verb, args, limits);
    const after = await readStorages(adapter, node);
    if ((after.find((s) => s.engine === args.engine)?.state ?? 'gone') === expected) return response;
    throw refusal(
      `expected ${args.engine} to be ${expected === 'gone' ? 'deleted' : `in state "${expected}"`} after "${verb}"`,
      after,
    );
  }

  return {
    all,
    refusal,
    change,
    find: (which: WhichStorage) => all.find((s) => oldOrNew(s, target) === which),
  };
}
