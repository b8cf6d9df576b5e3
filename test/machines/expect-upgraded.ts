import { expect } from 'vitest';
import { type ClusterSpec, outcomeOf, type RunState } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { machineOf, packageOf, unit } from '../../lab/machines/postgres-cluster.js';
import { runLog } from './upgrade.js';

export async function expectUpgraded(cluster: ClusterSpec, state: RunState): Promise<void> {
  expect(outcomeOf(state), runLog(state)).toBe('completed');
  for (const { id } of cluster.nodes) {
    const seen = await onMachine(
      machineOf(id),
      `systemctl is-active ${unit}; cat /etc/postgresql/17/main/start.conf
       dpkg-query -W -f '\${Version}\\n' postgresql-17; ls /var/lib/postgresql/17 | grep -v pristine`,
    );
    expect(seen.split('\n')).toEqual([
      'active',
      'auto',
      packageOf('17.10'),
      'main',
      'main.rollgate-journal',
      'main.rollgate-token',
    ]);
  }
}
