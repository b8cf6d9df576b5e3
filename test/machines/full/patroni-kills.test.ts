import { describe } from 'vitest';
import { machineCrashScenarios } from '../../../lab/scenario/crash/index.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1, R-SAGA-5: the worker is killed before and after every mutating activity', () => {
  survivesKills(machineCrashScenarios);
});
