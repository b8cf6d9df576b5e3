import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  requiresProof,
  detectsDamageAfterDrain,
} from '../../support/safety/conformance.js';
import { valkeyFamily } from '../../support/safety/valkey.js';

detectsDrift(valkeyFamily('redis'), 'upgrade');
detectsDrift(valkeyFamily('redis'), 'restart');
detectsDamage(valkeyFamily('redis'));
attemptsOnce(valkeyFamily('redis'));
requiresProof(valkeyFamily('redis'));
detectsDamageAfterDrain(valkeyFamily('redis'));
