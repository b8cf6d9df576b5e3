import { condition } from '@temporalio/workflow';
import type { BorrowedSetting } from '../../core/run/ledger.js';
import { failedWith } from '../../core/run/status.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { act } from '../engine/activities.js';
import { Interrupted, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { pinIdentities, unpinIdentities } from '../engine/identities.js';
import { addEvent, progressOf, setStatus } from '../engine/record.js';
import type { Run } from '../engine/run.js';
import { awaitCaller } from '../engine/safe-point.js';
import { borrow, isInLedger, routingId, withdraw } from '../engine/saga.js';
import { begin } from '../engine/windows.js';
import { attach, gatesOf, rejoin, type Replace, takeOut } from './replace.js';

/** How soon a node that could not be taken out again is tried once more, ms. */
const againMs = 10_000;

/**
 * From here on the node is its caller's, who may keep it down for as long as it likes. So whatever becomes of
 * the run, it does not give back by itself what was borrowed for that.
 */
export function handOver(run: Run, node: NodeId): void {
  progressOf(run, node).withCaller = now();
  for (const { id } of lentFor(run, node)) withdraw(run, id);
}

/** Settings and routing that were borrowed so that the node may be down. */
const lentFor = ({ state }: Run, node: NodeId): BorrowedSetting[] =>
  state.borrowed.filter((b) => b.kind === 'setting' || b.id === routingId(node));

/**
 * Wait until the caller says that the node is back, then bring it back. If that fails, the node is still its
 * caller's, and out of client routing.
 *
 * @param check what else must be true before the node has clients again
 */
export async function takeBack(
  run: Run,
  step: Replace,
  check: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { node } = step;
  const { status } = progressOf(run, node);
  const lent = lentFor(run, node);
  // A failed return may have given the node clients: they go before its caller may take it down again.
  try {
    if (failedWith(run.state)) for (const borrowed of lent) await takeAgain(run, node, borrowed);
  } catch (error) {
    // The loop tries again at once, so the pause is here.
    await condition(() => run.interrupt !== undefined, againMs);
    throw error;
  }
  // The caller may replace the host. The data must still belong to this cluster.
  const returning = withOnly(run.target.cluster, [node]);
  unpinIdentities(run, returning, 'host');
  await awaitCaller(run, node);
  try {
    await attach(run, step, run.settings.timeouts.rejoin);
    await check();
    await rejoin(run, step);
    await pinIdentities(run, returning);
  } catch (error) {
    setStatus(run, node, status);
    const hasClients = lent.some((b) => b.id === routingId(node)) && !isInLedger(run, routingId(node));
    // An operator's request leaves the node as it is: one that has its clients again is its caller's no more.
    if (error instanceof Interrupted && hasClients) progressOf(run, node).withCaller = undefined;
    else for (const borrowed of lent) borrow(run, borrowed);
    throw error;
  }
  progressOf(run, node).withCaller = undefined;
}

async function takeAgain(run: Run, node: NodeId, borrowed: BorrowedSetting): Promise<void> {
  if (borrowed.kind === 'setting') {
    await act('borrowSetting', `Ensure that ${borrowed.name} is still overridden`, {
      ...run.target,
      borrowed,
    });
  } else await act('drainNode', `Ensure that ${node} is still drained`, { ...run.target, node });
}

/** The replacement of a node whose software its caller installs; the run sees that it has become what was wanted. */
export async function replaceByCaller(run: Run, step: Replace, view: ClusterView): Promise<void> {
  const { node, to } = step;
  if (progressOf(run, node).withCaller === undefined) {
    await takeOut(run, step, view);
    // Where no router has taken its clients, its caller is the first to disturb them.
    await begin(run, node, () => Promise.resolve());
    handOver(run, node);
    setStatus(run, node, 'upgrading');
  }
  await takeBack(run, step, async () => {
    await passGates(run, {
      what: `${node} is running version ${to}`,
      timeoutMs: run.settings.timeouts.rejoin,
      node,
      gates: gatesOf(run, step).started,
      remedy: `Start ${node} on version ${to}, then run: rollgate rejoin ${run.state.run.cluster} ${node}`,
    });
  });
}

/** A run that ends while a caller has a node says how that is left. Returns the nodes. */
export function leaveToCallers(run: Run): NodeId[] {
  const left = run.state.nodes.filter((n) => n.withCaller !== undefined).map((n) => n.id);
  for (const node of left) {
    const isOut = isInLedger(run, routingId(node));
    const leads =
      run.state.plan?.means?.handsOver === true ? ', and make it eligible for leadership again' : '';
    run.state.leftUndone.push({
      what: `${node} is still out of service for external maintenance${isOut ? ' and receives no client traffic' : ''}`,
      command: `wait for ${node} to catch up with the primary${isOut ? ', then re-enable client traffic to it' : ''}${leads}`,
      error: 'the run ended before the node rejoined',
    });
    addEvent(
      run,
      'step',
      `Leaving ${node} out of service because it has not rejoined after external maintenance`,
      node,
    );
  }
  return left;
}
