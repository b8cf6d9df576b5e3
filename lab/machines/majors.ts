import type { ClusterSpec, NodeId } from '../../core/index.js';
import { sudoers } from '../../hosts/installed/access.js';
import { InstalledHostSettings } from '../../hosts/installed/settings.js';
import { boot, isUp, letIn, machineAddress, machineName, onMachine, scrap, sshConfig } from './machine.js';
import { machineOf } from './postgres-cluster.js';

/*
 * PostgreSQL 14 and 18 on the machines, whose shared tree has 17 alone.
 */

const homeOf = (major: number): string => `/var/lib/postgresql/${major}`;

/** Its package, no cluster, and a volume on the real disk for its data. */
export const installMajor = (major: number): string => `
  apt-get update >/dev/null 2>&1; apt-get install -y postgresql-${major} >/dev/null
  install -d -o postgres -g postgres /srv/disk/${major} ${homeOf(major)}
  grep -q ${homeOf(major)} /etc/fstab || echo '/srv/disk/${major} ${homeOf(major)} none bind' >> /etc/fstab
  mountpoint -q ${homeOf(major)} || mount ${homeOf(major)}`;

/** For a machine that other tests use afterwards. */
export const removeMajor = (major: number): string => `
  umount -l ${homeOf(major)}; sed -i '\\,${homeOf(major)},d' /etc/fstab
  rm -rf /srv/disk/* ${homeOf(major)} /etc/postgresql/${major}; dpkg --purge postgresql-${major} >/dev/null 2>&1`;

/** An entry of `nodes` in a cluster file. */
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

/** The nodes of a new cluster; the machines before theirs are those of the old one and of the routers. */
export const newIds = (count: number): NodeId[] => Array.from({ length: count }, (_, i) => `n${5 + i}`);

/** A script that lets the worker in with the rights that `rollgate host-access` prints. */
export const letWorkerIn = ({ artifacts }: ClusterSpec, { host }: ClusterSpec['nodes'][number]): string =>
  letIn(sudoers('rollgate', InstalledHostSettings.parse(host), artifacts));

/** A machine that has never run before for each node, with 14 and 18 and without data. @param setUp a script for it */
export async function bootNewMachines(cluster: ClusterSpec, setUp: (node: NodeId) => string): Promise<void> {
  await scrapMachines(cluster);
  await Promise.all(
    cluster.nodes.map(async (node) => {
      await boot(machineOf(node.id));
      const steps = ['pg_dropcluster 17 main', installMajor(14), installMajor(18), setUp(node.id)];
      await onMachine(machineOf(node.id), [...steps, letWorkerIn(cluster, node)].join('\n'));
    }),
  );
}

export async function scrapMachines({ nodes }: ClusterSpec): Promise<void> {
  await Promise.all(
    nodes
      .map(({ id }) => machineOf(id))
      .filter(isUp)
      .map(scrap),
  );
}

/** By the socket of the server on that machine. @returns the rows, a line each */
export const runSql = (machine: number, database: string, sql: string): Promise<string> =>
  onMachine(
    machine,
    `cd /; PGOPTIONS='-c local_preload_libraries=' runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p 5432 ${database} <<'SQL'\n${sql}\nSQL`,
  );
