import { testRandomRuns } from './define.js';

testRandomRuns('vault');
