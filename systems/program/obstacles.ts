import type { ClusterSpec, HostStatus, NodeSpec, Obstacle } from '../../core/index.js';
import { messageOf, otherServerAt, wrongGroup } from '../../core/index.js';
import type { AdapterContext } from './adapter.js';
import type { Description } from './describe.js';
import { launch } from './launch.js';
import type { Answer } from './protocol.js';

/** What the adapter has said of one node. */
export interface Seen {
  readonly spec: NodeSpec;
  readonly said: Answer<'observe'> | undefined;
  /** Why there is no answer. */
  readonly failure: string;
  readonly slow?: string;
}

/**
 * Whether the process that answers is the one that the host would stop, by all that the cluster file says of a node: as long as
 * both are the same, it is not asked again.
 */
export type KnownProcesses = Map<string, number>;

export type ObserveContext = AdapterContext & { readonly known: KnownProcesses };

/** What the system says, and whether what answers is what the host would stop. */
export async function obstaclesOf(
  { host, known: processes, cluster, ctx }: ObserveContext,
  { spec, said }: Seen,
): Promise<Obstacle[]> {
  if (!said) return [];
  const own = said.obstacles.map((o) => ({ ...o, node: spec.id }));
  const { pid } = said;
  if (pid === undefined) {
    return [
      ...own,
      {
        code: 'PROCESS_UNPROVEN',
        node: spec.id,
        message: `the adapter does not report the process ID of the server at ${spec.address}, so rollgate cannot verify that it would stop the right process`,
        remedy: `Include "pid" in the adapter's "observe" response.`,
        acceptAs: 'process-unproven',
      },
    ];
  }
  const key = JSON.stringify([cluster.name, spec]);
  if (processes.get(key) === pid) return own;
  const status = await host(spec)
    .lifecycle.status(launch(cluster, spec.id), ctx)
    .catch((error: unknown): HostStatus => {
      ctx.signal.throwIfAborted();
      return { kind: 'unknown', reason: messageOf(error) };
    });
  if (status.kind === 'running' && status.pid === pid) {
    processes.set(key, pid);
    return own;
  }
  const there =
    status.kind === 'unknown'
      ? `could not be checked (${status.reason})`
      : status.kind === 'stopped'
        ? 'is stopped'
        : `is running as process ${status.pid}`;
  return [
    ...own,
    otherServerAt(
      spec.id,
      `the server at ${spec.address} is process ${pid}, but the service on the configured host ${there}`,
    ),
  ];
}

/** Who votes and is not in the cluster file is not looked at, upgraded or asked what it understands. */
export function voterObstacles(
  cluster: ClusterSpec,
  { verbs }: Description,
  primaries: readonly Seen[],
): Obstacle[] {
  return primaries.flatMap(({ spec, said }): Obstacle[] => {
    if (said?.voters) {
      const foreign = said.voters.filter((voter) => !cluster.nodes.some((n) => n.id === voter));
      return foreign.map((voter) => ({
        code: 'FOREIGN_MEMBER',
        message: `voting member ${voter} is not listed in the cluster file`,
        remedy: 'Add the member to the cluster file, or remove it from the cluster.',
      }));
    }
    if (!verbs.includes('raise')) return [];
    return [
      {
        code: 'MEMBERS_UNKNOWN',
        node: spec.id,
        message:
          'the adapter does not report the voting members, so rollgate cannot verify that every member supports a new feature level',
        remedy: `Include "voters" in the adapter's "observe" response, or check manually that the cluster file lists every member.`,
        acceptAs: 'members-unknown',
      },
    ];
  });
}

/** The cluster file puts a node into another group than that of its primary, or the primaries of several shards into one. */
export function groupObstacles({ nodes }: ClusterSpec, seen: readonly Seen[]): Obstacle[] {
  const remedy = `In the cluster file, set each node's "group" to the name of its shard.`;
  const leading = seen.filter((s) => s.said?.role === 'primary');
  // A primary that nobody follows may be a node that has lost its data, or a mistyped address.
  const followed = leading.filter(({ spec }) => seen.some((s) => s.said?.follows === spec.id));
  if (new Set(followed.map((s) => s.said?.cluster)).size > 1) {
    const message = `${followed.map((s) => s.spec.id).join(' and ')} are primaries of different shards, but the cluster file puts them in the same group`;
    return [{ code: wrongGroup, message, remedy }];
  }
  return seen.flatMap(({ spec: { id, group }, said }) => {
    const primary = nodes.find((n) => n.id === said?.follows && n.group !== group);
    const message = `${id} is in group ${group} but replicates from ${primary?.id ?? ''} in group ${primary?.group ?? ''}`;
    return primary ? [{ code: wrongGroup, node: id, message, remedy }] : [];
  });
}

/** Whatever the nodes lead at this moment: by the time of its stop each of them may lead something. */
export function leadObstacles(seen: readonly Seen[], { verbs }: Description): Obstacle[] {
  const offered = verbs.includes('drain');
  const unfit = seen.some(({ said }) => said && (said.leads === undefined) === offered);
  if (!unfit) return [];
  return [
    {
      code: 'LEADERS_STAY',
      message: offered
        ? 'the adapter implements "drain" but does not report "leads", so rollgate cannot verify that a drained node no longer leads any Raft group or partition'
        : 'some nodes are leaders of Raft groups or partitions, but the adapter does not implement "drain", so stopping a node leaves those groups without a leader until the next election',
      remedy:
        'Make the adapter implement the "drain" operation and include "leads" in its "observe" response.',
      ...(!offered && { acceptAs: 'leaders-stay' }),
    },
  ];
}

export const durabilityObstacles = ({ acknowledges }: Description): Obstacle[] =>
  acknowledges === 'primary'
    ? [
        {
          code: 'ASYNCHRONOUS_STORE',
          message: 'replication is asynchronous, so a primary crash can lose recently acknowledged writes',
          remedy:
            'Configure the service to replicate each write to a quorum before acknowledging it, if the service supports that.',
          acceptAs: 'asynchronous-replication',
        },
      ]
    : [];
