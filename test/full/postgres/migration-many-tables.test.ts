import { readFile } from 'node:fs/promises';
import { Client } from 'pg';
import { expect, it } from 'vitest';
import { currentFailure, outcomeOf, type Side } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { type SampleCluster, startAgain, until } from '../../../lab/postgres/sample-cluster.js';
import { type MigrationSample, runMigrationScenario } from '../../../lab/scenario/migration.js';

/** The number of tables. Each has a long name, a sequence and a TOAST table. */
const count = 10_000;
const tableOf = (i: number): string => `many."${i} is the table of one of very many customers"`;

async function execute(sample: SampleCluster, statements: readonly string[]): Promise<void> {
  const client = new Client(sample.connection(sample.cluster.nodes[0]?.id ?? ''));
  await client.connect();
  try {
    for (const one of statements) await client.query(one);
  } finally {
    await client.end();
  }
}

/** Raises `max_locks_per_transaction`, which the plan requires because all tables are locked together. */
async function raiseLockLimit(pair: MigrationSample['pair'], side: Side): Promise<void> {
  const sample = pair[side];
  await execute(sample, ['ALTER SYSTEM SET max_locks_per_transaction = 512']);
  await sample.stop();
  for (const { id } of sample.cluster.nodes) await startAgain(sample, id);
  await until(`the ${side} answers`, () => execute(sample, ['SELECT']).then(() => true));
}

/** Returns the peak resident memory of a process in MiB. */
async function peakMemory(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
}

it(`R-MIG-1: migrates ${count} tables with bounded worker memory and run state`, async () => {
  let memory = 0;
  let state = 0;
  const { state: end } = await runMigrationScenario({
    rows: 100,
    migration: { onFailure: 'rollback', cutover: { approval: false, maxWritePause: '5s' } },
    before: async ({ pair, cluster }) => {
      for (const side of ['source', 'destination'] as const) await raiseLockLimit(pair, side);
      const tables = Array.from({ length: count / 100 }, (_, hundred) =>
        Array.from({ length: 100 }, (_, i) => tableOf(100 * hundred + i))
          .map(
            (table) =>
              `CREATE TABLE ${table} (id bigserial PRIMARY KEY, note text); INSERT INTO ${table} (note) VALUES ('x')`,
          )
          .join(';'),
      );
      await execute(pair.source, ['CREATE SCHEMA many', ...tables]);
      return cluster;
    },
    during: async ({ handle, worker }) => {
      state = Buffer.byteLength(JSON.stringify(await handle.result()));
      memory = await peakMemory(worker.pids.at(-1) ?? 0);
    },
  });
  const gapMs = migrationIn(end)?.switches[0]?.writeGapMs;
  console.log(
    `${count} tables: worker ${Math.round(memory)} MiB, state ${state} bytes, write gap ${gapMs} ms`,
  );
  expect(currentFailure(end)).toBeUndefined();
  expect(outcomeOf(end)).toBe('completed');
  expect(end.writes?.lost).toBe(0);
  expect(memory).toBeLessThan(1024);
  expect(state).toBeLessThan(200 * 1024);
});
