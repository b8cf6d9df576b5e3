import { testRandomRuns } from './define.js';

testRandomRuns('restart');
