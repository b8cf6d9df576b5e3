import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  requiresProof,
} from '../../support/safety/conformance.js';
import { vault } from '../../support/safety/vault.js';

detectsDrift(vault, 'upgrade');
detectsDrift(vault, 'restart');
detectsDamage(vault);
attemptsOnce(vault, 'upgrade', 'stopLeader');
attemptsOnce(vault, 'restart');
requiresProof(vault);
