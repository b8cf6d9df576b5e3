import { CancellationScope } from '@temporalio/workflow';
import { type Direction, opposite } from '../../core/kinds/major-upgrade/migration.js';
import type { Compensation } from '../../core/run/compensation.js';
import type { BorrowedSetting } from '../../core/run/ledger.js';
import { describeChange } from '../../core/run/wording.js';
import { replicationName } from '../../core/format.js';
import type { BorrowRequest, NodeId } from '../../core/view.js';
import { act } from './activities.js';
import { failureOf, now } from './failure.js';
import { addEvent } from './record.js';
import { type Run, targetOf, targetWith } from './run.js';

export const hasCompensation = ({ state }: Run, id: string): boolean =>
  state.compensations.some((c) => c.id === id);

/** Whether the temporary change with this ID has been recorded and not yet restored. */
export const isInLedger = ({ state }: Run, id: string): boolean => state.borrowed.some((b) => b.id === id);

/** Returns the ID under which the ledger and the compensation stack record that a node is drained. */
export const routingId = (node: NodeId): string => `routing/${node}`;

const settingName = ({ name, node }: BorrowedSetting): string => `${name} on ${node ?? 'the cluster'}`;

/** Record how to undo a step, before it acts. */
export function push(run: Run, compensation: Compensation): void {
  if (!hasCompensation(run, compensation.id)) run.state.compensations.push(compensation);
}

/** Forget a loan: it has been given back in the ordinary course, or cannot be undone any more. */
export function settle(run: Run, id: string): void {
  run.state.compensations = run.state.compensations.filter((c) => c.id !== id);
  run.state.borrowed = run.state.borrowed.filter((b) => b.id !== id);
}

/** Keep a loan, but do not give it back by itself any more. */
export function withdraw(run: Run, id: string): void {
  run.state.compensations = run.state.compensations.filter((c) => c.id !== id);
}

type Undo = Compensation extends infer C ? (C extends Compensation ? Omit<C, 'id'> : never) : never;

/** A ledger entry whose time defaults to the moment at which it is recorded. */
export type LedgerEntry = Omit<BorrowedSetting, 'borrowedAt'> & { readonly borrowedAt?: string };

/**
 * Records a temporary change in the ledger. Call this function before making the change.
 *
 * @param undo The compensation. Omit it if another compensation or an operator reverts the change.
 */
export function borrow(run: Run, borrowed: LedgerEntry, undo?: Undo): void {
  const { id } = borrowed;
  if (!isInLedger(run, id)) run.state.borrowed.push({ borrowedAt: now(), ...borrowed });
  if (undo) push(run, { id, ...undo });
}

/**
 * Borrow the settings that an accepted window needs.
 * @param again somebody may have changed a setting that is borrowed already
 */
export async function borrowSettings(
  run: Run,
  requests: readonly BorrowRequest[],
  again = false,
): Promise<void> {
  for (const request of requests) {
    const id = `setting/${request.node}/${request.setting}`;
    const { value, opens } = request;
    const there = run.state.borrowed.find((b) => b.id === id);
    if (there) {
      const giveBack = giveBackBy(request, there.formerValue);
      const entry = again ? { ...there, value, giveBack, ...(opens !== undefined && { opens }) } : there;
      run.state.borrowed = run.state.borrowed.map((b) => (b === there ? entry : b));
      push(run, { id, kind: 'give-back', borrowed: entry });
      if (again) await take(run, entry);
      continue;
    }
    const { formerValue } = await act('readSetting', `Read ${request.setting} on ${request.node}`, {
      ...targetOf(run, request.node),
      request,
    });
    const entry: BorrowedSetting = {
      id,
      kind: 'setting',
      node: request.node,
      name: request.setting,
      formerValue,
      value,
      ...(opens !== undefined && { opens }),
      borrowedAt: now(),
      giveBack: giveBackBy(request, formerValue),
    };
    borrow(run, entry, { kind: 'give-back', borrowed: entry });
    await take(run, entry);
  }
}

