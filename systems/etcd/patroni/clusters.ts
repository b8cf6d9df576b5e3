import { z } from 'zod';
import type { NodeId } from '../../../core/index.js';
import { decode } from '../client.js';
import { jsonIn } from '../../../util/json.js';
import { type EtcdContext, post } from '../context.js';
import { range } from '../keys.js';

/** A PostgreSQL cluster whose leader lock is a key of this etcd. */
export interface PatroniCluster {
  /** Its namespace and scope, e.g. `/service/orders`. */
  readonly path: string;
  readonly leader: string | undefined;
  /** In maintenance mode Patroni neither promotes nor stops anybody. */
  readonly paused: boolean;
  /** The releases of Patroni that its members run. */
  readonly versions: readonly string[];
}

const Leases = z.looseObject({ leases: z.array(z.looseObject({ ID: z.string() })).default([]) });
const Lease = z.looseObject({
  grantedTTL: z.coerce.number().default(0),
  keys: z.array(z.string()).default([]),
});
/** What a member of Patroni writes of itself. */
const Member = z.looseObject({ version: z.string(), conn_url: z.string() });
const Config = z.looseObject({ pause: z.boolean().nullish() });

/** More leases than that are not looked at: each is a request. */
const mostLeases = 10_000;
const atOnce = 32;
/** The `ttl` of a Patroni is 30 s. Kubernetes has thousands of keys on leases of an hour, s. */
const longestTtl = 3600;

/**
 * Those whose members run. Each member keeps a key on a lease of its own, in whichever namespace: so they are found by the
 * leases, and the keys of others are neither counted nor read.
 * https://patroni.readthedocs.io/en/latest/dynamic_configuration.html, https://github.com/patroni/patroni/blob/master/patroni/dcs/etcd3.py
 * @throws Error when they cannot be known
 */
export async function readPatroniClusters(
  etcd: EtcdContext,
  node: NodeId,
): Promise<readonly PatroniCluster[]> {
  const valueOf = async (key: string): Promise<string | undefined> =>
    (await range(etcd, node, { key, serializable: true })).kvs[0]?.value;

  const { leases } = await post(etcd, node, '/v3/lease/leases', {}, Leases);
  if (leases.length > mostLeases)
    throw new Error(`the cluster has ${leases.length} leases, and rollgate inspects at most ${mostLeases}`);
  const keys = await someAtOnce(leases, async ({ ID }) => {
    const { grantedTTL } = await post(etcd, node, '/v3/lease/timetolive', { ID }, Lease);
    return grantedTTL < longestTtl
      ? (await post(etcd, node, '/v3/lease/timetolive', { ID, keys: true }, Lease)).keys.map(decode)
      : [];
  });
  const members = await someAtOnce(keys.flat(), async (key) => {
    const path = /^(\/.+)\/members\/[^/]+$/.exec(key)?.[1];
    const said = path === undefined ? undefined : Member.safeParse(jsonIn((await valueOf(key)) ?? ''));
    return path !== undefined && said?.success === true ? [{ path, version: said.data.version }] : [];
  });
  const versionsBy = new Map<string, Set<string>>();
  for (const { path, version } of members.flat().sort((a, b) => (a.path < b.path ? -1 : 1))) {
    versionsBy.set(path, (versionsBy.get(path) ?? new Set()).add(version));
  }
  return someAtOnce([...versionsBy], async ([path, versions]) => {
    const config = Config.safeParse(jsonIn((await valueOf(`${path}/config`)) ?? ''));
    const leader = await valueOf(`${path}/leader`);
    return { path, leader, paused: config.data?.pause === true, versions: [...versions].sort() };
  });
}

async function someAtOnce<T, R>(items: readonly T[], ask: (item: T) => Promise<R>): Promise<R[]> {
  const answers: R[] = [];
  for (let i = 0; i < items.length; i += atOnce) {
    answers.push(...(await Promise.all(items.slice(i, i + atOnce).map(ask))));
  }
  return answers;
}
