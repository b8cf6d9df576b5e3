import { testRandomRuns } from './define.js';

testRandomRuns('etcd');
