import { describe, it } from 'vitest';
import { postgresInPlaceCrashes } from '../../../lab/scenario/crash/postgres-in-place.js';
import { survives } from '../../support/crash.js';

describe('R-SAGA-1: the worker is killed in each step of an in-place major upgrade', () => {
  describe.each(['during', 'after'] as const)('%s each activity', (at) => {
    it.each(Object.entries(postgresInPlaceCrashes()))('%s', (_, crash) =>
      survives(
        crash,
        crash.activities.map((activity) => ({
          activity,
          at,
          nth: 1,
          // The cluster is converted but closed at this point.
          ...(at === 'during' && activity === 'cutOverInPlace' && { step: 'open' }),
        })),
      ),
    );
  });
});