/** Where a setting was changed to let writers go, its former value is no advice: with it they waited. */
function giveBackBy(
  { node, setting, opens, restoreBy }: BorrowRequest,
  formerValue: string | undefined,
): string {
  if (restoreBy !== undefined) return restoreBy;
  const former = formerValue === undefined ? 'unset' : `"${formerValue}"`;
  if (opens !== undefined)
    return `set ${setting} on ${node} to a value that the available replicas can satisfy (previously ${former})`;
  return formerValue === undefined
    ? `unset ${setting} on ${node}`
    : `set ${setting} on ${node} to ${formerValue}`;
}

async function take(run: Run, borrowed: BorrowedSetting): Promise<void> {
  const { node } = borrowed;
  const what = settingName(borrowed);
  await act('borrowSetting', `Temporarily override ${what}`, { ...targetOf(run, node), borrowed });
  addEvent(run, 'step', `Temporarily changed ${what}`, node);
}

/** Give every borrowed setting back, in the ordinary course. */
export async function giveBackSettings(run: Run): Promise<void> {
  for (const borrowed of run.state.borrowed.filter((b) => b.kind === 'setting').reverse()) {
    const name = settingName(borrowed);
    try {
      await act('giveBackSetting', `Restore ${name}`, { ...targetOf(run, borrowed.node), borrowed });
    } catch (error) {
      const { code, message } = failureOf(error);
      // With the former value writers would wait again. The run goes on, and tries once more at its end.
      if (borrowed.opens === undefined || code !== 'SYSTEM_REFUSED') throw error;
      addEvent(run, 'failure', `Could not restore ${name} yet: ${message}`);
      continue;
    }
    settle(run, borrowed.id);
    addEvent(run, 'step', `Restored ${name}`, borrowed.node);
  }
}

/**
 * Undo everything that is recorded, but what was in `kept`, newest first. It cannot be cancelled; a compensation
 * that fails is recorded with what undoes it by hand, and the rest still runs.
 */
export async function compensate(run: Run, kept: readonly Compensation[] = []): Promise<void> {
  await CancellationScope.nonCancellable(async () => {
    for (;;) {
      const compensation = run.state.compensations.findLast((c) => !kept.includes(c));
      if (!compensation) return;
      try {
        await undo(run, compensation);
        addEvent(run, 'compensation', undoneText(compensation));
      } catch (error) {
        const failure = failureOf(error);
        run.state.leftUndone.push({
          what: compensation.id,
          command: manualUndo(compensation),
          error: `${failure.code}: ${failure.message}`,
        });
        addEvent(
          run,
          'compensation',
          `Could not clean up ${describeChange(compensation.id) ?? compensation.id}: ${failure.message}`,
        );
        // The entry leaves the stack so that the rest runs; the ledger keeps what is still borrowed.
        withdraw(run, compensation.id);
        if (compensation.kind === 'unfence-side')
          keepReverseReplication(run, opposite(compensation.direction));
        continue;
      }
      settle(run, compensation.id);
    }
  });
}

/** The other side may take writes by now: the stream that carries them back stays, and the wait for it too. */
function keepReverseReplication(run: Run, direction: Direction): void {
  run.state.compensations = run.state.compensations.filter(
    (c) => c.kind !== 'give-back' && (c.kind !== 'stop-stream' || c.direction !== direction),
  );
}

