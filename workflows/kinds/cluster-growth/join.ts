import { growthGates } from '../../../core/gates/step-gates.js';
import { quorumDependsOn } from '../../../core/kinds/cluster-growth/kind.js';
import type { JoiningNode } from '../../../core/kinds/cluster-growth/activities.js';
import type { RunTarget } from '../../../core/run/activities.js';
import type { NodeId } from '../../../core/view.js';
import { withOnly } from '../../../core/with-only.js';
import { act, actLong } from '../../engine/activities.js';
import { Deferred } from '../../engine/failure.js';
import { passGates } from '../../engine/gates.js';
import { pinIdentities, unpinIdentities } from '../../engine/identities.js';
import { targetNodes } from '../../engine/loop.js';
import { addEvent, progressOf, setNodeStatus } from '../../engine/record.js';
import { checkInterrupt, interruptible, targetWith } from '../../engine/run.js';
import { pushUndo, routingId, forgetChange } from '../../engine/saga.js';
import { startChange } from '../../engine/windows.js';
import { trackDrain, rejoin } from '../../nodes/upgrade-node.js';
import { sameVersionStep } from '../../nodes/restarts.js';
import { withProgress } from '../../engine/progress.js';
import { lockNodes } from '../../engine/safeguards.js';
import { type GrowthRun, resumeCommand } from './growth-run.js';
import { recordExpansion } from './seed.js';
import { acceptedRisks } from '../../nodes/accepted-risks.js';

/*
 * A joining node passes through these states:
 *
 *   state of the node                in state.members  undo action if the run ends here
 *   not started                      no                none
 *   drained, copying or catching up  no                withdraw-node (`joinerId`)
 *   admitted, but still drained      yes               enable traffic (`routingId`, from `trackDrain`)
 *   serving clients                  yes               none
 *
 * The node stays in `state.open` until `joinNode` returns. It is also in `state.inherited` if an earlier run
 * left it partially joined.
 */

export const joinMethod = ({ state }: GrowthRun, node: NodeId): JoiningNode['how'] =>
  state.spec.growth.rebuild.includes(node) ? 'rebuild' : 'add';

export const joinerId = (node: NodeId): string => `joiner/${node}`;

function joinInput(run: GrowthRun, node: NodeId): JoiningNode {
  const { synchronous, maxRate, timeouts } = run.state.spec.growth;
  const { before = {}, removesPrimary } = run.state.plan?.growth ?? {};
  const limits = { stopMs: timeouts.stop, startMs: timeouts.start + timeouts.rejoin };
  return {
    joining: { node, synchronous, maxRate, before, ...(removesPrimary && { limits }) },
    how: joinMethod(run, node),
    stopMs: timeouts.stop,
    resumeHint: resumeCommand(run),
  };
}

/** A retry resumes from the checkpoint on the host and does not repeat a finished copy. */
export async function joinNode(run: GrowthRun, node: NodeId): Promise<void> {
  const { state } = run;
  const { growth } = state.spec;
  const step = sameVersionStep(run, node);
  const gates = gatesOf(run, node);
  // A retry after the admission skips to the health checks.
  if (!state.members.includes(node)) {
    // Once the node may vote, the cluster may be unhealthy until the join is complete.
    if (state.enrolling !== node) {
      await passGates(run, { what: `the cluster is ready for ${node} to join`, node, gates: gates.before });
      await repeatPreflight(run, step.to);
      await recordExpansion(run, { target: node });
      targetNodes(run, [...state.members, node]);
      // This node's data is about to be replaced, so forget the identity of its database server until
      // `pinIdentities` records the new one.
      unpinIdentities(run, withOnly(run.target.cluster, [node]), 'server');
      await initializeData(run, node, step.to);
    }
    await startAndAdmit(run, node);
  }
  await recordExpansion(run, { checkpoint: `member-added/${node}` });
  await passGates(run, {
    what: `${node} is serving requests`,
    timeoutMs: growth.timeouts.start,
    node,
    gates: gates.started,
  });
  await pinIdentities(run, run.target.cluster);
  await rejoin(run, step);
}

