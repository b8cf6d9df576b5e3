import { workflowInfo } from '@temporalio/workflow';
import type { RunState } from '../../core/run/state.js';
import type { Train } from '../../core/train/state.js';

/** The map is keyed by execution, because tests run many workflows in one instance of this module. */
const states = new Map<string, RunState | Train>();

/** Makes the state available to code that wraps the whole workflow. Each pipeline stage replaces it. */
export function setCurrentState(state: RunState | Train): void {
  states.set(workflowInfo().runId, state);
}

/**
 * Returns the state of the run or release train that this workflow executes, if it has one yet. The summary
 * query, progress reports and authorization of activities use it, because they are not passed the state.
 */
export const currentState = (): RunState | Train | undefined => states.get(workflowInfo().runId);
