import { attemptsOnce, detectsDamage, detectsDrift } from '../../support/safety/conformance.js';
import { etcd } from '../../support/safety/etcd.js';

detectsDrift(etcd, 'upgrade');
detectsDrift(etcd, 'restart');
detectsDamage(etcd);
attemptsOnce(etcd);
