import { execFile } from 'node:child_process';
import { mkdir, readFile, realpath, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { inCheckout } from '../checkout.js';
import { freePort } from '../free-port.js';
import { until } from '../postgres/sample-cluster.js';
import { createValkeyCluster, nodeScript, type ValkeyCluster, type ValkeyOptions } from './cluster.js';

const run = promisify(execFile);

/** The password of the default user on the nodes and Sentinels. */
export const adminPassword = 'sample-admin';

export interface Deployment extends ValkeyCluster {
  readonly sentinelPorts: readonly number[];
  callSentinel(port: number, ...command: string[]): Promise<string>;
  sentinels(verb: 'start' | 'stop'): Promise<unknown>;
}

/** Starts a sample for the built-in system. rollgate's users have exactly the permissions that the manual lists. */
export async function createDeployment(
  options: ValkeyOptions & { readonly sentinels?: number },
): Promise<Deployment> {
  const { product = 'valkey', mode = 'replication', config = [], sentinels = 0 } = options;
  const manual = await readFile(inCheckout('docs/systems/valkey.md'), 'utf8');
  const [nodeUser = '', sentinelUser = ''] = manual.match(/^user rollgate .*/gm) ?? [];
  const sample = await createValkeyCluster({
    ...options,
    mode,
    adapter: [product],
    password: adminPassword,
    config: [nodeUser, `include "${inCheckout('lab/valkey/users.conf')}"`, ...config],
  });
  const passwordFile = join(sample.directory, 'password');
  const login = { user: 'rollgate', password: `file:${passwordFile}` };
  const ports = await Promise.all(Array.from({ length: sentinels }, () => freePort()));
  const settings = {
    ...login,
    clusterMode: mode === 'cluster',
    ...(sentinels > 0 && {
      sentinel: { ...login, name: 'mymaster', addresses: ports.map((port) => `127.0.0.1:${port}`) },
    }),
  };
  const directoryOf = (port: number): string => join(sample.directory, `sentinel-${port}`);
  const deployment: Deployment = {
    ...sample,
    cluster: { ...sample.cluster, system: product, settings },
    sentinelPorts: ports,
    async callSentinel(port, ...command) {
      const cli = join(directoryOf(port), 'release', 'bin', `${product}-cli`);
      return (
        await run(cli, ['-e', '-p', String(port), ...command], { env: { REDISCLI_AUTH: adminPassword } })
      ).stdout.trim();
    },
    sentinels: (verb) => Promise.all(ports.map((port) => run(nodeScript, [directoryOf(port), verb]))),
    async destroy() {
      await deployment.sentinels('stop');
      await sample.destroy();
    },
  };
  try {
    await writeFile(passwordFile, 'PASSWORD', { mode: 0o600 });
    for (const port of ports) {
      const lines = [
        'bind 127.0.0.1',
        `port ${port}`,
        `dir "${directoryOf(port)}"`,
        `requirepass ${adminPassword}`,
        sentinelUser,
        `sentinel monitor mymaster ${sample.cluster.nodes[0]?.address.replace(':', ' ') ?? ''} 2`,
        `sentinel auth-pass mymaster ${adminPassword}`,
        'sentinel down-after-milliseconds mymaster 5000',
        'sentinel failover-timeout mymaster 20000',
      ];
      await mkdir(directoryOf(port));
      await symlink(
        await realpath(join(sample.directory, 'n1', 'release')),
        join(directoryOf(port), 'release'),
      );
      await writeFile(join(directoryOf(port), 'sentinel.conf'), `${lines.join('\n')}\n`);
    }
    await deployment.sentinels('start');
    const expected = `slaves=${sample.cluster.nodes.length - 1},sentinels=${sentinels}`;
    for (const port of ports)
      await until('Sentinel knows all servers', async () =>
        (await deployment.callSentinel(port, 'INFO')).includes(expected),
      );
    return deployment;
  } catch (error) {
    await deployment.destroy();
    throw error;
  }
}
