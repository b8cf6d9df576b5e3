import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  detectsChangedRestart,
  detectsDamageAfterDrain,
  requiresProof,
  guardsBlueGreen,
} from '../../support/safety/conformance.js';
import { postgres, postgresPair } from '../../support/safety/postgres.js';

detectsDrift(postgres, 'upgrade');
detectsDrift(postgres, 'restart');
detectsDamage(postgres);
attemptsOnce(postgres);
detectsDamageAfterDrain(postgres);
detectsChangedRestart(postgres, 'storage');
detectsChangedRestart(postgres, 'in-place');
requiresProof(postgres, 'rebuild');
requiresProof(postgres, 'storage');
guardsBlueGreen(postgresPair);
