import { attemptsOnce, detectsDamage, detectsDrift } from '../../support/safety/conformance.js';
import { postgres } from '../../support/safety/postgres.js';

detectsDrift(postgres, 'upgrade');
detectsDrift(postgres, 'restart');
detectsDamage(postgres);
attemptsOnce(postgres);
