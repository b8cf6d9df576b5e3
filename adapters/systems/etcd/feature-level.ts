import { z } from 'zod';
import {
  type FeatureLevelView,
  known,
  messageOf,
  type NodeId,
  type Observed,
  unknown,
  valueOf,
} from '../../../core/index.js';
import { type EtcdContext, post } from './context.js';
import { EtcdError } from './errors.js';
import { type MemberReport, leaderOf } from './member-reports.js';
import { compareSeries, type MemberStatus, seriesBefore, seriesOf } from './status.js';

/* The feature level and the target of a downgrade are both release series, such as `3.5`. */

/** The first series whose servers report their storage version and whether a downgrade is enabled. */
const reportingSince = '3.6';

export const downgradePath = '/v3/maintenance/downgrade';
/** See https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go. */
export const downgradeInProgress = 'etcdserver: cluster has a downgrade job in progress';

/**
 * From 3.6 on, the storage version must match the cluster version, and it follows within seconds. While the
 * two differ, the level is unknown: an older server cannot read the data yet, or the newer format is not in
 * effect yet.
 */
export function nodeLevel(report: MemberReport): Observed<string> {
  const { status, clusterLevel } = report;
  if (!status) return unknown(report.failure ?? 'no response');
  if (clusterLevel.kind === 'unknown') return clusterLevel;
  const server = seriesOf(status.version);
  if (server === undefined) return unknown(`could not parse server version "${status.version}"`);
  if (compareSeries(server, reportingSince) < 0) return clusterLevel;
  if (status.storageLevel === undefined) return unknown('the member reports no storage version');
  if (status.storageLevel === clusterLevel.value) return clusterLevel;
  return unknown(
    `the member's storage version (${status.storageLevel}) does not match its cluster version (${clusterLevel.value})`,
  );
}

/** Returns the cluster version on which the members agree, and the target of any enabled downgrade. */
export async function readGroupLevel(
  etcd: EtcdContext,
  reports: readonly MemberReport[],
): Promise<FeatureLevelView> {
  const active = activeLevel(reports);
  const leader = leaderOf(reports);
  if (!leader?.status) return { active, downgrade: unknown('no leader is responding') };
  const node = leader.spec.id;
  if (valueOf(leader.quorumRead) !== true) {
    return { active, downgrade: unknown(`${node} reports being the leader but could not confirm a quorum`) };
  }
  const statuses = reports.flatMap((r) => r.status ?? []);
  return { active, downgrade: await readDowngrade(etcd, { node, status: leader.status, statuses, active }) };
}

function activeLevel(reports: readonly MemberReport[]): Observed<string> {
  const responding = reports.filter((r) => r.status && r.clusterLevel.kind === 'known');
  const levels = new Set(responding.map((r) => valueOf(r.clusterLevel)));
  const [level] = levels;
  if (level === undefined) return unknown('no member reports the cluster version');
  if (levels.size === 1) return known(level);
  const details = responding.map((r) => `${r.spec.id}: ${valueOf(r.clusterLevel) ?? ''}`);
  return unknown(`the members report different cluster versions (${details.join(', ')})`);
}

/**
 * Returns the target of the enabled downgrade, or a known undefined if there is none.
 *
 * From 3.6 on, the leader's status contains the target. An older leader reveals a downgrade only by rejecting
 * a read-only VALIDATE request, so the target is taken from newer members. If there are none, the target must
 * be the active cluster version, and etcd finishes the downgrade within seconds.
 */
export async function readDowngrade(
  etcd: EtcdContext,
  leader: {
    readonly node: NodeId;
    readonly status: MemberStatus;
    /** The status of every responding node. */
    readonly statuses: readonly MemberStatus[];
    readonly active: Observed<string>;
  },
): Promise<Observed<string | undefined>> {
  if (leader.status.downgrade) return known(leader.status.downgrade.target);
  if (leader.active.kind === 'unknown') return leader.active;
  const previous = seriesBefore(leader.active.value);
  if (previous === undefined)
    return unknown(`cluster version ${leader.active.value} has no previous minor version`);
  try {
    const body = { action: 'VALIDATE', version: `${previous}.0` };
    await post(etcd, leader.node, downgradePath, body, z.looseObject({}));
    return known(undefined);
  } catch (error) {
    etcd.ctx.signal.throwIfAborted();
    if (!(error instanceof EtcdError) || error.message !== downgradeInProgress) {
      return unknown(`could not query the downgrade status on ${leader.node}: ${messageOf(error)}`);
    }
  }
  const targets = new Set(leader.statuses.flatMap((s) => s.downgrade?.target ?? []));
  const [target] = targets;
  if (targets.size > 1)
    return unknown(`the members report different downgrade targets (${[...targets].join(', ')})`);
  return known(target ?? leader.active.value);
}
