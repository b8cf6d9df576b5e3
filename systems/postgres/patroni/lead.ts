import {
  type ClusterSpec,
  type EffectContext,
  type Limits,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { takesWrites } from '../server/primary.js';
import type { Candidate, SwitchoverDependencies } from '../upgrade/switchover/control-file.js';
import { end } from '../upgrade/switchover/resume.js';
import type { PatroniClient } from './client.js';
import { logFailure } from './log-failure.js';
import type { Maintenance } from './maintenance.js';
import { askForPromotion } from './promotion.js';
import { ClusterStatus, isLeader } from './status.js';

/** How often Patroni is asked whether its lock has moved, ms: clients wait for it. */
const lockPollMs = 5;
/** How often a Patroni that has something to notice is woken, ms. */
export const wakeEveryMs = 100;
/**
 * Patroni keeps the lock as long as the server has a process. After its shutdown checkpoint that still ships the log, for up
 * to a minute to a replica that is gone; after so long it is ended, ms.
 */
const lingerMs = 300;

export interface Dependencies extends Omit<SwitchoverDependencies, 'lead'> {
  readonly client: PatroniClient;
  readonly maintenance: Maintenance;
}

export const endedByOthers = ({ name }: ClusterSpec): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `maintenance mode on ${name} ended or expired during the switchover, so Patroni now selects the primary`,
    'rollgate did not promote a node. It rechecks the cluster and continues automatically.',
  );

export const endLingering = (
  deps: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> =>
  end(deps, cluster, node, { ...limits, lingerMs, isNeeded: () => Promise.resolve(false) }, ctx);

/**
 * Wake the Patroni of a fenced primary as soon as its server has no process any more. One that finds a process which takes no query
 * sleeps for 0.1 to 0.9 s, and keeps the lock meanwhile (`_is_leader_retry` in Patroni's `postgresql/__init__.py`).
 * @returns false: the process lingers, and nobody was woken
 */
export async function wakeWhenEnded(
  { host, launch, maintenance }: Dependencies,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<boolean> {
  const spec = nodeSpec(cluster, node);
  const runs = async (): Promise<boolean> =>
    (await host(spec).lifecycle.status(launch(cluster, node), ctx)).kind === 'running';
  const limits = { timeoutMs: lingerMs, pollMs: lockPollMs };
  if (!(await waitUntil(async () => !(await runs()), limits, ctx))) return false;
  await maintenance.wake(cluster, node);
  return true;
}

/** The lock goes from the old primary to the candidate, whose Patroni then promotes it. */
export async function lead(
  deps: Dependencies,
  cluster: ClusterSpec,
  { id: candidate, client: session }: Candidate,
  old: NodeId,
  { timeoutMs }: Limits,
  ctx: EffectContext,
): Promise<void> {
  const { client, maintenance } = deps;
  const unverified = (why: string): RollgateError =>
    new RollgateError(
      'PROMOTION_UNVERIFIED',
      `${candidate} did not become the primary: ${why}`,
      'Check the Patroni logs. rollgate rechecks the cluster and continues automatically.',
    );
  const meanwhile = (): void =>
    void maintenance.keep(cluster, ctx).catch(logFailure(ctx, 'reset the watchdog timers'));
  // The fence has woken the old Patroni once already.
  let wokenAt = performance.now();
  const lock: { holder?: NodeId | undefined } = { holder: old };
  const isFree = async (): Promise<boolean> => {
    meanwhile();
    const { members, pause } = await client.get(cluster, candidate, '/cluster', ClusterStatus);
    // Patroni has its cluster back, and may have started the old primary.
    if (pause !== true) throw endedByOthers(cluster);
    lock.holder = members.find(isLeader)?.name;
    if (lock.holder !== old) return true;
    if (performance.now() - wokenAt < wakeEveryMs) return false;
    if (await wakeWhenEnded(deps, cluster, old, ctx)) wokenAt = performance.now();
    else await endLingering(deps, cluster, old, { timeoutMs, pollMs: lockPollMs }, ctx);
    return false;
  };
  if (!(await waitUntil(isFree, { timeoutMs, pollMs: lockPollMs }, ctx)))
    throw unverified(`Patroni on ${old} did not release the leader lock`);
  if (lock.holder !== undefined && lock.holder !== candidate)
    throw unverified(`${lock.holder} holds the Patroni leader lock`);
  // A process that was frozen since the fence was proven may come too late: the old primary may be starting.
  if (!maintenance.surelyHolds(cluster, old)) throw endedByOthers(cluster);
  const ask = (): Promise<void> =>
    client.send(cluster, candidate, 'POST', '/failover', { candidate }, timeoutMs);
  const why = await askForPromotion(ask, () => takesWrites(session), { timeoutMs, meanwhile }, ctx);
  if (why !== undefined) throw unverified(why);
}