const gatesOf = (run: GrowthRun, node: NodeId) =>
  growthGates(
    { ...sameVersionStep(run, node), joinsAs: run.state.plan?.growth?.joinsAs ?? 'replica' },
    run.state.spec.growth,
  );

/** A membership change that includes a copy or restarts can exceed the default time limit. */
const membershipCaller = ({ state }: GrowthRun) => (state.plan?.growth?.removesPrimary ? actLong : act);

/** Admits a node that an earlier run left enrolled, because the cluster may need it for a quorum. */
export async function resumeJoin(run: GrowthRun, node: NodeId): Promise<void> {
  await lockNodes(run);
  pushUndo(run, { id: joinerId(node), kind: 'withdraw-node', node });
  await startAndAdmit(run, node);
}

async function startAndAdmit(run: GrowthRun, node: NodeId): Promise<void> {
  const { state } = run;
  // The report must not show the previous member list if the run ends before the next observation.
  state.membership = undefined;
  targetNodes(run, [...state.members, node]);
  const input = { ...run.target, ...joinInput(run, node) };
  const { hasCaughtUp } = await (state.plan?.growth?.enrolls ? enroll : start)(run, input);
  // A node that caught up in an earlier attempt may already be a voter, so the learner gates do not apply.
  if (!hasCaughtUp)
    await passGates(run, {
      what: `${node} catches up`,
      timeoutMs: state.spec.growth.catchUp,
      node,
      gates: gatesOf(run, node).learning,
    });
  await membershipCaller(run)('admitNode', `Make ${node} a full cluster member`, input);
  // The node is now a member, but still drained. If the run ends here, cleanup must enable its traffic
  // instead of removing it.
  state.members.push(node);
  state.enrolling = undefined;
  forgetChange(run, joinerId(node));
  trackDrain(run, node);
  addEvent(run, 'step', `${node} joined the cluster`, node);
}

function start(run: GrowthRun, input: RunTarget & JoiningNode) {
  const { node } = input.joining;
  addEvent(run, 'step', `Starting ${node} and waiting for it to catch up`, node);
  return interruptible(run, () => withProgress(run, actLong('startJoiner', `Start ${node}`, input)));
}

/** Starts a node of a service without learners or live membership changes, and connects it to the members. */
async function enroll(run: GrowthRun, input: RunTarget & JoiningNode) {
  const { state } = run;
  const { node } = input.joining;
  checkInterrupt(run);
  state.enrolling = node;
  setNodeStatus(run, node, 'joining');
  const isVoter = state.plan?.growth?.joinsAs === 'voter';
  const action = isVoter
    ? `Starting ${node}, adding it as a voter and copying the data to it`
    : `Starting ${node}`;
  // Canceling the copy would prolong the outage, because the removal needs the node's vote.
  const isNeeded = quorumDependsOn(state) === node;
  addEvent(
    run,
    'step',
    isNeeded ? `${action}; writes stop until it has joined, and a rollback or abort waits for that` : action,
    node,
  );
  const call = () => actLong('enrollNode', `Start and add ${node}`, input);
  const result = await (isNeeded ? call() : interruptible(run, call));
  if (state.plan?.means?.restartsAfterMembershipChange) {
    addEvent(run, 'step', `Restarting each member to apply the addition of ${node}`, node);
    await actLong('restartMembers', 'Restart each member', input);
  }
  return result;
}

function repeatPreflight(run: GrowthRun, version: string): Promise<void> {
  const { members, open, spec } = run.state;
  const { synchronous, maxRate } = spec.growth;
  const [rebuild = [], add = []] = ['rebuild', 'add'].map((method) =>
    open.filter((id) => joinMethod(run, id) === method),
  );
  return act('rehearseGrowth', 'Repeat the preflight checks', {
    ...run.target,
    ...acceptedRisks(run),
    cluster: spec.cluster,
    wanted: { members, rebuild, add, version, synchronous, maxRate },
  });
}

