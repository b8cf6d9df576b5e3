import { z } from 'zod';
import type { NodeId } from '../../../../core/index.js';
import { fromBase64 } from '../client.js';
import { tryParseJson } from '../../../util/json.js';
import { type EtcdContext, post } from '../context.js';
import { readRange } from '../keys.js';

/** A PostgreSQL cluster whose Patroni stores its leader lock in this etcd cluster. */
export interface PatroniCluster {
  /** The Patroni namespace and scope, such as `/service/orders`. */
  readonly path: string;
  readonly leader: string | undefined;
  /** Whether the cluster is in maintenance mode, in which Patroni neither promotes nor stops nodes. */
  readonly paused: boolean;
  /** The Patroni versions that the members run. */
  readonly versions: readonly string[];
}

const Leases = z.looseObject({ leases: z.array(z.looseObject({ ID: z.string() })).default([]) });
const Lease = z.looseObject({
  grantedTTL: z.coerce.number().default(0),
  keys: z.array(z.string()).default([]),
});
const Member = z.looseObject({ version: z.string(), conn_url: z.string() });
const Config = z.looseObject({ pause: z.boolean().nullish() });

/** The number of leases is limited, because each lease costs a request. */
const maxLeases = 10_000;
const batchSize = 32;
/**
 * Leases of this many seconds or more are skipped. Patroni's `ttl` defaults to 30 s, whereas Kubernetes
 * attaches thousands of keys to one-hour leases.
 */
const ttlLimit = 3600;

/**
 * Finds the running Patroni clusters that use this etcd as their DCS, so that a plan can report them. Each
 * Patroni member attaches its key to a lease. Searching the leases therefore covers every namespace without
 * scanning other applications' keys. See https://patroni.readthedocs.io/en/latest/dynamic_configuration.html
 * and https://github.com/patroni/patroni/blob/master/patroni/dcs/etcd3.py.
 * @throws Error if a request fails or there are too many leases.
 */
export async function readPatroniClusters(
  etcd: EtcdContext,
  node: NodeId,
): Promise<readonly PatroniCluster[]> {
  const readKey = async (key: string): Promise<string | undefined> =>
    (await readRange(etcd, node, { key, serializable: true })).kvs[0]?.value;

  const { leases } = await post(etcd, node, '/v3/lease/leases', {}, Leases);
  if (leases.length > maxLeases)
    throw new Error(`the cluster has ${leases.length} leases, and rollgate inspects at most ${maxLeases}`);
  const keys = await mapInBatches(leases, async ({ ID }) => {
    const { grantedTTL } = await post(etcd, node, '/v3/lease/timetolive', { ID }, Lease);
    return grantedTTL < ttlLimit
      ? (await post(etcd, node, '/v3/lease/timetolive', { ID, keys: true }, Lease)).keys.map(fromBase64)
      : [];
  });
  const members = await mapInBatches(keys.flat(), async (key) => {
    const path = /^(\/.+)\/members\/[^/]+$/.exec(key)?.[1];
    const parsed =
      path === undefined ? undefined : Member.safeParse(tryParseJson((await readKey(key)) ?? ''));
    return path !== undefined && parsed?.success === true ? [{ path, version: parsed.data.version }] : [];
  });
  const versionsByPath = new Map<string, Set<string>>();
  for (const { path, version } of members.flat().sort((a, b) => (a.path < b.path ? -1 : 1))) {
    versionsByPath.set(path, (versionsByPath.get(path) ?? new Set()).add(version));
  }
  return mapInBatches([...versionsByPath], async ([path, versions]) => {
    const config = Config.safeParse(tryParseJson((await readKey(`${path}/config`)) ?? ''));
    const leader = await readKey(`${path}/leader`);
    return { path, leader, paused: config.data?.pause === true, versions: [...versions].sort() };
  });
}

async function mapInBatches<T, R>(items: readonly T[], query: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let i = 0; i < items.length; i += batchSize) {
    results.push(...(await Promise.all(items.slice(i, i + batchSize).map(query))));
  }
  return results;
}
