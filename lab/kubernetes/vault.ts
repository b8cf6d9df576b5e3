import { join } from 'node:path';
import type { ClusterSpec } from '../../core/index.js';
import { prepareVault } from '../vault/binaries.js';
import { initializeVault } from '../vault/initialize.js';
import { buildImage, imageName } from './commands.js';
import { awaitReady, createStatefulSet, hostOf, podsOf } from './statefulset.js';
import { discover } from './worker.js';

export const vaultVersions = ['1.21.4', '2.0.1'] as const;

const config = {
  disable_mlock: true,
  listener: [{ tcp: { address: '0.0.0.0:8200', tls_disable: true } }],
  storage: { raft: { path: '/data' } },
};

/**
 * Starts Vault with a Shamir seal on the first of `vaultVersions`. As in the official chart, the servers advertise
 * their pod IPs, and a sealed pod is not ready. Returns the cluster and the secrets that its workers need.
 */
export async function createVaultSet(
  name: string,
  host: object = {},
): Promise<{ cluster: ClusterSpec; secrets: Record<string, string> }> {
  for (const version of vaultVersions)
    await buildImage(`vault:${version}`, [join((await prepareVault(version)).directory, 'bin', 'vault')]);
  await createStatefulSet(name, 8200, {
    image: imageName(`vault:${vaultVersions[0]}`),
    command: [
      '/bin/sh',
      '-ec',
      `echo '${JSON.stringify(config)}' >/tmp/vault.json; exec vault server -config=/tmp/vault.json`,
    ],
    env: [
      { name: 'VAULT_API_ADDR', value: 'http://$(POD_IP):8200' },
      { name: 'VAULT_CLUSTER_ADDR', value: `https://${hostOf(name, '$(POD_NAME)')}:8201` },
    ],
    readinessProbe: {
      httpGet: { path: '/v1/sys/health?standbyok=true', port: 8200 },
      periodSeconds: 1,
      timeoutSeconds: 5,
    },
  });
  const { token, unsealKeys } = await initializeVault(podsOf(name).map((pod) => `${hostOf(name, pod)}:8200`));
  await awaitReady(name);
  const keys = Object.fromEntries(unsealKeys.map((key, i) => [`UNSEAL_KEY_${i}`, key]));
  const settings = { unsealKeys: Object.keys(keys).map((variable) => `env:${variable}`) };
  return { cluster: await discover(name, { host, settings }), secrets: { VAULT_TOKEN: token, ...keys } };
}
