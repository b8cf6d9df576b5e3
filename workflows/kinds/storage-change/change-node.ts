import { whyUnreachable } from '../../../core/gates/checks.js';
import { storageGates } from '../../../core/gates/step-gates.js';
import type { PendingNode } from '../../../core/kinds/storage-change/next-node.js';
import { changingNode, type OtherStorage } from '../../../core/kinds/storage-change/run.js';
import type { WhichStorage } from '../../../core/ports/storage.js';
import type { StorageRunState } from '../../../core/kinds/storage-change/types.js';
import type { ClusterView, NodeId, Position } from '../../../core/view.js';
import { act, actLong } from '../../engine/activities.js';
import { Deferred, now } from '../../engine/failure.js';
import { passGates, requirePass } from '../../engine/gates.js';
import { addEvent, setNodeStatus } from '../../engine/record.js';
import { interruptible, type Run } from '../../engine/run.js';
import { trackChange, pushUndo, forgetChange } from '../../engine/saga.js';
import { startChange, awaitWindowInStep } from '../../engine/windows.js';
import {
  trackDrain,
  catchUp,
  rejoin,
  startReplica,
  stopNode,
  takeOutOfService,
} from '../../nodes/upgrade-node.js';
import { sameVersionStep, preflightRestart } from '../../nodes/restarts.js';
import { nodesOutOfService } from '../../nodes/reconcile.js';
import { withProgress } from '../../engine/progress.js';
import { addFollowUps } from '../../engine/follow-ups.js';
import { acceptedRisks } from '../../nodes/accepted-risks.js';
import { verifyWritesInRollback } from '../../engine/proof.js';

/*
 * Moves one replica to new storage, or back. The node keeps both copies until finalization.
 *
 *   period                    uses    other copy                  tracked as
 *   buildAndCompare           old     new, built and kept current new-storage/NODE (dropped on failure)
 *   cutOver                   either  may have the latest writes  second-storage/NODE (only reported)
 *   until finalization        new     old, kept current           second-storage/NODE
 *   interrupted finalization  new     unusable (`isOldPartial`)   second-storage/NODE
 *
 * The node is drained from `takeOutOfService` to `rejoin`, but `nodesOutOfService` omits it while its status
 * is `copying`.
 */

export type StorageRun = Run<StorageRunState>;

export const storageInput = (run: StorageRun, node: NodeId) => ({
  ...run.target,
  of: changingNode(run.state.spec, node),
});

/**
 * Drains the node, builds the new storage from an export, compares both copies before and after applying
 * writes, and cuts over. A failure before the cutover leaves the node unchanged. See R-MIG 6 in
 * test/RULES.md.
 */
export async function changeNode(
  run: StorageRun,
  { node: { id: node }, storage, cutsOver }: PendingNode,
  view: ClusterView,
): Promise<void> {
  const step = sameVersionStep(run, node);
  // A node that is already out of service passed both comparisons in an earlier attempt.
  if (cutsOver && !nodesOutOfService(run.state).includes(node)) {
    await takeOutOfService(run, step, view, async () => {
      await preflightRestart(run, node);
      await act('rehearseStorage', 'Repeat the preflight checks', {
        ...storageInput(run, node),
        ...acceptedRisks(run),
      });
    });
    await buildAndCompare(run, node);
  }
  if (cutsOver) await cutOver(run, node, 'new');
  trackSecondCopy(run, node);
  await startReplica(run, step);
  if (!storage.isOldPartial) await keepCopyCurrent(run, node, 'old');
  await requireSameProtocol(run, node);
  await rejoin(run, step);
  run.state.changed.push(node);
}

/** The copies are not compared, because faulty new storage may be the reason for the rollback. */
export async function revertNode(run: StorageRun, pending: PendingNode, view: ClusterView): Promise<void> {
  const node = pending.node.id;
  const step = sameVersionStep(run, node);
  if (pending.cutsOver) {
    const isUp = whyUnreachable(pending.node) === undefined;
    if (isUp) await keepCopyCurrent(run, node, 'old');
    // Skip the restart preflight check, which would test the storage that is being abandoned.
    if (isUp && !nodesOutOfService(run.state).includes(node))
      await takeOutOfService(run, step, view, () => Promise.resolve());
    else trackDrain(run, node);
    await cutOver(run, node, 'old');
  }
  await startReplica(run, step);
  // Remove the new storage only after the node has caught up on the old storage.
  if (nodesOutOfService(run.state).includes(node)) await catchUp(run, step);
  await verifyWritesInRollback(run, 'the new storage');
  await dropStorage(run, node, 'new');
  await rejoin(run, step);
}

