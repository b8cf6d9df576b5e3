import { it } from 'vitest';
import { postgresCrashes } from '../../lab/scenario/crash/postgres.js';
import { survives } from '../support/crash.js';

it('R-ROLL-1, R-SAGA-1: PostgreSQL is upgraded under load although the worker is killed between fence and promotion', async () => {
  const upgrade = postgresCrashes()['forward'];
  if (!upgrade) throw new Error('the scenario "forward" does not exist');
  await survives(upgrade, [
    { activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' },
  ]);
});
