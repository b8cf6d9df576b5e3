import { stillAside } from '../../core/aside.js';
import { whyUnreachable } from '../../core/gates/facts.js';
import { switchoverGates } from '../../core/gates/of-step.js';
import { successorsOf } from '../../core/kinds/node-drain/plan.js';
import type { UpgradeRunState } from '../../core/run/state.js';
import { type ClusterView, findNode, type NodeId, nodesOf } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { type Answer, attempt, attemptDisturbing } from '../engine/attempt.js';
import { now } from '../engine/failure.js';
import { addEvent, progressOf, setStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import {
  allowedVersions,
  asidesIn,
  attach,
  rejoin,
  type Replace,
  startAgain,
  stop,
  takeOut,
} from './replace.js';
import { outOfService } from './settle.js';
import { switchOver } from './switchover.js';

/**
 * The next step of the proof that each node comes up from what lies on its disk (R-PROOF 3).
 * @returns `undefined`: every node of the view has been restarted, and the primaries are where they were
 */
export function proveRestarts(run: Run, view: ClusterView): Promise<Answer> | undefined {
  const out = bringUp(run, view);
  if (out) return out;
  for (const { id, nodes, primaries } of view.groups) {
    const left = nodes.map((n) => n.id).filter((node) => progressOf(run, node).restartedAt === undefined);
    const replica = left.find((node) => !primaries.includes(node));
    if (replica !== undefined) return restartReplica(run, replica, view);
    const [primary] = left;
    if (primary === undefined) continue;
    return attemptDisturbing(
      run,
      `restart-primary/${id}`,
      `Switch over from ${primary}`,
      primary,
      async () => {
        progressOf(run, primary).startedAt ??= now();
        await rehearseRestart(run, primary);
        await movePrimary(run, primary, view);
        // A fence has stopped it, and it has come back as a replica.
        if (run.state.plan?.means?.switchover !== 'fence') return;
        noteRestart(run, primary);
        setStatus(run, primary, 'complete');
      },
    );
  }
  return returnPrimary(run, view);
}

const restartReplica = (run: Run, node: NodeId, view: ClusterView): Promise<Answer> =>
  attemptDisturbing(run, `restart/${node}`, `Restart ${node}`, node, () => restart(run, node, view));

/** The same proof without a switchover, for the nodes that the plan restarts. One that has become the primary is left running. */
export function proveReplicaRestarts(run: Run, view: ClusterView): Promise<Answer> | undefined {
  const primaries = view.groups.flatMap((group) => group.primaries);
  const next = (run.state.plan?.steps ?? [])
    .flatMap(({ action }) => (action.kind === 'restart' ? [action.node] : []))
    .find((node) => progressOf(run, node).restartedAt === undefined && !primaries.includes(node));
  return bringUp(run, view) ?? (next === undefined ? undefined : restartReplica(run, next, view));
}

/** The same at the end of an upgrade whose document asks for it, when every node is on the target. */
export function restartsOnRequest(run: Run<UpgradeRunState>, view: ClusterView): Promise<Answer> | undefined {
  const { spec, direction, skipped } = run.state;
  return spec.upgrade.restart === true && direction === 'forward' && skipped.length === 0
    ? proveRestarts(run, view)
    : undefined;
}

/** Go on with a node that a failure has left out of service. @returns `undefined`: there is none */
export function bringUp(run: Run, view: ClusterView): Promise<Answer> | undefined {
  const node = outOfService(run.state).find((id) => findNode(view, id));
  if (node === undefined) return undefined;
  return attempt(run, `restart/${node}`, `Return ${node} to service`, node, async () => {
    const seen = findNode(view, node);
    // Of one that answers it is not known whether it was down: its turn comes again.
    if (seen && whyUnreachable(seen)) await stopAndStart(run, node);
    else await attach(run, inPlace(run, node), run.settings.timeouts.start);
    await rejoin(run, inPlace(run, node));
  });
}

/**
 * Clients may know no other address than that of the primary, such as those of a node that was alone. One that has moved by itself
 * since it was brought back is left where it is.
 * @returns `undefined`: nothing is to be moved
 */
export function returnPrimary(run: Run, view: ClusterView): Promise<Answer> | undefined {
  for (const { id, primaries } of view.groups) {
    const home = homeOf(run, id, view);
    const [primary] = primaries;
    const last = run.state.switchovers.findLast((s) => s.group === id && s.result === 'done');
    if (home === undefined || primary === undefined || !last || [primary, last.to].includes(home)) continue;
    return attemptDisturbing(run, `return/${id}`, `Switch back to ${home}`, primary, () =>
      movePrimary(run, primary, view),
    );
  }
  return undefined;
}

/** The primary of a group when the run began, if it is a member still and may lead. */
const homeOf = (run: Run, group: string, view: ClusterView): NodeId | undefined =>
  nodesOf(view).find(
    (n) => n.group === group && progressOf(run, n.id).roleBefore === 'primary' && !asidesIn(run)[n.id],
  )?.id;

/** To the node that has led when the run began; from that one, to any replica. */
export function movePrimary(run: Run, from: NodeId, view: ClusterView): Promise<void> {
  const { group } = progressOf(run, from);
  const home = homeOf(run, group, view);
  const seen = stillAside(view, asidesIn(run)).groups.find((g) => g.id === group);
  const { version, candidates } =
    seen && (home === undefined || home === from)
      ? successorsOf(seen, from)
      : { version: progressOf(run, from).to, candidates: home === undefined ? [] : [home] };
  const step = { kind: 'switchover', group, from, candidates } as const;
  // A transfer stops nobody: on the way back to a single node it is needed between two that cannot do without each other.
  const versions = run.state.plan?.means?.switchover === 'transfer' ? undefined : allowedVersions(run);
  return switchOver(run, step, view, switchoverGates({ ...step, version, versions }, run.settings));
}

/** The step of a node that goes out of service and comes back on the version that it runs. */
export function inPlace(run: Run, node: NodeId): Replace {
  const { group, to } = progressOf(run, node);
  return { kind: 'replace', node, group, to, resume: false };
}

export const rehearseRestart = (run: Run, node: NodeId): Promise<void> =>
  act('rehearseRestart', `Check that ${node} can be restarted`, {
    ...run.target,
    node,
    version: progressOf(run, node).to,
  });

async function restart(run: Run, node: NodeId, view: ClusterView): Promise<void> {
  const step = inPlace(run, node);
  await takeOut(run, step, view, () => rehearseRestart(run, node));
  await stopAndStart(run, node);
  await rejoin(run, step);
}

async function stopAndStart(run: Run, node: NodeId): Promise<void> {
  await stop(run, node, 'restarting');
  await startAgain(run, inPlace(run, node));
  noteRestart(run, node);
}

function noteRestart(run: Run, node: NodeId): void {
  progressOf(run, node).restartedAt = now();
  addEvent(run, 'step', `${node} passed the restart test`, node);
}
