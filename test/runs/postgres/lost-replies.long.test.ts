import { describe } from 'vitest';
import { postgresCrashes } from '../../../lab/scenario/crash/postgres.js';
import { losesReplies } from '../../support/crash.js';

describe('R-SAGA-1: every mutating activity takes effect once, even if its reply is lost', () => {
  losesReplies(postgresCrashes());
});
