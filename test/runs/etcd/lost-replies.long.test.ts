import { describe } from 'vitest';
import { etcdCrashes } from '../../../lab/scenario/crash/etcd.js';
import { losesReplies } from '../../support/crash.js';

describe('R-SAGA-1: every mutating activity takes effect once, even if its reply is lost', () => {
  losesReplies(etcdCrashes());
});
