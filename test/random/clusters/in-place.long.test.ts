import { testRandomRuns } from './define.js';

testRandomRuns('in-place');
