import type {
  ClusterView,
  GroupView,
  NodeId,
  NodeSpec,
  NodeView,
  Observed,
  Obstacle,
  StopSafety,
} from '../../../core/index.js';
import { groupsIn, known, otherServerAt, unknown, valueOf, wrongGroup } from '../../../core/index.js';
import { poll } from '../../util/poll.js';
import { orUnknown } from '../failures.js';
import type { Vault } from './client.js';
import {
  isVoter,
  type LeaderStatus,
  type Member,
  readLeader,
  readMembers,
  readSeal,
  requireHealthy,
  type SealStatus,
} from './status.js';
import { canUnseal, describeSealed } from './unseal.js';

/*
 * A standby does not report its Raft node ID, and the addresses that Vault advertises need not match the cluster file.
 * Nodes are therefore never matched to Raft members. Each node reports its own state, and the member list must contain
 * exactly as many healthy voters as the file has nodes.
 */

export const positionUnit = 'entries';

/** The default of autopilot's `max_trailing_logs`. */
const maxTrailingEntries = 1000;

/** A standby learns of a commit only with the next Raft message, which takes up to 100 ms on an idle cluster. */
const commitDelay = { timeoutMs: 200, pollMs: 25 };

interface NodeReport {
  readonly spec: NodeSpec;
  readonly seal: Observed<SealStatus>;
  /** Unknown unless the node is unsealed and healthy. */
  readonly raft: Observed<LeaderStatus>;
}

interface Active extends LeaderStatus {
  readonly id: NodeId;
  readonly clusterId: string | undefined;
}

const derive = <T, U>(from: Observed<T>, read: (value: T) => Observed<U>): Observed<U> =>
  from.kind === 'known' ? read(from.value) : from;

export async function observe(v: Vault): Promise<ClusterView & { readonly groups: readonly [GroupView] }> {
  const first = await Promise.all(v.cluster.nodes.map((spec) => readNode(v, spec)));
  const actives = first.flatMap(({ spec, seal, raft }): Active[] =>
    raft.kind === 'known' && raft.value.is_self
      ? [{ ...raft.value, id: spec.id, clusterId: valueOf(seal)?.cluster_id }]
      : [],
  );
  const active = actives.length === 1 ? actives[0] : undefined;
  const [members, reports] = await Promise.all([
    active
      ? orUnknown(readMembers(v, active.id), v.ctx)
      : unknown('the cluster does not have exactly one active node'),
    Promise.all(first.map((report) => refreshIfBehind(v, report, active?.raft_applied_index ?? 0))),
  ]);
  const epoch = derive(members, (all) => {
    const term = all.find(({ status }) => status === 'leader')?.last_term ?? 0;
    return term > 0 ? known(term) : unknown('autopilot has not reported the Raft term yet');
  });
  const nodes = reports.map((report) => nodeView(v, report, active, epoch));
  const inSync = nodes.filter((n) => valueOf(n.inSync) === true).map(({ id }) => id);
  return {
    cluster: v.cluster.name,
    system: v.cluster.system,
    observedAt: new Date().toISOString(),
    positionUnit,
    groups: [
      {
        id: groupsIn(v.cluster)[0] ?? '',
        primaries: actives.map(({ id }) => id),
        epoch,
        durability: known('quorum'),
        nodes: nodes.map((node) => ({ ...node, stop: stopSafety(node.id, inSync, members) })),
      },
    ],
    obstacles: [
      ...(groupsIn(v.cluster).length > 1 ? [severalGroups] : []),
      ...reports.flatMap((report) => nodeObstacles(report, active)),
      ...(members.kind === 'known' ? memberObstacles(members.value, nodes.length) : []),
    ],
  };
}

async function readNode(v: Vault, spec: NodeSpec): Promise<NodeReport> {
  const { id } = spec;
  const seal = await orUnknown(readSeal(v, id), v.ctx);
  if (seal.kind === 'unknown') return { spec, seal, raft: seal };
  if (seal.value.sealed) return { spec, seal, raft: unknown(`${id} ${describeSealed(v, id, seal.value)}`) };
  const raft = await orUnknown(readLeader(v, id), v.ctx);
  return { spec, seal, raft: derive(await orUnknown(requireHealthy(v, id), v.ctx), () => raft) };
}

async function refreshIfBehind(v: Vault, report: NodeReport, index: number): Promise<NodeReport> {
  const isFinal = (raft: NodeReport['raft']): boolean =>
    raft.kind === 'unknown' || raft.value.raft_applied_index >= index;
  if (isFinal(report.raft)) return report;
  const read = () => orUnknown(readLeader(v, report.spec.id), v.ctx);
  return { ...report, raft: await poll(read, isFinal, commitDelay, { signal: v.ctx.signal }) };
}

