import type { ClusterSpec, EffectContext, HostStatus, NodeSpec, Obstacle } from '../../core/index.js';
import { messageOf, otherServerAt, wrongGroup } from '../../core/index.js';
import type { AdapterDependencies } from './adapter.js';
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

/** What the system says, and whether what answers is what the host would stop. */
export async function obstaclesOf(
  { host, known: processes }: AdapterDependencies & { readonly known: KnownProcesses },
  cluster: ClusterSpec,
  { spec, said }: Seen,
  ctx: EffectContext,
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
        message: `the adapter does not say which process answers at ${spec.address}, so it may be another one than the host would stop`,
        remedy: 'Report pid in the answer to observe.',
        acceptAs: 'process-unproven',
      },
    ];
  }
  const key = JSON.stringify([cluster.name, spec]);
  if (processes.get(key) === pid) return own;
  const status = await host(spec)
    .status(spec, launch(cluster, spec.id), ctx)
    .catch((error: unknown): HostStatus => {
      ctx.signal.throwIfAborted();
      return { kind: 'unknown', reason: messageOf(error) };
    });
  if (status.kind === 'running' && status.pid === pid) {
    processes.set(key, pid);
    return own;
  }
  const there =
    status.kind === 'unknown' ? status.reason : status.kind === 'stopped' ? 'none' : `process ${status.pid}`;
  return [
    ...own,
    otherServerAt(spec.id, `process ${pid} answers at ${spec.address}, and its host runs: ${there}`),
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
        message: `${voter} has a vote, and is no node of the cluster file`,
        remedy: 'Add it to the cluster file, or remove it from the cluster.',
      }));
    }
    if (!verbs.includes('raise')) return [];
    return [
      {
        ...{ code: 'MEMBERS_UNKNOWN', node: spec.id },
        message: `the adapter does not say who votes, so a node that does not understand a feature level may be overlooked`,
        remedy: 'Let it say the voters, or accept this by name once you have looked.',
        acceptAs: 'members-unknown',
      },
    ];
  });
}

/** The cluster file puts a node into another group than that of its primary, or the primaries of several shards into one. */
export function groupObstacles({ nodes }: ClusterSpec, seen: readonly Seen[]): Obstacle[] {
  const remedy = 'Give each node the name of its shard as group in the cluster file.';
  const leading = seen.filter((s) => s.said?.role === 'primary');
  // A primary that nobody follows may be a node that has lost its data, or a mistyped address.
  const followed = leading.filter(({ spec }) => seen.some((s) => s.said?.follows === spec.id));
  if (new Set(followed.map((s) => s.said?.cluster)).size > 1) {
    const message = `${followed.map((s) => s.spec.id).join(' and ')} lead different shards, and are in one group`;
    return [{ code: wrongGroup, message, remedy }];
  }
  return seen.flatMap(({ spec: { id, group }, said }) => {
    const primary = nodes.find((n) => n.id === said?.follows && n.group !== group);
    const message = `${id} is in the group ${group}, and follows ${primary?.id ?? ''} of the group ${primary?.group ?? ''}`;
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
        ? 'the adapter offers drain and does not say what a node leads, so nobody sees whether all of it was handed over'
        : 'nodes lead further groups and the adapter has no verb drain, so those groups are without a leader when a node stops',
      remedy: 'Let it say leads and answer to drain.',
      ...(!offered && { acceptAs: 'leaders-stay' }),
    },
  ];
}

export const durabilityObstacles = ({ acknowledges }: Description): Obstacle[] =>
  acknowledges === 'primary'
    ? [
        {
          code: 'ASYNCHRONOUS_STORE',
          message:
            'a primary acknowledges a write before a replica has it: if it is lost by accident, its last writes are lost',
          remedy: 'Say that you know.',
          acceptAs: 'asynchronous-replication',
        },
      ]
    : [];
