import { z } from 'zod';
import { known, type NodeId, type Observed, unknown } from '../../../core/index.js';
import { orUnknown } from '../failures.js';
import type { RequestOptions } from './client.js';
import { type EtcdConnection, type EtcdContext, post } from './context.js';
import { throwUnlessUnreachable } from './errors.js';

/** IDs stay strings, because 64-bit integers lose precision as numbers. */
const Id = z.string().regex(/^\d+$/);
const Index = z.coerce.number().int().default(0);

const Status = z.looseObject({
  header: z.looseObject({ cluster_id: Id, member_id: Id }),
  version: z.string(),
  leader: Id.optional(),
  raftTerm: Index,
  raftIndex: Index,
  raftAppliedIndex: Index,
  isLearner: z.boolean().default(false),
  errors: z.array(z.string()).default([]),
  storageVersion: z.string().optional(),
  downgradeInfo: z
    .looseObject({ enabled: z.boolean().default(false), targetVersion: z.string().optional() })
    .optional(),
});

/**
 * A member's local view of its state, which no quorum has confirmed. See
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-statusresponse-apietcdserverpbrpcproto.
 */
export interface MemberStatus {
  readonly memberId: string;
  readonly clusterId: string;
  readonly version: string;
  /** The ID of the leader that this member recognizes, if any. */
  readonly leaderId: string | undefined;
  readonly leads: boolean;
  readonly learner: boolean;
  readonly term: number;
  /** The index of the last Raft entry that the member knows to be committed. */
  readonly committed: number;
  readonly applied: number;
  /** etcd's messages for active alarms and for a missing leader. */
  readonly errors: readonly string[];
  /** The storage version as a release series. Only 3.6 and later report it. */
  readonly storageLevel: string | undefined;
  /** The downgrade status, or undefined before 3.6. `target` is set only while a downgrade is enabled. */
  readonly downgrade: { readonly target: string | undefined } | undefined;
}

export async function readStatus(
  etcd: EtcdConnection,
  node: NodeId,
  options?: RequestOptions,
): Promise<MemberStatus> {
  const response = await post(etcd, node, '/v3/maintenance/status', {}, Status, options);
  const { member_id: memberId, cluster_id: clusterId } = response.header;
  const leaderId = response.leader === '0' ? undefined : response.leader;
  const { downgradeInfo } = response;
  return {
    memberId,
    clusterId,
    version: response.version,
    leaderId,
    leads: leaderId === memberId,
    learner: response.isLearner,
    term: response.raftTerm,
    committed: response.raftIndex,
    applied: response.raftAppliedIndex,
    errors: response.errors,
    storageLevel: response.storageVersion === undefined ? undefined : seriesOf(response.storageVersion),
    downgrade: downgradeInfo && {
      target: downgradeInfo.enabled ? downgradeTarget(downgradeInfo.targetVersion ?? '') : undefined,
    },
  };
}

/** Keeps an unparsable version, so that the downgrade still counts as enabled. */
const downgradeTarget = (version: string): string => seriesOf(version) ?? `"${version}"`;

const Version = z.looseObject({ etcdcluster: z.string() });

/**
 * Reads a member's cluster version as a release series, such as `3.6`.
 * See https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/.
 */
export async function readClusterLevel(
  { client, cluster, ctx }: EtcdContext,
  node: NodeId,
): Promise<Observed<string>> {
  const response = await client.get(cluster, node, '/version', { signal: ctx.signal });
  const series = seriesOf(Version.parse(JSON.parse(response)).etcdcluster);
  return series === undefined ? unknown('etcd has not determined the cluster version yet') : known(series);
}

/**
 * Returns the series of a version, such as `3.6` for `3.6.0`, or undefined for other text such as
 * `not_decided`.
 */
export const seriesOf = (version: string): string | undefined => /^(\d+\.\d+)(\.|$)/.exec(version)?.[1];

export function seriesBefore(series: string): string | undefined {
  const [major, minor] = series.split('.').map(Number);
  return major === undefined || minor === undefined || minor === 0 ? undefined : `${major}.${minor - 1}`;
}

export function compareSeries(a: string, b: string): number {
  const [left, right] = [a, b].map((s) => s.split('.').map(Number));
  return (left?.[0] ?? 0) - (right?.[0] ?? 0) || (left?.[1] ?? 0) - (right?.[1] ?? 0);
}

export type Statuses = readonly {
  readonly node: NodeId;
  readonly status?: MemberStatus;
  /** The reason why `status` is missing. */
  readonly failure?: string;
}[];

/** This is cheaper than a full observation and suits frequent polling. */
export async function readStatuses(etcd: EtcdContext): Promise<Statuses> {
  return Promise.all(
    etcd.cluster.nodes.map(async ({ id: node }) => {
      const status = await orUnknown(readStatus(etcd, node), etcd.ctx);
      return status.kind === 'known' ? { node, status: status.value } : { node, failure: status.reason };
    }),
  );
}

/** A leader of an earlier term can no longer commit. */
export function latestLeader(
  statuses: Statuses,
): { readonly node: NodeId; readonly status: MemberStatus } | undefined {
  const [leader] = leadersOfLatestTerm(statuses);
  return leader?.status && { node: leader.node, status: leader.status };
}

/** There are several leaders only if their clusters differ. */
export function leadersOfLatestTerm<T extends { readonly status?: MemberStatus }>(nodes: readonly T[]): T[] {
  const latest = Math.max(...nodes.map((n) => n.status?.term ?? 0));
  return nodes.filter((n) => n.status?.leads === true && n.status.term === latest);
}

export function preferredNodes(statuses: Statuses): readonly NodeId[] {
  const leader = latestLeader(statuses)?.node;
  const rank = ({ node, status }: Statuses[number]): number => {
    if (node === leader) return 0;
    if (!status) return 3;
    return status.learner ? 2 : 1;
  };
  return [...statuses].sort((a, b) => rank(a) - rank(b)).map((s) => s.node);
}

export async function statusIfReachable(etcd: EtcdContext, node: NodeId): Promise<MemberStatus | undefined> {
  try {
    return await readStatus(etcd, node);
  } catch (error) {
    throwUnlessUnreachable(error, node, 'report its member ID', etcd.ctx.signal);
    return undefined;
  }
}
