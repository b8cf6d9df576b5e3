import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { EffectContext, LaunchSpec } from '../../../core/index.js';
import { onMachine } from '../../../lab/machines/machine.js';
import { createMachineCluster, unit } from '../../../lab/machines/postgres-cluster.js';
import { createHosts } from '../../../adapters/registry/hosts.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'gone',
};
const launch: LaunchSpec = {
  executable: 'bin/postgres',
  args: [],
  env: {},
  stopSignal: 'SIGINT',
  pidFile: 'postmaster.pid',
};

it('R-HOST-3: repacks and reinstalls a version that no repository offers anymore', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-gone-'));
  const { cluster, destroy } = await createMachineCluster({ name: 'gone', directory });
  const [node] = cluster.nodes;
  if (!node) throw new Error('the sample has no node');
  const host = createHosts()(node);
  const stateOf = async (version: string) =>
    (await host.software.verify(version, cluster.artifacts[version], ctx)).state;
  const fetch = (version: string) => host.software.fetch?.(version, cluster.artifacts[version], ctx);
  /** Makes the host's repository offer only this version. */
  const offer = (version: string) =>
    onMachine(
      1,
      `rm -rf /repo; mkdir /repo; cp /srv/repo/postgresql-17_${version}-* /repo
      awk 'BEGIN { RS = ""; ORS = "\\n\\n" } /${version.replace('.', '[.]')}/' /srv/repo/Packages >/repo/Packages`,
    );
  const install = async (version: string): Promise<void> => {
    await host.lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 50 }, ctx);
    await host.software.install(version, cluster.artifacts[version], launch, ctx);
    await host.lifecycle.start(launch, ctx);
    expect(await onMachine(1, '/usr/lib/postgresql/17/bin/postgres --version')).toContain(` ${version}`);
  };
  try {
    await onMachine(1, 'cp /etc/apt/sources.list /root');
    await offer('17.5');
    await onMachine(1, "echo 'deb [trusted=yes] copy:/repo ./' >/etc/apt/sources.list; apt-get update");
    expect(await stateOf('17.10')).toMatchObject({ kind: 'missing' });
    // The version is published, but the host's package lists are outdated.
    await offer('17.10');
    expect(await stateOf('17.10')).toMatchObject({ kind: 'ok', fetch: true });
    await fetch('17.10');
    expect(await stateOf('17.10')).not.toHaveProperty('fetch');
    expect(await stateOf('17.5')).toMatchObject({
      kind: 'missing',
      seen: expect.stringContaining('dpkg-repack') as unknown,
    });
    await onMachine(1, 'dpkg -i /srv/repo/libdpkg-perl_* /srv/repo/dpkg-repack_*');
    expect(await stateOf('17.5')).toMatchObject({ kind: 'ok', fetch: true });
    await fetch('17.5');
    expect(await stateOf('17.5')).not.toHaveProperty('fetch');
    await install('17.10');
    expect(await stateOf('17.5')).toMatchObject({ kind: 'ok' });
    await install('17.5');
    expect(await onMachine(1, `dpkg --audit; systemctl is-active ${unit}`)).toBe('active');
  } finally {
    await onMachine(
      1,
      'rm -rf /var/cache/rollgate; [ ! -e /root/sources.list ] || mv /root/sources.list /etc/apt; apt-get update',
    );
    await destroy();
    await rm(directory, { recursive: true });
  }
});
