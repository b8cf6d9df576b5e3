import { postgres } from '../../support/safety/postgres.js';
import { switchesOver } from '../../support/safety/conformance.js';

switchesOver('postgres', postgres);
