import { z } from 'zod';
import type { NodeId, ScratchFacet } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { poll, waitUntil } from '../../util/poll.js';
import { toBase64, type EtcdClient, settingsOf } from './client.js';
import { type EtcdContext, post } from './context.js';
import { throwUnlessUnreachable } from './errors.js';
import { keyAfter, prefixEnd, ownerKey, readRange } from './keys.js';
import { readStatuses, preferredNodes } from './status.js';

/**
 * The value of the owner key. It marks the keys under the prefix as safe for rollgate to write and delete.
 */
const marker = 'rollgate scratch';
const pageSize = 1000;

export function createScratch(client: EtcdClient): ScratchFacet {
  return {
    async create(cluster, ctx) {
      const etcd = { client, cluster, ctx };
      await onAnyNode(etcd, "create rollgate's temporary keys", async (node) => {
        if (!(await ownsPrefix(etcd, node))) await put(etcd, node, ownerKey(cluster), marker);
      });
      const isEmpty = (nodes: readonly NodeId[]): boolean => nodes.length === 0;
      const limits = { timeoutMs: 30_000, pollMs: 50 };
      const missing = await poll(() => votersWithoutMarker(etcd), isEmpty, limits, ctx);
      if (isEmpty(missing)) return;
      throw new RollgateError(
        'CANARY_MISSING',
        `key ${ownerKey(cluster)} was not replicated to ${missing.join(', ')}`,
        'Check the etcd server logs for replication problems, then retry.',
      );
    },

    async drop(cluster, ctx) {
      const etcd = { client, cluster, ctx };
      await onAnyNode(etcd, "delete rollgate's temporary keys", async (node) => {
        if (await ownsPrefix(etcd, node)) await removeAll(etcd, node);
      });
    },

    async prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx) {
      const etcd = { client, cluster, ctx };
      const key = `${settingsOf(cluster).scratchPrefix}canary/${token}`;
      const startedAt = Date.now();
      const until = (condition: () => Promise<boolean>): Promise<boolean> =>
        waitUntil(condition, { timeoutMs: startedAt + timeoutMs - Date.now(), pollMs }, ctx);
      // A write without a response may not have arrived, so repeat it until it is acknowledged.
      await until(() =>
        falseIfUnreachable(etcd, from, 'write a canary key', async () => {
          await put(etcd, from, key, token);
          return true;
        }),
      );
      // Each node is polled separately, because one request to a frozen node can use up the timeout.
      const isSeen = await Promise.all(on.map((node) => until(() => hasLocalValue(etcd, node, key, token))));
      return { seenOn: on.filter((_, i) => isSeen[i]), ms: Date.now() - startedAt };
    },
  };
}

async function falseIfUnreachable(
  { ctx }: EtcdContext,
  node: NodeId,
  action: string,
  request: () => Promise<boolean>,
): Promise<boolean> {
  try {
    return await request();
  } catch (error) {
    throwUnlessUnreachable(error, node, action, ctx.signal);
    return false;
  }
}

/** A serializable read does not consult the quorum. */
const hasLocalValue = (etcd: EtcdContext, node: NodeId, key: string, value: string): Promise<boolean> =>
  falseIfUnreachable(etcd, node, 'read a canary key', async () => {
    const { kvs } = await readRange(etcd, node, { key, serializable: true });
    return kvs[0]?.value === value;
  });

/** Unresponsive nodes are skipped, because they do not count as in sync anyway. */
async function votersWithoutMarker(etcd: EtcdContext): Promise<readonly NodeId[]> {
  const statuses = await readStatuses(etcd);
  const voters = statuses.filter((s) => s.status?.learner === false).map((s) => s.node);
  const hasMarker = await Promise.all(
    voters.map((node) => hasLocalValue(etcd, node, ownerKey(etcd.cluster), marker)),
  );
  return voters.filter((_, i) => hasMarker[i] !== true);
}

/**
 * Returns whether the marker exists.
 * @throws SYSTEM_REFUSED if the prefix contains keys but no marker.
 */
async function ownsPrefix(etcd: EtcdContext, node: NodeId): Promise<boolean> {
  const { scratchPrefix } = settingsOf(etcd.cluster);
  const { kvs } = await readRange(etcd, node, { key: ownerKey(etcd.cluster) });
  if (kvs[0]?.value === marker) return true;
  const prefixRange = { key: scratchPrefix, end: prefixEnd(scratchPrefix), limit: 1, keysOnly: true };
  const [other] = (await readRange(etcd, node, prefixRange)).kvs;
  if (!other) return false;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `prefix ${scratchPrefix} contains keys that rollgate did not create, such as ${other.key}`,
    'Set spec.settings.scratchPrefix to an unused key prefix.',
  );
}

/**
 * Deletes the keys in pages to keep requests small. The marker is deleted last, so that an interrupted
 * cleanup can resume.
 */
async function removeAll(etcd: EtcdContext, node: NodeId): Promise<void> {
  const { scratchPrefix: key } = settingsOf(etcd.cluster);
  const owner = ownerKey(etcd.cluster);
  const remove = (from: string, end: string): Promise<unknown> => {
    const body = { key: toBase64(from), range_end: toBase64(end) };
    return post(etcd, node, '/v3/kv/deleterange', body, z.looseObject({}), { timeoutMs: 10_000 });
  };
  for (;;) {
    const firstPage = { key, end: owner, limit: pageSize, keysOnly: true };
    const { kvs } = await readRange(etcd, node, firstPage);
    const last = kvs.at(-1)?.key;
    if (last === undefined) break;
    await remove(key, keyAfter(last));
    etcd.ctx.heartbeat();
  }
  await remove(owner, prefixEnd(key));
}

const put = (etcd: EtcdContext, node: NodeId, key: string, value: string): Promise<unknown> => {
  const body = { key: toBase64(key), value: toBase64(value) };
  return post(etcd, node, '/v3/kv/put', body, z.looseObject({}));
};

/** Runs `work`, which must be idempotent, against one node after another until a node responds. */
async function onAnyNode(
  etcd: EtcdContext,
  action: string,
  work: (node: NodeId) => Promise<void>,
): Promise<void> {
  let failure: RollgateError | undefined;
  for (const node of preferredNodes(await readStatuses(etcd))) {
    try {
      await work(node);
      return;
    } catch (error) {
      failure = throwUnlessUnreachable(error, node, action, etcd.ctx.signal);
    }
  }
  throw failure ?? new RangeError('a cluster must have at least one node');
}
