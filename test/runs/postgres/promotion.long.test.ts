import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { query } from '../../random/client.js';
import { createBench } from '../../support/postgres/bench.js';

async function alterSystem(sample: SampleCluster, node: string, change: string): Promise<void> {
  await query(sample.connection(node), `ALTER SYSTEM ${change}`);
  await query(sample.connection(node), 'SELECT pg_reload_conf()');
}

it('R-PLAN-2: a setting changed after the plan blocks the switchover, and the summary names an abandoned slot', async () => {
  await runScenario({
    sample: { nodes: 2, synchronous: null, logical: true },
    upgrade: {
      onFailure: 'wait',
      probe: { writers: 1 },
      approvals: { before: ['switchover'] },
      accept: ['asynchronous-replication', 'logical-slots-lost', 'setting/timezone', 'pending-restart'],
    },
    async before(sample) {
      await query(sample.connection('pg-1'), "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')");
      // These two are acknowledged, and must not block. The second differs once pg-2 has restarted.
      await alterSystem(sample, 'pg-2', "SET timezone = 'GMT'");
      for (const node of ['pg-1', 'pg-2']) await alterSystem(sample, node, 'SET wal_log_hints = on');
      return sample.cluster;
    },
    async during({ sample, handle, until }) {
      const { plan } = await until('the switchover awaits approval', (s) => awaitedApproval(s) !== undefined);
      await alterSystem(sample, 'pg-2', "SET lock_timeout = '1h'");
      await handle.approve({ planHash: plan?.hash });
      const blocked = await until('the run is blocked', (s) => s.status.kind === 'blocked');
      expect(currentFailure(blocked)).toMatchObject({
        code: 'REHEARSAL_FAILED',
        message: expect.stringContaining('lock_timeout') as string,
      });
      expect(blocked.switchovers.map((s) => s.fencedAt)).toEqual([undefined]);
      await alterSystem(sample, 'pg-2', 'RESET lock_timeout');
      await handle.retry({});
    },
    async after({ sample }, { state, artifacts }) {
      expect(outcomeOf(state)).toBe('completed');
      const command = "SELECT pg_drop_replication_slot('cdc');";
      expect(await readFile(join(artifacts, 'summary.txt'), 'utf8')).toContain(command);
      await query(sample.connection('pg-1'), command);
      expect(await query(sample.connection('pg-1'), 'SELECT FROM pg_replication_slots')).toEqual([]);
      expect(await query(sample.connection('pg-2'), 'SHOW max_slot_wal_keep_size')).toEqual([
        { max_slot_wal_keep_size: '-1' },
      ]);
    },
  });
});

it('R-PLAN-2: with only the superuser reserve free, the plan states a number of connections that suffices', async () => {
  const bench = await createBench();
  const clients = Array.from({ length: 97 }, () => new Client(bench.sample.connection('pg-1')));
  try {
    // The switchover terminates these sessions.
    for (const client of clients) await client.on('error', () => undefined).connect();
    const upgrade = { probe: { writers: 1 } };
    const refusal = (await bench.run(upgrade)).plan?.refusals.find((r) => r.code === 'PG_FEW_CONNECTIONS');
    expect(refusal).toMatchObject({ node: 'pg-1', message: expect.stringContaining('needs 16') as string });

    for (const client of clients.splice(100 - 16)) await client.end();
    expect(outcomeOf(await bench.run(upgrade))).toBe('completed');
  } finally {
    await Promise.all(clients.map((client) => client.end()));
    await bench.close();
  }
});
