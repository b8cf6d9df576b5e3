import { etcd } from '../../support/safety/etcd.js';
import { vault } from '../../support/safety/vault.js';
import { switchesOver } from '../../support/safety/conformance.js';
import { valkeyFamily } from '../../support/safety/valkey.js';

switchesOver('etcd', etcd);
switchesOver('valkey', valkeyFamily('valkey'));
switchesOver('redis', valkeyFamily('redis'));
switchesOver('vault', vault);
