import { z } from 'zod';
import {
  messageOf,
  type NodeId,
  type Observed,
  RollgateError,
  type SelfRaisingSwitch,
} from '../../../core/index.js';
import { poll, waitUntil } from '../../util/poll.js';
import { claimHosts } from '../claim-hosts.js';
import { isUnreachable, orUnknown } from '../failures.js';
import { type EtcdContext, type EtcdDeps, type EtcdOperation, post } from './context.js';
import { asRollgateError, EtcdError, grpcCode, isTransient } from './errors.js';
import { downgradeInProgress, downgradePath, readDowngrade } from './feature-level.js';
import { readStatuses, latestLeader, readClusterLevel, seriesOf, type Statuses } from './status.js';

/** See https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go. */
const noDowngrade = 'etcdserver: no inflight downgrade job';
const limits = { timeoutMs: 10_000, pollMs: 100 };

/**
 * etcd raises the cluster version automatically when the last member is upgraded, and lowers it a few seconds
 * after a downgrade is enabled. See https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/.
 *
 * Both operations are idempotent: they read the state first and confirm it afterward.
 */
export function createVersionSwitch(deps: EtcdDeps): SelfRaisingSwitch {
  return {
    kind: 'by-last-node',
    async lower(cluster, to, ctx) {
      const etcd = { ...deps, cluster, ctx };
      const state = await waitForLeader(etcd);
      if (state.downgrade.kind === 'known') {
        if (state.downgrade.value === to) return;
        // No downgrade is needed if the cluster version is already `to` and a member of that series prevents
        // it from rising.
        const isPinned = state.statuses.some((s) => s.status && seriesOf(s.status.version) === to);
        const isLowered = state.active.kind === 'known' && state.active.value === to;
        if (state.downgrade.value === undefined && isLowered && isPinned) return;
      }
      const description = `lower the cluster version to ${to}`;
      for (const action of ['VALIDATE', 'ENABLE']) {
        try {
          await postDowngrade(etcd, state.recipient, { action, version: `${to}.0` });
        } catch (error) {
          ctx.signal.throwIfAborted();
          if (mayHaveSucceeded(error) && (await waitForTarget(etcd, to))) return;
          throw asRollgateError(
            error,
            state.recipient,
            description,
            'Downgrade only to the previous minor version, and make sure that no other downgrade is in progress. See https://etcd.io/docs/v3.6/downgrades/.',
          );
        }
      }
      if (await waitForTarget(etcd, to)) return;
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `${state.recipient} accepted the request to ${description}, but no leader confirmed the downgrade within ${limits.timeoutMs} ms`,
        'Check downgradeInfo in the output of "etcdctl endpoint status --cluster -w json", then retry.',
      );
    },

    async cancel(cluster, ctx) {
      const etcd = { ...deps, cluster, ctx };
      const state = await waitForLeader(etcd);
      if (state.downgrade.kind === 'known' && state.downgrade.value === undefined) return;
      let outcome = `${state.recipient} accepted the request`;
      try {
        await postDowngrade(etcd, state.recipient, { action: 'CANCEL' });
      } catch (error) {
        ctx.signal.throwIfAborted();
        const isAlreadyCanceled = error instanceof EtcdError && error.message === noDowngrade;
        if (!isAlreadyCanceled && !mayHaveSucceeded(error)) {
          const remedy = "Check the leader's server log.";
          throw asRollgateError(error, state.recipient, 'cancel the downgrade', remedy);
        }
        outcome = `${state.recipient}: ${messageOf(error)}`;
      }
      // Only the observed state is reliable: 3.6 responds identically whether or not the cancellation
      // succeeded, and 3.5 never responds to a successful one.
      if (await waitForTarget(etcd, undefined)) return;
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `could not confirm within ${limits.timeoutMs} ms that the downgrade was canceled (${outcome})`,
        'Make sure that the cluster has a leader and a quorum, and check the server logs. Then retry.',
      );
    },
  };
}

/**
 * Returns whether the request may have taken effect despite the error. The response may have been lost, the
 * error may have followed the commit, or another attempt may have succeeded first.
 */
const mayHaveSucceeded = (error: unknown): boolean =>
  error instanceof EtcdError
    ? error.message === downgradeInProgress || isTransient(error) || error.code === grpcCode.unknown
    : isUnreachable(error);

interface VersionState {
  readonly statuses: Statuses;
  /** The cluster version that the leader reports. */
  readonly active: Observed<string>;
  /** The target of the enabled downgrade. A known value of undefined means that none is enabled. */
  readonly downgrade: Observed<string | undefined>;
  /**
   * The node to send downgrade requests to. This is the leader, unless only another voter is recent enough to
   * report the downgrade status.
   */
  readonly recipient: NodeId;
}

/** Returns undefined if there is no leader. */
async function readVersionState(etcd: EtcdContext): Promise<VersionState | undefined> {
  const statuses = await readStatuses(etcd);
  const leader = latestLeader(statuses);
  if (!leader) return undefined;
  const level = await orUnknown(readClusterLevel(etcd, leader.node), etcd.ctx);
  const active = level.kind === 'known' ? level.value : level;
  // Prefer a member that runs 3.6 or later, because 3.5 never responds to a successful cancellation.
  const reporting = [leader, ...statuses].find((s) => s.status?.downgrade && !s.status.learner);
  const all = statuses.flatMap((s) => s.status ?? []);
  return {
    statuses,
    active,
    downgrade: await readDowngrade(etcd, { ...leader, statuses: all, active }),
    recipient: (reporting ?? leader).node,
  };
}

async function waitForLeader(etcd: EtcdContext): Promise<VersionState> {
  const state = await poll(() => readVersionState(etcd), Boolean, limits, etcd.ctx);
  if (state) return state;
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `no leader was found within ${limits.timeoutMs} ms`,
    'Make sure that a majority of the voting members are running, then retry.',
  );
}

/** An undefined `target` means no downgrade. */
function waitForTarget(etcd: EtcdContext, target: string | undefined): Promise<boolean> {
  const hasTarget = async (): Promise<boolean> => {
    const downgrade = (await readVersionState(etcd))?.downgrade;
    return downgrade?.kind === 'known' && downgrade.value === target;
  };
  return waitUntil(hasTarget, limits, etcd.ctx);
}

async function postDowngrade(etcd: EtcdOperation, node: NodeId, body: object): Promise<void> {
  await claimHosts(etcd.host, etcd.cluster, etcd.ctx);
  // Committing an entry can take longer than the default request timeout.
  await post(etcd, node, downgradePath, body, z.looseObject({}), { timeoutMs: 10_000 });
}
