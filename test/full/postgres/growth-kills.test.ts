import { describe } from 'vitest';
import { postgresGrowthCrashes } from '../../../lab/scenario/crash/postgres-growth.js';
import { survivesKills } from '../../support/crash.js';

describe('R-FORM-5, R-SAGA-1: the worker is killed before and after every activity that grows a cluster', () => {
  survivesKills(postgresGrowthCrashes());
});
