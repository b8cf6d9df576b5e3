import { dirname } from 'node:path';
import { ClusterSpec, type NodeId } from '../../core/index.js';
import { samplePgDump } from '../postgres/binaries.js';
import { until } from '../postgres/sample-cluster.js';
import type { Sample } from '../scenario/run.js';
import { machineAddress, onMachine } from './machine.js';
import {
  bootNewMachines,
  installMajor,
  workerAccessScript,
  newIds,
  packagedNode,
  removeMajor,
  runSql,
  destroyMachines,
} from './majors.js';
import { machineOf, unit as unitOf17 } from './postgres-cluster.js';

/** A PostgreSQL 14 source cluster with the database `app`, and empty target hosts for PostgreSQL 18. */
export interface MajorPair extends Sample {
  readonly destination: ClusterSpec;
}

/** The location of the tablespace `archive` on every host. */
export const tablespace = '/srv/disk/spaces/archive';

const unitOf = (major: number): string => `postgresql@${major}-main`;
const dataOf = (major: number): string => `/var/lib/postgresql/${major}/main`;

/** Returns a script that creates a cluster configured in /etc/postgresql. Remote logins need a password. */
const createCluster = (major: number): string => `
  LC_ALL=C.UTF-8 pg_createcluster ${major} main --port 5432 >/dev/null
  printf '%s\\n' "listen_addresses = '*'" 'wal_level = logical' > /etc/postgresql/${major}/main/conf.d/lab.conf
  echo 'host all,replication all 10.78.0.0/24 scram-sha-256' >> /etc/postgresql/${major}/main/pg_hba.conf
  install -d -o postgres -g postgres -m 700 ${dirname(tablespace)} ${tablespace}; systemctl daemon-reload`;

/** The environment variables that a worker needs for these clusters. */
export const passwords = { LAB_PASSWORD: 'su:per', LAB_REPLICATOR_PASSWORD: 'sec:ret' } as const;

/**
 * Sets up a major upgrade on the test machines with Debian's layout and without Patroni. n1 is the primary
 * and n2 its replica. n5 and n6 have pg_createcluster's configuration and empty data directories.
 * @param content SQL that populates the database `app`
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
  const specOf = (clusterName: string, major: number, ids: readonly NodeId[]): ClusterSpec =>
    ClusterSpec.parse({
      name: clusterName,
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
          workerAccessScript(cluster, node),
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
  const conninfo = `host=${machineAddress(1)} user=replicator password=${passwords.LAB_REPLICATOR_PASSWORD} application_name=n2`;
  await onMachine(
    2,
    `cd /; rm -r ${dataOf(14)}
     runuser -u postgres -- /usr/lib/postgresql/14/bin/pg_basebackup -d '${conninfo}' -D ${dataOf(14)} -c fast -R -C -S n2
     systemctl start ${unitOf(14)}`,
  );
  await until(
    'n2 streams from n1',
    async () => (await runSql(1, 'app', 'SELECT state FROM pg_stat_replication')) === 'streaming',
  );
  return {
    directory,
    cluster,
    destination,
    async destroy() {
      await destroyMachines(destination);
      await Promise.all([1, 2].map((n) => onMachine(n, `systemctl stop ${unitOf(14)}\n${removeMajor(14)}`)));
    },
  };
}
