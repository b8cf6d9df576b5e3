import { formationCases } from './formation-cases.js';

// test/full/etcd/older.test.ts covers etcd 3.5.
formationCases('3.6.16');
