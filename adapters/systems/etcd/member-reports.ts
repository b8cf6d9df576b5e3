import { type NodeSpec, type Observed, type RollgateError, valueOf } from '../../../core/index.js';
import { known, messageOf, unknown } from '../../../core/index.js';
import { orUnknown } from '../failures.js';
import { type RequestOptions, settingsOf } from './client.js';
import type { EtcdConnection, EtcdContext } from './context.js';
import { isAuthError, isTransient } from './errors.js';
import { certificateFault } from './certificates.js';
import { gatewayFault } from './gateway.js';
import { ownerKey, readRange } from './keys.js';
import { type ListedMember, readMembers } from './member-list.js';
import { leadersOfLatestTerm, type MemberStatus, readClusterLevel, readStatus } from './status.js';

/*
 * None of these queries is written to the Raft log, so observing does not change the indexes that it
 * measures.
 */

/** One node's responses during an observation, or the reasons why it gave none. */
export interface MemberReport {
  readonly spec: NodeSpec;
  /**
   * The status from the first round of queries. The leader's commit index in this round predates every node's
   * `status`.
   */
  readonly initialStatus?: MemberStatus;
  readonly status?: MemberStatus;
  /** The reason why `status` is missing. */
  readonly failure?: string;
  /** etcd's error message if authentication failed or permission was denied. */
  readonly forbidden?: string;
  /** A TLS or gateway misconfiguration that makes every request fail until it is corrected. */
  readonly fault?: RollgateError;
  /** The cluster version as a release series, such as `3.6`. */
  readonly clusterLevel: Observed<string>;
  /** Whether a linearizable read succeeded, which proves that the member reaches a leader with a quorum. */
  readonly quorumRead: Observed<boolean>;
  readonly members: Observed<readonly ListedMember[]>;
}

/**
 * Queries all nodes concurrently, then reads their status a second time. Replication lag compares the
 * leader's first status with a follower's second, so that concurrent writes do not appear as lag.
 */
export async function queryMembers(etcd: EtcdContext): Promise<readonly MemberReport[]> {
  const firstRound: Promise<unknown>[] = [];
  return Promise.all(
    etcd.cluster.nodes.map(async (spec): Promise<MemberReport> => {
      const query = queryMember(etcd, spec);
      firstRound.push(query);
      const { failure, ...report } = await query;
      if (!report.initialStatus) return { ...report, failure: failure ?? 'no response' };
      // Every callback adds its query before its first `await`, so this waits for all nodes, including the
      // leader.
      await Promise.all(firstRound);
      const status = await orUnknown(readStatus(etcd, spec.id), etcd.ctx);
      return status.kind === 'known'
        ? { ...report, status: status.value }
        : { ...report, failure: status.reason };
    }),
  );
}

async function queryMember(etcd: EtcdContext, spec: NodeSpec): Promise<MemberReport> {
  const [initial, clusterLevel, quorumRead, members] = await Promise.allSettled([
    readStatus(etcd, spec.id),
    readClusterLevel(etcd, spec.id),
    readLinearizable(etcd, spec.id),
    readMembers(etcd, spec.id),
  ]);
  etcd.ctx.signal.throwIfAborted();
  const failures = [initial, quorumRead, members].flatMap((r) =>
    r.status === 'rejected' ? [r.reason as unknown] : [],
  );
  const forbidden = failures.find(isAuthError);
  const diagnose = (error: unknown): RollgateError | undefined =>
    certificateFault(spec.id, error, settingsOf(etcd.cluster).tls) ?? gatewayFault(spec.id, error);
  const fault = initial.status === 'rejected' ? diagnose(initial.reason) : undefined;
  return {
    spec,
    ...(initial.status === 'fulfilled'
      ? { initialStatus: initial.value }
      : { failure: messageOf(initial.reason) }),
    ...(forbidden !== undefined && { forbidden: messageOf(forbidden) }),
    ...(fault && { fault }),
    clusterLevel:
      clusterLevel.status === 'fulfilled' ? clusterLevel.value : unknown(messageOf(clusterLevel.reason)),
    quorumRead: interpretQuorumRead(quorumRead),
    members: members.status === 'fulfilled' ? known(members.value) : unknown(messageOf(members.reason)),
  };
}

/**
 * The read succeeds only if the member reaches the leader and the leader confirms a quorum. See
 * https://etcd.io/docs/v3.6/learning/api_guarantees/.
 */
export async function readLinearizable(
  etcd: EtcdConnection,
  node: string,
  options?: RequestOptions,
): Promise<void> {
  // Only the success of the read matters. The key is one of rollgate's own and need not exist.
  await readRange(etcd, node, { key: ownerKey(etcd.cluster), keysOnly: true }, options);
}

/**
 * Returns false if the member reported that it cannot serve the read. No response or denied access is
 * unknown.
 */
function interpretQuorumRead(result: PromiseSettledResult<void>): Observed<boolean> {
  if (result.status === 'fulfilled') return known(true);
  return isTransient(result.reason) ? known(false) : unknown(messageOf(result.reason));
}

/** A leader of an earlier term can no longer commit. */
export function leaderOf(reports: readonly MemberReport[]): MemberReport | undefined {
  const leaders = leadersOfLatestTerm(reports);
  return leaders.length === 1 ? leaders[0] : undefined;
}

/** Any member's list will do, because every list was confirmed by a quorum. */
export function membersOf(reports: readonly MemberReport[]): Observed<readonly ListedMember[]> {
  const listed = [leaderOf(reports), ...reports].find((r) => r?.members.kind === 'known');
  return listed?.members ?? unknown('no member returned a member list confirmed by a quorum');
}

/**
 * Returns how many of the entries that were committed at the start of the observation the member has yet to
 * apply. Indexes are comparable only within one cluster.
 */
export function lagOf(report: MemberReport, leader: MemberReport | undefined): Observed<number> {
  if (!report.status) return unknown(report.failure ?? 'no response');
  if (!leader?.initialStatus) return unknown('could not identify a single reachable leader');
  if (leader.initialStatus.clusterId !== report.status.clusterId)
    return unknown('the member belongs to a different cluster than the leader');
  return known(Math.max(0, leader.initialStatus.committed - report.status.applied));
}

export const hasQuorum = (reports: readonly MemberReport[]): boolean =>
  reports.some((r) => r.status?.learner === false && valueOf(r.quorumRead) === true);
