import type { PolicyState } from '../../core/policy/state.js';
import { currentState } from './current-state.js';

/** Adds what a worker with an inventory needs to authorize an activity of the current run. */
export function withAuthorization<T>(input: T): T {
  const state = currentState();
  if (!state || !('run' in state)) return input;
  // While a terminated run is recovered, the provisional plan still contains its tokens.
  const { pin }: PolicyState = { ...state.plan, ...state };
  return pin === undefined ? input : { ...input, pin };
}

/** Moves the tokens that a worker with an inventory adds to a plan into the run's state. */
export function storeAuthorization<P extends object>(state: PolicyState, result: P & PolicyState): P {
  const { pin, ...plan } = result;
  if (pin !== undefined) state.pin = pin;
  return plan as P;
}
