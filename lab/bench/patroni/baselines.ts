import type { NodeId } from '../../../core/index.js';
import { machineAddress, onMachine } from '../../machines/machine.js';
import { machineOf, packageOf } from '../../machines/postgres-cluster.js';
import { type PatroniCluster, untilPatroniHealthy } from '../../patroni/cluster.js';
import { routerMachine } from '../../patroni/routers.js';
import { findByRole, toPgBouncer } from './stage.js';

/* The procedures without rollgate that the Patroni benchmark compares it with. */

const patronictl = (args: string): Promise<string> =>
  onMachine(1, `patronictl -c /etc/patroni/config.yml ${args} --force`);

/** Switches over to the synchronous standby with patronictl. */
export async function switchOver(sample: PatroniCluster): Promise<void> {
  await patronictl(`switchover --candidate ${await findByRole(sample, 'sync_standby')}`);
}

/**
 * Pauses PgBouncer during the switchover, then points it directly at the new primary, because HAProxy's
 * checks take seconds. To make this baseline as fast as possible, no process is started between the pause and
 * the switchover, and clients resume as soon as the new primary accepts writes.
 */
export async function pausedSwitchover(sample: PatroniCluster): Promise<void> {
  const [leader, candidate] = [await findByRole(sample, 'leader'), await findByRole(sample, 'sync_standby')];
  const host = machineAddress(machineOf(candidate));
  await onMachine(routerMachine, toPgBouncer('PAUSE app'));
  await Promise.all([
    fetch(`http://${machineAddress(machineOf(leader))}:8008/switchover`, {
      method: 'POST',
      body: JSON.stringify({ leader, candidate }),
    }),
    onMachine(
      routerMachine,
      `sed -i 's/^app = .*/app = host=${host} port=5432 dbname=app/' /etc/pgbouncer/databases.ini
      until [ "$(psql -h ${host} -U app -Atc 'SELECT pg_is_in_recovery()' app)" = f ]; do sleep 0.02; done
      ${toPgBouncer('RELOAD')}
      ${toPgBouncer('RESUME app')}`,
    ),
  ]);
}

/** Upgrades the replicas first. Restarts use patronictl, because apt does not restart Patroni's servers. */
export async function upgradeManually(sample: PatroniCluster): Promise<void> {
  const install = (id: NodeId): Promise<string> =>
    onMachine(machineOf(id), `apt-get install -y postgresql-17=${packageOf('17.10')} >/dev/null 2>&1`);
  const upgradeNode = async (id: NodeId): Promise<void> => {
    await install(id);
    await patronictl(`restart ${sample.cluster.name} ${id}`);
    await untilPatroniHealthy(sample);
  };
  const members = await sample.members();
  for (const role of ['replica', 'sync_standby']) {
    for (const { name } of members.filter((m) => m.role === role)) await upgradeNode(name);
  }
  const primary = await findByRole(sample, 'leader');
  await switchOver(sample);
  await untilPatroniHealthy(sample);
  await upgradeNode(primary);
}
