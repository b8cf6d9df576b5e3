import {
  type ClusterSpec,
  type EffectContext,
  type FencedSwitchover,
  type NodeId,
  RollgateError,
} from '../../../../core/index.js';
import { saveUnarchived } from '../upgrade/promotion/unarchived.js';
import { respondsAs } from '../upgrade/switchover/resume.js';
import { type Dependencies, maintenanceEnded } from './leader-lock.js';
import { logFailure } from '../../../util/log-failure.js';
import { isLeader } from './status.js';

export interface PatroniSwitchoverDeps extends Dependencies {
  /** The same dependencies, except that stopping a server leaves its Patroni running. */
  readonly idle: Dependencies;
  /** The plain PostgreSQL switchover, which promotes through Patroni. */
  readonly postgres: FencedSwitchover;
  /** The `on_stop` callbacks by node address. They are read before the fence, so that clients do not wait for that. */
  readonly stopCallbacks: Map<string, readonly string[]>;
  /** How each attempt promotes its candidate. This is also determined before the fence. */
  readonly promotionMethods: WeakMap<
    EffectContext,
    { readonly candidate: NodeId; readonly isDirect: boolean }
  >;
}

export const isInMaintenance = async (deps: Dependencies, cluster: ClusterSpec): Promise<boolean> =>
  (await deps.maintenance.look(cluster)).pause === true;

/**
 * Throws unless maintenance mode is active and the watchdog is not about to end it, so that rollgate and
 * Patroni never act concurrently.
 * @param fenced The node that its watchdog would restart as the primary if the switchover stalled.
 */
export const requireMaintenance = async (
  deps: Dependencies,
  cluster: ClusterSpec,
  fenced: NodeId,
  ctx: EffectContext,
): Promise<void> => {
  if ((await deps.maintenance.ensureArmed(cluster, fenced, ctx)) && (await isInMaintenance(deps, cluster)))
    return;
  throw maintenanceEnded(cluster);
};

/**
 * Ends maintenance mode, provided that the holder of the leader lock accepts writes. Otherwise, Patroni would
 * demote a primary that lacks the lock, and its writes would be lost.
 */
export const endMaintenance = async (
  deps: Dependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> => {
  const { pause, members } = await deps.maintenance.look(cluster);
  const leader = members.find(isLeader)?.name;
  // Maintenance mode has already ended, but rollgate's marker in the DCS and the watchdogs may remain.
  if (pause !== true) return deps.maintenance.end(cluster, ctx);
  if (leader !== undefined && (await respondsAs(deps, cluster, leader, 'primary'))) {
    // Patroni is about to restart the previous primary as a standby, which would recycle its unarchived WAL,
    // so save that first. An unreachable host must not prevent the restart, and the `rejoin` step tries
    // again.
    const stopped = members.filter(
      ({ name, state }) =>
        name !== leader && state !== 'streaming' && cluster.nodes.some(({ id }) => id === name),
    );
    for (const { name: node } of stopped)
      await saveUnarchived(deps, cluster, { node, upstream: leader }, ctx).catch(
        logFailure(ctx, `save the unarchived WAL of ${node}`),
      );
    return deps.maintenance.end(cluster, ctx);
  }
  // Let Patroni update the leader lock before the caller retries.
  await Promise.all(cluster.nodes.map(({ id }) => deps.maintenance.wake(cluster, id)));
  throw new RollgateError(
    'NO_PRIMARY',
    leader === undefined
      ? 'no node holds the Patroni leader lock'
      : `${leader} holds the Patroni leader lock but does not accept writes`,
    'Check the Patroni logs. rollgate keeps the cluster in maintenance mode until the primary holds the leader lock.',
  );
};
