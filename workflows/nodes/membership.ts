import { levelSupportGates, joinGates, leaveGates, switchoverGates } from '../../core/gates/step-gates.js';
import type { MembersView } from '../../core/run/activities.js';
import { membersOf } from '../../core/run/members.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { requireCanary, sendCanary } from '../engine/canary.js';
import { failStep } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { targetNodes } from '../engine/loop.js';
import { addEvent, progressOf, setNodeStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { hasCompensation, isRouted, pushUndo, routingId, forgetChange } from '../engine/saga.js';
import { startChange } from '../engine/windows.js';
import { trackDrain } from './upgrade-node.js';
import { switchOver } from './switchover.js';

/**
 * Steps that change the member list of a consensus cluster, one verified change at a time. See R-FORM 4 and
 * R-ROLL 11 in test/RULES.md.
 *
 *   new node                       undo action if the run ends here
 *   being installed, or a learner  remove-learner
 *   voter without client traffic   restore-routing (only behind a proxy)
 *   voter with client traffic      none
 */

/**
 * Adds a node as a learner and promotes it when it has caught up. On a retry, the node may already be in the
 * member list. `learnerLag` is the maximum lag for the promotion, and `level` is the feature level that a
 * downgrade requires first.
 */
export async function addMember(
  run: Run,
  node: NodeId,
  membership: MembersView,
  { version, learnerLag, level }: { version: string; learnerLag: number; level?: string | undefined },
): Promise<void> {
  const { timeouts } = run.settings;
  const members = membersOf(membership);
  const others = members.filter((id) => id !== node);
  const group = progressOf(run, node).group;
  const leader = membership.view?.groups[0]?.primaries[0];
  const gates = joinGates(
    { node, group, version, learnerLag, level, joined: members.includes(node), members },
    run.settings,
  );
  targetNodes(run, others);
  await passGates(run, {
    what: `the cluster is ready for ${node} to join`,
    node,
    gates: [...gates.before, ...levelSupportGates(group, version, run.state.plan?.understands)],
  });
  targetNodes(run, [...others, node]);
  const learner = learnerId(node);
  pushUndo(run, { id: learner, kind: 'remove-learner', node });
  addEvent(run, 'step', `Installing version ${version} on ${node}`, node);
  await act('installArtifact', `Install ${version} on ${node}`, { ...run.target, node, version });
  await startChange(run, node, (limit) => {
    setNodeStatus(run, node, 'upgrading');
    return act('addLearner', `Add ${node} as a learner`, { ...run.target, ...limit, node });
  });
  await act('startMember', `Start ${node} with an empty data directory`, { ...run.target, node });
  setNodeStatus(run, node, 'rejoining');
  await passGates(run, {
    what: `learner ${node} catches up`,
    timeoutMs: timeouts.start + timeouts.rejoin,
    node,
    gates: gates.learning,
  });
  await act('promoteLearner', `Promote ${node} to a voting member`, { ...run.target, node });
  forgetChange(run, learner);
  // The node now stays in the cluster. This undo action marks its traffic as not yet enabled, and enables it
  // if the run ends early.
  if (isRouted(run)) pushUndo(run, { id: routingId(node), kind: 'restore-routing', node });
  await passGates(run, {
    what: `${node} is a healthy voting member`,
    timeoutMs: timeouts.rejoin,
    node,
    gates: gates.member,
  });
  if (leader !== undefined)
    requireCanary(run, await sendCanary(run, `member/${node}`, leader, [node]), leader, node);
  await enableTraffic(run, node);
  progressOf(run, node).roleAfter = 'replica';
  setNodeStatus(run, node, 'complete');
}

const learnerId = (node: NodeId): string => `learner/${node}`;

export async function enableTraffic(run: Run, node: NodeId): Promise<void> {
  if (!hasCompensation(run, routingId(node))) return;
  await act('restoreNode', `Enable client traffic to ${node}`, { ...run.target, node });
  forgetChange(run, routingId(node));
}

/** No node stops, so the gates do not require spare redundancy. */
export async function moveLeader(
  run: Run,
  { candidates, from, version }: { candidates: readonly NodeId[]; from: NodeId; version: string },
  membership: MembersView,
): Promise<void> {
  const view = requireView(membership);
  targetNodes(run, membersOf(membership));
  const group = progressOf(run, from).group;
  const step = { group, from, candidates };
  const gates = switchoverGates({ ...step, version }, run.settings);
  await switchOver(run, { kind: 'switchover', ...step }, view, gates);
}

export const requireView = ({ view }: MembersView): ClusterView =>
  view ??
  failStep(
    'STUCK',
    'the cluster members are not responding',
    'Make sure that the members are running and have elected a leader, then retry the step.',
  );

/** Drains and removes a member, even if it is unreachable. */
export async function removeMember(run: Run, node: NodeId, membership: MembersView): Promise<void> {
  const { timeouts, poll } = run.settings;
  const members = membersOf(membership);
  targetNodes(run, members);
  await passGates(run, {
    what: `${node} can be removed safely`,
    node,
    gates: leaveGates(node, run.settings),
  });
  if (isRouted(run)) {
    await startChange(run, node, (limit) => {
      trackDrain(run, node);
      return act('drainNode', `Drain ${node}`, { ...run.target, ...limit, node });
    });
  }
  await startChange(run, node, (limit) =>
    act('removeMember', `Remove ${node} from the cluster`, {
      ...run.target,
      ...limit,
      node,
      timeoutMs: timeouts.stop,
      pollMs: poll,
    }),
  );
  const remaining = members.filter((id) => id !== node);
  targetNodes(run, remaining);
  // If a rollback removed a learner, its undo action is no longer needed.
  forgetChange(run, learnerId(node));
  // A removed member is not put back into client routing.
  forgetChange(run, routingId(node));
  progressOf(run, node).roleAfter = 'removed';
  setNodeStatus(run, node, 'complete');
  addEvent(run, 'step', `Removed ${node} from the cluster`, node);
}
