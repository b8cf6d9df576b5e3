import type { FollowUp } from '../../core/ports/consumers.js';
import { addEvent } from './record.js';
import type { Run } from './run.js';

/** Adds the tasks that the report does not list yet. */
export function addFollowUps(run: Run, tasks: readonly FollowUp[] = []): void {
  for (const task of tasks) {
    if (run.state.followUps?.some(({ what }) => what === task.what)) continue;
    run.state.followUps = [...(run.state.followUps ?? []), task];
    addEvent(run, 'step', `${task.what}: ${task.command}`);
  }
}
