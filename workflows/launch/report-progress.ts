import {
  condition,
  getCurrentDetails,
  getExternalWorkflowHandle,
  log,
  workflowInfo,
} from '@temporalio/workflow';
import { launchMemoOf, type Progress, progressSignal } from '../../core/api/launch.js';
import { summarize } from '../../core/api/summary.js';
import { messageOf } from '../../core/errors.js';
import { awaitedApproval, phaseOf } from '../../core/run/status.js';
import { currentState } from '../engine/current-state.js';

/**
 * A launcher cannot continue as new, because that would cancel its run. These limits on the number of reports keep
 * its history within Temporal's 50 MiB and 10,000 signals. Half of each limit is reserved for changes of phase.
 */
const maxReports = { summary: 2000, state: 100 };

/** The details of a large release train are long enough to exceed the history limit otherwise. */
const maxDetailsLength = 12_000;

/**
 * Signals the launcher, if there is one, whenever the run or train reaches another phase or step. The launcher
 * answers queries from the last report, because a query handler cannot call another workflow.
 */
export async function reportProgress(): Promise<void> {
  const { parent, workflowId } = workflowInfo();
  const content = launchMemoOf(workflowInfo()).reportsToLauncher;
  if (!parent || content === undefined) return;
  const launcher = getExternalWorkflowHandle(parent.workflowId, parent.runId);
  const limit = maxReports[content];
  let reported = '';
  for (;;) {
    await condition(() => milestone(limit) !== reported);
    const state = currentState();
    if (!state || (state.progressReports ?? 0) >= limit) return;
    state.progressReports = (state.progressReports ?? 0) + 1;
    reported = milestone(limit);
    const progress: Progress = {
      summary: summarize(state, workflowId),
      details: getCurrentDetails().slice(0, maxDetailsLength),
      state: content === 'state' && 'run' in state ? state : undefined,
    };
    try {
      await launcher.signal(progressSignal, progress);
    } catch (error) {
      log.info('stopped reporting progress, because the launcher has closed', { reason: messageOf(error) });
      return;
    }
  }
}

/** Returns a value that changes when a report is due. Changing this function requires `patched`. */
function milestone(limit: number): string {
  const state = currentState();
  if (!state) return '';
  const [phase, step] =
    'fleet' in state
      ? [[state.progress.status, state.progress.approval?.hash], [state.progress.wave]]
      : [
          [phaseOf(state), awaitedApproval(state)?.since],
          [state.steps.length, state.decisions.at(-1)?.at],
        ];
  return JSON.stringify((state.progressReports ?? 0) < limit / 2 ? [phase, step] : phase);
}
