import { describe } from 'vitest';
import { postgresRestartCrashes } from '../../../lab/scenario/crash/postgres-restart.js';
import { losesReplies } from '../../support/crash.js';

describe('R-SAGA-1: a rolling restart applies pending limits, even if replies are lost', () => {
  losesReplies(postgresRestartCrashes());
});
