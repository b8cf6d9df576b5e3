import { describe } from 'vitest';
import { postgresCrashes } from '../../../lab/scenario/crash/postgres.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1, R-SAGA-5, R-ROLL-9: the worker is killed before and after every mutating activity', () => {
  survivesKills(postgresCrashes());
});
