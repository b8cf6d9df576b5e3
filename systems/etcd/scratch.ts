import { z } from 'zod';
import type { NodeId, ScratchFacet } from '../../core/index.js';
import { RollgateError } from '../../core/index.js';
import { poll, waitUntil } from '../../util/poll.js';
import { encode, type EtcdClient, settingsOf } from './client.js';
import { type EtcdContext, post } from './context.js';
import { requireNoAnswer } from './refusal.js';
import { after, endOf, ownerKey, range } from './keys.js';
import { askStatuses, byUsefulness } from './status.js';

/** By this value we know that the keys below the prefix are ours to use and to remove. */
const mark = 'rollgate scratch';
const page = 1000;

export function createScratch(client: EtcdClient): ScratchFacet {
  return {
    async create(cluster, ctx) {
      const etcd = { client, cluster, ctx };
      await onAny(etcd, "create rollgate's temporary keys", async (node) => {
        if (!(await isOurs(etcd, node))) await put(etcd, node, ownerKey(cluster), mark);
      });
      const isEmpty = (nodes: readonly NodeId[]): boolean => nodes.length === 0;
      const missing = await poll(() => without(etcd), isEmpty, { timeoutMs: 30_000, pollMs: 50 }, ctx);
      if (isEmpty(missing)) return;
      throw new RollgateError(
        'CANARY_MISSING',
        `key ${ownerKey(cluster)} was not replicated to ${missing.join(', ')}`,
        'Check the etcd server logs for replication problems, then retry.',
      );
    },

    async drop(cluster, ctx) {
      const etcd = { client, cluster, ctx };
      await onAny(etcd, "delete rollgate's temporary keys", async (node) => {
        if (await isOurs(etcd, node)) await removeAll(etcd, node);
      });
    },

    async prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx) {
      const etcd = { client, cluster, ctx };
      const key = `${settingsOf(cluster).scratchPrefix}canary/${token}`;
      const began = Date.now();
      const seenOn = new Set<NodeId>();
      let written = false;
      const look = async (node: NodeId): Promise<void> => {
        if (!seenOn.has(node) && (await shows(etcd, node, key, token))) seenOn.add(node);
      };
      await waitUntil(
        async () => {
          // A write without an answer may never have arrived, so it is repeated.
          written ||= await answered(etcd, from, 'write a canary key', async () => {
            await put(etcd, from, key, token);
            return true;
          });
          await Promise.all(on.map(look));
          return seenOn.size === on.length;
        },
        { timeoutMs, pollMs },
        ctx,
      );
      return { seenOn: on.filter((node) => seenOn.has(node)), ms: Date.now() - began };
    },
  };
}

/** What `ask` finds; false also when the node does not answer. @throws SYSTEM_REFUSED when it refuses */
async function answered(
  { ctx }: EtcdContext,
  node: NodeId,
  doing: string,
  ask: () => Promise<boolean>,
): Promise<boolean> {
  try {
    return await ask();
  } catch (error) {
    requireNoAnswer(error, node, doing, ctx.signal);
    return false;
  }
}

/** Whether the node's own copy has the value, not whether a quorum knows it: `serializable`. */
const shows = (etcd: EtcdContext, node: NodeId, key: string, value: string): Promise<boolean> =>
  answered(etcd, node, 'read a canary key', async () => {
    const { kvs } = await range(etcd, node, { key, serializable: true });
    return kvs[0]?.value === value;
  });

/** Nodes that answer and do not show the mark; a node that is silent is not in sync anyway. */
async function without(etcd: EtcdContext): Promise<readonly NodeId[]> {
  const statuses = await askStatuses(etcd);
  const voters = statuses.filter((s) => s.status?.learner === false).map((s) => s.node);
  const shown = await Promise.all(voters.map((node) => shows(etcd, node, ownerKey(etcd.cluster), mark)));
  return voters.filter((_, i) => shown[i] !== true);
}

/** Whether our mark is there. @throws SYSTEM_REFUSED when there are keys below the prefix that are not ours */
async function isOurs(etcd: EtcdContext, node: NodeId): Promise<boolean> {
  const { scratchPrefix } = settingsOf(etcd.cluster);
  const { kvs } = await range(etcd, node, { key: ownerKey(etcd.cluster) });
  if (kvs[0]?.value === mark) return true;
  const within = { key: scratchPrefix, end: endOf(scratchPrefix), limit: 1, keysOnly: true };
  const [other] = (await range(etcd, node, within)).kvs;
  if (!other) return false;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `prefix ${scratchPrefix} contains keys that rollgate did not create, such as ${other.key}`,
    'Set spec.settings.scratchPrefix to an unused key prefix.',
  );
}

/** In pages, so that no request is large; the mark goes last, so that a removal that is cut off goes on. */
async function removeAll(etcd: EtcdContext, node: NodeId): Promise<void> {
  const { scratchPrefix: key } = settingsOf(etcd.cluster);
  const owner = ownerKey(etcd.cluster);
  const remove = (from: string, end: string): Promise<unknown> => {
    const body = { key: encode(from), range_end: encode(end) };
    return post(etcd, node, '/v3/kv/deleterange', body, z.looseObject({}), { timeoutMs: 10_000 });
  };
  for (;;) {
    const first = { key, end: owner, limit: page, keysOnly: true };
    const { kvs } = await range(etcd, node, first);
    const last = kvs.at(-1)?.key;
    if (last === undefined) break;
    await remove(key, after(last));
    etcd.ctx.heartbeat();
  }
  await remove(owner, endOf(key));
}

const put = (etcd: EtcdContext, node: NodeId, key: string, value: string): Promise<unknown> => {
  const body = { key: encode(key), value: encode(value) };
  return post(etcd, node, '/v3/kv/put', body, z.looseObject({}));
};

/** Everything done here may be done twice, so that a node that gives no answer is followed by the next one. */
async function onAny(etcd: EtcdContext, doing: string, work: (node: NodeId) => Promise<void>): Promise<void> {
  let failure: RollgateError | undefined;
  for (const node of byUsefulness(await askStatuses(etcd))) {
    try {
      await work(node);
      return;
    } catch (error) {
      failure = requireNoAnswer(error, node, doing, etcd.ctx.signal);
    }
  }
  throw failure ?? new RangeError('a cluster must have at least one node');
}
