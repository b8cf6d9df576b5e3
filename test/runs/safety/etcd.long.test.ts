import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  detectsDamageAfterDrain,
  requiresProof,
} from '../../support/safety/conformance.js';
import { etcd, rebuildableEtcd } from '../../support/safety/etcd.js';

detectsDrift(etcd, 'upgrade');
detectsDrift(etcd, 'restart');
detectsDamage(etcd);
attemptsOnce(etcd);
detectsDamageAfterDrain(etcd);
requiresProof(rebuildableEtcd, 'rebuild');
