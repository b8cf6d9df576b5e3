import { ApplicationFailure } from '@temporalio/common';
import type { RunState } from '../core/index.js';

/** The final state of a run, however it has ended: one that did not complete has failed in Temporal, with its state. */
export async function stateAtEnd(result: Promise<RunState>): Promise<RunState> {
  try {
    return await result;
  } catch (error) {
    const state = stateIn(error);
    if (state) return state;
    throw error;
  }
}

/** The state that a failure carries; `undefined`: the run has not ended by itself. */
export function stateIn(error: unknown): RunState | undefined {
  if (!(error instanceof Error)) return undefined;
  const detail: unknown = error instanceof ApplicationFailure ? error.details?.[0] : undefined;
  const isState = typeof detail === 'object' && detail !== null && 'schemaVersion' in detail;
  return isState ? (detail as RunState) : stateIn(error.cause);
}
