import type { MembershipFacet, NodeId } from '../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { hex } from '../member-list.js';
import { launch } from '../launch.js';
import { statusIfReachable } from '../status.js';
import { changeMembers, memberOf, type PrimaryView } from './change.js';
import { joinOf } from './start-member.js';

/**
 * A removed member ends its process by itself once it hears of its removal, and refuses to start on its data from
 * then on; its data stays where it is. One that does not hear of it is stopped.
 */
export async function removeMember(
  etcd: EtcdOperation,
  node: NodeId,
  options: Parameters<MembershipFacet['removeMember']>[2],
): Promise<void> {
  const { cluster, ctx, host } = etcd;
  const view = await unlist(etcd, node);
  const spec = nodeSpec(cluster, node);
  const at = host(spec);
  const how = launch(cluster, node);
  const ended = async () => (await at.lifecycle.status(how, ctx)).kind === 'stopped';
  if (!(await waitUntil(ended, options, ctx))) await at.lifecycle.stop(how, options, ctx);
  await requireNotListed(etcd, node, view);
  // One that never had a vote has confirmed nothing: what it received is in nobody's way when it is added again.
  const madeFor = await joinOf(at, ctx);
  if (madeFor !== undefined) await at.data.moveAside(`left-${ctx.runId}-${hex(madeFor)}`, how, ctx);
}

/** Take it out of the list, and leave its process and data alone. @throws NOT_PRIMARY, SYSTEM_REFUSED */
export async function unlist(etcd: EtcdOperation, node: NodeId): Promise<PrimaryView> {
  const view = await changeMembers(etcd, {
    what: `remove ${node} from the member list`,
    remedy:
      'Make sure that the other members have been running for at least 5 seconds. etcd rejects a removal that could cause a loss of quorum.',
    done(now) {
      if (memberOf(now, node) === undefined) return true;
      if (now.leader === node) throw itLeads(node);
      return false;
    },
    request: (now) => ({
      path: '/v3/cluster/member/remove',
      body: { ID: memberOf(now, node)?.id ?? '' },
    }),
  });

  await requireNotListed(etcd, node, view);
  return view;
}

/**
 * What answers at the address of a removed member, whoever started it, must not be in the list: a wrong peer address
 * in the settings must not make us stop a member that is.
 */
async function requireNotListed(etcd: EtcdContext, node: NodeId, view: PrimaryView): Promise<void> {
  const answer = await statusIfReachable(etcd, node);
  const listed = view.members.find((m) => m.id === answer?.memberId || m.name === node);
  if (listed === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `the peer address configured for ${node} is not in the member list, but member ${hex(listed.id)} (${listed.peerUrls.join(', ')}) has the same name or client address`,
    'Correct spec.settings.peers and the node addresses in the cluster file, then retry.',
  );
}

const itLeads = (node: NodeId): RollgateError =>
  new RollgateError(
    'NOT_PRIMARY',
    `cannot remove ${node} because it is the leader`,
    'Transfer leadership to another voting member, then retry.',
  );
