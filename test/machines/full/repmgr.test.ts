import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFailed } from 'vitest';
import { ClusterSpec, outcomeOf } from '../../../core/index.js';
import {
  machineAddress,
  machineName,
  onMachine,
  realDisk,
  sshConfig,
} from '../../../lab/machines/machine.js';
import { upgradeTo18 } from '../../../lab/patroni/in-place.js';
import { runOn, type Sample } from '../../../lab/scenario/run.js';
import { discoverCluster } from '../../../worker/index.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createSessions } from '../../../adapters/systems/postgres/server/sessions.js';
import { reactivateNode } from '../../../adapters/systems/postgres/upgrade/repmgr/metadata.js';
import { daemonChecks } from '../../../adapters/systems/postgres/upgrade/repmgr/health.js';
import { serverOf } from '../../../adapters/systems/postgres/server/primary.js';
import { runLog } from '../upgrade.js';

const bin = '/usr/lib/postgresql/15/bin';
const dataDir = '/var/lib/postgresql/15/main';
const unit = 'postgresql@15-main';
const machines = [1, 2, 3];
const asPostgres = (command: string): string => `cd /; runuser -u postgres -- ${bin}/${command}`;

const install = (machine: number): string => `
  for deb in /srv/disk/*.deb; do dpkg -x "$deb" /; done
  pg_dropcluster 17 main; LC_ALL=C.UTF-8 pg_createcluster 15 main -p 5432 -- --no-sync
  printf '%s\\n' "listen_addresses = '*'" 'shared_preload_libraries = repmgr' >/etc/postgresql/15/main/conf.d/lab.conf
  echo 'host all,replication all samenet trust' >>/etc/postgresql/15/main/pg_hba.conf
  cat >/etc/repmgr.conf <<X
node_id=${machine}
node_name='db${machine}'
conninfo='host=${machineAddress(machine)} user=postgres dbname=metadata'
data_directory='${dataDir}'
pg_bindir='${bin}'
use_replication_slots=yes
failover=automatic
reconnect_attempts=2
reconnect_interval=1
promote_command='${bin}/repmgr standby promote'
follow_command='${bin}/repmgr standby follow --upstream-node-id=%n'
X`;

const asPrimary = `systemctl start ${unit}; ${asPostgres('createdb metadata')}; ${asPostgres('repmgr primary register')}`;
const asStandby = `rm -r ${dataDir}; ${asPostgres(`repmgr -h ${machineAddress(1)} -U postgres -d metadata standby clone --fast-checkpoint`)}
  systemctl start ${unit}; ${asPostgres('repmgr standby register --wait-sync=60')}`;

async function make({ name, directory }: { name: string; directory: string }): Promise<Sample> {
  for (const machine of machines) {
    await cp(join(realDisk(), 'repmgr'), join(process.env['LAB_DISKS'] ?? '', machineName(machine)), {
      recursive: true,
    });
    await onMachine(machine, `${install(machine)}\n${machine === 1 ? asPrimary : asStandby}`);
    await onMachine(machine, `systemd-run -q --uid postgres -u repmgrd ${bin}/repmgrd --daemonize=false`);
  }
  const { spec } = await discoverCluster({
    url: `postgres://postgres@${machineAddress(1)}`,
    sshConfig: sshConfig(),
    tls: {},
    signal: new AbortController().signal,
  });
  // The packages are only unpacked, and a drain installs nothing.
  const unpacked = {
    kind: 'command',
    version: [`${bin}/postgres`, '-V'],
    check: ['true'],
    install: ['false'],
  };
  const nodes = spec.nodes.map((node) => ({
    ...node,
    host: { ...(node.host as object), package: unpacked },
  }));
  return {
    directory,
    cluster: ClusterSpec.parse({ ...spec, name, nodes }),
    destroy: () => Promise.resolve(),
  };
}

const query = (machine: number, statement: string): Promise<string> =>
  onMachine(machine, asPostgres(`psql -XAt metadata -c "${statement}"`));
const registeredPrimary = (): Promise<string> =>
  query(1, "SELECT node_name FROM repmgr.nodes WHERE type = 'primary' AND active");

it('R-ROLL-7: repmgrd is paused for a switchover, knows the new primary, and still fails over afterwards', async () => {
  onTestFailed(async () => {
    for (const machine of machines)
      console.log(await onMachine(machine, 'journalctl -u repmgrd -o cat -n 50'));
  });
  await runOn(
    {
      make,
      start: (client, cluster) =>
        client.drain({ cluster, node: 'db1', accept: ['asynchronous-replication'] }),
    },
    {
      during: async ({ client, cluster }) => {
        await client.rejoin(cluster.name, 'db1');
      },
      after: async ({ client, cluster }, { state }) => {
        const inPlace = upgradeTo18(cluster.name, { accept: ['failover-manager'] });
        const inPlaceCodes = async () =>
          (await client.planInPlaceUpgrade({ cluster, inPlace })).refusals.map(({ code }) => code);
        expect(await inPlaceCodes()).toContain('REPMGR_IN_PLACE');
        expect(outcomeOf(state), runLog(state)).toBe('completed');
        const primary = state.switchovers[0]?.to ?? '';
        expect(await registeredPrimary()).toBe(primary);
        for (const machine of machines) {
          expect(runLog(state)).toContain(`repmgrd_paused on db${machine}`);
          await expect
            .poll(() => query(machine, 'SELECT repmgr.repmgrd_is_running(), repmgr.repmgrd_is_paused()'))
            .toBe('t|f');
        }
        await query(
          Number(primary.slice(2)),
          "UPDATE repmgr.nodes SET active = false WHERE node_name = 'db1'",
        );
        await reactivateNode(createSessions(createSecretResolver()), cluster, 'db1');
        await expect.poll(() => query(1, 'SELECT bool_and(active) FROM repmgr.nodes')).toBe('t');
        // This fails on any difference between the metadata and the servers.
        await onMachine(1, asPostgres('repmgr cluster show'));
        expect(state.plan?.safety?.working).toEqual(machines.map((n) => `repmgrd runs on db${n}`));
        await onMachine(Number(primary.slice(2)), `systemctl stop ${unit}`);
        await expect.poll(registeredPrimary, { interval: 1000 }).toMatch(new RegExp(`^(?!${primary})db`));
        for (const machine of machines) await onMachine(machine, 'systemctl stop repmgrd');
        const sessions = createSessions(createSecretResolver());
        expect(
          await daemonChecks(sessions, serverOf(sessions, cluster, 'db1'), [
            'repmgrd runs on db1',
            'repmgrd runs on removed',
          ]),
        ).toEqual([
          { name: 'repmgrd runs on db1', problem: expect.anything() },
          { name: 'repmgrd runs on removed' },
        ]);
        expect(await inPlaceCodes()).not.toContain('REPMGR_IN_PLACE');
      },
    },
  );
});
