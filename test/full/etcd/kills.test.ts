import { describe } from 'vitest';
import { etcdCrashes } from '../../../lab/scenario/crash/etcd.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1, R-SAGA-5: the worker is killed before and after every mutating activity', () => {
  survivesKills(etcdCrashes());
});
