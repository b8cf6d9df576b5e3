import type { NodeId } from '../../core/index.js';
import { statusOf } from '../etcd/inspect.js';
import { machineAddress, onMachine } from '../machines/machine.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { until } from '../postgres/sample-cluster.js';
import { type PatroniCluster, unit } from './cluster.js';

/* Faults that tests inject into a Patroni cluster. A lasting fault returns a function that ends it. */

/** Silently drops all PostgreSQL packets between two nodes. */
export async function cutReplication(from: NodeId, to: NodeId): Promise<() => Promise<void>> {
  const peer = machineAddress(machineOf(from));
  await onMachine(
    machineOf(to),
    `nft -f - <<X
table inet lab_cut {
  chain in { type filter hook input priority 0; ip saddr ${peer} tcp sport 5432 drop; ip saddr ${peer} tcp dport 5432 drop; }
  chain out { type filter hook output priority 0; ip daddr ${peer} tcp sport 5432 drop; ip daddr ${peer} tcp dport 5432 drop; }
}
X`,
  );
  return async () => {
    await onMachine(machineOf(to), 'nft delete table inet lab_cut');
  };
}

/** Freezes the etcd leader with its connections open. The other members elect a new leader. */
export async function freezeEtcdLeader(): Promise<() => Promise<void>> {
  for (const number of [1, 2, 3]) {
    if (!(await statusOf(`${machineAddress(number)}:2379`)).isLeader) continue;
    await onMachine(number, 'systemctl kill -s STOP etcd');
    return async () => {
      await onMachine(number, 'systemctl kill -s CONT etcd');
    };
  }
  throw new Error('etcd has no leader');
}

/** Restarts Patroni, which also restarts PostgreSQL unless the cluster is in maintenance mode. */
export async function restartPatroni(node: NodeId): Promise<void> {
  await onMachine(machineOf(node), `systemctl restart ${unit}`);
}

/**
 * Simulates a manual failover to the synchronous standby by another operator.
 * @param target if given, the failover waits until this node is the synchronous standby
 */
export async function failOverManually(sample: PatroniCluster, target?: NodeId): Promise<void> {
  let candidate = '';
  await until(`${target ?? 'a standby'} is synchronous`, async () => {
    const standby = (await sample.members()).find((m) => m.role === 'sync_standby')?.name;
    if (standby === undefined || (target !== undefined && standby !== target)) return false;
    candidate = standby;
    return true;
  });
  await onMachine(
    machineOf(candidate),
    `patronictl -c /etc/patroni/config.yml failover --candidate ${candidate} --force`,
  );
}
