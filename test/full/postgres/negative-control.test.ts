import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { nodeSpec, type EffectContext, type WriteLedger } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createProbeRunner } from '../../../activities/probe/runner.js';
import { createSystems } from '../../../adapters/registry/systems.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { sql, stall } from '../../support/postgres/lag.js';

const ctx: EffectContext = {
  runId: 'control',
  signal: new AbortController().signal,
  heartbeat: () => undefined,
};
const lagBytes = 64 * 1024;

/**
 * Promotes a replica regardless of its lag while the primary still accepts writes. rollgate never does this.
 */
async function switchoverWithoutFenceAndGate(sample: SampleCluster): Promise<void> {
  await sql(sample, 'pg-2', 'SELECT pg_promote()');
  const data = layoutOf(nodeSpec(sample.cluster, 'pg-1')).dataDir;
  const postmaster = Number((await readFile(join(data, 'postmaster.pid'), 'utf8')).split('\n')[0]);
  process.kill(postmaster, 'SIGKILL');
}

/** Runs an unsafe switchover under rollgate's probe and returns the resulting write ledger. */
async function unfencedRun(): Promise<WriteLedger> {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-control-'));
  const sample = await createSampleCluster();
  const system = createSystems({ host: createHosts(), secrets: createSecretResolver() });
  const entry = inCheckout('dist/activities/probe/main.js');
  const probe = createProbeRunner({ system, directory, entry });
  try {
    await system('postgres').scratch.create(sample.cluster, ctx);
    await probe.start(sample.cluster, ctx.runId, { writers: 4, interval: 5, timeout: 2000 }, ctx);
    const resume = await stall(sample, 'pg-1', 'pg-2', lagBytes);
    try {
      await switchoverWithoutFenceAndGate(sample);
    } finally {
      resume();
    }
    await delay(300);
    await probe.stop(ctx.runId, ctx);
    return await probe.ledger(sample.cluster, ctx.runId, ctx);
  } finally {
    await probe.stop(ctx.runId, ctx);
    await sample.destroy();
    await rm(directory, { recursive: true, force: true });
  }
}

describe('R-PROOF-2: negative control', () => {
  it('reports lost writes in all 10 switchovers without a fence and gates', async () => {
    const ledgers: WriteLedger[] = [];
    for (let pair = 0; pair < 5; pair += 1) {
      ledgers.push(...(await Promise.all([unfencedRun(), unfencedRun()])));
    }
    expect(ledgers).toHaveLength(10);
    for (const ledger of ledgers) {
      expect(ledger.acknowledged).toBeGreaterThan(0);
      expect(ledger.lost).toBeGreaterThan(0);
      expect(ledger.lostKeys.length).toBeGreaterThan(0);
    }
  });

  it.each([
    ['the lag gate blocks', 'others-in-sync', '16KiB', /GATE_HELD.*others-in-sync/],
    ['the canary gate blocks if maxLag is larger', 'canary-replicated', '1GiB', /CANARY_MISSING/],
  ] as const)(
    "loses no write under the same lag with rollgate's switchover: %s",
    async (_title, gate, maxLag, pattern) => {
      const { state, journals } = await runScenario({
        upgrade: {
          maxLag,
          onFailure: 'wait',
          approvals: { before: ['switchover'] },
          timeouts: { gate: '2s', drain: '2s' },
        },
        during: async ({ sample, handle, until }) => {
          const waiting = await until('it waits', (s) => awaitedApproval(s) !== undefined);
          const resume = await stall(sample, 'pg-1', 'pg-2', lagBytes);
          try {
            await handle.approve({
              by: 'the test',
              step: 'switchover/default',
              planHash: waiting.plan?.hash,
            });
            const held = await until('the run is blocked', (s) => s.status.kind === 'blocked');
            expect(held.gates.filter((g) => g.name === gate && g.verdict === 'hold')).not.toEqual([]);
            expect(await sql(sample, 'pg-1', 'SELECT pg_is_in_recovery() AS replica')).toEqual([
              { replica: false },
            ]);
          } finally {
            resume();
          }
          await handle.retry({ by: 'the test', reason: 'the lag is gone' });
        },
      });
      expect(state.timeline.map((e) => e.text).join('\n')).toMatch(pattern);
      expect(outcomeOf(state)).toBe('completed');
      expect(state.writes?.lost).toBe(0);
      // The node is stopped once for the switchover and once for its upgrade.
      expect(journals['pg-1']?.filter((l) => l.action === 'stop')).toHaveLength(2);
    },
  );
});
