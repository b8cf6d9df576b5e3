import { describe, expect, it } from 'vitest';
import { type ClusterSpec, outcomeOf, type RunState } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { machineOf, packageOf, unit } from '../../lab/machines/postgres-cluster.js';
import { runLog, upgradePostgres } from './upgrade.js';

async function expectUpgraded(cluster: ClusterSpec, state: RunState): Promise<void> {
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

describe('PostgreSQL on installed hosts', () => {
  it('R-ROLL-1: is upgraded with apt and systemd over SSH, with minimal permissions and an unchanged service', async () => {
    const { state } = await upgradePostgres({
      // The timer for automatic package upgrades must be stopped during the run.
      before: async ({ cluster }) => {
        await onMachine(2, 'systemctl unmask -q apt-daily.timer; systemctl start apt-daily.timer');
        return cluster;
      },
      during: async ({ until }) => {
        await until('a node is replaced', (s) => s.step?.startsWith('replace/') === true);
        expect(await onMachine(2, 'systemctl is-active apt-daily.timer || true')).toBe('inactive');
      },
      after: async ({ cluster }, { state: ended }) => {
        expect(await onMachine(2, 'systemctl is-active apt-daily.timer')).toBe('active');
        await onMachine(2, 'systemctl stop apt-daily.timer; systemctl mask -q apt-daily.timer');
        await expectUpgraded(cluster, ended);
      },
    });
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it('R-ROLL-1: is upgraded with user-defined commands only', async () => {
    const { state } = await upgradePostgres({
      by: 'commands',
      after: ({ cluster }, { state: ended }) => expectUpgraded(cluster, ended),
    });
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