function nodeView(
  v: Vault,
  { spec, seal, raft }: NodeReport,
  active: Active | undefined,
  epoch: Observed<number>,
): Omit<NodeView, 'stop'> {
  const { id, group, address } = spec;
  const identity = derive(seal, ({ cluster_id: clusterId }) =>
    clusterId === undefined ? unknown(`${id} does not report a cluster ID`) : known(clusterId),
  );
  // With `redact_addresses`, only `sys/health` shows that a standby is connected to the active node.
  const isRedacted = active?.leader_cluster_address === '';
  const lag = derive(raft, (own) =>
    active &&
    (isRedacted || own.leader_cluster_address === active.leader_cluster_address) &&
    valueOf(identity) === active.clusterId
      ? known(Math.max(0, active.raft_applied_index - own.raft_applied_index))
      : unknown(
          `${id} does not report a reachable node of the cluster file as the only active node${active && own.leader_cluster_address === '' ? ' (if this persists, check that all nodes have the same redact_addresses)' : ''}`,
        ),
  );
  return {
    id,
    group,
    address,
    identity,
    lag,
    reachable: derive(seal, () => known(true)),
    version: derive(seal, ({ version }) =>
      version === '' ? unknown(`the listener of ${id} sets redact_version`) : known(version),
    ),
    role: derive(raft, (own) => known(own.is_self ? 'primary' : 'replica')),
    serving: derive(raft, (own) => known(isRedacted || own.leader_cluster_address !== '')),
    position: derive(raft, ({ raft_applied_index: offset }) => known({ offset, text: `index ${offset}` })),
    inSync: derive(lag, (entries) => known(entries <= maxTrailingEntries)),
    upstream: derive(lag, () => known(id === active?.id ? undefined : active?.id)),
    // A standby reports no term. It learns of the active node from an entry that was committed in that node's term.
    epoch: derive(lag, () => epoch),
    inFlight: derive(seal, () => known({ count: 0, oldestMs: 0, counted: false })),
    startedAt: unknown('Vault does not report its start time'),
    ...(seal.kind === 'known' && canUnseal(v, seal.value) && { needsUnseal: true }),
  };
}

/** Autopilot notices a failure only after several seconds, so both autopilot and the nodes must confirm the quorum. */
function stopSafety(node: NodeId, inSync: readonly NodeId[], members: Observed<Member[]>): StopSafety {
  if (members.kind === 'unknown') return { verdict: 'unknown', evidence: members.reason };
  const voters = members.value.filter(isVoter);
  const quorum = Math.floor(voters.length / 2) + 1;
  const nonVoters = members.value.length - voters.length;
  const healthy = Math.min(voters.filter((m) => m.healthy).length, inSync.length - nonVoters);
  const remaining = Math.max(0, healthy - Number(inSync.includes(node)));
  return {
    verdict: remaining >= quorum ? 'pass' : 'hold',
    evidence: `a quorum requires ${quorum} of ${voters.length} voters; without ${node}, ${remaining} would be healthy and in sync`,
  };
}

const severalGroups: Obstacle = {
  code: wrongGroup,
  message: 'the cluster file has several groups, but a Vault cluster is one replication group',
  remedy: 'Remove "group" from the nodes, and use one cluster file for each Vault cluster.',
};

function nodeObstacles({ spec: { id, address }, seal }: NodeReport, active: Active | undefined): Obstacle[] {
  if (seal.kind === 'unknown') return [];
  const { storage_type: storage, cluster_id: clusterId, version } = seal.value;
  if (version === '')
    return [
      {
        code: 'VAULT_REDACTED',
        node: id,
        message: `the listener of ${id} at ${address} sets redact_version, so the running version cannot be verified`,
        remedy:
          'Add a listener without redact_version that the workers can reach, restart the node, and use its address in the cluster file.',
      },
    ];
  if (storage !== 'raft')
    return [
      {
        code: 'VAULT_STORAGE',
        node: id,
        message: `${id} uses the storage backend "${storage}", but rollgate requires integrated storage ("raft")`,
        remedy:
          'Migrate to integrated storage with `vault operator migrate`, or upgrade the cluster manually.',
      },
    ];
  if (clusterId === undefined || active?.clusterId === undefined || clusterId === active.clusterId) return [];
  return [
    otherServerAt(
      id,
      `the server at ${address} belongs to cluster ${clusterId}, but ${active.id} belongs to ${active.clusterId}`,
    ),
  ];
}

function memberObstacles(members: readonly Member[], nodeCount: number): Obstacle[] {
  const obstacles = members
    .filter((member) => !member.healthy || !isVoter(member))
    .map(({ id, address, healthy }): Obstacle => ({
      code: 'VAULT_AUTOPILOT',
      message: `autopilot reports Raft member ${id} (${address}) as ${healthy ? 'a non-voter' : 'unhealthy'}`,
      remedy: 'Wait until `vault operator raft autopilot state` lists every member as a healthy voter.',
    }));
  if (members.length !== nodeCount)
    obstacles.push({
      code: 'VAULT_MEMBERS',
      message: `the number of nodes in the cluster file (${nodeCount}) differs from the number of Raft members (${members.length}: ${members.map((m) => m.address).join(', ')})`,
      remedy:
        'List every member once in the cluster file. Remove obsolete members with `vault operator raft remove-peer`.',
    });
  return obstacles;
}
