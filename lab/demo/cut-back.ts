import { setTimeout as delay } from 'node:timers/promises';
import type { RunHandle } from '../../client/index.js';
import { type RunState, waitsFor } from '../../core/index.js';

/** The first time that the acceptance of a migration is asked for, everything is taken back instead, after `ms` more. */
export const cutBackOnce =
  (ms: number) =>
  async (handle: RunHandle, state: RunState): Promise<boolean> => {
    if (state.kind !== 'StorageMigration' || waitsFor(state)?.step !== 'accept') return false;
    if (state.migration.switches.filter((s) => s.result === 'done').length !== 1) return false;
    console.log(`  … ${state.spec.migration.destination} is written to for ${ms / 1000} s more`);
    await delay(ms);
    console.log(`  → the demo goes back instead: rollgate rollback ${handle.cluster}`);
    await handle.rollback({ by: 'the demo', reason: 'to show that nothing is lost while rolling back' });
    return true;
  };
