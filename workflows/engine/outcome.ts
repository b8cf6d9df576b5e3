import { ApplicationFailure } from '@temporalio/workflow';
import type { RunState } from '../../core/run/state.js';
import { failedWith, outcomeOf } from '../../core/run/status.js';
import { outcomeTexts } from '../../core/run/wording.js';

/**
 * What a run gives back at its end. A run that did not complete ends its workflow as failed, so that
 * Temporal's own lists and counters tell it; its state is the detail of the failure, see `temporal/executions.ts`.
 */
export function outcome(state: RunState): RunState {
  const ended = state.pipeline?.outcome ?? outcomeOf(state);
  if (ended === 'completed') return state;
  const reasons = [(failedWith(state) ?? state.cause)?.message, (state.stall ?? state.probeStall)?.what];
  const why = [...new Set(reasons)].filter(Boolean).join('; ');
  const summary = `the run ${ended === 'running' ? 'did not finish' : outcomeTexts[ended]}`;
  throw ApplicationFailure.create({
    type: ended,
    message: why === '' ? summary : `${summary}: ${why}`,
    nonRetryable: true,
    details: [state],
  });
}
