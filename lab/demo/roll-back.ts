import { setTimeout as delay } from 'node:timers/promises';
import type { RunHandle } from '../../client/index.js';
import { type RunState, awaitedApproval } from '../../core/index.js';

/**
 * Returns an approval hook for the major upgrade demos. The first time that the run waits for finalization
 * (the `accept` step), the hook waits `ms`, rolls back the cutover and returns true.
 */
export const rollBackOnce =
  (ms: number) =>
  async (handle: RunHandle, state: RunState): Promise<boolean> => {
    if (state.kind !== 'StorageMigration' || awaitedApproval(state)?.step !== 'accept') return false;
    if (state.migration.switches.filter((s) => s.result === 'done').length !== 1) return false;
    console.log(`  … Clients write to ${state.spec.migration.destination} for another ${ms / 1000} s`);
    await delay(ms);
    console.log(`  → Rolling back instead of finalizing: rollgate rollback ${handle.cluster}`);
    await handle.rollback({ by: 'the demo', reason: 'demonstrate that a rollback loses no writes' });
    return true;
  };
