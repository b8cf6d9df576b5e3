import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { withBrokenTarget } from '../../../lab/postgres/binaries.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { sql } from '../../support/postgres/lag.js';

describe('R-SAGA-4: a broken target version is rolled back without losing writes', () => {
  it('rolls back a version that hangs at startup', async () => {
    let versions: string[] = [];
    const { state } = await runScenario({
      before: (sample) => withBrokenTarget(sample.cluster, sample.directory, 'hangs'),
      upgrade: { timeouts: { start: '4s' } },
      after: async (context) => {
        versions = (await inspectNodes(context.sample)).map((n) => n.version);
      },
    });
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.writes?.lost).toBe(0);
    expect(versions).toEqual(['17.5', '17.5', '17.5']);
    expect(state.switchovers).toEqual([]);
    expect(state.borrowed).toEqual([]);
  });

  it('R-SAFE-3: does not install an artifact that changed after planning', async () => {
    const { state } = await runScenario({
      before: (sample) => withBrokenTarget(sample.cluster, sample.directory, 'dies'),
      upgrade: { approvals: { before: ['start'] } },
      during: async ({ cluster, handle, until }) => {
        const waiting = await until('it waits', (s) => awaitedApproval(s) !== undefined);
        await appendFile(join(cluster.artifacts['17.10']?.path ?? '', 'bin', 'postgres'), '# changed\n');
        await handle.approve({ by: 'the test', step: 'prepare', planHash: waiting.plan?.hash });
      },
    });
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.timeline.map((e) => e.text).join('\n')).toMatch(/artifact-verified is not met/);
    expect(state.timeline.some((e) => e.text.startsWith('Draining'))).toBe(false);
    expect(state.writes?.lost).toBe(0);
  });
});

describe('R-ROLL-8: a manual promotion during a run', () => {
  it('blocks the switchover and reports both primaries', async () => {
    const { state } = await runScenario({
      upgrade: { onFailure: 'wait', approvals: { before: ['switchover'] }, timeouts: { gate: '3s' } },
      during: async ({ sample, handle, until }) => {
        const waiting = await until('it waits', (s) => awaitedApproval(s) !== undefined);
        await sql(sample, 'pg-3', 'SELECT pg_promote()');
        await handle.approve({ by: 'the test', step: 'switchover/default', planHash: waiting.plan?.hash });
        await until('the run is blocked', (s) => s.status.kind === 'blocked');
        await handle.abort({ by: 'the test' });
      },
    });
    expect(state.switchovers.filter((h) => h.result === 'done')).toEqual([]);
    const seen = state.timeline.map((e) => e.text).join('\n');
    expect(seen).toMatch(/GATE_HELD.*one-primary/);
    expect(seen).toMatch(/pg-1.*pg-3|pg-3.*pg-1/);
  });
});
