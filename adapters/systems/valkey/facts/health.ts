import { listed, type NodeId, nodeSpec } from '../../../../core/index.js';
import type { Health, HealthCheck } from '../../../../core/ports/safety.js';
import { sleep } from '../../../util/poll.js';
import { nodesIn } from '../../program/groups.js';
import { type Fields, parseInfo } from '../connection.js';
import type { Valkey } from '../context.js';
import { memoryLimitOf, readOriginalLimit } from '../versions.js';

const sampleMs = 2000;

const readInfo = (v: Valkey, node: NodeId): Promise<Fields> =>
  v.onNode(node, (call) => call('INFO').then(parseInfo));

const denialsOf = (info: Fields): number =>
  Object.entries(info).reduce(
    (sum, [name, count]) => sum + (name.startsWith('acl_access_denied_') ? Number(count) : 0),
    0,
  );

/** One mistyped password is not damage, so the count must rise in two consecutive intervals. */
async function isRejectingClients(v: Valkey, node: NodeId, info: Fields): Promise<boolean> {
  let [previous, count] = [0, denialsOf(info)];
  for (let i = 0; i < 2 && count > previous; i++) {
    await sleep(sampleMs, v.ctx.signal);
    [previous, count] = [count, denialsOf(await readInfo(v, node))];
  }
  return count > previous;
}

/** A cache that fills under its original limit works as configured. The nodes of a shard have the same limit. */
async function evictsUnexpectedly(v: Valkey, node: NodeId, info: Fields): Promise<boolean> {
  if (Number(info['evicted_keys'] ?? 0) === 0) return false;
  const shard = nodesIn(v.cluster, nodeSpec(v.cluster, node).group);
  const limits = (await Promise.all(shard.map((id) => readOriginalLimit(v, id)))).flatMap(
    (limit) => limit ?? [],
  );
  return limits.length === 0 || limits.some((limit) => limit !== memoryLimitOf(info));
}

/** Reads the signs of damage from `INFO`, whose counters start at zero with each restart. */
export async function readHealth(v: Valkey): Promise<Health> {
  const nodes = await Promise.all(
    v.cluster.nodes.map(async ({ id }) => {
      const info = await readInfo(v, id);
      return {
        id,
        info,
        isEvicting: await evictsUnexpectedly(v, id, info),
        isRejecting: await isRejectingClients(v, id, info),
      };
    }),
  );
  const where = (test: (node: (typeof nodes)[number]) => boolean): string =>
    listed(nodes.filter(test).map(({ id }) => id));
  const evicting = where(({ isEvicting }) => isEvicting);
  const rejecting = where(({ isRejecting }) => isRejecting);
  const failing = where(({ info }) =>
    Object.keys(info).some((name) => /^(rdb|aof)_last_.*_status$/.test(name) && info[name] !== 'ok'),
  );
  const evicted = nodes.reduce((sum, { info }) => sum + Number(info['evicted_keys']), 0);
  const checks: HealthCheck[] = [
    {
      name: 'no keys are evicted',
      ...(evicting && {
        problem: {
          message: `${evicting} evicted ${evicted} keys, although no node had evicted any before the run`,
          remedy: 'check maxmemory, and restore the keys if the application needs them',
          isPermanent: true,
          risks: ['setting/maxmemory'],
        },
      }),
    },
    {
      name: 'clients can log in',
      ...(rejecting && {
        problem: {
          message: `logins or commands are continually denied on ${rejecting}`,
          remedy: 'find the user with ACL LOG, and restore its password or permissions',
        },
      }),
    },
    {
      name: 'no RDB or AOF write has failed',
      ...(failing && {
        problem: {
          message: `the last RDB or AOF write failed on ${failing}`,
          remedy: 'check the server log, the free disk space and the permissions of the data directory',
        },
      }),
    },
  ];
  const unread = [
    ...(evicting ? [{ what: 'evictions', reason: 'the cluster already evicts keys' }] : []),
    ...(rejecting
      ? [{ what: 'denied logins', reason: 'the cluster already denies logins or commands continually' }]
      : []),
  ];
  if (nodes.every(({ info }) => 'acl_access_denied_auth' in info)) return { checks, unread };
  return {
    checks: checks.filter(({ name }) => name !== 'clients can log in'),
    unread: [...unread, { what: 'denied logins', reason: 'Redis counts them only in version 7.2 and later' }],
  };
}
