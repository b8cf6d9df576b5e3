import { plural } from '../../../core/format.js';
import {
  type EffectContext,
  type NodeHost,
  type LaunchSpec,
  type NodeId,
  nodeSpec,
  type Observed,
  RollgateError,
} from '../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { processUnknown } from '../process.js';
import { launch, peerUrl } from '../launch.js';
import { hex, type ListedMember } from '../member-list.js';
import type { EtcdSettings } from '../settings.js';
import { type MemberStatus, readStatus, statusIfReachable } from '../status.js';
import { changeMembers, memberOf, readAsPrimary } from './change.js';

export async function startMember(etcd: EtcdOperation, node: NodeId): Promise<void> {
  const { cluster, ctx } = etcd;
  const settings = settingsOf(cluster);
  requireLogInside(settings);
  const view = await readAsPrimary(etcd);
  const member = memberOf(view, node);
  if (member === undefined) throw notAMember(node);

  const spec = nodeSpec(cluster, node);
  const host = etcd.host(spec);
  const ordinary = launch(cluster, node);
  const status = await host.lifecycle.status(ordinary, ctx);
  if (status.kind === 'unknown') throw processUnknown(node, status.reason);
  if (status.kind === 'running') return requireSame(etcd, node, member);

  if (member.started) {
    await requireItsData(host, member, ctx);
    return host.lifecycle.start(ordinary, ctx);
  }
  if (host.lifecycle.usesServiceConfig) throw hasOwnUnit([node]);
  await makeRoom(host, member, ordinary, ctx);
  const peers = initialCluster(view.members, member, node, peerUrl(settings, node));
  await host.lifecycle.start(joining(ordinary, peers), ctx);
}

/** On an empty directory it would do what its own settings say, such as found a cluster. */
export const hasOwnUnit = (nodes: readonly NodeId[]): RollgateError =>
  new RollgateError(
    'SPEC_INVALID',
    `upgrading etcd by replacing members requires hosts of kind "local" for both old and new members (so that rollgate starts etcd itself), but ${nodes.join(', ')} ${plural(nodes.length, 'is', 'are')} started by a service manager`,
    'Set strategy to in-place. To add members, use "rollgate grow".',
  );

