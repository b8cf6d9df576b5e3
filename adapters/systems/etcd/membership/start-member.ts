import { plural } from '../../../../core/format.js';
import {
  type EffectContext,
  type NodeHost,
  type LaunchSpec,
  type NodeId,
  nodeSpec,
  type Observed,
  RollgateError,
} from '../../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { processUnknown } from '../process.js';
import { launch, peerUrl } from '../launch.js';
import { hex, type ListedMember } from '../member-list.js';
import type { EtcdSettings } from '../settings.js';
import { type MemberStatus, readStatus, statusIfReachable } from '../status.js';
import { changeMembers, memberOf, readLeaderView } from './change.js';

/*
 * Starts and promotes an etcd member that has been added as a learner. Until its promotion, a join record in
 * the data directory identifies the member ID that the data belongs to, which makes retries safe.
 *
 * For a stopped node, `startMember` combines the record with `started` from the member list:
 *
 *   started   data directory              action
 *   no        record with this ID         repeat the first start on that data
 *   no        anything else               move any data aside, write the record, and join
 *   yes       this ID, or no record       restart normally
 *   yes       empty, or another ID        fail, because acknowledged entries are missing
 */

/**
 * Starts a listed member if it is not running. A member that has already joined restarts on its data, and a
 * new member starts with an empty directory.
 */
export async function startMember(etcd: EtcdOperation, node: NodeId): Promise<void> {
  const { cluster, ctx } = etcd;
  const settings = settingsOf(cluster);
  requireWalInDataDir(settings);
  const view = await readLeaderView(etcd);
  const member = memberOf(view, node);
  if (member === undefined) throw notAMember(node);

  const spec = nodeSpec(cluster, node);
  const host = etcd.host(spec);
  const launchSpec = launch(cluster, node);
  const status = await host.lifecycle.status(launchSpec, ctx);
  if (status.kind === 'unknown') throw processUnknown(node, status.reason);
  if (status.kind === 'running') return requireSameMember(etcd, node, member);

  if (member.started) {
    await requireMemberData(host, member, ctx);
    return host.lifecycle.start(launchSpec, ctx);
  }
  if (host.lifecycle.usesServiceConfig) throw serviceManagedError([node]);
  await prepareDataDirectory(host, member, launchSpec, ctx);
  const peers = initialCluster(view.members, member, node, peerUrl(settings, node));
  await host.lifecycle.start(joinLaunch(launchSpec, peers), ctx);
}

/**
 * With an empty directory, a node that a service manager starts follows its own configuration and might
 * bootstrap a separate cluster.
 */
export const serviceManagedError = (nodes: readonly NodeId[]): RollgateError =>
  new RollgateError(
    'SPEC_INVALID',
    `upgrading etcd by replacing members requires hosts of kind "local" for both old and new members (so that rollgate starts etcd itself), but ${nodes.join(', ')} ${plural(nodes.length, 'is', 'are')} started by a service manager`,
    'Set strategy to in-place. To add members, use "rollgate grow".',
  );

