import { describe } from 'vitest';
import { postgresGrowthCrashes } from '../../../lab/scenario/crash/postgres-growth.js';
import { losesReplies } from '../../support/crash.js';

describe('R-FORM-5, R-SAGA-1: every changing activity of a growth takes effect once, also when its reply is lost', () => {
  losesReplies(postgresGrowthCrashes());
});
