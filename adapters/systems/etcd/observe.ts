import {
  type ClusterView,
  type FeatureLevelView,
  type GroupView,
  known,
  type NodeView,
  type Observed,
  type Obstacle,
  type Role,
  type StopSafety,
  unknown,
} from '../../../core/index.js';
import { type MemberReport, queryMembers, hasQuorum, lagOf, leaderOf, membersOf } from './member-reports.js';
import { settingsOf } from './client.js';
import type { EtcdOperation } from './context.js';
import type { ListedMember } from './member-list.js';
import { clusterObstacles, addressMismatch } from './obstacles.js';
import { whyNotOnHost } from './same-server.js';
import type { MemberStatus } from './status.js';
import { readGroupLevel, nodeLevel } from './feature-level.js';

/*
 * The Raft leader is the primary, the term is the epoch, the applied index is the position, and the cluster
 * version is the feature level.
 */

export const positionUnit = 'entries';

interface Context {
  readonly reports: readonly MemberReport[];
  readonly leader: MemberReport | undefined;
  readonly members: Observed<readonly ListedMember[]>;
  readonly maxLagEntries: number;
}

/** An unresponsive node yields unknown values instead of an error. */
export async function observe(etcd: EtcdOperation): Promise<ClusterView> {
  const { cluster } = etcd;
  const reports = await queryMembers(etcd);
  const level = await readGroupLevel(etcd, reports);
  const context: Context = {
    reports,
    leader: leaderOf(reports),
    members: membersOf(reports),
    maxLagEntries: settingsOf(cluster).maxLagEntries,
  };
  const mismatches = await Promise.all(reports.map((r) => hostMismatches(etcd, r, context)));
  const groups = [...new Set(cluster.nodes.map((n) => n.group))];
  return {
    cluster: cluster.name,
    system: cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit,
    groups: groups.map((id) => groupView(id, context, level)),
    obstacles: [...mismatches.flat(), ...clusterObstacles(reports, context.members)],
  };
}

async function hostMismatches(
  { host, cluster, ctx }: EtcdOperation,
  report: MemberReport,
  { members }: Context,
): Promise<Obstacle[]> {
  // A pod's files are not accessible. Its host verifies the node's address instead.
  if (host(report.spec).has('template')) return [];
  // The WRONG_ADDRESS blocker already covers an address that reaches a different member.
  if (members.kind === 'known' && addressMismatch(report, members.value) !== undefined) return [];
  const obstacle = await whyNotOnHost(host(report.spec), report, cluster, ctx);
  return obstacle === undefined ? [] : [obstacle];
}

function groupView(id: string, context: Context, level: FeatureLevelView): GroupView {
  const reports = context.reports.filter((r) => r.spec.group === id);
  const latest = Math.max(0, ...context.reports.map((r) => r.status?.term ?? 0));
  return {
    id,
    // A leader of an earlier term cannot acknowledge writes, so it does not count as a second primary.
    primaries: reports
      .filter((r) => r.status?.leads === true && r.status.term === latest)
      .map((r) => r.spec.id),
    epoch: hasQuorum(context.reports)
      ? known(latest)
      : unknown('no voting member completed a linearizable read'),
    // Raft always waits for a quorum of voters before it acknowledges a write.
    durability: known('quorum'),
    featureLevel: level,
    nodes: reports.map((r) => nodeView(r, context)),
  };
}

/**
 * If the node's address reaches a different member (`problem`), the response is not about this node and all
 * values are unknown.
 */
function nodeView(report: MemberReport, context: Context): NodeView {
  const { spec, status, failure } = report;
  const problem =
    context.members.kind === 'known' ? addressMismatch(report, context.members.value) : undefined;
  const notListed = whyNotListed(report, context);
  const unavailable = unknown(problem ?? failure ?? 'no response');
  const fromStatus = <T>(read: (s: MemberStatus) => Observed<T>): Observed<T> =>
    status && problem === undefined ? read(status) : unavailable;
  /** Reads a value that is meaningful only while the node is in the member list. */
  const asMember = <T>(read: (s: MemberStatus) => Observed<T>): Observed<T> =>
    fromStatus((s) => (notListed === undefined ? read(s) : unknown(notListed)));
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    reachable: reachable(report, problem, notListed),
    role: asMember((s) => known(roleOf(s))),
    version: fromStatus((s) => known(s.version)),
    // A learner serves neither linearizable reads nor writes, so a status response is sufficient.
    serving: asMember((s) => (s.learner ? known(true) : report.quorumRead)),
    position: asMember((s) => known({ offset: s.applied, text: `index ${s.applied}` })),
    lag: asMember(() => lagOf(report, context.leader)),
    inSync: asMember((s) => inSync(s, report, context)),
    upstream: asMember((s) => upstreamOf(s, context)),
    epoch: asMember((s) => known(s.term)),
    identity: fromStatus((s) => known(s.clusterId)),
    // There is nothing to drain: etcd transactions do not span requests, and a stopping member lets in-flight
    // requests finish (see launch.ts).
    inFlight: asMember(() => known({ count: 0, oldestMs: 0 })),
    startedAt: fromStatus(() =>
      unknown('etcd reports its start time only in its metrics, which rollgate does not poll'),
    ),
    stop:
      problem === undefined
        ? stopSafety(report, context.reports, context.members, context.maxLagEntries)
        : { verdict: 'unknown', evidence: problem },
    featureLevel: asMember(() => nodeLevel(report)),
  };
}

