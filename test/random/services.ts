import { appendFile } from 'node:fs/promises';
import { nodeSpec } from '../../core/index.js';
import { createEtcdSampleCluster } from '../../lab/etcd/cluster.js';
import type { Sample, ScenarioSetup } from '../../lab/scenario/run.js';
import { valkeyVersions } from '../../lab/valkey/binaries.js';
import { adminPassword, createDeployment } from '../../lab/valkey/deployment.js';
import { createVaultCluster } from '../../lab/vault/cluster.js';
import { withConnection } from '../../adapters/systems/valkey/connection.js';
import { configFileOf } from '../support/valkey-config.js';
import type { KeyStore } from './key-client.js';

/** A cluster of three nodes, which the test queries without rollgate's adapter. */
export interface Service extends Sample, KeyStore {
  readonly versions: readonly [from: string, to: string];
  readonly accept?: readonly string[];
  /** @throws Error if the node is not serving */
  status(node: string): Promise<{ version: string; isLeader: boolean }>;
  /** Returns whether a crash of this suspended node could lose writes even without a run. */
  mayHaveOnlyCopy?(node: string): Promise<boolean>;
  unseal?(node: string): Promise<void>;
}

export type CreateService = ScenarioSetup<Service>['make'];

const valkey: CreateService = async (where) => {
  const sample = await createDeployment(where);
  const addressOf = (node: string): string => nodeSpec(sample.cluster, node).address;
  // Without this line, a killed replica would restart as a primary.
  for (const node of ['n2', 'n3'])
    await appendFile(configFileOf(sample, node), `replicaof ${addressOf('n1').replace(':', ' ')}\n`);
  const login = { user: 'default', password: adminPassword, tls: undefined };
  return {
    ...sample,
    versions: valkeyVersions,
    accept: ['asynchronous-replication'],
    write: (node, key) =>
      withConnection({ ...login, label: node, address: addressOf(node) }, { timeoutMs: 5000 }, (call) =>
        call('SADD', 'app', key),
      ),
    readKeys: async (node) => (await sample.call(node, 'SMEMBERS', 'app')).split('\n'),
    status: async (node) => ({
      version: await sample.version(node),
      isLeader: (await sample.info(node, 'role')) === 'master',
    }),
    async mayHaveOnlyCopy(node) {
      const others = sample.cluster.nodes.filter(({ id }) => id !== node);
      const roles = await Promise.allSettled(others.map(({ id }) => sample.info(id, 'role')));
      return !roles.some((role) => role.status === 'fulfilled' && role.value === 'master');
    },
  };
};

const vault: CreateService = async (where) => {
  const versions = ['1.19.0', '1.21.4'] as const;
  const sample = await createVaultCluster({ ...where, versions });
  return {
    ...sample,
    versions,
    write: (node, key) => sample.call(node, `secret/data/app/${key}`, { data: { key } }),
    readKeys: async (node) =>
      (await sample.call<{ data: { keys: string[] } }>(node, 'secret/metadata/app?list=true')).data.keys,
    async status(node) {
      const health = await sample.call<{ version: string; standby: boolean }>(
        node,
        'sys/health?standbyok=true',
      );
      return { version: health.version, isLeader: !health.standby };
    },
  };
};

const etcd: CreateService = async (where) => {
  const sample = await createEtcdSampleCluster(where);
  return {
    ...sample,
    versions: ['3.5.35', '3.6.16'],
    write: (node, key) => sample.put(node, `app/${key}`, key),
    async readKeys(node) {
      const response = await fetch(`http://${nodeSpec(sample.cluster, node).address}/v3/kv/range`, {
        method: 'POST',
        body: JSON.stringify({ key: btoa('app/'), range_end: btoa('app0') }),
      });
      if (!response.ok) throw new Error(await response.text());
      return ((await response.json()) as { kvs: { value: string }[] }).kvs.map(({ value }) => atob(value));
    },
  };
};

export const services = { valkey, vault, etcd };
