import { describeFencedDatabase } from './fenced-database.js';

describeFencedDatabase('13.23', 'login');
describeFencedDatabase('17.10', 'triggers');
