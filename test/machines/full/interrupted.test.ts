import { execFile } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { outcomeOf, type RunState } from '../../../core/index.js';
import { boot, cutPower, onMachine } from '../../../lab/machines/machine.js';
import { unit } from '../../../lab/machines/postgres-cluster.js';
import { runLog, upgradePostgres } from '../upgrade.js';

const replaces = (node: string) => (s: RunState) => s.step === `replace/${node}`;

describe('PostgreSQL on hosts that lose connections or power, or are restarted', () => {
  it('R-SAGA-1: completes although all SSH connections are killed repeatedly', async () => {
    const over = new AbortController();
    let cuts = 0;
    const { state } = await upgradePostgres({
      during: async ({ worker, until }) => {
        await until('the plan is accepted', (s) => s.step !== undefined);
        const cutting = (async () => {
          while (!over.signal.aborted) {
            await delay(4000);
            // The remote commands keep running on the hosts.
            const found = promisify(execFile)('pkill', [
              '-KILL',
              '-P',
              String(worker.pids.at(-1)),
              '-x',
              'ssh',
            ]);
            await found.then(
              () => cuts++,
              () => undefined,
            );
          }
        })();
        await until('the primary is the last one', replaces('n1'));
        over.abort();
        await cutting;
      },
    });
    expect(cuts).toBeGreaterThan(2);
    expect(outcomeOf(state), runLog(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it('R-HOST-3: a fenced primary accepts no writes after a manual start and a reboot', async () => {
    const { state } = await upgradePostgres({
      // The worker dies between fence and promotion.
      faults: [{ activity: 'settlePrimary', node: 'n1', nth: 1, at: 'during', step: 'promote' }],
      during: async ({ until, worker }) => {
        await until('the roll has begun', replaces('n2'));
        const first = worker.pids.length;
        while (worker.pids.length === first) await delay(10);
        await onMachine(1, `systemctl start ${unit} || true`);
        await cutPower(1);
        await boot(1);
      },
    });
    // If the host is down for longer than the switchover timeout, the run rolls back.
    expect(['completed', 'rolled-back'], runLog(state)).toContain(outcomeOf(state));
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it('R-SAGA-1: completes if a replica loses power during package installation', async () => {
    const { state } = await upgradePostgres({
      upgrade: { onFailure: 'wait' },
      during: async ({ until, handle }) => {
        await until('the first replica is replaced', replaces('n2'));
        while ((await onMachine(2, 'pgrep -x dpkg || true')) === '') await delay(20);
        await cutPower(2);
        await boot(2);
        const seen = await until('the run goes on', (s) => s.status.kind === 'blocked' || !replaces('n2')(s));
        if (seen.status.kind === 'blocked') await handle.retry({ by: 'the test' });
      },
    });
    expect(outcomeOf(state), runLog(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it('R-TRUTH-1: completes if an operator restarts the current replica and the primary', async () => {
    const { state } = await upgradePostgres({
      upgrade: { soak: '3s' },
      during: async ({ until }) => {
        await until('the first replica is replaced', replaces('n2'));
        // The restart may fail if the run starts the unit at the same time.
        await onMachine(2, `systemctl restart ${unit} || true`);
        await onMachine(1, `systemctl restart ${unit}`);
      },
    });
    expect(outcomeOf(state), runLog(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
