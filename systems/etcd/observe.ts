import {
  type ClusterSpec,
  type ClusterView,
  type EffectContext,
  type FeatureLevelView,
  type GroupView,
  type HostLookup,
  known,
  type NodeView,
  type Observed,
  type Obstacle,
  type Role,
  type StopSafety,
  unknown,
} from '../../core/index.js';
import { type Answer, ask, hasQuorum, lagOf, leaderOf, membersOf } from './answer.js';
import { settingsOf } from './client.js';
import type { EtcdOperation } from './context.js';
import type { ListedMember } from './member-list.js';
import { obstaclesOf, wrongAddress } from './obstacles.js';
import { whyNotOnHost } from './same-server.js';
import type { MemberStatus } from './status.js';
import { groupLevel, nodeLevel } from './version-switch.js';

export const positionUnit = 'entries';

/** What is learned from all answers together, for the view of each node. */
interface Context {
  readonly answers: readonly Answer[];
  readonly leader: Answer | undefined;
  readonly members: Observed<readonly ListedMember[]>;
  readonly maxLagEntries: number;
}

/** One fresh look at every node, in parallel. A node that does not answer is unknown, never an exception. */
export async function observe(etcd: EtcdOperation): Promise<ClusterView> {
  const { cluster, ctx, host } = etcd;
  const answers = await ask(etcd);
  const level = await groupLevel(etcd, answers);
  const context: Context = {
    answers,
    leader: leaderOf(answers),
    members: membersOf(answers),
    maxLagEntries: settingsOf(cluster).maxLagEntries,
  };
  const elsewhere = await Promise.all(answers.map((a) => elsewhereOf(host, a, cluster, context, ctx)));
  const groups = [...new Set(cluster.nodes.map((n) => n.group))];
  return {
    cluster: cluster.name,
    system: cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit,
    groups: groups.map((id) => groupView(id, context, level)),
    obstacles: [...elsewhere.flat(), ...obstaclesOf(answers, context.members)],
  };
}

async function elsewhereOf(
  host: HostLookup,
  answer: Answer,
  cluster: ClusterSpec,
  { members }: Context,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  // One whose address is another's is refused for that.
  if (members.kind === 'known' && wrongAddress(answer, members.value) !== undefined) return [];
  const why = await whyNotOnHost(host(answer.spec), answer, cluster, ctx);
  return why === undefined ? [] : [why];
}

function groupView(id: string, context: Context, level: FeatureLevelView): GroupView {
  const answers = context.answers.filter((a) => a.spec.group === id);
  const latest = Math.max(0, ...context.answers.map((a) => a.status?.term ?? 0));
  return {
    id,
    // Who leads in a term that others have left behind can acknowledge nothing: it is no second primary.
    primaries: answers
      .filter((a) => a.status?.leads === true && a.status.term === latest)
      .map((a) => a.spec.id),
    epoch: hasQuorum(context.answers)
      ? known(latest)
      : unknown('no voting member completed a linearizable read'),
    // Raft acknowledges a write when a quorum of voters has it, whatever is configured.
    durability: known('quorum'),
    featureLevel: level,
    nodes: answers.map((a) => nodeView(a, context)),
  };
}

function nodeView(answer: Answer, context: Context): NodeView {
  const { spec, status, failure } = answer;
  const problem = context.members.kind === 'known' ? wrongAddress(answer, context.members.value) : undefined;
  const outside = outsideOf(answer, context);
  const silent = unknown(problem ?? failure ?? 'no response');
  const when = <T>(read: (s: MemberStatus) => Observed<T>): Observed<T> =>
    status && problem === undefined ? read(status) : silent;
  /** What only a member of the cluster has. */
  const asMember = <T>(read: (s: MemberStatus) => Observed<T>): Observed<T> =>
    when((s) => (outside === undefined ? read(s) : unknown(outside)));
  return {
    id: spec.id,
    group: spec.group,
    address: spec.address,
    reachable: reachable(answer, problem, outside),
    role: asMember((s) => known(roleOf(s))),
    version: when((s) => known(s.version)),
    // A learner serves no linearizable reads and no writes at all; for what it is, its own word is enough.
    serving: asMember((s) => (s.learner ? known(true) : answer.quorumRead)),
    position: asMember((s) => known({ offset: s.applied, text: `index ${s.applied}` })),
    lag: asMember(() => lagOf(answer, context.leader)),
    inSync: asMember((s) => inSync(s, answer, context)),
    upstream: asMember((s) => upstreamOf(s, context)),
    epoch: asMember((s) => known(s.term)),
    identity: when((s) => known(s.clusterId)),
    // No transaction of etcd spans requests, and a member that is asked to stop gives the requests under way time
    // to finish, see launch.ts: there is nothing to wait for before it is stopped.
    inFlight: asMember(() => known({ count: 0, oldestMs: 0 })),
    startedAt: when(() =>
      unknown('etcd reports its start time only in its metrics, which rollgate does not poll'),
    ),
    stop:
      problem === undefined
        ? stopSafety(answer, context.answers, context.members, context.maxLagEntries)
        : { verdict: 'unknown', evidence: problem },
    featureLevel: asMember(() => nodeLevel(answer)),
  };
}

