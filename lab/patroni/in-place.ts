import { InPlaceUpgradeSpec } from '../../core/kinds/in-place-upgrade/spec.js';
import { sudoers } from '../../adapters/hosts/installed/access.js';
import { majorSudoers } from '../../adapters/hosts/installed/major/commands.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import { boot, cutPower, grantAccessScript, onMachine, resetMachines } from '../machines/machine.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { shop } from '../postgres/shop.js';
import {
  createPatroniCluster,
  dataDirOf,
  type PatroniCluster,
  type PatroniClusterOptions,
} from './cluster.js';

/** Creates a Patroni cluster on PostgreSQL 14 whose hosts permit an in-place upgrade to 18. */
export async function createInPlaceCluster(where: PatroniClusterOptions): Promise<PatroniCluster> {
  const sample = await createPatroniCluster({
    ...where,
    major: 14,
    sharedVolume: true,
    content: shop(10_000),
  });
  const { nodes, artifacts } = sample.cluster;
  await Promise.all(
    nodes.map(({ id, host }) => {
      const settings = InstalledHostSettings.parse(host);
      const rules =
        sudoers('rollgate', settings, artifacts) +
        majorSudoers('rollgate', settings, { to: '18', artifacts, isSupervised: true });
      return onMachine(
        machineOf(id),
        `dpkg -i /srv/repo/zstd_*.deb; chown postgres /etc/patroni/config.yml\n${grantAccessScript(rules)}`,
      );
    }),
  );
  return {
    ...sample,
    destroy: async () => {
      await resetMachines();
    },
  };
}

export const upgradeTo18 = (cluster: string, fields?: object): InPlaceUpgradeSpec =>
  InPlaceUpgradeSpec.parse({
    name: 'to-18',
    method: 'pg-upgrade',
    cluster,
    to: '18',
    transferMode: 'link',
    jobs: 2,
    cutover: { maxWritePause: '85s' },
    probe: { writers: 2, interval: '50ms' },
    ...fields,
  });

/** Waits until `pg_upgrade` restores the schema on n1. Unlike in a trial, the old data is fenced by then. */
export const untilConverting = (): Promise<string> =>
  onMachine(
    1,
    `timeout 300 sh -c 'until [ ! -e ${dataDirOf(14)}/PG_VERSION ] && pgrep -x pg_restore; do sleep 0.05; done'`,
  );

/** Waits until a replica requests a base backup from n1. */
export const untilSendingBackup = (): Promise<string> =>
  onMachine(1, 'timeout 300 sh -c \'until pgrep -u postgres -f "walsender.*backup"; do sleep 0.05; done\'');

/** Waits until n1 has written a state file of the upgrade. */
export const untilRecorded = (name: string): Promise<string> =>
  onMachine(
    1,
    `timeout 300 sh -c 'until [ -e ${dataDirOf(14)}.rollgate-upgrade/state/${name} ]; do sleep 0.05; done'`,
  );

export async function powerCycle(machine: number): Promise<void> {
  await cutPower(machine);
  await boot(machine);
}
