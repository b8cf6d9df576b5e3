import { describe } from 'vitest';
import { etcdGrowthCrashes } from '../../../lab/scenario/crash/etcd-growth.js';
import { survivesKills } from '../../support/crash.js';

describe('R-SAGA-1, R-FORM-5: the worker is killed before and after every activity that grows a cluster', () => {
  survivesKills(etcdGrowthCrashes());
});
