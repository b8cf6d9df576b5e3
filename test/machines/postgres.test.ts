import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { expectUpgraded } from './expect-upgraded.js';
import { upgradePostgres } from './upgrade.js';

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
});
