import { describe } from 'vitest';
import { postgresStorageCrashes } from '../../../lab/scenario/crash/postgres-storage.js';
import { losesReplies } from '../../support/crash.js';

describe('R-SAGA-1, R-MIG-6: every storage change step takes effect once, even if its reply is lost', () => {
  // Change only the primary, whose old storage must keep replicating across the switchovers.
  losesReplies({ storage: postgresStorageCrashes(['pg-1']).storage });
});