function reachable(
  { status, forbidden, fault, failure }: Answer,
  problem: string | undefined,
  outside: string | undefined,
): Observed<boolean> {
  if (problem !== undefined) return unknown(problem);
  if (status || forbidden !== undefined || fault) return known(true);
  return unknown([failure ?? 'no response', ...(outside === undefined ? [] : [outside])].join('; '));
}

/** Why the node is no member now: one that has not been added yet, or that was removed. */
function outsideOf({ spec }: Answer, { members }: Context): string | undefined {
  if (members.kind === 'unknown' || members.value.some((m) => m.node === spec.id)) return undefined;
  return `${spec.id} is not in the member list`;
}

const roleOf = (status: MemberStatus): Role =>
  status.learner ? 'learner' : status.leads ? 'primary' : 'replica';

function inSync(status: MemberStatus, answer: Answer, context: Context): Observed<boolean> {
  if (status.learner) return known(false);
  const lag = lagOf(answer, context.leader);
  return lag.kind === 'unknown' ? lag : known(lag.value <= context.maxLagEntries);
}

function upstreamOf(status: MemberStatus, { answers, members }: Context): Observed<string | undefined> {
  const { leaderId } = status;
  if (leaderId === undefined) return unknown('the member reports no leader');
  if (status.leads) return known(undefined);
  const listed = members.kind === 'known' ? members.value.find((m) => m.id === leaderId)?.node : undefined;
  const node = listed ?? answers.find((a) => a.status?.memberId === leaderId)?.spec.id;
  return node === undefined
    ? unknown(`the leader (member ${leaderId}) is not declared in the cluster file`)
    : known(node);
}

/**
 * Would the voters keep a quorum of members that answer, serve and are up to date without this one?
 * https://etcd.io/docs/v3.6/faq/#what-is-failure-tolerance: of n voters, n/2+1 must be there for any write.
 */
export function stopSafety(
  answer: Answer,
  answers: readonly Answer[],
  members: Observed<readonly ListedMember[]>,
  maxLagEntries: number,
): StopSafety {
  const { id } = answer.spec;
  if (members.kind === 'unknown') return { verdict: 'unknown', evidence: members.reason };
  if (!members.value.some((m) => m.node === id)) {
    return { verdict: 'unknown', evidence: `${id} is not in the member list` };
  }
  const leader = leaderOf(answers);
  if (!leader) return { verdict: 'unknown', evidence: 'could not identify a single reachable leader' };
  const voters = members.value.filter((m) => m.role === 'voter');
  const quorum = Math.floor(voters.length / 2) + 1;
  const others = voters.filter((m) => m.node !== id);
  const objections = others.map((m) => objectionTo(m, answers, leader, maxLagEntries));
  const left = others.filter((_, i) => objections[i] === undefined);
  const names = left.map((m) => m.node ?? m.id).join(', ');
  const evidence = [
    `quorum requires ${quorum} of ${voters.length} voting members, and stopping ${id} would leave ${left.length} healthy${names === '' ? '' : ` (${names})`}`,
    ...objections.filter((o) => o !== undefined),
  ].join('; ');
  return { verdict: left.length >= quorum ? 'pass' : 'hold', evidence };
}

/** Why a voter does not count; `undefined`: it does. */
function objectionTo(
  member: ListedMember,
  answers: readonly Answer[],
  leader: Answer,
  maxLagEntries: number,
): string | undefined {
  if (member.node === undefined)
    return `member ${member.name || member.id} is not declared in the cluster file`;
  const answer = answers.find((a) => a.spec.id === member.node);
  if (!answer?.status) return `${member.node} is not responding`;
  if (answer.status.memberId !== member.id)
    return `a different member responds at the address of ${member.node}`;
  if (answer.quorumRead.kind === 'unknown')
    return `could not determine whether ${member.node} is serving requests`;
  if (!answer.quorumRead.value) return `${member.node} is not serving requests`;
  const lag = lagOf(answer, leader);
  if (lag.kind === 'unknown') return `the replication lag of ${member.node} is unknown`;
  return lag.value > maxLagEntries
    ? `${member.node} is ${lag.value} Raft entries behind the leader (limit: ${maxLagEntries})`
    : undefined;
}
