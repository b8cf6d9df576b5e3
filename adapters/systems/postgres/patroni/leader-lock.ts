import {
  type ClusterSpec,
  type EffectContext,
  type Fence,
  type Limits,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { isPrimaryServer } from '../server/primary.js';
import type { Candidate, SwitchoverDependencies } from '../upgrade/switchover/control-file.js';
import { ensureStopped } from '../upgrade/switchover/resume.js';
import type { PatroniClient } from './client.js';
import { logFailure } from '../../../util/log-failure.js';
import type { Maintenance } from './maintenance.js';
import { requestPromotion } from './promotion.js';
import { ClusterStatus, isLeader } from './status.js';

/*
 * Moves the leader lock to the promotion candidate. Patroni must be in maintenance mode, the primary must
 * have shut down cleanly, and the candidate must have all its WAL.
 */

/** The leader lock is polled frequently because writes are blocked. */
const lockPollMs = 5;
/** The interval between wake-ups of a Patroni that has yet to notice a change. */
export const wakeEveryMs = 100;
/**
 * How long the fenced server may keep running before it is terminated. Patroni keeps the lock until the
 * process exits, and after the shutdown checkpoint it can spend a minute sending WAL to an unreachable
 * replica.
 */
const lingerMs = 300;

export interface Dependencies extends Omit<SwitchoverDependencies, 'lead'> {
  readonly client: PatroniClient;
  readonly maintenance: Maintenance;
}

// HOST_UNKNOWN is retryable, so the next attempt observes the primary that Patroni has selected.
export const maintenanceEnded = ({ name }: ClusterSpec): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `maintenance mode on ${name} ended or expired during the switchover, so Patroni now selects the primary`,
    'rollgate did not promote a node. It rechecks the cluster and continues automatically.',
  );

/**
 * Stops a server, with an immediate shutdown if it is still running `lingerMs` after its shutdown checkpoint.
 */
export const stopLingering = (
  deps: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> =>
  ensureStopped(deps, cluster, node, { ...limits, lingerMs, isNeeded: () => Promise.resolve(false) }, ctx);

/**
 * Wakes the fenced primary's Patroni once the server has exited, or returns false if it is still running. If
 * woken earlier, Patroni would find an unresponsive server and keep the lock while sleeping for 0.1 to 0.9 s.
 * See `_is_leader_retry` in Patroni's `postgresql/__init__.py`.
 */
export async function wakeAfterExit(
  { host, launch, maintenance }: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<boolean> {
  const isRunning = async (): Promise<boolean> =>
    (await host(nodeSpec(cluster, node)).lifecycle.status(launch(cluster, node), ctx)).kind === 'running';
  const limits = { timeoutMs: lingerMs, pollMs: lockPollMs };
  if (!(await waitUntil(async () => !(await isRunning()), limits, ctx))) return false;
  await maintenance.wake(cluster, node);
  return true;
}

export const promotionUnverified = (candidate: NodeId, reason: string): RollgateError =>
  new RollgateError(
    'PROMOTION_UNVERIFIED',
    `${candidate} did not become the primary: ${reason}`,
    'Check the Patroni logs. rollgate rechecks the cluster and continues automatically.',
  );

const renewWatchdogs = ({ maintenance }: Dependencies, cluster: ClusterSpec, ctx: EffectContext): void =>
  void maintenance.renew(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));

/** Waits until the candidate's Patroni reports that the leader lock is free or its own, in maintenance mode. */
export async function awaitLockRelease(
  deps: Dependencies,
  cluster: ClusterSpec,
  candidate: NodeId,
  old: NodeId,
  { timeoutMs }: Limits,
  ctx: EffectContext,
): Promise<void> {
  // The fence has already woken the old primary's Patroni once.
  let wokenAt = performance.now();
  const lock: { holder?: NodeId | undefined } = { holder: old };
  const isFree = async (): Promise<boolean> => {
    renewWatchdogs(deps, cluster, ctx);
    const { members, pause } = await deps.client.get(cluster, candidate, '/cluster', ClusterStatus);
    // Outside maintenance mode, Patroni may have restarted the old primary.
    if (pause !== true) throw maintenanceEnded(cluster);
    lock.holder = members.find(isLeader)?.name;
    if (lock.holder !== old) return true;
    if (performance.now() - wokenAt < wakeEveryMs) return false;
    if (await wakeAfterExit(deps, cluster, old, ctx)) wokenAt = performance.now();
    else await stopLingering(deps, cluster, old, { timeoutMs, pollMs: lockPollMs }, ctx);
    return false;
  };
  if (!(await waitUntil(isFree, { timeoutMs, pollMs: lockPollMs }, ctx)))
    throw promotionUnverified(candidate, `Patroni on ${old} did not release the leader lock`);
  if (lock.holder !== undefined && lock.holder !== candidate)
    throw promotionUnverified(candidate, `${lock.holder} holds the Patroni leader lock`);
}

/**
 * Waits until the old primary releases the leader lock, then asks the candidate's Patroni to acquire it and
 * promote.
 */
export async function transferLeaderLock(
  deps: Dependencies,
  cluster: ClusterSpec,
  { id: candidate, client: session }: Candidate,
  { node: old }: Pick<Fence, 'node'>,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const { client, maintenance } = deps;
  const { timeoutMs } = limits;
  await awaitLockRelease(deps, cluster, candidate, old, limits, ctx);
  // If this worker was suspended after verifying the fence, the watchdog may be restarting the old primary.
  if (!maintenance.isRecentlyArmed(cluster, old)) throw maintenanceEnded(cluster);
  const request = (): Promise<void> =>
    client.send(cluster, candidate, 'POST', '/failover', { candidate }, timeoutMs);
  const onPoll = (): void => renewWatchdogs(deps, cluster, ctx);
  const reason = await requestPromotion(request, () => isPrimaryServer(session), { timeoutMs, onPoll }, ctx);
  if (reason !== undefined) throw promotionUnverified(candidate, reason);
}
