import { describe } from 'vitest';
import { postgresStorageCrashes } from '../../../lab/scenario/crash/postgres-storage.js';
import { losesReplies } from '../../support/crash.js';

describe('R-SAGA-1, R-MIG-6: every step of a change of storage takes effect once, also when its reply is lost', () => {
  // The primary alone: its old storage has to follow it through the switchovers.
  losesReplies(postgresStorageCrashes(['pg-1']));
});
