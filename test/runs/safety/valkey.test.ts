import { detectsDrift } from '../../support/safety/conformance.js';
import { valkeyFamily } from '../../support/safety/valkey.js';

detectsDrift(valkeyFamily('valkey'), 'upgrade');
