import type { ClusterSpec, HostStatus, NodeSpec, Obstacle } from '../../../core/index.js';
import { messageOf, otherServerAt, wrongGroup } from '../../../core/index.js';
import type { AdapterContext } from './adapter.js';
import type { Description } from './describe.js';
import { launch } from './launch.js';
import type { AdapterResponse } from './protocol.js';

export interface NodeReport {
  readonly spec: NodeSpec;
  readonly state: AdapterResponse<'observe'> | undefined;
  /** The reason why `state` is undefined. */
  readonly failure: string;
  /** A warning that the call used more than half of its timeout. */
  readonly slow?: string;
}

/**
 * The process IDs that have been verified on their hosts, keyed by cluster name and node spec. A host is
 * queried again only if the ID or the spec changes.
 */
export type VerifiedPids = Map<string, number>;

export type ObserveContext = AdapterContext & { readonly verifiedPids: VerifiedPids };

/**
 * Returns the blockers that the adapter reports for a node. Also verifies that the responding process is the
 * one that the host would stop.
 */
export async function nodeObstacles(
  { host, verifiedPids, cluster, ctx }: ObserveContext,
  { spec, state }: NodeReport,
): Promise<Obstacle[]> {
  if (!state) return [];
  // An adapter defines its own codes and risk names, which are not in the catalog.
  const reported = state.obstacles.map((o) => ({ ...o, node: spec.id }) as Obstacle);
  // Process IDs are not unique among containers. Their host verifies the node's address instead.
  if (host(spec).has('template')) return reported;
  const { pid } = state;
  if (pid === undefined) {
    return [
      ...reported,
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
  if (verifiedPids.get(key) === pid) return reported;
  const status = await host(spec)
    .lifecycle.status(launch(cluster, spec.id), ctx)
    .catch((error: unknown): HostStatus => {
      ctx.signal.throwIfAborted();
      return { kind: 'unknown', reason: messageOf(error) };
    });
  if (status.kind === 'running' && status.pid === pid) {
    verifiedPids.set(key, pid);
    return reported;
  }
  const serviceState =
    status.kind === 'unknown'
      ? `could not be checked (${status.reason})`
      : status.kind === 'stopped'
        ? 'is stopped'
        : `is running as process ${status.pid}`;
  return [
    ...reported,
    otherServerAt(
      spec.id,
      `the server at ${spec.address} is process ${pid}, but the service on the configured host ${serviceState}`,
    ),
  ];
}

/**
 * Reports voters that may be missing from the cluster file. rollgate would not observe or upgrade them, nor
 * check which feature levels they support.
 */
export function voterObstacles(
  cluster: ClusterSpec,
  { verbs }: Description,
  primaries: readonly NodeReport[],
): Obstacle[] {
  return primaries.flatMap(({ spec, state }): Obstacle[] => {
    if (state?.voters) {
      const foreign = state.voters.filter((voter) => !cluster.nodes.some((n) => n.id === voter));
      return foreign.map((voter) => ({
        code: 'FOREIGN_MEMBER',
        message: `voting member ${voter} is not listed in the cluster file`,
        remedy: 'Add the member to the cluster file, or remove it from the cluster.',
      }));
    }
    // A missing voter list matters only if the adapter can `raise` the feature level, which every member must
    // support.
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

/**
 * Reports a cluster file that separates a replica from its primary's group, or that puts the primaries of
 * several shards in one group.
 */
export function groupObstacles({ nodes }: ClusterSpec, reports: readonly NodeReport[]): Obstacle[] {
  const remedy = `In the cluster file, set each node's "group" to the name of its shard.`;
  const primaries = reports.filter((s) => s.state?.role === 'primary');
  // Ignore a primary without replicas, which may instead be a node that lost its data, or a mistyped address.
  const followed = primaries.filter(({ spec }) => reports.some((s) => s.state?.follows === spec.id));
  if (new Set(followed.map((s) => s.state?.cluster)).size > 1) {
    const message = `${followed.map((s) => s.spec.id).join(' and ')} are primaries of different shards, but the cluster file puts them in the same group`;
    return [{ code: wrongGroup, message, remedy }];
  }
  return reports.flatMap(({ spec: { id, group }, state }) => {
    const primary = nodes.find((n) => n.id === state?.follows && n.group !== group);
    const message = `${id} is in group ${group} but replicates from ${primary?.id ?? ''} in group ${primary?.group ?? ''}`;
    return primary ? [{ code: wrongGroup, node: id, message, remedy }] : [];
  });
}

/**
 * Reports an adapter that supports only one of `drain` and `leads`. The current counts are irrelevant,
 * because any node may lead a group by the time it stops.
 */
export function drainObstacles(reports: readonly NodeReport[], { verbs }: Description): Obstacle[] {
  const canDrain = verbs.includes('drain');
  // True for `drain` without `leads`, and for `leads` without `drain`.
  const isInconsistent = reports.some(({ state }) => state && (state.leads === undefined) === canDrain);
  if (!isInconsistent) return [];
  return [
    {
      code: 'LEADERS_STAY',
      message: canDrain
        ? 'the adapter implements "drain" but does not report "leads", so rollgate cannot verify that a drained node no longer leads any Raft group or partition'
        : 'some nodes are leaders of Raft groups or partitions, but the adapter does not implement "drain", so stopping a node leaves those groups without a leader until the next election',
      remedy:
        'Make the adapter implement the "drain" operation and include "leads" in its "observe" response.',
      // A missing `leads` cannot be acknowledged, because `handOver` would silently skip the adapter's drain.
      ...(!canDrain && { acceptAs: 'leaders-stay' }),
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