/** Verifies that the process already running on the node is the listed member. */
async function requireSameMember(etcd: EtcdContext, node: NodeId, member: ListedMember): Promise<void> {
  const status = await statusIfReachable(etcd, node);
  // An unreachable member may still be starting. The gates check that it becomes healthy.
  if (status === undefined || status.memberId === member.id) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is running as member ${hex(status.memberId)} of cluster ${hex(status.clusterId)}, but should be member ${hex(member.id)}`,
    `Stop ${node} and check which cluster its data belongs to, then retry. The retry renames the existing data directory and keeps it.`,
  );
}

/** Without the data that it joined with, a member would lack entries that it has acknowledged. */
async function requireMemberData(host: NodeHost, member: ListedMember, ctx: EffectContext): Promise<void> {
  const facts = await host.data.inspect(ctx);
  const empty = facts === undefined || facts.empty;
  const ownerId = empty ? undefined : await readJoinRecord(host, ctx);
  // Data without a join record is accepted, because promotion deletes the record.
  if (!empty && (ownerId === undefined || ownerId === member.id)) return;
  const problem = ownerId === undefined ? 'is empty' : `belongs to member ${hex(ownerId)}`;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `member ${hex(member.id)} (${host.node.id}) already joined the cluster, but its data directory ${problem}`,
    `Remove ${host.node.id} from the member list and add it again as a new member.`,
  );
}

async function prepareDataDirectory(
  host: NodeHost,
  member: ListedMember,
  launchSpec: LaunchSpec,
  ctx: EffectContext,
): Promise<void> {
  const facts = await host.data.inspect(ctx);
  if (facts !== undefined && !facts.empty) {
    if ((await readJoinRecord(host, ctx)) === member.id) return;
    // The member ID makes the suffix unique, because a node can leave and rejoin several times in one run.
    await host.data.moveAside(`replaced-${ctx.runId}-${hex(member.id)}`, launchSpec, ctx);
  }
  await host.data.create(ctx);
  await writeJoinRecord(host, member.id, ctx);
}

/**
 * The peer URLs must match the member list exactly. Only the joiner's name matters, so empty or conflicting
 * names get placeholders.
 */
export function initialCluster(
  members: readonly ListedMember[],
  joiner: ListedMember,
  node: NodeId,
  joinerUrl: string,
): string {
  return members
    .flatMap((m) => {
      if (m.id === joiner.id) return [`${node}=${joinerUrl}`];
      const name = m.name === '' || m.name === node ? `member-${hex(m.id)}` : m.name;
      return m.peerUrls.map((url) => `${name}=${url}`);
    })
    .join(',');
}

/** See https://etcd.io/docs/v3.6/op-guide/runtime-configuration/#add-a-new-member. */
function joinLaunch(launchSpec: LaunchSpec, peers: string): LaunchSpec {
  const args = launchSpec.args.filter((arg) => !/^--initial-cluster(-state)?=/.test(arg));
  return { ...launchSpec, args: [...args, `--initial-cluster=${peers}`, '--initial-cluster-state=existing'] };
}

/**
 * The join record, which contains the ID of the member that a data directory was created for. The member list
 * is not sufficient: a member that was killed before publishing its name appears never to have started, and
 * emptying its directory would discard entries that it has acknowledged. etcd ignores unknown files with a
 * warning (`identifyDataDirOrDie` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go).
 */
const joinRecordFile = 'rollgate-membership';

export async function readJoinRecord(host: NodeHost, ctx: EffectContext): Promise<string | undefined> {
  // A node that has never been started has no data directory.
  if ((await host.data.inspect(ctx)) === undefined) return undefined;
  const content = await host.files.read(joinRecordFile, ctx);
  return content?.toString('utf8').trim();
}

export const writeJoinRecord = (host: NodeHost, memberId: string, ctx: EffectContext): Promise<void> =>
  host.files.write(joinRecordFile, `${memberId}\n`, ctx);

export const notAMember = (node: NodeId): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is not in the member list`,
    `Add ${node} as a learner first. If it is already a member, check that its address in spec.settings.peers matches the member list.`,
  );

/**
 * rollgate moves, copies and recreates the data directory as a whole, so a separate WAL would stay behind and
 * be applied to the new data.
 */
export function requireWalInDataDir({ args }: EtcdSettings): void {
  const separate = args.find((arg) => arg.startsWith('--wal-dir='));
  if (separate === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot add members or form a cluster when the WAL is stored outside the data directory (${separate})`,
    'Move the WAL into the data directory and remove --wal-dir from spec.settings.args, or add the members manually.',
  );
}

/** How long a promoted member may take to report itself as a voter. */
const confirmTimeoutMs = 15_000;

/**
 * Promotes a learner and waits until it reports itself as a voter. The caller must check the replication lag
 * first, because etcd accepts a learner at only 90% of the leader's index. If etcd considers the learner too
 * far behind, the promotion fails without retries.
 */
export async function promoteLearner(etcd: EtcdOperation, node: NodeId): Promise<void> {
  const { cluster, ctx, host } = etcd;
  let id = '';
  await changeMembers(etcd, {
    action: `promote ${node} to a voting member`,
    remedy: `Make sure that ${node} is running and has caught up with the leader, then retry.`,
    isApplied(view) {
      const member = memberOf(view, node);
      if (member === undefined) throw notAMember(node);
      id = member.id;
      return member.role === 'voter';
    },
    request: () => ({ path: '/v3/cluster/member/promote', body: { ID: id } }),
    permanentErrors: /in sync with leader/,
  });

  const isVoter = (status: Observed<MemberStatus>): boolean =>
    status.kind === 'known' && status.value.memberId === id && !status.value.learner;
  const limits = { timeoutMs: confirmTimeoutMs, pollMs: 100 };
  const status = await poll(() => orUnknown(readStatus(etcd, node), ctx), isVoter, limits, ctx);
  if (!isVoter(status)) {
    const reason =
      status.kind === 'unknown'
        ? status.reason
        : `the node identifies itself as ${status.value.learner ? 'learner' : 'voting member'} ${hex(status.value.memberId)}`;
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `the member list shows ${node} (member ${hex(id)}) as a voting member, but ${node} did not confirm the promotion: ${reason}`,
      `Make sure that ${node} is running and reachable from the worker and the other members, then retry.`,
    );
  }
  // After promotion, the member list itself shows that the member has joined.
  const nodeHost = host(nodeSpec(cluster, node));
  if ((await readJoinRecord(nodeHost, ctx)) !== undefined) await nodeHost.files.remove(joinRecordFile, ctx);
}
