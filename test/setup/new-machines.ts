import { afterAll } from 'vitest';
import { resetMachines } from '../../lab/machines/machine.js';

// Otherwise a file would inherit the packages and services of the previous one, or a machine that a failed test left off.
afterAll(resetMachines);
