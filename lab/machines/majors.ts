import type { ClusterSpec, NodeId } from '../../core/index.js';
import { sudoers } from '../../adapters/hosts/installed/access.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import {
  boot,
  isUp,
  grantAccessScript,
  machineAddress,
  machineName,
  onMachine,
  destroyMachine,
  sshConfig,
} from './machine.js';
import { machineOf } from './postgres-cluster.js';

/* Installs PostgreSQL 14 and 18 on the test machines, whose base image contains only 17. */

const homeOf = (major: number): string => `/var/lib/postgresql/${major}`;

/** Returns a script that installs a major version with a disk-backed data volume, but creates no cluster. */
export const installMajor = (major: number): string => `
  apt-get update >/dev/null 2>&1; apt-get install -y postgresql-${major} >/dev/null
  install -d -o postgres -g postgres /srv/disk/${major} ${homeOf(major)}
  grep -q ${homeOf(major)} /etc/fstab || echo '/srv/disk/${major} ${homeOf(major)} none bind' >> /etc/fstab
  mountpoint -q ${homeOf(major)} || mount ${homeOf(major)}`;

/** Like `installMajor`, but all versions share the volume, as the hard links of an in-place upgrade require. */
export const installOnSharedVolume = (major: number): string => `
  apt-get update >/dev/null 2>&1; apt-get install -y postgresql-${major} >/dev/null
  if ! mountpoint -q /var/lib/postgresql; then
    cp -a /var/lib/postgresql /srv/disk/
    echo '/srv/disk/postgresql /var/lib/postgresql none bind' >> /etc/fstab; mount /var/lib/postgresql
  fi
  install -d -o postgres -g postgres ${homeOf(major)}`;

/** Returns a script that undoes `installMajor`, so that other tests can reuse the test machine. */
export const removeMajor = (major: number): string => `
  umount -l ${homeOf(major)}; sed -i '\\,${homeOf(major)},d' /etc/fstab
  rm -rf /srv/disk/* ${homeOf(major)} /etc/postgresql/${major}; dpkg --purge postgresql-${major} >/dev/null 2>&1`;

/** Returns the cluster file entry for a node that uses SSH, systemd and apt. */
export const packagedNode = (
  id: NodeId,
  { major, unit, dataDir }: { readonly major: number; readonly unit: string; readonly dataDir: string },
) => ({
  id,
  address: `${machineAddress(machineOf(id))}:5432`,
  host: {
    kind: 'installed',
    dataDir,
    user: 'postgres',
    machine: { kind: 'ssh', destination: `rollgate@${machineName(machineOf(id))}`, config: sshConfig() },
    service: { kind: 'systemd', unit },
    package: { kind: 'apt', name: `postgresql-${major}` },
  },
});

/** Returns the target cluster's node IDs. Test machines 1 to 4 host the source cluster and the proxies. */
export const newIds = (count: number): NodeId[] => Array.from({ length: count }, (_, i) => `n${5 + i}`);

/** Returns a script that grants the worker the permissions that `rollgate host-access` prints. */
export const workerAccessScript = (
  { artifacts }: ClusterSpec,
  { host }: ClusterSpec['nodes'][number],
): string => grantAccessScript(sudoers('rollgate', InstalledHostSettings.parse(host), artifacts));

/**
 * Boots a new test machine for each node, with PostgreSQL 14 and 18 installed and no data.
 * @param setUp returns an additional setup script for a node
 */
export async function bootNewMachines(cluster: ClusterSpec, setUp: (node: NodeId) => string): Promise<void> {
  await destroyMachines(cluster);
  await Promise.all(
    cluster.nodes.map(async (node) => {
      await boot(machineOf(node.id));
      const steps = ['pg_dropcluster 17 main', installMajor(14), installMajor(18), setUp(node.id)];
      await onMachine(machineOf(node.id), [...steps, workerAccessScript(cluster, node)].join('\n'));
    }),
  );
}

export async function destroyMachines({ nodes }: ClusterSpec): Promise<void> {
  await Promise.all(
    nodes
      .map(({ id }) => machineOf(id))
      .filter(isUp)
      .map(destroyMachine),
  );
}

/** Runs SQL over a test machine's Unix socket and returns one line per row. */
export const runSql = (machine: number, database: string, sql: string): Promise<string> =>
  onMachine(
    machine,
    `cd /; PGOPTIONS='-c local_preload_libraries=' runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p 5432 ${database} <<'SQL'\n${sql}\nSQL`,
  );
