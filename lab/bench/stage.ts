import { failedWith, outcomeOf, type RunState } from '../../core/index.js';
import { connectTemporal, registerSearchAttributes } from '../../temporal/connection.js';
import { startTemporal } from '../temporal.js';

/** With a Temporal of its own, which every worker and client that is started meanwhile finds. */
export async function withTemporal<T>(body: () => Promise<T>): Promise<T> {
  const given = process.env['TEMPORAL_ADDRESS'] ?? '';
  const temporal = await startTemporal({ onProgress: (line) => console.error(line) });
  process.env['TEMPORAL_ADDRESS'] = temporal.address;
  try {
    const { connection, namespace } = await connectTemporal();
    await registerSearchAttributes(connection, namespace);
    await connection.close();
    return await body();
  } finally {
    process.env['TEMPORAL_ADDRESS'] = given;
    await temporal.stop();
  }
}

/** A worker as users have it: one that may get faults writes to the disk in each activity. */
export const unwatched = { env: { ROLLGATE_FAULTS: '' } };

/** The figures of a run that has failed are worth nothing. */
export function completed({ state }: { readonly state: RunState }): RunState {
  if (outcomeOf(state) !== 'completed')
    throw new Error(`the run is ${outcomeOf(state)}: ${failedWith(state)?.message ?? 'no reason'}`);
  // A drain has no probe: its clients count for themselves.
  if (state.kind !== 'NodeDrain' && state.writes?.lost !== 0)
    throw new Error('writes were lost, or not counted');
  return state;
}
