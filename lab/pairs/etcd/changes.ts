import { generateKeyPairSync } from 'node:crypto';
import { join } from 'node:path';
import { writeFile } from 'node:fs/promises';
import { freePort } from '../../free-port.js';
import { until } from '../../postgres/sample-cluster.js';
import { encode, type EtcdChange, type Member, type Members } from './members.js';

const peersBy = (host: string, cluster: Members): object => ({
  peers: Object.fromEntries(cluster.members.map((m) => [m.name, `${host}:${m.peer}`])),
});

/** Creates an etcd user and grants it a role. */
async function addUser(cluster: Members, name: string, role: string): Promise<void> {
  await cluster.call('/v3/auth/user/add', { name, password: cluster.password });
  await cluster.call('/v3/auth/user/grant', { user: name, role });
}

const quota = 32 * 1024 ** 2;
const lease = { ID: '4711', TTL: '15' };

/** Real-world variations of an etcd cluster, which the pairwise test (`../main.ts`) combines. */
export const etcdChanges: readonly EtcdChange[] = [
  // Configuration and data locations.
  { name: 'settings-in-environment', expects: 'possible', of: ['place'], flagsIn: 'environment' },
  { name: 'settings-in-file', expects: 'possible', of: ['place'], flagsIn: 'file' },
  {
    name: 'log-elsewhere',
    expects: 'possible',
    flags: (m) => ({ 'wal-dir': join(m.directory, 'wal') }),
  },
  { name: 'flag-that-goes', expects: /enable-v2/, of: ['v2'], flags: () => ({ 'enable-v2': 'false' }) },
  {
    name: 'v2-was-on',
    expects: /v2/i,
    of: ['v2'],
    flags: () => ({ 'enable-v2': 'true' }),
    // A health check while the v2 API was enabled is enough to leave v2 data behind.
    afterStart: (cluster) => cluster.restart({ 'enable-v2': undefined }),
  },
  {
    name: 'corruption-checks',
    expects: /experimental/,
    flags: () => ({ 'experimental-initial-corrupt-check': 'true', 'experimental-corrupt-check-time': '10s' }),
  },

  // Addresses and TLS.
  {
    name: 'advertised-by-name',
    expects: 'possible',
    of: ['host'],
    host: 'localhost',
  },
  {
    name: 'file-has-addresses-for-names',
    expects: /FOREIGN_MEMBER|not in the member list/,
    of: ['host'],
    host: 'localhost',
    settings: (cluster) => peersBy('127.0.0.1', cluster),
  },
  {
    name: 'two-client-urls',
    expects: 'possible',
    of: ['host'],
    flags: (m) => ({
      'advertise-client-urls': `https://127.0.0.1:${m.client},https://localhost:${m.client}`,
    }),
  },
  { name: 'peer-tls', expects: 'possible', peerTls: true },
  {
    name: 'client-certificates',
    expects: /common ?name/i,
    flags: () => ({ 'client-cert-auth': 'true' }),
  },
  { name: 'capitals-and-underscores', expects: 'possible', names: 'Etcd_' },

  // Authentication.
  { name: 'token-for-seconds', expects: 'possible', of: ['token'], flags: () => ({ 'auth-token-ttl': '3' }) },
  {
    name: 'signed-tokens',
    expects: 'possible',
    of: ['token'],
    flags: (_, cluster) => ({
      'auth-token': `jwt,pub-key=${cluster.directory}/token.pub,priv-key=${cluster.directory}/token.key,sign-method=ES256,ttl=10s`,
    }),
    async prepare(cluster) {
      const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
      await writeFile(
        join(cluster.directory, 'token.pub'),
        publicKey.export({ type: 'spki', format: 'pem' }),
      );
      await writeFile(
        join(cluster.directory, 'token.key'),
        privateKey.export({ type: 'sec1', format: 'pem' }),
      );
    },
  },
  {
    name: 'user-of-its-own',
    expects: 'possible',
    of: ['user'],
    afterStart: (cluster) => addUser(cluster, 'rollgate', 'root'),
    settings: () => ({ user: 'rollgate' }),
  },
  {
    name: 'user-with-few-rights',
    expects: /RIGHTS_MISSING|permission denied/,
    of: ['user'],
    async afterStart(cluster) {
      await cluster.call('/v3/auth/role/add', { name: 'some' });
      const perm = { permType: 'READWRITE', key: encode('rollgate/'), range_end: encode('rollgate0') };
      await cluster.call('/v3/auth/role/grant', { name: 'some', perm });
      await addUser(cluster, 'rollgate', 'some');
    },
    settings: () => ({ user: 'rollgate' }),
  },

  // Cluster state and data.
  {
    name: 'learner-left-over',
    expects: /LEARNER_LEFT_OVER|UNSTARTED_MEMBER|FOREIGN_MEMBER/,
    async afterStart(cluster) {
      const peerURLs = [`http://127.0.0.1:${await freePort()}`];
      const add = () => cluster.call('/v3/cluster/member/add', { peerURLs, isLearner: true });
      // etcd rejects membership changes for a few seconds after a member starts.
      await until('a learner is added', () => add().then(() => true));
    },
  },
  {
    name: 'alarm-left-over',
    expects: /ALARM_NOSPACE/,
    async afterStart(cluster) {
      const { header } = await cluster.call('/v3/maintenance/status');
      const memberID = (header as { member_id: string }).member_id;
      await cluster.call('/v3/maintenance/alarm', { action: 'ACTIVATE', memberID, alarm: 'NOSPACE' });
    },
  },
  {
    name: 'quota-nearly-full',
    expects: /quota|space/i,
    flags: () => ({ 'quota-backend-bytes': `${quota}` }),
    async afterStart(cluster) {
      const value = encode('x'.repeat(256 * 1024));
      for (let i = 0; ; i++) {
        const { dbSize } = await cluster.call('/v3/maintenance/status');
        if (Number(dbSize) > quota * 0.8) return;
        await cluster.call('/v3/kv/put', { key: encode(`big/${i}`), value });
      }
    },
  },
  {
    name: 'compacted-all-the-time',
    expects: 'possible',
    flags: () => ({ 'auto-compaction-mode': 'periodic', 'auto-compaction-retention': '10s' }),
  },
  {
    name: 'lock-with-a-lease',
    expects: 'possible',
    async afterStart(cluster) {
      await cluster.call('/v3/lease/grant', lease);
      await cluster.call('/v3/kv/put', { key: encode('lock'), value: '', lease: lease.ID });
      cluster.every(1000, () => cluster.call('/v3/lease/keepalive', { ID: lease.ID }));
    },
    async checkDependents(cluster) {
      const { count } = await cluster.call('/v3/kv/range', { key: encode('lock') });
      return count === '1' ? undefined : 'a lock whose lease was kept alive is gone';
    },
  },

  // Other settings.
  { name: 'snapshot-every-hundred', expects: 'possible', flags: () => ({ 'snapshot-count': '100' }) },
  {
    name: 'slow-elections',
    expects: 'possible',
    flags: () => ({ 'heartbeat-interval': '500', 'election-timeout': '5000' }),
  },
  { name: 'small-transactions', expects: 'possible', flags: () => ({ 'max-txn-ops': '4' }) },
  {
    name: 'own-log-file',
    expects: 'possible',
    flags: (m: Member) => ({ 'log-outputs': join(m.directory, 'etcd.log'), 'log-level': 'error' }),
  },
  {
    name: 'not-strict',
    expects: 'possible',
    flags: () => ({ 'strict-reconfig-check': 'false', 'pre-vote': 'false' }),
  },

  // This change must be last, because the setup of the others needs the gateway.
  {
    name: 'no-gateway',
    expects: /gateway|404/,
    afterStart: (cluster) => cluster.restart({ 'enable-grpc-gateway': 'false' }),
  },
];
