import type { FollowUp } from '../../core/ports/consumers.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';
import { unverifiedIn } from '../../core/safety/unverified.js';

export function addFollowUps(run: Run, tasks: readonly FollowUp[] = []): void {
  for (const task of tasks) {
    if (run.state.followUps?.some(({ what }) => what === task.what)) continue;
    run.state.followUps = [...(run.state.followUps ?? []), task];
    addEvent(run, 'step', `${task.what}: ${task.command}`);
  }
}

/** Records what the run could not verify, unless the report already lists it. */
export function addUnverified(run: Run, entries: readonly string[]): void {
  for (const entry of entries.filter((text) => !unverifiedIn(run.state).includes(text))) {
    run.state.unverified = [...(run.state.unverified ?? []), entry];
    addEvent(run, 'step', `Not verified: ${entry}`);
  }
}
