import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import type { PlannedFault } from '../../lab/faults.js';
import { onMachine } from '../../lab/machines/machine.js';
import { packageOf, unit } from '../../lab/machines/postgres-cluster.js';
import { upgradeActivities } from '../../lab/scenario/crash/postgres.js';
import { runLog, upgradePostgres } from './upgrade.js';

describe('PostgreSQL on installed hosts with injected faults', () => {
  it('R-SAGA-1: completes if the worker is killed once in every mutating activity', async () => {
    const faults = upgradeActivities.map((activity): PlannedFault =>
      activity === 'settlePrimary'
        ? { activity, node: 'n1', nth: 1, at: 'during', step: 'promote' }
        : { activity, nth: 1, at: 'after' },
    );
    const { state, fired } = await upgradePostgres({ faults });
    expect(outcomeOf(state), runLog(state)).toBe('completed');
    expect(fired.map((f) => f.activity).sort()).toEqual([...upgradeActivities].sort());
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it.each([
    {
      what: 'a failed package installation',
      // apt passes the hook the package files that it is about to install.
      spoil: `echo 'DPkg::Pre-Install-Pkgs {"! grep -q 17.10";};' > /etc/apt/apt.conf.d/99spoiled`,
      fix: 'rm /etc/apt/apt.conf.d/99spoiled',
    },
    {
      what: 'the disk fills up during installation',
      spoil: `cp -a /usr/lib/postgresql/17 /root/kept-17
        size=$(du -sk /usr/lib/postgresql/17 | cut -f 1)
        mount -t tmpfs -o mode=755,size=$((size + 2000))k tmpfs /usr/lib/postgresql/17; cp -a /root/kept-17/. /usr/lib/postgresql/17/`,
      fix: 'umount /usr/lib/postgresql/17; rm -rf /root/kept-17',
    },
  ])('R-SAGA-4: rolls back after $what', async ({ spoil, fix }) => {
    const { state } = await upgradePostgres({
      before: async ({ cluster }) => {
        await onMachine(3, spoil);
        return cluster;
      },
      after: async ({ cluster }) => {
        for (const n of cluster.nodes.map((_, i) => i + 1)) {
          const seen = await onMachine(
            n,
            `dpkg-query -W -f '\${Status} \${Version}' postgresql-17; systemctl is-active ${unit}`,
          );
          expect(seen).toBe(`install ok installed ${packageOf('17.5')}active`);
        }
        await onMachine(3, `systemctl stop ${unit}; ${fix}`);
      },
    });
    expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
    expect(state.writes, runLog(state)).toMatchObject({ lost: 0 });
  });
});
