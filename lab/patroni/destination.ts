import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Client } from 'pg';
import { ClusterSpec } from '../../core/index.js';
import { machineAddress, machineName, onMachine, sshConfig } from '../machines/machine.js';
import { preparePostgres } from '../postgres/binaries.js';
import { until } from '../postgres/sample-cluster.js';
import type { Sample } from '../scenario/run.js';
import { configuration } from './cluster.js';

const [machine, port, api] = [2, 5433, 8009];
const home = '/usr/lib/postgresql/18';
const dataDir = '/var/lib/postgresql/18';
const unit = 'patroni-new';
const config = '/etc/patroni/new.yml';

async function copyBinaries(): Promise<void> {
  const { directory } = await preparePostgres('18.4', home);
  const copy = 'tar -C "$0" -c . | ssh -F "$1" "$2" "mkdir -p $3 && tar -C $3 --no-same-owner -x"';
  await promisify(execFile)('sh', ['-c', copy, directory, sshConfig(), machineName(machine), home]);
}

/**
 * Creates a major upgrade target for `createPatroniCluster`: one empty PostgreSQL 18.4 node, `m1`, with a
 * separate Patroni instance. It shares test machine 2 with the source cluster.
 */
export async function createPatroniDestination(name: string): Promise<Omit<Sample, 'directory'>> {
  const stop = `systemctl stop ${unit} 2>/dev/null || true; rm -rf ${dataDir} ${dataDir}.*`;
  await copyBinaries();
  await onMachine(
    machine,
    `${stop}
  sed s,/etc/patroni/config.yml,${config}, /lib/systemd/system/patroni.service > /etc/systemd/system/${unit}.service
  cat > ${config} <<'X'
${configuration({ id: 'm1', machine, scope: name, synchronous: false, binDir: `${home}/bin`, dataDir, port, api })}X
  systemctl daemon-reload; systemctl start ${unit}`,
  );
  await until('m1 is the primary', async () => {
    const client = new Client({
      host: machineAddress(machine),
      port,
      user: 'postgres',
      database: 'postgres',
    });
    client.on('error', () => undefined);
    try {
      await client.connect();
      // Creating this role is the last step of Patroni's bootstrap.
      const { rowCount } = await client.query("SELECT FROM pg_roles WHERE rolname = 'rewind'");
      if (rowCount === 1) await client.query('CREATE DATABASE app');
      return rowCount === 1;
    } catch {
      return false;
    } finally {
      await client.end();
    }
  });
  return {
    cluster: ClusterSpec.parse({
      name,
      system: 'postgres',
      settings: { user: 'postgres', database: 'app', manager: 'patroni', patroni: { port: api } },
      nodes: [
        {
          id: 'm1',
          address: `${machineAddress(machine)}:${port}`,
          host: {
            kind: 'installed',
            dataDir,
            user: 'postgres',
            machine: { kind: 'ssh', destination: machineName(machine), config: sshConfig() },
            service: { kind: 'systemd', unit },
            package: { kind: 'apt', name: 'postgresql-17' },
          },
        },
      ],
    }),
    async destroy() {
      await onMachine(machine, stop);
    },
  };
}
