import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ClusterSpec, outcomeOf } from '../../../core/index.js';
import { ClusterGrowthSpec } from '../../../core/kinds/cluster-growth/spec.js';
import { sudoers } from '../../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../../adapters/hosts/installed/settings.js';
import { inCheckout } from '../../../lab/checkout.js';
import {
  grantAccessScript,
  machineAddress,
  machineName,
  onMachine,
  sshConfig,
} from '../../../lab/machines/machine.js';
import { runOn, type Sample } from '../../../lab/scenario/run.js';
import { fromStandalone } from '../../../lab/scenario/shelf.js';
import { optionalFeatures, prepareShelf } from '../../../lab/shelf/cluster.js';
import { runLog } from '../upgrade.js';

const numbers = [1, 2, 3];
const lacks = optionalFeatures.join(',');
const admin = (n: number): string => `/opt/shelf admin --at ${machineAddress(n)}:7201`;

/** The data directory has an unwritable parent and contains rollgate's state files. */
const hostOf = (n: number) => ({
  kind: 'installed',
  machine: { kind: 'ssh', destination: `rollgate@${machineName(n)}`, config: sshConfig() },
  service: { kind: 'systemd', unit: 'shelf' },
  package: {
    kind: 'command',
    version: ['/opt/shelf', 'version'],
    check: ['/bin/true'],
    install: ['/bin/false'],
  },
  dataDir: '/var/lib/shelf',
  record: '/var/lib/shelf/.rollgate',
  user: 'shelf',
});

const setUp = (n: number): string => `
  chmod 755 /opt/shelf /opt/adapter.sh; useradd -r shelf; install -d -o shelf -m 700 /var/lib/shelf
  cat >/etc/systemd/system/shelf.service <<X
[Service]
User=shelf
Restart=always
ExecStart=/opt/shelf serve --id n${n} --data /var/lib/shelf --client ${machineAddress(n)}:7201 --peer ${machineAddress(n)}:7101 --lacks ${lacks}
X
  systemctl daemon-reload
  ${grantAccessScript(sudoers('rollgate', InstalledHostSettings.parse(hostOf(n)), {}))}`;

async function make({ name, directory }: { name: string; directory: string }): Promise<Sample> {
  const adapter = [inCheckout('lab/shelf/adapter.sh'), `${(await prepareShelf('1.0.0')).directory}/shelf`];
  for (const n of numbers) {
    await promisify(execFile)('scp', ['-O', '-F', sshConfig(), ...adapter, `${machineName(n)}:/opt/`]);
    await onMachine(n, setUp(n));
  }
  await onMachine(
    1,
    `echo {} >/var/lib/shelf/standalone.json; systemctl start shelf; ${admin(1)} put color green; systemctl stop shelf`,
  );
  const cluster = ClusterSpec.parse({
    name,
    system: 'program',
    settings: {
      adapter,
      nodeAdapter: ['/opt/adapter.sh', '/opt/shelf'],
      process: 'shelf',
      answerWithin: '5s',
      parameters: {
        lacks,
        ...Object.fromEntries(numbers.map((n) => [`n${n}`, `${machineAddress(n)}:7101`])),
      },
    },
    nodes: numbers.map((n) => ({ id: `n${n}`, address: `${machineAddress(n)}:7201`, host: hostOf(n) })),
  });
  const destroy = async () => {
    for (const n of numbers) await onMachine(n, 'systemctl stop shelf');
  };
  return { directory, cluster, destroy };
}

it('R-FORM-2: a stopped standalone server on a remote host becomes a cluster of three systemd services', async () => {
  const { growth } = fromStandalone({ name: 'g', soak: '500ms', onFailure: 'rollback' });
  await runOn(
    {
      make,
      start: (client, cluster) =>
        client.startGrowth({
          cluster,
          growth: ClusterGrowthSpec.parse({ ...growth, cluster: cluster.name }),
        }),
    },
    {
      after: async (_, { state }) => {
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        expect(state.writes?.lost).toBe(0);
        for (const n of numbers) expect(await onMachine(n, `${admin(n)} export`)).toContain('green');
        expect(await onMachine(1, 'ls /var/lib/shelf/.rollgate/seed/original')).toBe('standalone.json');
      },
    },
  );
});
