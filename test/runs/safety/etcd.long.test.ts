import {
  attemptsOnce,
  detectsDamage,
  detectsDrift,
  detectsDamageAfterDrain,
  requiresProof,
  guardsFormation,
} from '../../support/safety/conformance.js';
import { etcd, rebuildableEtcd, standaloneEtcd } from '../../support/safety/etcd.js';

detectsDrift(etcd, 'upgrade');
detectsDrift(etcd, 'restart');
detectsDamage(etcd);
attemptsOnce(etcd);
detectsDamageAfterDrain(etcd);
requiresProof(rebuildableEtcd, 'rebuild');
guardsFormation(standaloneEtcd);
