import { testRandomRuns } from './define.js';

testRandomRuns('valkey');
