import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { nodeSpec } from '../../../core/index.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createVaultCluster } from '../../../lab/vault/cluster.js';
import { callVault } from '../../../lab/vault/initialize.js';
import type { CreateSubject } from './subject.js';

export const vault: CreateSubject = async () => {
  const sample = await createVaultCluster({ versions: ['1.19.0', '1.21.4'] });
  const call = <T>(path: string, body?: object) => sample.call<T>('vault-0', path, body);
  const list = async (path: string) =>
    (await call<{ data: { keys: string[] } }>(`secret/metadata/${path}?list=true`)).data.keys;
  const setPolicy = (name: string, rules: string) =>
    call(`sys/policies/acl/${name}`, { policy: `path "secret/data/app/*" { ${rules} }` });
  const rule = 'capabilities = ["create", "update"]\n';
  await setPolicy('app', rule);
  const { auth } = await call<{ auth: { client_token: string } }>('auth/token/create', { policies: ['app'] });
  // The path is relative to each node's data directory.
  await call('sys/audit/file', { type: 'file', options: { file_path: 'audit/log' } });
  return {
    ...sample,
    primary: 'vault-0',
    upgrade: { to: '1.21.4' },
    drift: { risk: 'setting/default_lease_ttl', line: 'default_lease_ttl = "1h"' },
    configFile: (node) => join(sample.directory, node, 'vault.hcl'),
    async applyFile(node) {
      await sample.crash(node);
      await sample.unseal(node);
      await until(`${node} is healthy`, () => sample.call(node, 'sys/mounts').then(() => true));
    },
    write: (node, key) =>
      callVault(nodeSpec(sample.cluster, node).address, `secret/data/app/${key}`, {
        token: auth.client_token,
        body: { data: { key } },
      }),
    readKeys: () => list('app'),
    damage: {
      code: 'DAMAGE_DETECTED',
      // Only the old version stores such a policy.
      precedesSwitchover: true,
      async cause() {
        await setPolicy('repeats', rule + rule);
        return () => setPolicy('repeats', rule);
      },
    },
    failure: {
      async cause() {
        const paths = ['vault-1', 'vault-2'].map((id) => join(sample.directory, id, 'data', 'audit'));
        for (const path of paths) await writeFile(path, '');
        return () => Promise.all(paths.map((path) => rm(path)));
      },
      count: async () =>
        (await readFile(join(sample.directory, 'vault-0/log/node.log'), 'utf8')).split(
          /stepping down from active|Vault shutdown triggered/,
        ).length - 1,
    },
    async loseProbeWrites() {
      for (const key of await list('rollgate'))
        await call(`secret/data/rollgate/${key}`, { data: { value: '0' } });
    },
    async changes() {
      const { data } = await call<{ data: Record<string, unknown> }>('sys/config/state/sanitized');
      return Object.entries(data).flatMap(([name, value]) => {
        const other = { boolean: !value, number: 7, string: 'changed' }[typeof value as string];
        return other === undefined
          ? []
          : { risk: `setting/${name}`, line: `${name} = ${JSON.stringify(other)}` };
      });
    },
  };
};