async function buildAndCompare(run: StorageRun, node: NodeId): Promise<void> {
  const { storageChange } = run.state.spec;
  const { feedFor, timeouts } = storageChange;
  const step = sameVersionStep(run, node);
  const input = storageInput(run, node);
  setNodeStatus(run, node, 'copying');
  run.state.wires[node] = await readProtocol(run, node);
  pushUndo(run, { id: `new-storage/${node}`, kind: 'drop-storage', node });
  const position = await interruptible(run, () =>
    withProgress(run, actLong('exportStorage', `Export the data on ${node}`, input)),
  );
  addEvent(run, 'step', `Exported the data on ${node} at position ${position.text}`, node);
  addEvent(run, 'step', `Building the new storage on ${node}`, node);
  await interruptible(run, () =>
    withProgress(run, actLong('makeStorage', `Build the new storage on ${node}`, { ...input, at: position })),
  );
  await compare(run, node, position, 'at');
  addEvent(run, 'step', `Applying writes to both the old and new storage on ${node}`, node);
  await keepCopyCurrent(run, node, 'new');
  const { fed: feedGates, again: cutoverGates } = storageGates(node, step.group, storageChange);
  await passGates(run, {
    what: `${node} has written to both the old and new storage for the period set in spec.feedFor`,
    timeoutMs: timeouts.gate + feedFor,
    node,
    gates: feedGates,
  });
  // Without a proxy, the drain has not affected clients, and the maintenance window may have closed during
  // the copy.
  await awaitWindowInStep(run);
  // The test write in `catchUp` advances the position even if no client is writing.
  await catchUp(run, step);
  await compare(run, node, position, 'after');
  await awaitWindowInStep(run);
  // Check the gates again, because they may have passed hours ago.
  await passGates(run, { what: `${node} is ready for the storage cutover`, node, gates: cutoverGates });
}

/** Compares both copies at or after the export position. A match at any other position counts as unknown. */
async function compare(
  run: StorageRun,
  node: NodeId,
  exported: Position,
  when: 'at' | 'after',
): Promise<void> {
  const input = { ...storageInput(run, node), ...(when === 'at' && { at: exported }) };
  addEvent(run, 'step', `Comparing the old and new storage on ${node}`, node);
  const summary = `Compare the old and new storage on ${node} ${when} position ${exported.text}`;
  const { position, ...comparison } = await interruptible(run, () =>
    withProgress(run, actLong('compareStorage', summary, input)),
  );
  const isExpectedPosition =
    when === 'at' ? position.offset === exported.offset : position.offset > exported.offset;
  const verdict = isExpectedPosition || comparison.verdict === 'hold' ? comparison.verdict : 'unknown';
  const observed = `at position ${position.text}: ${comparison.observed}`;
  const required = `the old and new storage on ${node} contain the same data ${when} position ${exported.text}`;
  requirePass(
    run,
    { name: 'storage-equal', node, verdict, observed, required, at: now() },
    verdict === 'hold' ? 'COPIES_DIFFER' : 'GATE_HELD',
    `${node} still uses its old storage, and rollgate discards the new storage. Investigate the cause. Then retry the step to rebuild the new storage, or skip the step to continue with the next node.`,
  );
  addEvent(run, 'step', `The old and new storage on ${node} match ${observed}`, node);
}

/** Keeps the unused copy up to date. `which` names that copy only for display. */
const keepCopyCurrent = (run: StorageRun, node: NodeId, which: WhichStorage): Promise<void> =>
  interruptible(run, () =>
    actLong('feedStorage', `Keep the ${which} storage on ${node} up to date`, storageInput(run, node)),
  );

async function cutOver(run: StorageRun, node: NodeId, use: WhichStorage): Promise<void> {
  const needsStop = run.state.plan?.storage?.stopsNode === true;
  if (needsStop) await stopNode(run, node, 'restarting');
  const { compensations } = run.state;
  try {
    await startChange(run, node, (limit) => {
      if (!needsStop) setNodeStatus(run, node, 'rejoining');
      // Either copy may have the latest writes from here on, so neither can be removed automatically.
      forgetChange(run, `new-storage/${node}`);
      trackSecondCopy(run, node);
      return actLong('cutOverStorage', `Switch ${node} to the ${use} storage`, {
        ...storageInput(run, node),
        ...limit,
        use,
      });
    });
  } catch (error) {
    // A postponed cutover never started, so the new storage can still be removed automatically.
    if (error instanceof Deferred) run.state.compensations = compensations;
    throw error;
  }
  addEvent(run, 'step', `Switched ${node} to the ${use} storage`, node);
}

/** The entry has no undo action, so a run that ends early only reports it. */
export const trackSecondCopy = (run: StorageRun, node: NodeId, value: OtherStorage = 'kept'): void =>
  trackChange(run, {
    id: `second-storage/${node}`,
    kind: 'storage',
    node,
    name: 'a second copy of the data',
    value,
    giveBack: `if the run has ended, start the same storage change again; then approve the finalize step${value === 'kept' ? ' or roll back' : ''}`,
  });

export async function dropStorage(run: StorageRun, node: NodeId, which: WhichStorage): Promise<void> {
  const kept = await actLong('dropStorage', `Remove the ${which} storage on ${node}`, {
    ...storageInput(run, node),
    which,
  });
  forgetChange(run, `new-storage/${node}`);
  forgetChange(run, `second-storage/${node}`);
  addEvent(run, 'step', `Removed the ${which} storage on ${node}`, node);
  addFollowUps(run, kept);
}

const readProtocol = (run: StorageRun, node: NodeId): Promise<string> =>
  act('readWire', `Read the identity and replication protocol settings of ${node}`, { ...run.target, node });

async function requireSameProtocol(run: StorageRun, node: NodeId): Promise<void> {
  const required = run.state.wires[node];
  if (required === undefined) {
    addEvent(
      run,
      'step',
      `Skipped comparing the replication protocol settings of ${node} because an earlier run changed its storage and the original settings are unknown`,
      node,
    );
    return;
  }
  const observed = await readProtocol(run, node);
  const verdict = observed === required ? 'pass' : 'hold';
  requirePass(
    run,
    { name: 'wire-unchanged', node, verdict, observed, required, at: now() },
    'WIRE_CHANGED',
    `Roll back the storage change. Nodes that still use the old storage may be unable to communicate with ${node}.`,
  );
}
