import type { ReconcileResult } from '../../core/index.js';
import { reduceSwitchover, startSwitchover } from '../../core/switchover/reducer.js';
import type { Attempt } from '../../core/switchover/state.js';
import { execute, type SwitchoverDeps } from './commands.js';
import { recordEvent, reportOf } from './journal.js';

/** `progress` is saved in the Temporal heartbeat, from which a retry receives it as `ctx.resumed`. */
export async function runSwitchover(deps: SwitchoverDeps, attempt: Attempt): Promise<ReconcileResult> {
  const { ctx, journal } = deps;
  const startedAt = performance.now();
  const elapsedMs = (): number => performance.now() - startedAt;
  // A retry counts the earlier attempts toward the clients' pause. A backup worker does not.
  const resumedAfterMs = attempt.move && !attempt.isBackupWorker ? attempt.earlierAttemptsMs : 0;
  if (attempt.move && resumedAfterMs > 0) {
    const text = `Resuming the switchover from ${attempt.move.from} after ${resumedAfterMs} ms because the previous attempt failed or its worker stopped responding`;
    recordEvent(journal, attempt.move.from, text);
  }

  let transition = startSwitchover(attempt, ctx.resumed ?? {});
  for (;;) {
    const { state, command, progress } = transition;
    // Record where the old primary stopped, so that it can be reported even if a later command throws.
    journal.fenced = state.observedFence;
    if (progress) ctx.heartbeat(progress);
    if (command.kind === 'finish') return { ...reportOf(journal), ...command.outcome };
    const result = await execute({ ...deps, elapsedMs, resumedAfterMs }, command);
    transition = reduceSwitchover(state, { ...result, now: elapsedMs() });
  }
}