/** One that runs is left alone; one that answers as somebody else is not the member. */
async function requireSame(etcd: EtcdContext, node: NodeId, member: ListedMember): Promise<void> {
  const status = await statusIfReachable(etcd, node);
  // An unreachable member may still be starting. The gates check that it becomes healthy.
  if (status === undefined || status.memberId === member.id) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is running as member ${hex(status.memberId)} of cluster ${hex(status.clusterId)}, but should be member ${hex(member.id)}`,
    `Stop ${node} and check which cluster its data belongs to, then retry. The retry renames the existing data directory and keeps it.`,
  );
}

/**
 * A member that has joined may start on the data it joined with and on nothing else: on an empty directory it would
 * have forgotten what it confirmed.
 */
async function requireItsData(host: NodeHost, member: ListedMember, ctx: EffectContext): Promise<void> {
  const facts = await host.data.inspect(ctx);
  const empty = facts === undefined || facts.empty;
  const madeFor = empty ? undefined : await joinOf(host, ctx);
  if (!empty && (madeFor === undefined || madeFor === member.id)) return;
  const seen = madeFor === undefined ? 'is empty' : `belongs to member ${hex(madeFor)}`;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `member ${hex(member.id)} (${host.node.id}) already joined the cluster, but its data directory ${seen}`,
    `Remove ${host.node.id} from the member list and add it again as a new member.`,
  );
}

/** An empty data directory for this membership, unless there is one already. */
async function makeRoom(
  host: NodeHost,
  member: ListedMember,
  ordinary: LaunchSpec,
  ctx: EffectContext,
): Promise<void> {
  const facts = await host.data.inspect(ctx);
  if (facts !== undefined && !facts.empty) {
    if ((await joinOf(host, ctx)) === member.id) return;
    // Unique for this membership: one node may leave and come back more than once in a run.
    await host.data.moveAside(`replaced-${ctx.runId}-${hex(member.id)}`, ordinary, ctx);
  }
  await host.data.create(ctx);
  await recordJoin(host, member.id, ctx);
}

/** The members as they are in the list, which a joining one must name exactly. Only its own name counts. */
export function initialCluster(
  members: readonly ListedMember[],
  joiner: ListedMember,
  node: NodeId,
  own: string,
): string {
  return members
    .flatMap((m) => {
      if (m.id === joiner.id) return [`${node}=${own}`];
      const name = m.name === '' || m.name === node ? `member-${hex(m.id)}` : m.name;
      return m.peerUrls.map((url) => `${name}=${url}`);
    })
    .join(',');
}

/** https://etcd.io/docs/v3.6/op-guide/runtime-configuration/#add-a-new-member */
function joining(ordinary: LaunchSpec, peers: string): LaunchSpec {
  const args = ordinary.args.filter((arg) => !/^--initial-cluster(-state)?=/.test(arg));
  return { ...ordinary, args: [...args, `--initial-cluster=${peers}`, '--initial-cluster-state=existing'] };
}

/**
 * Which membership a data directory was made for. The list alone does not say it: a member that joined and was
 * killed before it published its name looks like one that was never started, and giving such a one an empty
 * directory would make it forget entries that it has confirmed. etcd passes over files that it does not know
 * (`identifyDataDirOrDie` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go), with a warning.
 */
const file = 'rollgate-membership';

/** The id of the member that the directory was made for; `undefined`: it was not made by us. */
export async function joinOf(host: NodeHost, ctx: EffectContext): Promise<string | undefined> {
  // A node that has never been started has no directory to read from.
  if ((await host.data.inspect(ctx)) === undefined) return undefined;
  const content = await host.files.read(file, ctx);
  return content?.toString('utf8').trim();
}

export const recordJoin = (host: NodeHost, memberId: string, ctx: EffectContext): Promise<void> =>
  host.files.write(file, `${memberId}\n`, ctx);

/** From its promotion on, the list says that it has joined. */
async function forgetJoin(host: NodeHost, ctx: EffectContext): Promise<void> {
  if ((await joinOf(host, ctx)) !== undefined) await host.files.remove(file, ctx);
}

export const notAMember = (node: NodeId): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is not in the member list`,
    `Add ${node} as a learner first. If it is already a member, check that its address in spec.settings.peers matches the member list.`,
  );

/**
 * A data directory is moved, copied and begun anew as a whole; a log elsewhere would stay behind and be taken for
 * that of the new data.
 */
export function requireLogInside({ args }: EtcdSettings): void {
  const separate = args.find((arg) => arg.startsWith('--wal-dir='));
  if (separate === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot add members or form a cluster when the WAL is stored outside the data directory (${separate})`,
    'Move the WAL into the data directory and remove --wal-dir from spec.settings.args, or add the members manually.',
  );
}

/** How long a promoted member may take until it knows it itself. */
const knownWithinMs = 15_000;

/**
 * etcd's own gate passes at 90 % of the leader's index, so the caller measures the distance first; a learner that
 * etcd finds too far behind is refused at once.
 */
export async function promoteLearner(etcd: EtcdOperation, node: NodeId): Promise<void> {
  const { cluster, ctx, host } = etcd;
  let id = '';
  await changeMembers(etcd, {
    what: `promote ${node} to a voting member`,
    remedy: `Make sure that ${node} is running and has caught up with the leader, then retry.`,
    done(view) {
      const member = memberOf(view, node);
      if (member === undefined) throw notAMember(node);
      id = member.id;
      return member.role === 'voter';
    },
    request: () => ({ path: '/v3/cluster/member/promote', body: { ID: id } }),
    final: /in sync with leader/,
  });

  const isVoter = (status: Observed<MemberStatus>): boolean =>
    status.kind === 'known' && status.value.memberId === id && !status.value.learner;
  const limits = { timeoutMs: knownWithinMs, pollMs: 100 };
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
  const spec = nodeSpec(cluster, node);
  await forgetJoin(host(spec), ctx);
}