async function undo(run: Run, compensation: Compensation): Promise<void> {
  switch (compensation.kind) {
    case 'remove-learner':
      await act('removeMember', `Remove learner ${compensation.node}`, {
        ...targetWith(run, compensation.node),
        node: compensation.node,
        timeoutMs: run.settings.timeouts.stop,
        pollMs: run.settings.poll,
      });
      return;
    case 'cancel-downgrade':
      await act('cancelDowngrade', `Cancel the downgrade of group ${compensation.group}`, run.target);
      return;
    case 'restore-level':
      await act('changeLevel', `Restore feature level ${compensation.level}`, {
        ...run.target,
        to: compensation.level,
      });
      return;
    case 'restore-routing':
      await act('restoreNode', `Restore client routing for ${compensation.node}`, {
        ...run.target,
        node: compensation.node,
        ...(compensation.staysOut && { staysOut: true }),
      });
      return;
    case 'give-back':
      await act('giveBackSetting', `Restore ${compensation.borrowed.name}`, {
        ...targetOf(run, compensation.borrowed.node),
        borrowed: compensation.borrowed,
      });
      return;
    case 'stop-probe':
      await act('stopProbe', 'Stop the write probe', { ...run.target, place: run.state.probePlace });
      return;
    case 'drop-scratch':
      for (const { what, cluster } of run.procedure.scratchOn?.(run) ?? [
        { what: 'the temporary test data' },
      ]) {
        await act('dropScratch', `Remove ${what}`, { ...run.target, ...(cluster && { cluster }) });
      }
      return;
    case 'release-data':
      await act('releaseData', 'Release the node locks', {
        ...run.target,
        cluster: run.state.spec.cluster,
      });
      return;
    case 'discard-migration':
    case 'stop-stream':
    case 'unfence-side':
    case 'release-cut':
    case 'unlock-clusters':
    case 'withdraw-node':
    case 'drop-storage':
      return run.procedure.undo?.(run, compensation);
  }
}

/** The event that reports a successful undo action. */
function undoneText(compensation: Compensation): string {
  const change = describeChange(compensation.id) ?? compensation.id;
  switch (compensation.kind) {
    case 'cancel-downgrade':
      return `Canceled the downgrade of group ${compensation.group}`;
    case 'restore-level':
      return `Restored feature level ${compensation.level}`;
    case 'restore-routing':
      return `Restored client routing for ${compensation.node}`;
    case 'give-back':
      return `Restored ${settingName(compensation.borrowed)}`;
    case 'stop-probe':
      return 'Stopped the write probe';
    case 'stop-stream':
      return `Stopped ${replicationName(compensation.direction)}`;
    case 'release-data':
    case 'unlock-clusters':
    case 'release-cut':
      return `Released ${change}`;
    case 'remove-learner':
    case 'drop-scratch':
    case 'unfence-side':
      return `Removed ${change}`;
    case 'discard-migration':
    case 'withdraw-node':
    case 'drop-storage':
      return `Cleaned up ${change}`;
  }
}

/** Returns the instructions for an operator who has to perform a compensation manually. */
export function manualUndo(compensation: Undo): string {
  switch (compensation.kind) {
    case 'remove-learner':
      return `remove learner ${compensation.node} from the member list with the database's own administration tools, then stop its process`;
    case 'cancel-downgrade':
      return `cancel the downgrade of group ${compensation.group} with the database's own administration tools`;
    case 'restore-level':
      return `restore feature level ${compensation.level} with the database's own administration tools`;
    case 'restore-routing':
      return `make sure that ${compensation.node} is healthy, then ${compensation.staysOut ? 'make it eligible for leadership again' : 're-enable client traffic to it'}`;
    case 'give-back':
      return compensation.borrowed.giveBack;
    case 'stop-probe':
      return "stop the probe process, whose PID is recorded in the run's report directory";
    case 'drop-scratch':
      return "remove rollgate's temporary test schema or keys from the cluster";
    case 'release-data':
    case 'unlock-clusters':
      return 'remove the lock file <data directory>.rollgate-run on each host';
    case 'discard-migration':
    case 'stop-stream':
    case 'unfence-side':
    case 'release-cut':
      return 'resolve the error, then run rollgate major discard';
    case 'withdraw-node':
    case 'drop-storage':
      return `resolve the error, then start the same operation again to resume the unfinished work on ${compensation.node}`;
  }
}
