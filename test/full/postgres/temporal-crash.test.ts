import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { Client } from 'pg';
import { expect, it } from 'vitest';
import { runScenario } from '../../../lab/scenario/run.js';
import { startDedicatedTemporal } from '../../support/dedicated-temporal.js';

const downtimeMs = 3000;

it('R-SAGA-1: completes if Temporal crashes and restarts while the primary is being fenced', async () => {
  const temporal = await startDedicatedTemporal();
  let killedAt: number | undefined;
  try {
    const { state, journals } = await runScenario({
      upgrade: { approvals: { before: ['switchover'] }, timeouts: { switchover: '2m' } },
      during: async ({ sample, until, handle }) => {
        const { plan } = await until('the switchover waits', (s) => awaitedApproval(s) !== undefined);
        const session = new Client(sample.connection('pg-1'));
        session.on('error', () => undefined);
        await session.connect();
        // The fence ends every session of the old primary.
        const fenced = new Promise((resolve) => session.once('end', resolve));
        await handle.approve({ planHash: plan?.hash });
        await fenced;
        killedAt = Date.now();
        await temporal.lose(downtimeMs);
      },
    });
    if (killedAt === undefined) throw new Error('Temporal was not killed');
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
    expect(state.nodes.map((n) => n.to)).toEqual(['17.10', '17.10', '17.10']);
    expect(state.switchovers).toMatchObject([{ result: 'done', from: 'pg-1' }]);
    expect(state.borrowed).toEqual([]);
    for (const lines of Object.values(journals)) {
      expect(lines.filter((l) => l.action === 'install')).toHaveLength(1);
    }
    // The switchover ended after the outage, which proves that it was interrupted.
    const [switchover] = state.switchovers;
    expect(Date.parse(switchover?.endedAt ?? '')).toBeGreaterThan(killedAt + downtimeMs);
  } finally {
    await temporal.stop();
  }
});
