import { type NodeSpec, type Observed, type RollgateError, valueOf } from '../../core/index.js';
import { known, messageOf, unknown } from '../../core/index.js';
import { orUnknown } from '../failures.js';
import { type RequestOptions, settingsOf } from './client.js';
import type { EtcdConnection, EtcdContext } from './context.js';
import { isAuthRefusal, isTransient } from './refusal.js';
import { certificateFault } from './certificates.js';
import { gatewayFault } from './gateway.js';
import { ownerKey, range } from './keys.js';
import { type ListedMember, readMembers } from './member-list.js';
import { type MemberStatus, readClusterLevel, readStatus } from './status.js';

/** What one node said in an observation, or why it said nothing. */
export interface Answer {
  readonly spec: NodeSpec;
  /** Read first on every node, so that the leader's committed index is older than each node's `status`. */
  readonly first?: MemberStatus;
  readonly status?: MemberStatus;
  /** Why there is no status. */
  readonly failure?: string;
  /** What it answered where this user may not ask. */
  readonly forbidden?: string;
  /** Why it answers nothing until it is started otherwise. */
  readonly fault?: RollgateError;
  readonly clusterLevel: Observed<string>;
  /** A linearizable read through this member succeeded: it reaches a leader that a quorum follows. */
  readonly quorumRead: Observed<boolean>;
  readonly members: Observed<readonly ListedMember[]>;
}

/** Ask every node at once. Nothing asked here enters the raft log: an observation does not move what it observes. */
export async function ask(etcd: EtcdContext): Promise<readonly Answer[]> {
  const firstRound: Promise<unknown>[] = [];
  return Promise.all(
    etcd.cluster.nodes.map(async (spec): Promise<Answer> => {
      const about = inquire(etcd, spec);
      firstRound.push(about);
      const { failure, ...found } = await about;
      if (!found.first) return { ...found, failure: failure ?? 'no response' };
      await Promise.all(firstRound);
      const status = await orUnknown(readStatus(etcd, spec.id), etcd.ctx);
      return status.kind === 'known'
        ? { ...found, status: status.value }
        : { ...found, failure: status.reason };
    }),
  );
}

async function inquire(etcd: EtcdContext, spec: NodeSpec): Promise<Answer> {
  const [first, clusterLevel, quorumRead, members] = await Promise.allSettled([
    readStatus(etcd, spec.id),
    readClusterLevel(etcd, spec.id),
    readByQuorum(etcd, spec.id),
    readMembers(etcd, spec.id),
  ]);
  etcd.ctx.signal.throwIfAborted();
  const failures = [first, quorumRead, members].flatMap((a) =>
    a.status === 'rejected' ? [a.reason as unknown] : [],
  );
  const forbidden = failures.find(isAuthRefusal);
  const faultOf = (error: unknown): RollgateError | undefined =>
    certificateFault(spec.id, error, settingsOf(etcd.cluster).tls) ?? gatewayFault(spec.id, error);
  const fault = first.status === 'rejected' ? faultOf(first.reason) : undefined;
  return {
    spec,
    ...(first.status === 'fulfilled' ? { first: first.value } : { failure: messageOf(first.reason) }),
    ...(forbidden !== undefined && { forbidden: messageOf(forbidden) }),
    ...(fault && { fault }),
    clusterLevel:
      clusterLevel.status === 'fulfilled' ? clusterLevel.value : unknown(messageOf(clusterLevel.reason)),
    quorumRead: quorumOf(quorumRead),
    members: members.status === 'fulfilled' ? known(members.value) : unknown(messageOf(members.reason)),
  };
}

/**
 * A range is linearizable unless asked otherwise: the member confirms with the leader, and the leader with a quorum,
 * https://etcd.io/docs/v3.6/learning/api_guarantees/.
 */
export async function readByQuorum(
  etcd: EtcdConnection,
  node: string,
  options?: RequestOptions,
): Promise<void> {
  await range(etcd, node, { key: ownerKey(etcd.cluster), keysOnly: true }, options);
}

/** A member that says it cannot read does not serve; one that says nothing, or that refuses this user, is not known. */
function quorumOf(result: PromiseSettledResult<void>): Observed<boolean> {
  if (result.status === 'fulfilled') return known(true);
  return isTransient(result.reason) ? known(false) : unknown(messageOf(result.reason));
}

/** The leader of the latest term among those that say they lead; an older one can commit nothing any more. */
export function leaderOf(answers: readonly Answer[]): Answer | undefined {
  const latest = Math.max(...answers.map((a) => a.status?.term ?? 0));
  const leaders = answers.filter((a) => a.status?.leads === true && a.status.term === latest);
  return leaders.length === 1 ? leaders[0] : undefined;
}

/** As the leader has it, else as any voter has it: each was confirmed by a quorum. */
export function membersOf(answers: readonly Answer[]): Observed<readonly ListedMember[]> {
  const listed = [leaderOf(answers), ...answers].find((a) => a?.members.kind === 'known');
  return listed?.members ?? unknown('no member returned a member list confirmed by a quorum');
}

/**
 * How many entries the member has yet to apply of those that the leader had committed when the observation began.
 * Only members of one cluster have comparable indexes.
 */
export function lagOf(answer: Answer, leader: Answer | undefined): Observed<number> {
  if (!answer.status) return unknown(answer.failure ?? 'no response');
  if (!leader?.first) return unknown('could not identify a single reachable leader');
  if (leader.first.clusterId !== answer.status.clusterId)
    return unknown('the member belongs to a different cluster than the leader');
  return known(Math.max(0, leader.first.committed - answer.status.applied));
}

/** Whether any voting member completed a linearizable read. */
export const hasQuorum = (answers: readonly Answer[]): boolean =>
  answers.some((a) => a.status?.learner === false && valueOf(a.quorumRead) === true);
