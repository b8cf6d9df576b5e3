import { testRandomRuns } from './define.js';

testRandomRuns('growth');
