import type { ClusterSpec, EffectContext } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import type { Topology } from '../../in-place/supervisor.js';
import { ifReachable, isPrimaryServer } from '../../server/primary.js';
import { yieldsRows } from '../../server/query.js';
import { autoConf } from '../../upgrade/auto-conf.js';
import { logFailure } from '../../../../util/log-failure.js';
import { DynamicConfig, hasTag, isSynchronous } from '../status.js';
import { controlMember, type Dependencies, type MemberControl } from './member.js';

/** If no replica streams after this time, Patroni's own rules decide whether commits wait. */
const replicaTimeoutMs = 15_000;

/**
 * Starts a cluster that is in maintenance mode. Patroni starts the servers, so that they inherit its environment and
 * limits. The primary then acquires the leader lock, the replicas stream from it, and Patroni selects the synchronous
 * standbys. Each of these steps takes an HA loop, which is triggered instead of awaited.
 *
 * A replica that fails to start does not keep the primary from accepting writes.
 */
export async function startMembers(
  deps: Dependencies,
  cluster: ClusterSpec,
  topology: Topology,
  ctx: EffectContext,
): Promise<void> {
  const primary = controlMember(deps, cluster, topology.primary, ctx);
  const replicas = topology.replicas.map((id) => controlMember(deps, cluster, id, ctx));
  const readSettings = () => deps.client.get(cluster, primary.id, '/config', DynamicConfig);
  // Patroni starts a primary without `synchronous_standby_names`, even in strict mode.
  const requireStandbys = async (): Promise<void> => {
    const settings = await readSettings();
    const count = Math.min(Number(settings['synchronous_node_count'] ?? 1), replicas.length);
    await overrideStandbyCount(primary, isSynchronous(settings) ? count : 0);
  };
  const startingReplicas = replicas.map((replica) =>
    startMember(replica).catch(logFailure(ctx, `start ${replica.id}`)),
  );
  try {
    if ((await startMember(primary, requireStandbys)) === 'paused') {
      await becomeLeader(primary);
      const results = await Promise.all(startingReplicas);
      const started = replicas.filter((_, i) => results[i] !== undefined);
      await awaitReplication(primary, started, isSynchronous(await readSettings()));
    }
  } finally {
    await Promise.all(startingReplicas);
  }
  if (await overrideStandbyCount(primary, 0))
    await primary.server.withClient((client) => client.query('SELECT pg_reload_conf()'));
}

/** Starts Patroni and, in maintenance mode, its server. Otherwise, Patroni is in control and may have failed over. */
async function startMember(
  member: MemberControl,
  beforeServer?: () => Promise<void>,
): Promise<'paused' | 'active'> {
  const [status, isRunning] = await Promise.all([member.readCluster(), member.isServerRunning()]);
  if (status && !status.pause) return 'active';
  // Patroni reads the paths, the major version and the system identifier only once.
  if (!isRunning) await member.stopPatroni();
  if (!isRunning || !status) await member.startPatroni();
  if ((await member.requireCluster()).pause !== true) return 'active';
  if (!isRunning) {
    await beforeServer?.();
    await member.post('/restart');
  }
  return 'paused';
}

/** In maintenance mode, Patroni acquires a free leader lock for a server that already runs as a primary. */
async function becomeLeader(member: MemberControl): Promise<void> {
  const promote = 'SELECT pg_promote() WHERE pg_is_in_recovery()';
  await member.waitFor('start a primary', async () => {
    const isPrimary = await ifReachable(member.server.withClient(isPrimaryServer));
    if (isPrimary === false) {
      await member.host.lock.claim(member.ctx);
      await member.server.withClient((client) => client.query(promote));
    }
    return isPrimary === true;
  });
  await member.waitFor('acquire the leader lock', async () => {
    await member.wake();
    return member.hasLeaderLock();
  });
}

/** Waits until the replicas stream and, in synchronous mode, Patroni has set `synchronous_standby_names`. */
async function awaitReplication(
  primary: MemberControl,
  replicas: readonly MemberControl[],
  isSyncMode: boolean,
): Promise<void> {
  const { ctx, server } = primary;
  // Patroni tags a member `nosync` during a restart, and the DCS still has that tag until the next HA loop.
  const statuses = await Promise.all(replicas.map((replica) => ifReachable(replica.readStatus())));
  const needsStandby = isSyncMode && statuses.some((status) => status && !hasTag(status, 'nosync'));
  const connect = async (replica: MemberControl): Promise<boolean> => {
    const streaming = "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'";
    if (await replica.server.withClient((client) => yieldsRows(client, streaming))) return true;
    // If the replica connected before its slot existed, a reload skips `wal_retrieve_retry_interval`. An earlier
    // reload could read `postgresql.conf` while Patroni is writing it.
    const retry = "SELECT pg_reload_conf() WHERE current_setting('primary_conninfo') <> ''";
    if (!(await replica.server.withClient((client) => yieldsRows(client, retry)))) await replica.wake();
    return false;
  };
  const isReady = async (): Promise<boolean> => {
    if (!(await Promise.all(replicas.map((replica) => ifReachable(connect(replica))))).every(Boolean))
      return false;
    if (!needsStandby) return true;
    await primary.wake();
    const selected = `SELECT FROM pg_file_settings
      WHERE name = 'synchronous_standby_names' AND sourcefile = current_setting('config_file')`;
    return server.withClient((client) => yieldsRows(client, selected));
  };
  if (!(await waitUntil(isReady, { timeoutMs: replicaTimeoutMs, pollMs: 50 }, ctx)))
    ctx.warn?.(`Patroni did not restore replication from ${primary.id} within ${replicaTimeoutMs} ms`);
}

/** Makes commits wait for any `count` standbys, or removes that override if it is 0. Returns whether the file changed. */
async function overrideStandbyCount({ host, ctx }: MemberControl, count: number): Promise<boolean> {
  // Latin-1 preserves every byte of a file in any encoding.
  const current = (await host.files.read(autoConf, ctx))?.toString('latin1') ?? '';
  const original = current.replace(/^synchronous_standby_names = '\d+ \(rollgate_upgrade, \*\)'\n/m, '');
  // The first name identifies the override. `ALTER SYSTEM` would remove a comment.
  const text =
    count === 0 ? original : `synchronous_standby_names = '${count} (rollgate_upgrade, *)'\n${original}`;
  if (text !== current) await host.files.write(autoConf, Buffer.from(text, 'latin1'), ctx);
  return text !== current;
}
