import { afterAll } from 'vitest';
import { resetMachines } from '../../lab/machines/machine.js';

// A test file must not inherit packages, services or a powered-off machine from the previous file.
afterAll(resetMachines);
