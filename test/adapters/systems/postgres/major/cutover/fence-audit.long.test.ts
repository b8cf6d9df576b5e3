import { describeFencedDatabase } from './fenced-database.js';

// fence-audit.test.ts has the other two combinations.
for (const version of ['14.23', '15.18', '16.14', '17.10', '18.4']) describeFencedDatabase(version, 'login');
for (const version of ['13.23', '14.23', '15.18', '16.14', '18.4'])
  describeFencedDatabase(version, 'triggers');
