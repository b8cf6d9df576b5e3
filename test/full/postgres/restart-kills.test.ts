import { describe } from 'vitest';
import { postgresRestartCrashes } from '../../../lab/scenario/crash/postgres-restart.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1: a rolling restart survives a worker crash at every activity', () => {
  survivesKills(postgresRestartCrashes());
});
