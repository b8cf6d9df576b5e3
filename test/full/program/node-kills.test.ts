import { describe } from 'vitest';
import { shelfNodeCrashes } from '../../../lab/scenario/crash/shelf-nodes.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1, R-FORM-5, R-MIG-6: the worker is killed before and after every mutating activity', () => {
  survivesKills(shelfNodeCrashes());
});
