import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeId, ScratchFacet } from '../../core/index.js';
import { RollgateError } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { encode, type EtcdClient, settingsOf } from './client.js';
import { requireNoAnswer } from './refusal.js';
import { after, endOf, ownerKey, range } from './keys.js';
import { askStatuses, byUsefulness } from './status.js';

/** By this value we know that the keys below the prefix are ours to use and to remove. */
const mark = 'rollgate scratch';
const page = 1000;

/** One call of the facet. */
interface Work {
  readonly client: EtcdClient;
  readonly cluster: ClusterSpec;
  readonly ctx: EffectContext;
}

export function createScratch(client: EtcdClient): ScratchFacet {
  return {
    async create(cluster, ctx) {
      const work = { client, cluster, ctx };
      await onAny(work, "create rollgate's temporary keys", async (node) => {
        if (!(await isOurs(work, node))) await put(work, node, ownerKey(cluster), mark);
      });
      let missing: readonly NodeId[] = [];
      const arrived = async (): Promise<boolean> => {
        missing = await without(work);
        return missing.length === 0;
      };
      if (await waitUntil(arrived, { timeoutMs: 30_000, pollMs: 50 }, ctx)) return;
      throw new RollgateError(
        'CANARY_MISSING',
        `key ${ownerKey(cluster)} was not replicated to ${missing.join(', ')}`,
        'Check the etcd server logs for replication problems, then retry.',
      );
    },

    async drop(cluster, ctx) {
      const work = { client, cluster, ctx };
      await onAny(work, "delete rollgate's temporary keys", async (node) => {
        if (await isOurs(work, node)) await removeAll(work, node);
      });
    },

    async prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx) {
      const work = { client, cluster, ctx };
      const key = `${settingsOf(cluster).scratchPrefix}canary/${token}`;
      const began = Date.now();
      const seenOn = new Set<NodeId>();
      let written = false;
      const look = async (node: NodeId): Promise<void> => {
        if (!seenOn.has(node) && (await shows(work, node, key, token))) seenOn.add(node);
      };
      await waitUntil(
        async () => {
          // A write without an answer may never have arrived, so it is repeated.
          written ||= await answered(work, from, 'write a canary key', async () => {
            await put(work, from, key, token);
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
  { ctx }: Work,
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
const shows = (work: Work, node: NodeId, key: string, value: string): Promise<boolean> =>
  answered(work, node, 'read a canary key', async () => {
    const options = { signal: work.ctx.signal };
    const { kvs } = await range(work.client, work.cluster, node, { key, serializable: true }, options);
    return kvs[0]?.value === value;
  });

/** Nodes that answer and do not show the mark; a node that is silent is not in sync anyway. */
async function without(work: Work): Promise<readonly NodeId[]> {
  const statuses = await askStatuses(work.client, work.cluster, work.ctx.signal);
  const voters = statuses.filter((s) => s.status?.learner === false).map((s) => s.node);
  const shown = await Promise.all(voters.map((node) => shows(work, node, ownerKey(work.cluster), mark)));
  return voters.filter((_, i) => shown[i] !== true);
}

/** Whether our mark is there. @throws SYSTEM_REFUSED when there are keys below the prefix that are not ours */
async function isOurs({ client, cluster, ctx }: Work, node: NodeId): Promise<boolean> {
  const { scratchPrefix } = settingsOf(cluster);
  const options = { signal: ctx.signal };
  const { kvs } = await range(client, cluster, node, { key: ownerKey(cluster) }, options);
  if (kvs[0]?.value === mark) return true;
  const within = { key: scratchPrefix, end: endOf(scratchPrefix), limit: 1, keysOnly: true };
  const [other] = (await range(client, cluster, node, within, options)).kvs;
  if (!other) return false;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `prefix ${scratchPrefix} contains keys that rollgate did not create, such as ${other.key}`,
    'Set spec.settings.scratchPrefix to an unused key prefix.',
  );
}

/** In pages, so that no request is large; the mark goes last, so that a removal that is cut off goes on. */
async function removeAll(work: Work, node: NodeId): Promise<void> {
  const { client, cluster, ctx } = work;
  const { scratchPrefix: key } = settingsOf(cluster);
  const owner = ownerKey(cluster);
  const remove = (from: string, end: string): Promise<unknown> => {
    const body = { key: encode(from), range_end: encode(end) };
    const options = { signal: ctx.signal, timeoutMs: 10_000 };
    return client.post(cluster, node, '/v3/kv/deleterange', body, z.looseObject({}), options);
  };
  for (;;) {
    const first = { key, end: owner, limit: page, keysOnly: true };
    const { kvs } = await range(client, cluster, node, first, { signal: ctx.signal });
    const last = kvs.at(-1)?.key;
    if (last === undefined) break;
    await remove(key, after(last));
    ctx.heartbeat();
  }
  await remove(owner, endOf(key));
}

const put = ({ client, cluster, ctx }: Work, node: NodeId, key: string, value: string): Promise<unknown> => {
  const body = { key: encode(key), value: encode(value) };
  return client.post(cluster, node, '/v3/kv/put', body, z.looseObject({}), { signal: ctx.signal });
};

/** Everything done here may be done twice, so that a node that gives no answer is followed by the next one. */
async function onAny(
  { client, cluster, ctx }: Work,
  doing: string,
  work: (node: NodeId) => Promise<void>,
): Promise<void> {
  let failure: RollgateError | undefined;
  for (const node of byUsefulness(await askStatuses(client, cluster, ctx.signal))) {
    try {
      await work(node);
      return;
    } catch (error) {
      failure = requireNoAnswer(error, node, doing, ctx.signal);
    }
  }
  throw failure ?? new RangeError('a cluster must have at least one node');
}
