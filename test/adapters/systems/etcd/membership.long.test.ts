import { membershipCases } from './membership-cases.js';

// test/full/etcd/older.test.ts covers etcd 3.5.
membershipCases('3.6.16');