async function initializeData(run: GrowthRun, node: NodeId, version: string): Promise<void> {
  const input = { ...run.target, ...joinInput(run, node) };
  try {
    await startChange(run, node, async (limit) => {
      pushUndo(run, { id: joinerId(node), kind: 'withdraw-node', node });
      setNodeStatus(run, node, 'joining');
      // Drain first, because a proxy would route clients to the node as soon as it responds, regardless of
      // its lag.
      const drained = await act('drainNode', `Disable client traffic to ${node}`, {
        ...run.target,
        ...limit,
        node,
      });
      // If the drain affected no client (`unnoticed`), the window's deadline applies to this activity too.
      const summary = `Ensure that ${node} is stopped and has an empty data directory`;
      recordPreservedData(
        run,
        node,
        await membershipCaller(run)('clearNode', summary, {
          ...input,
          ...(drained === 'unnoticed' && limit),
        }),
      );
    });
  } catch (error) {
    // Drop the undo action, because a node whose rebuild was postponed still has its data.
    if (error instanceof Deferred) forgetChange(run, joinerId(node));
    throw error;
  }
  if (run.state.plan?.growth?.install.includes(node) === true)
    await act('installArtifact', `Install ${version} on ${node}`, { ...run.target, node, version });
  addEvent(run, 'step', `Initializing the data directory of ${node}`, node);
  await interruptible(run, () =>
    withProgress(run, actLong('fillNode', `Initialize the data directory of ${node}`, input)),
  );
}

/** Removes a node that this run added or partially initialized. */
export async function removeJoiner(run: GrowthRun, node: NodeId): Promise<void> {
  const { state } = run;
  const target = targetWith(run, node);
  state.membership = undefined;
  // Only a full member can have clients. If its removal fails, the undo action restores its traffic.
  if (state.members.includes(node)) {
    trackDrain(run, node);
    await act('drainNode', `Drain ${node}`, { ...target, node });
  }
  if (state.plan?.means?.restartsAfterMembershipChange)
    addEvent(run, 'step', `Removing ${node}; if it was added, the other members restart afterward`, node);
  const { isOut: isRemoved, kept } = await membershipCaller(run)(
    'withdrawNode',
    `Remove ${node} from the cluster`,
    {
      ...target,
      ...joinInput(run, node),
    },
  );
  state.members = state.members.filter((id) => id !== node);
  if (state.enrolling === node) state.enrolling = undefined;
  state.inherited = state.inherited?.filter((id) => id !== node);
  targetNodes(run, state.members);
  forgetChange(run, joinerId(node));
  forgetChange(run, routingId(node));
  recordPreservedData(run, node, { kept });
  setNodeStatus(run, node, 'pending');
  // The rebuild stopped before the node was cleared, or after it was admitted, so the activity left the node
  // in the cluster. Only its drain remains to be undone.
  if (!isRemoved) {
    trackDrain(run, node);
    return;
  }
  Object.assign(progressOf(run, node), { roleAfter: 'none', lag: undefined, restartedAt: undefined });
  addEvent(run, 'step', `Removed ${node} from the cluster`, node);
  await recordExpansion(run, { checkpoint: `member-removed/${node}` });
  // A rebuilt node was a member before the run, so the operator must finish its rebuild.
  if (joinMethod(run, node) === 'add') return;
  state.leftUndone.push({
    what: `${node} has no data`,
    command: resumeCommand(run),
    error: 'the run ended before the node was rebuilt',
  });
}

/** The node's progress retains the first location. */
function recordPreservedData(run: GrowthRun, node: NodeId, { kept }: { readonly kept?: string }): void {
  const progress = progressOf(run, node);
  if (kept === undefined || kept === progress.kept) return;
  progress.kept ??= kept;
  addEvent(run, 'step', `Moved the existing data on ${node} to ${kept}`, node);
}
