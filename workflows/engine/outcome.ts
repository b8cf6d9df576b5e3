import { ApplicationFailure } from '@temporalio/workflow';
import type { RunState } from '../../core/run/state.js';
import { currentFailure, outcomeOf } from '../../core/run/status.js';
import { outcomeTexts } from '../../core/run/wording.js';

/**
 * Returns the final state of a completed run. Any other outcome fails the workflow, so that Temporal's lists
 * and metrics reflect it. The failure carries the state in its details, where `adapters/temporal/executions.ts` reads
 * it.
 */
export function workflowResult(state: RunState): RunState {
  // The outcome of a pipeline overrides that of its last run.
  const ending = state.pipeline?.outcome ?? outcomeOf(state);
  if (ending === 'completed') return state;
  const reasons = [(currentFailure(state) ?? state.cause)?.message, (state.stall ?? state.probeStall)?.what];
  const reason = [...new Set(reasons)].filter(Boolean).join('; ');
  const summary = `the run ${ending === 'running' ? 'did not finish' : outcomeTexts[ending]}`;
  throw ApplicationFailure.create({
    type: ending,
    message: reason === '' ? summary : `${summary}: ${reason}`,
    nonRetryable: true,
    details: [state],
  });
}
