import type { MembershipFacet, NodeId } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { hex } from '../member-list.js';
import { launch } from '../launch.js';
import { statusIfReachable } from '../status.js';
import { changeMembers, memberOf, type LeaderView } from './change.js';
import { readJoinRecord } from './start-member.js';

/**
 * Removes a member from the cluster and ensures that its process has stopped. etcd exits when it learns of
 * its removal and never starts on that data again. A process that does not exit in time is stopped. The data
 * of a voter stays in place.
 */
export async function removeMember(
  etcd: EtcdOperation,
  node: NodeId,
  options: Parameters<MembershipFacet['removeMember']>[2],
): Promise<void> {
  const { cluster, ctx, host } = etcd;
  const view = await removeFromList(etcd, node);
  const spec = nodeSpec(cluster, node);
  const nodeHost = host(spec);
  const launchSpec = launch(cluster, node);
  const isStopped = async () => (await nodeHost.lifecycle.status(launchSpec, ctx)).kind === 'stopped';
  if (!(await waitUntil(isStopped, options, ctx))) await nodeHost.lifecycle.stop(launchSpec, options, ctx);
  await requireNotListed(etcd, node, view);
  // Only a learner has a join record. No write depends on a learner's data, so move the data aside to let the
  // node join again.
  const learnerId = await readJoinRecord(nodeHost, ctx);
  if (learnerId !== undefined)
    await nodeHost.data.moveAside(`left-${ctx.runId}-${hex(learnerId)}`, launchSpec, ctx);
}

/**
 * Removes the node from the member list without touching its process or data.
 * @throws NOT_PRIMARY if the node is the leader, or SYSTEM_REFUSED.
 */
export async function removeFromList(etcd: EtcdOperation, node: NodeId): Promise<LeaderView> {
  const view = await changeMembers(etcd, {
    action: `remove ${node} from the member list`,
    remedy:
      'Make sure that the other members have been running for at least 5 seconds. etcd rejects a removal that could cause a loss of quorum.',
    isApplied(current) {
      if (memberOf(current, node) === undefined) return true;
      if (current.leader === node) throw cannotRemoveLeader(node);
      return false;
    },
    request: (current) => ({
      path: '/v3/cluster/member/remove',
      body: { ID: memberOf(current, node)?.id ?? '' },
    }),
  });

  await requireNotListed(etcd, node, view);
  return view;
}

/**
 * Without this check, a wrong peer address in the cluster file would look like a completed removal, and an
 * active member would be stopped.
 */
async function requireNotListed(etcd: EtcdContext, node: NodeId, view: LeaderView): Promise<void> {
  const status = await statusIfReachable(etcd, node);
  const listed = view.members.find((m) => m.id === status?.memberId || m.name === node);
  if (listed === undefined) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `the peer address configured for ${node} is not in the member list, but member ${hex(listed.id)} (${listed.peerUrls.join(', ')}) has the same name or client address`,
    'Correct spec.settings.peers and the node addresses in the cluster file, then retry.',
  );
}

// NOT_PRIMARY makes the workflow observe the cluster again and select another step.
const cannotRemoveLeader = (node: NodeId): RollgateError =>
  new RollgateError(
    'NOT_PRIMARY',
    `cannot remove ${node} because it is the leader`,
    'Transfer leadership to another voting member, then retry.',
  );
