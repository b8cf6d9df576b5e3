import { describe, it } from 'vitest';
import type { PlannedFault } from '../../../lab/faults.js';
import { postgresStorageCrashes } from '../../../lab/scenario/crash/postgres-storage.js';
import { everyBoundary } from '../../../lab/scenario/crash/scenario.js';
import { survives } from '../../support/crash.js';

describe('R-SAGA-1, R-MIG-6: the worker is killed in each step of a storage change', () => {
  const { storage: forward, 'storage-back': back } = postgresStorageCrashes();

  it(forward.title, () => {
    const inside: PlannedFault[] = [
      // WAL replay is paused during the `read` step.
      { activity: 'exportStorage', nth: 2, at: 'during', step: 'read' },
      { activity: 'compareStorage', nth: 2, at: 'during', step: 'read' },
      { activity: 'compareStorage', nth: 4, at: 'during', step: 'start-shadow' },
      { activity: 'dropStorage', nth: 2, at: 'during', step: 'remove-state' },
    ];
    return survives(forward, [...everyBoundary(forward), ...inside]);
  });

  it(back.title, () => {
    // These are the first calls of each activity during the rollback.
    const calls = Object.entries({ feedStorage: 10, cutOverStorage: 4, dropStorage: 1 });
    return survives(
      back,
      calls.flatMap(([activity, nth]) => (['before', 'after'] as const).map((at) => ({ activity, nth, at }))),
    );
  });
});
