import { z } from 'zod';
import { known, type NodeId, type Observed, unknown } from '../../core/index.js';
import { orUnknown } from '../failures.js';
import type { RequestOptions } from './client.js';
import { type EtcdConnection, type EtcdContext, post } from './context.js';
import { requireNoAnswer } from './refusal.js';

/** Ids have more digits than a number holds. */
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
 * What one member says of itself, from its own memory and without a quorum:
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-statusresponse-apietcdserverpbrpcproto
 */
export interface MemberStatus {
  readonly memberId: string;
  readonly clusterId: string;
  readonly version: string;
  /** The member that it sees as the leader. */
  readonly leaderId: string | undefined;
  readonly leads: boolean;
  readonly learner: boolean;
  readonly term: number;
  /** Index of the last entry that it knows to be committed. */
  readonly committed: number;
  readonly applied: number;
  /** Alarms, and that it sees no leader, in etcd's words. */
  readonly errors: readonly string[];
  /** Series of its data; reported by 3.6 and later. */
  readonly storageLevel: string | undefined;
  /** Whether a downgrade is enabled, and to which series; `undefined`: a server before 3.6 does not report it. */
  readonly downgrade: { readonly target: string | undefined } | undefined;
}

export async function readStatus(
  etcd: EtcdConnection,
  node: NodeId,
  options?: RequestOptions,
): Promise<MemberStatus> {
  const said = await post(etcd, node, '/v3/maintenance/status', {}, Status, options);
  const { member_id: memberId, cluster_id: clusterId } = said.header;
  const leaderId = said.leader === '0' ? undefined : said.leader;
  const { downgradeInfo } = said;
  return {
    memberId,
    clusterId,
    version: said.version,
    leaderId,
    leads: leaderId === memberId,
    learner: said.isLearner,
    term: said.raftTerm,
    committed: said.raftIndex,
    applied: said.raftAppliedIndex,
    errors: said.errors,
    storageLevel: said.storageVersion === undefined ? undefined : seriesOf(said.storageVersion),
    downgrade: downgradeInfo && {
      target: downgradeInfo.enabled ? targetOf(downgradeInfo.targetVersion ?? '') : undefined,
    },
  };
}

/** A target that cannot be read is a target all the same. */
const targetOf = (version: string): string => seriesOf(version) ?? `"${version}"`;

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

/** `3.6.0` → `3.6`; `undefined` for what is no version, such as `not_decided`. */
export const seriesOf = (version: string): string | undefined => /^(\d+\.\d+)(\.|$)/.exec(version)?.[1];

/** The series before, e.g. `3.5` of `3.6`. */
export function seriesBefore(series: string): string | undefined {
  const [major, minor] = series.split('.').map(Number);
  return major === undefined || minor === undefined || minor === 0 ? undefined : `${major}.${minor - 1}`;
}

/** Negative when `a` is the earlier series. */
export function compareSeries(a: string, b: string): number {
  const [left, right] = [a, b].map((s) => s.split('.').map(Number));
  return (left?.[0] ?? 0) - (right?.[0] ?? 0) || (left?.[1] ?? 0) - (right?.[1] ?? 0);
}

export type Statuses = readonly {
  readonly node: NodeId;
  readonly status?: MemberStatus;
  /** Why there is none. */
  readonly failure?: string;
}[];

/** The status of every node at once, and no more: for effects that look often. */
export async function askStatuses(etcd: EtcdContext): Promise<Statuses> {
  return Promise.all(
    etcd.cluster.nodes.map(async ({ id: node }) => {
      const status = await orUnknown(readStatus(etcd, node), etcd.ctx);
      return status.kind === 'known' ? { node, status: status.value } : { node, failure: status.reason };
    }),
  );
}

/** The node that says it leads in the latest term that any node knows; an older leader can commit nothing. */
export function latestLeader(
  statuses: Statuses,
): { readonly node: NodeId; readonly status: MemberStatus } | undefined {
  const latest = Math.max(...statuses.map((s) => s.status?.term ?? 0));
  for (const { node, status } of statuses) {
    if (status?.leads === true && status.term === latest) return { node, status };
  }
  return undefined;
}

/** The leader, if one is seen, else the nodes that answer, else all: in the order in which a request is best sent. */
export function byUsefulness(statuses: Statuses): readonly NodeId[] {
  const leader = latestLeader(statuses)?.node;
  const rank = (s: Statuses[number]): number =>
    s.node === leader ? 0 : s.status?.learner === false ? 1 : s.status ? 2 : 3;
  return [...statuses].sort((a, b) => rank(a) - rank(b)).map((s) => s.node);
}

/** Returns undefined if the member is unreachable or temporarily unavailable. Throws if it rejects the request. */
export async function statusIfReachable(etcd: EtcdContext, node: NodeId): Promise<MemberStatus | undefined> {
  try {
    return await readStatus(etcd, node);
  } catch (error) {
    requireNoAnswer(error, node, 'report its member ID', etcd.ctx.signal);
    return undefined;
  }
}
