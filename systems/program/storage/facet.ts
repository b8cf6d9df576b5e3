import { nodeSpec, RollgateError } from '../../../core/index.js';
import type { ChangingNode, StorageFacet, WhichStorage } from '../../../core/ports/storage.js';
import { type AdapterContext, type AdapterDependencies, callAdapter, settingsOf } from '../adapter.js';
import type { Describe } from '../describe.js';
import { launch, serviceUnknown } from '../launch.js';
import type { Answer, Arguments } from '../protocol.js';
import { compareStorages, entry } from './compare.js';
import { inspect } from './inspect.js';
import { inWords, serves, type Storage, storagesOf } from './storages.js';

/** The adapter takes each step, and what has come of it is read from the states of the node's storages. */
export function createStorage(deps: AdapterDependencies, describe: Describe): StorageFacet {
  return {
    inspect: async (cluster, nodes, ctx) =>
      inspect({ ...deps, cluster, ctx }, await describe(cluster, ctx), nodes),
    wire: async (cluster, node, ctx) => (await callAdapter({ ...deps, cluster, ctx }, node, 'wire', {})).wire,
    compare: (cluster, { node }, at, ctx) => compareStorages({ ...deps, cluster, ctx }, node, at?.offset),

    async another(cluster, node, ctx) {
      const { storage } = await describe(cluster, ctx);
      const serving = storage && (await storagesOf({ ...deps, cluster, ctx }, node)).find(serves);
      const engine = storage?.engines.find((name) => name !== serving?.engine);
      return engine === undefined ? undefined : { engine };
    },

    async look(cluster, of, ctx) {
      const all = await storagesOf({ ...deps, cluster, ctx }, of.node);
      const serving = all.find(serves);
      return {
        serves: serving ? whichIs(serving, of) : 'neither',
        name: serving?.engine ?? 'none',
        hasOther: all.length > 1,
        // A removal that was cut off: there is no way back to what is left.
        ...(serving &&
          whichIs(serving, of) === 'new' &&
          all.some((s) => s.state === 'partial') && { isOldPartial: true }),
      };
    },

    async export(cluster, of, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, of);
      const { engine } = of.to;
      if (engine === undefined || (find('new')?.state ?? 'partial') !== 'partial')
        throw refusal(
          'data can be exported only for a target storage engine that the node does not have yet',
        );
      // An export that does not show would not be removed by `drop`.
      return entry((await change('export', { engine }, 'partial')).at);
    },

    async make(cluster, of, at, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, of);
      const storage = find('new');
      if (!storage) throw refusal('no exported data is available to import into the new storage engine');
      if (storage.state === 'partial')
        await change('import', { engine: storage.engine, at: at.offset }, 'made');
    },

    async feed(cluster, of, ctx) {
      const { all, refusal, change } = await openNode({ ...deps, cluster, ctx }, of);
      const other = all.find((s) => !serves(s));
      if (!other || other.state === 'partial')
        throw refusal('dual writes require a second storage engine with a complete copy of the data');
      if (other.state !== 'fed') await change('feed', { engine: other.engine }, 'fed');
    },

    async cutOver(cluster, of, use, ctx) {
      const { find, refusal, change } = await openNode({ ...deps, cluster, ctx }, of);
      const storage = find(use);
      if (storage?.state === 'serving') return;
      if (storage?.state !== 'fed')
        throw refusal(
          `the ${use} storage is not receiving writes, so switching to it could lose acknowledged data`,
        );
      const needed = (await describe(cluster, ctx)).storage?.cutover ?? 'stopped';
      const spec = nodeSpec(cluster, of.node);
      const status = await deps.host(spec).lifecycle.status(launch(cluster, of.node), ctx);
      if (status.kind === 'unknown') throw serviceUnknown(of.node, status.reason);
      // A node that does not come up on the new storage must find back: an adapter that needs it running is asked all the same.
      if (needed === 'stopped' && status.kind === 'running')
        throw refusal('the node is running but must be stopped for the cutover');
      await change('cutover', { engine: storage.engine }, 'serving');
    },

    async drop(cluster, of, which, ctx) {
      const { all, find, refusal, change } = await openNode({ ...deps, cluster, ctx }, of);
      const storage = find(which);
      if (!storage) return;
      if (serves(storage) || !all.some(serves))
        throw refusal(`${storage.engine} can be deleted only while another engine is active`);
      await change('drop', { engine: storage.engine }, 'gone');
    },
  };
}

const whichIs = ({ engine }: Storage, { to }: ChangingNode): WhichStorage =>
  engine === to.engine ? 'new' : 'old';

/** The storages of a node as they are now, for one effect. @throws SYSTEM_REFUSED when it is not known which is the old one */
async function openNode(adapter: AdapterContext, of: ChangingNode) {
  const { cluster, ctx } = adapter;
  const { node } = of;
  const all = await storagesOf(adapter, node);
  const refusal = (why: string, seen = all): RollgateError =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `cannot continue the storage change on ${node}: ${why}; current engines: ${inWords(seen)}`,
      "Check the node's server log for the cause, then retry or roll back.",
    );
  if (all.filter((s) => whichIs(s, of) === 'old').length > 1)
    throw refusal('the original storage engine cannot be identified');

  async function change<V extends 'export' | 'import' | 'feed' | 'cutover' | 'drop'>(
    verb: V,
    args: Arguments[V],
    leaves: Storage['state'] | 'gone',
  ): Promise<Answer<V>> {
    const spec = nodeSpec(cluster, node);
    await adapter.host(spec).lock.claim(ctx);
    const limits = { timeoutMs: settingsOf(cluster).storageWithin, endsAlone: true };
    const answer = await callAdapter(adapter, node, verb, args, limits);
    const after = await storagesOf(adapter, node);
    if ((after.find((s) => s.engine === args.engine)?.state ?? 'gone') === leaves) return answer;
    throw refusal(
      `expected ${args.engine} to be ${leaves === 'gone' ? 'deleted' : `in state "${leaves}"`} after "${verb}"`,
      after,
    );
  }

  return { all, refusal, change, find: (which: WhichStorage) => all.find((s) => whichIs(s, of) === which) };
}
