import { testRandomRuns } from './define.js';

testRandomRuns('storage');
