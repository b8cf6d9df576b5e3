import { CancellationScope } from '@temporalio/workflow';
import { type Direction, opposite } from '../../core/kinds/storage-migration/migration.js';
import type { Compensation } from '../../core/run/compensation.js';
import type { BorrowedSetting } from '../../core/run/ledger.js';
import type { BorrowRequest } from '../../core/view.js';
import { act } from './activities.js';
import { failureOf, now } from './failure.js';
import { addEvent } from './record.js';
import { type Run, targetOf, targetWith } from './run.js';

/** Record how to undo a step, before it acts. */
export function push(run: Run, compensation: Compensation): void {
  if (run.state.compensations.some((c) => c.id === compensation.id)) return;
  run.state.compensations.push(compensation);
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

/**
 * Enter something of the user's into the ledger, before it is taken, with what gives it back.
 * @param undo absent: another compensation of the run gives it back, or somebody else does
 */
export function borrow(run: Run, borrowed: BorrowedSetting, undo?: Undo): void {
  const { id } = borrowed;
  if (!run.state.borrowed.some((b) => b.id === id)) run.state.borrowed.push(borrowed);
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
    const { formerValue } = await act('readSetting', `read ${request.setting} of ${request.node}`, {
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
  if (opens !== undefined) return `choose a ${setting} that commits on ${node} can meet; it was ${former}`;
  return formerValue === undefined
    ? `unset ${setting} on ${node}`
    : `set ${setting} on ${node} to ${formerValue}`;
}

async function take(run: Run, borrowed: BorrowedSetting): Promise<void> {
  const { name, node } = borrowed;
  const what = `${name} of ${node ?? 'the cluster'}`;
  await act('borrowSetting', `borrow ${what}`, { ...targetOf(run, node), borrowed });
  addEvent(run, 'step', `borrowed ${what}`, node);
}

/** Give every borrowed setting back, in the ordinary course. */
export async function giveBackSettings(run: Run): Promise<void> {
  for (const borrowed of run.state.borrowed.filter((b) => b.kind === 'setting').reverse()) {
    try {
      await act('giveBackSetting', `give back ${borrowed.name} of ${borrowed.node ?? 'the cluster'}`, {
        ...targetOf(run, borrowed.node),
        borrowed,
      });
    } catch (error) {
      const { code, message } = failureOf(error);
      // With the former value writers would wait again. The run goes on, and tries once more at its end.
      if (borrowed.opens === undefined || code !== 'SYSTEM_REFUSED') throw error;
      addEvent(
        run,
        'failure',
        `${borrowed.name} of ${borrowed.node ?? 'the cluster'} stays borrowed: ${message}`,
      );
      continue;
    }
    settle(run, borrowed.id);
    addEvent(run, 'step', `gave back ${borrowed.name} of ${borrowed.node ?? 'the cluster'}`, borrowed.node);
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
        addEvent(run, 'compensation', `undone: ${compensation.id}`);
      } catch (error) {
        const failure = failureOf(error);
        run.state.leftUndone.push({
          what: compensation.id,
          command: byHand(compensation),
          error: `${failure.code}: ${failure.message}`,
        });
        addEvent(run, 'compensation', `NOT undone: ${compensation.id}: ${failure.message}`);
        // The entry leaves the stack so that the rest runs; the ledger keeps what is still borrowed.
        run.state.compensations = run.state.compensations.filter((c) => c.id !== compensation.id);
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
      await act('removeMember', `take the learner ${compensation.node} out again`, {
        ...targetWith(run, compensation.node),
        node: compensation.node,
        timeoutMs: run.settings.timeouts.stop,
        pollMs: run.settings.poll,
      });
      return;
    case 'cancel-downgrade':
      await act('cancelDowngrade', `withdraw the downgrade of ${compensation.group}`, run.target);
      return;
    case 'restore-level':
      await act('changeLevel', `bring the feature level back to ${compensation.level}`, {
        ...run.target,
        to: compensation.level,
      });
      return;
    case 'restore-routing':
      await act('restoreNode', `put ${compensation.node} back into routing`, {
        ...run.target,
        node: compensation.node,
        ...(compensation.staysOut && { staysOut: true }),
      });
      return;
    case 'give-back':
      await act('giveBackSetting', `give back ${compensation.borrowed.name}`, {
        ...targetOf(run, compensation.borrowed.node),
        borrowed: compensation.borrowed,
      });
      return;
    case 'stop-probe':
      await act('stopProbe', 'stop the probe', { ...run.target, place: run.state.probePlace });
      return;
    case 'drop-scratch':
      for (const { what, cluster } of run.procedure.scratchOn?.(run) ?? [{ what: 'the scratch objects' }]) {
        await act('dropScratch', `remove ${what}`, { ...run.target, ...(cluster && { cluster }) });
      }
      return;
    case 'release-data':
      await act('releaseData', 'let other runs work on the data', {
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

function byHand(compensation: Compensation): string {
  switch (compensation.kind) {
    case 'remove-learner':
      return `remove the learner ${compensation.node} from the member list by the system's own command, and stop its process`;
    case 'cancel-downgrade':
      return `cancel the downgrade of ${compensation.group} by the system's own command`;
    case 'restore-level':
      return `bring the feature level back to ${compensation.level} by the system's own command`;
    case 'restore-routing':
      return `make ${compensation.node} healthy, then ${compensation.staysOut ? 'let it lead groups again' : 'put it back into client routing'}`;
    case 'give-back':
      return compensation.borrowed.giveBack;
    case 'stop-probe':
      return 'end the probe process named in the artifacts directory of this run';
    case 'drop-scratch':
      return 'drop the scratch schema on the primary';
    case 'release-data':
    case 'unlock-clusters':
      return 'remove the file <data directory>.rollgate-run on the host of each node';
    case 'discard-migration':
    case 'stop-stream':
    case 'unfence-side':
    case 'release-cut':
      return 'rollgate migrate discard, once the cause is gone';
    case 'withdraw-node':
    case 'drop-storage':
      return `start the same run again once the cause is gone: it finds what was begun on ${compensation.node}`;
  }
}
