import {
  type ClusterSpec,
  type NodeChange,
  type EffectContext,
  messageOf,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../../core/index.js';
import { poll, waitUntil } from '../../../util/poll.js';
import {
  endpointOf,
  formatConninfo,
  leadsTo,
  parseConninfo,
  redirect,
  type Target,
  targetsOf,
} from '../server/conninfo.js';
import { isUnreachable } from '../server/primary.js';
import { yieldsRows, scalar } from '../server/query.js';
import { type Sessions, settingsOf } from '../server/sessions.js';
import { queryAllNodes } from './preflight/query-nodes.js';
import { streamsFrom } from './replica.js';

/*
 * Replicas may stream through `settings.primaryAddress`, a virtual IP. Its manager removes it as soon as the primary rejects
 * connections, which can be before the shutdown checkpoint has been sent. So the replicas connect to the primary's own address
 * before a switchover, and return to the virtual IP once it has reached the new primary.
 */

/** How long the virtual IP may take to move, and a replica to reconnect. */
const limits = { timeoutMs: 15_000, pollMs: 100 };

export function isVirtualIp(cluster: ClusterSpec, { host, hostaddr, port }: Partial<Target>): boolean {
  const address = settingsOf(cluster).primaryAddress;
  if (address === undefined) return false;
  const virtual = endpointOf({ address });
  return [host, hostaddr].includes(virtual.host) && Number(port || 5432) === virtual.port;
}

export const usesVirtualIp = (cluster: ClusterSpec, conninfo: string): boolean =>
  targetsOf(parseConninfo(conninfo)).some((target) => isVirtualIp(cluster, target));

interface Replica {
  readonly id: NodeId;
  /**
   * The value of `primary_conninfo`. It may contain a password, so never log it or return it from an
   * activity.
   */
  readonly conninfo: string;
  /** A delayed replica reconnects only after it has applied the WAL that it has. */
  readonly isDelayed: boolean;
}

async function reachableReplicas(sessions: Sessions, cluster: ClusterSpec): Promise<Replica[]> {
  const { results } = await queryAllNodes(sessions, cluster, (client) =>
    client.query<Omit<Replica, 'id'>>(
      `SELECT current_setting('primary_conninfo') AS conninfo, current_setting('recovery_min_apply_delay') <> '0' AS "isDelayed"
        WHERE pg_is_in_recovery()`,
    ),
  );
  return results.flatMap(([id, { rows }]) => rows.map((row) => ({ ...row, id })));
}

/**
 * Makes a replica stream through `address`. On failure, restores its previous connection and returns the
 * reason.
 */
async function reconnect(
  sessions: Sessions,
  cluster: ClusterSpec,
  { id, conninfo, isDelayed }: Replica,
  { primary, address }: { readonly primary: NodeId; readonly address: string },
  ctx: EffectContext,
): Promise<string | undefined> {
  const write = (value: string): Promise<void> =>
    sessions.withClient(cluster, id, async (client) => {
      await client.query(`ALTER SYSTEM SET primary_conninfo = ${client.escapeLiteral(value)}`);
      await client.query('SELECT pg_reload_conf()');
    });
  const upstream = { ...nodeSpec(cluster, primary), address };
  const wanted = redirect(parseConninfo(conninfo), nodeSpec(cluster, id), upstream);
  await write(formatConninfo(wanted));
  const [target] = targetsOf(wanted);
  const receiver =
    "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND sender_host = $1 AND sender_port = $2";
  const sender = [target?.host || target?.hostaddr, endpointOf(upstream).port];
  const streams = async (): Promise<boolean> =>
    (await sessions.withClient(cluster, id, (client) => yieldsRows(client, receiver, sender))) &&
    sessions.withClient(cluster, primary, (client) => streamsFrom(client, id));
  if (isDelayed || (await waitUntil(streams, limits, ctx))) return undefined;
  await write(conninfo);
  return `${id} did not start streaming from ${primary} through ${address} within ${limits.timeoutMs} ms`;
}

/**
 * Connects the replicas to the primary's own address, one at a time so that commits continue.
 * @throws `REPLICATION_LOGIN`.
 */
export async function bypassVirtualIp(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
  ctx: EffectContext,
): Promise<void> {
  if (settingsOf(cluster).primaryAddress === undefined) return;
  const { address } = nodeSpec(cluster, primary);
  for (const replica of await reachableReplicas(sessions, cluster)) {
    if (!usesVirtualIp(cluster, replica.conninfo)) continue;
    const failure = await reconnect(sessions, cluster, replica, { primary, address }, ctx);
    if (failure === undefined) continue;
    const remedy = `${primary} still accepts writes. Check the server log of ${replica.id}, then retry.`;
    throw new RollgateError('REPLICATION_LOGIN', failure, remedy);
  }
}

/** Servers are compared by start time. */
async function whyNotAtPrimary(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
  address: string,
): Promise<string | undefined> {
  const readStartTime = (through: ClusterSpec): Promise<string | undefined> =>
    sessions.withClient(
      through,
      primary,
      (client) => scalar(client, 'SELECT extract(epoch FROM pg_postmaster_start_time())::text'),
      { fresh: true },
    );
  try {
    const startTime = await readStartTime({
      ...cluster,
      nodes: [{ ...nodeSpec(cluster, primary), address }],
    });
    return startTime === (await readStartTime(cluster))
      ? undefined
      : `the virtual IP ${address} points to a server other than ${primary}`;
  } catch (error) {
    if (!isUnreachable(error)) throw error;
    return `the virtual IP ${address} does not reach ${primary}: ${messageOf(error)}`;
  }
}

/**
 * Connects the primary's direct replicas to the virtual IP once it reaches the primary. This is idempotent. A
 * failure is returned instead of thrown, because a rollback must work without the virtual IP.
 */
export async function restoreVirtualIp(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
  ctx: EffectContext,
): Promise<{ readonly done: readonly NodeChange[]; readonly failure?: string | undefined }> {
  const address = settingsOf(cluster).primaryAddress;
  const done: NodeChange[] = [];
  if (address === undefined) return { done };
  const check = (): Promise<string | undefined> => whyNotAtPrimary(sessions, cluster, primary, address);
  let failure = await poll(check, (reason) => reason === undefined, limits, ctx);
  if (failure !== undefined) return { done, failure };
  for (const replica of await bypassingReplicas(sessions, cluster, primary)) {
    const reason = await reconnect(sessions, cluster, replica, { primary, address }, ctx);
    if (reason === undefined) done.push({ node: replica.id, text: `now streams through ${address}` });
    failure ??= reason;
  }
  return { done, failure };
}

async function bypassingReplicas(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
): Promise<Replica[]> {
  const replicas: Replica[] = [];
  for (const replica of await reachableReplicas(sessions, cluster)) {
    const { id, conninfo, isDelayed } = replica;
    if (usesVirtualIp(cluster, conninfo)) continue;
    const [upstream = {}] = targetsOf(parseConninfo(conninfo));
    const isDirect = isDelayed
      ? leadsTo(upstream, nodeSpec(cluster, id), nodeSpec(cluster, primary))
      : await sessions.withClient(cluster, primary, (client) => streamsFrom(client, id));
    if (isDirect) replicas.push(replica);
  }
  return replicas;
}

export async function whyVirtualIpIsUnused(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
): Promise<string | undefined> {
  const address = settingsOf(cluster).primaryAddress ?? '';
  const [replica] = await bypassingReplicas(sessions, cluster, primary);
  return (
    (await whyNotAtPrimary(sessions, cluster, primary, address)) ??
    (replica && `${replica.id} is not streaming through the virtual IP ${address}`)
  );
}
