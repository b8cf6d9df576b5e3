import { describe } from 'vitest';
import { postgresGrowthCrashes } from '../../../lab/scenario/crash/postgres-growth.js';
import { losesReplies } from '../../support/crash.js';

describe('R-FORM-5, R-SAGA-1: every growth activity takes effect once, even if its reply is lost', () => {
  losesReplies(postgresGrowthCrashes());
});
