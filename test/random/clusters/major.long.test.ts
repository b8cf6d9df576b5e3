import { testRandomRuns } from './define.js';

testRandomRuns('major');
