import { currentFailure, outcomeOf, type RunState } from '../../core/index.js';
import { connectTemporal, registerSearchAttributes } from '../../adapters/temporal/connection.js';
import { startTemporal } from '../temporal.js';

/* Setup and result checks that the benchmarks share. */

/** Runs `body` with an untuned Temporal server, which new workers and clients find through `TEMPORAL_ADDRESS`. */
export async function withTemporal<T>(body: () => Promise<T>): Promise<T> {
  const previous = process.env['TEMPORAL_ADDRESS'] ?? '';
  const temporal = await startTemporal({ untuned: true, onProgress: (line) => console.error(line) });
  process.env['TEMPORAL_ADDRESS'] = temporal.address;
  try {
    const { connection, namespace } = await connectTemporal();
    await registerSearchAttributes(connection, namespace);
    await connection.close();
    return await body();
  } finally {
    process.env['TEMPORAL_ADDRESS'] = previous;
    await temporal.stop();
  }
}

/** Disables fault injection, whose disk write in every activity would distort the measurements. */
export const withoutFaults = { env: { ROLLGATE_FAULTS: '' } };

/** Returns the run state, or throws if the run failed or lost writes, which invalidates its measurements. */
export function requireCompleted({ state }: { readonly state: RunState }): RunState {
  if (outcomeOf(state) !== 'completed')
    throw new Error(`the run is ${outcomeOf(state)}: ${currentFailure(state)?.message ?? 'no reason'}`);
  // A drain has no probe. The benchmark's clients count their own lost writes.
  if (state.kind !== 'NodeDrain' && state.writes?.lost !== 0)
    throw new Error('writes were lost, or not counted');
  return state;
}
