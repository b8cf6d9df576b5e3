import { dirname } from 'node:path';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { samplePgDump } from '../postgres/binaries.js';
import { until } from '../postgres/sample-cluster.js';
import type { Sample } from '../scenario/run.js';
import { machineAddress, onMachine } from './machine.js';
import {
  bootNewMachines,
  installMajor,
  letWorkerIn,
  newIds,
  packagedNode,
  removeMajor,
  runSql,
  scrapMachines,
} from './majors.js';
import { machineOf, unit as unitOf17 } from './postgres-cluster.js';

/** A cluster on 14 with the database `app`, and machines for 18 that have no data. */
export interface MajorPair extends Sample {
  readonly destination: ClusterSpec;
}

/** Of the tablespace `archive`, on every machine. */
export const tablespace = '/srv/disk/spaces/archive';

const unitOf = (major: number): string => `postgresql@${major}-main`;
const dataOf = (major: number): string => `/var/lib/postgresql/${major}/main`;

/** Its configuration in /etc/postgresql, and passwords from everybody who is not on the machine. */
const createCluster = (major: number): string => `
  LC_ALL=C.UTF-8 pg_createcluster ${major} main --port 5432 >/dev/null
  printf '%s\\n' "listen_addresses = '*'" 'wal_level = logical' > /etc/postgresql/${major}/main/conf.d/lab.conf
  echo 'host all,replication all 10.78.0.0/24 scram-sha-256' >> /etc/postgresql/${major}/main/pg_hba.conf
  install -d -o postgres -g postgres -m 700 ${dirname(tablespace)} ${tablespace}; systemctl daemon-reload`;

/** The environment of a worker for it. */
export const passwords = { LAB_PASSWORD: 'su:per', LAB_REPLICATOR_PASSWORD: 'sec:ret' } as const;

/**
 * The Debian way, without Patroni: n1 is the primary and n2 its replica; n5 and n6 have the configuration that pg_createcluster
 * writes, and its data directory emptied.
 * @param content SQL for the database `app`
 */
export async function createDebianPair({
  name,
  directory,
  content,
}: {
  readonly name: string;
  readonly directory: string;
  readonly content: string;
}): Promise<MajorPair> {
  const settings = {
    user: 'postgres',
    password: 'env:LAB_PASSWORD',
    database: 'app',
    pgDump: await samplePgDump(),
    replication: { user: 'replicator', password: 'env:LAB_REPLICATOR_PASSWORD' },
  };
  const specOf = (called: string, major: number, ids: readonly NodeId[]): ClusterSpec =>
    ClusterSpec.parse({
      name: called,
      system: 'postgres',
      settings,
      nodes: ids.map((id) => packagedNode(id, { major, unit: unitOf(major), dataDir: dataOf(major) })),
    });
  const [cluster, destination] = [specOf(name, 14, ['n1', 'n2']), specOf(`${name}-18`, 18, newIds(2))];
  await Promise.all([
    bootNewMachines(destination, () => `${createCluster(18)}\nfind ${dataOf(18)} -mindepth 1 -delete`),
    ...cluster.nodes.map((node) =>
      onMachine(
        machineOf(node.id),
        [
          `systemctl stop patroni ${unitOf17}`,
          installMajor(14),
          createCluster(14),
          letWorkerIn(cluster, node),
        ].join('\n'),
      ),
    ),
  ]);
  await onMachine(1, `systemctl start ${unitOf(14)}`);
  await runSql(
    1,
    'postgres',
    `ALTER ROLE postgres PASSWORD '${passwords.LAB_PASSWORD}';
     CREATE ROLE replicator LOGIN REPLICATION PASSWORD '${passwords.LAB_REPLICATOR_PASSWORD}';
     CREATE TABLESPACE archive LOCATION '${tablespace}';
     CREATE DATABASE app;`,
  );
  await runSql(1, 'app', content);
  const from = `host=${machineAddress(1)} user=replicator password=${passwords.LAB_REPLICATOR_PASSWORD} application_name=n2`;
  await onMachine(
    2,
    `cd /; rm -r ${dataOf(14)}
     runuser -u postgres -- /usr/lib/postgresql/14/bin/pg_basebackup -d '${from}' -D ${dataOf(14)} -c fast -R -C -S n2
     systemctl start ${unitOf(14)}`,
  );
  await until(
    'n2 follows n1',
    async () => (await runSql(1, 'app', 'SELECT state FROM pg_stat_replication')) === 'streaming',
  );
  return {
    directory,
    cluster,
    destination,
    async destroy() {
      await scrapMachines(destination);
      await Promise.all([1, 2].map((n) => onMachine(n, `systemctl stop ${unitOf(14)}\n${removeMajor(14)}`)));
    },
  };
}
