import { describe, it } from 'vitest';
import { postgresCrashes } from '../../../lab/scenario/crash/postgres.js';
import { everyFreeze } from '../../../lab/scenario/crash/scenario.js';
import { survives } from '../../support/crash.js';

describe('R-SAGA-1: a worker freezes in every mutating activity and resumes after it is superseded', () => {
  it.each(Object.values(postgresCrashes()))('$title', (crash) => survives(crash, everyFreeze(crash)));
});