/**
 * Denied access (`forbidden`) and a TLS or gateway error (`fault`) also prove that the server is reachable.
 */
function reachable(
  { status, forbidden, fault, failure }: MemberReport,
  problem: string | undefined,
  notListed: string | undefined,
): Observed<boolean> {
  if (problem !== undefined) return unknown(problem);
  if (status || forbidden !== undefined || fault) return known(true);
  return unknown([failure ?? 'no response', ...(notListed === undefined ? [] : [notListed])].join('; '));
}

function whyNotListed({ spec }: MemberReport, { members }: Context): string | undefined {
  if (members.kind === 'unknown' || members.value.some((m) => m.node === spec.id)) return undefined;
  return `${spec.id} is not in the member list`;
}

const roleOf = (status: MemberStatus): Role =>
  status.learner ? 'learner' : status.leads ? 'primary' : 'replica';

function inSync(status: MemberStatus, report: MemberReport, context: Context): Observed<boolean> {
  if (status.learner) return known(false);
  const lag = lagOf(report, context.leader);
  return lag.kind === 'unknown' ? lag : known(lag.value <= context.maxLagEntries);
}

function upstreamOf(status: MemberStatus, { reports, members }: Context): Observed<string | undefined> {
  const { leaderId } = status;
  if (leaderId === undefined) return unknown('the member reports no leader');
  if (status.leads) return known(undefined);
  const listed = members.kind === 'known' ? members.value.find((m) => m.id === leaderId)?.node : undefined;
  const node = listed ?? reports.find((r) => r.status?.memberId === leaderId)?.spec.id;
  return node === undefined
    ? unknown(`the leader (member ${leaderId}) is not declared in the cluster file`)
    : known(node);
}

/** A write needs n/2+1 of n voters. See https://etcd.io/docs/v3.6/faq/#what-is-failure-tolerance. */
export function stopSafety(
  report: MemberReport,
  reports: readonly MemberReport[],
  members: Observed<readonly ListedMember[]>,
  maxLagEntries: number,
): StopSafety {
  const { id } = report.spec;
  if (members.kind === 'unknown') return { verdict: 'unknown', evidence: members.reason };
  if (!members.value.some((m) => m.node === id)) {
    return { verdict: 'unknown', evidence: `${id} is not in the member list` };
  }
  const leader = leaderOf(reports);
  if (!leader) return { verdict: 'unknown', evidence: 'could not identify a single reachable leader' };
  const voters = members.value.filter((m) => m.role === 'voter');
  const quorum = Math.floor(voters.length / 2) + 1;
  const others = voters.filter((m) => m.node !== id);
  const problems = others.map((m) => whyUnhealthy(m, reports, leader, maxLagEntries));
  const healthy = others.filter((_, i) => problems[i] === undefined);
  const names = healthy.map((m) => m.node ?? m.id).join(', ');
  const evidence = [
    `quorum requires ${quorum} of ${voters.length} voting members, and stopping ${id} would leave ${healthy.length} healthy${names === '' ? '' : ` (${names})`}`,
    ...problems.filter((o) => o !== undefined),
  ].join('; ');
  return { verdict: healthy.length >= quorum ? 'pass' : 'hold', evidence };
}

/** Returns why a voter cannot be counted on for the quorum, or undefined if it is healthy. */
function whyUnhealthy(
  member: ListedMember,
  reports: readonly MemberReport[],
  leader: MemberReport,
  maxLagEntries: number,
): string | undefined {
  if (member.node === undefined)
    return `member ${member.name || member.id} is not declared in the cluster file`;
  const report = reports.find((r) => r.spec.id === member.node);
  if (!report?.status) return `${member.node} is not responding`;
  if (report.status.memberId !== member.id)
    return `a different member responds at the address of ${member.node}`;
  if (report.quorumRead.kind === 'unknown')
    return `could not determine whether ${member.node} is serving requests`;
  if (!report.quorumRead.value) return `${member.node} is not serving requests`;
  const lag = lagOf(report, leader);
  if (lag.kind === 'unknown') return `the replication lag of ${member.node} is unknown`;
  return lag.value > maxLagEntries
    ? `${member.node} is ${lag.value} Raft entries behind the leader (limit: ${maxLagEntries})`
    : undefined;
}
