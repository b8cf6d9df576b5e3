import { testRandomRuns } from './define.js';

testRandomRuns('upgrade');
