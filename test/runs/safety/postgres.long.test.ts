import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  detectsChangedRestart,
  detectsDamageAfterDrain,
  requiresProof,
  guardsBlueGreen,
  guardsReloadAfterDrain,
} from '../../support/safety/conformance.js';
import { postgres, postgresPair, twoPostgresNodes } from '../../support/safety/postgres.js';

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
guardsReloadAfterDrain(twoPostgresNodes);
