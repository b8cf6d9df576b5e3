import type { StepId } from './plan.js';

/** The name of a step in text output. Stored state and JSON output keep the released ID `accept` for `finalize`. */
export const stepName = (id: StepId): string => (id === 'accept' ? 'finalize' : id);

/** Resolves the names `start` and `finalize` in a request to the ID of their step. */
export function stepIdOf(name: string, firstStep: StepId | undefined): StepId {
  if (name === 'start') return firstStep ?? name;
  return name === 'finalize' ? 'accept' : name;
}
