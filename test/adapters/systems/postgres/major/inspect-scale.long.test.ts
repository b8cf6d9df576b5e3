import { afterAll, beforeAll, expect, it } from 'vitest';
import { sourceChecks } from '../../../../../systems/postgres/major/inspect.js';
import { type Inspected, inspectPrimary } from '../../../../../systems/postgres/major/obstacles/check.js';
import { createCutoverPair, type CutoverPair } from './cutover/cutover-pair.js';

const tables = 3000;
let two: CutoverPair;

beforeAll(async () => {
  two = await createCutoverPair();
  for (let first = 0; first < tables; first += 100) {
    const batch = Array.from(
      { length: 100 },
      (_, i) => `CREATE TABLE public.t${first + i} (id bigserial PRIMARY KEY, note text)`,
    );
    await two.sql('source', batch.join(';'));
  }
  await two.sql('source', 'ANALYZE');
});
afterAll(() => two.destroy());

interface PlanNode {
  readonly 'Actual Rows': number;
  readonly 'Actual Loops': number;
  readonly 'Rows Removed by Filter'?: number;
  readonly 'Rows Removed by Join Filter'?: number;
  readonly Plans?: readonly PlanNode[];
}

/** The largest number of rows that one node of the query plan processed. */
const mostRows = (node: PlanNode): number =>
  Math.max(
    (node['Actual Rows'] +
      (node['Rows Removed by Filter'] ?? 0) +
      (node['Rows Removed by Join Filter'] ?? 0)) *
      node['Actual Loops'],
    ...(node.Plans ?? []).map(mostRows),
  );

const onSource = <T>(body: (look: Inspected) => Promise<T>) =>
  inspectPrimary(two.sessions, 'source', two.pair.source, body);

it('no check of the source processes more than 100 catalog rows per table', async () => {
  const work: { check: string; rows: number }[] = [];
  await onSource(async (look) => {
    let check = '';
    const query = async (statement: string | { text: string; values?: unknown[] }, values?: unknown[]) => {
      const config = typeof statement === 'string' ? { text: statement, values: values ?? [] } : statement;
      const { rows } = await look.client.query<{ 'QUERY PLAN': [{ Plan: PlanNode }] }>(
        `EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) ${config.text}`,
        config.values,
      );
      for (const row of rows) work.push({ check, rows: mostRows(row['QUERY PLAN'][0].Plan) });
      return look.client.query(config);
    };
    const explained = { ...look, client: { query } as unknown as Inspected['client'] };
    for (const { what, run } of sourceChecks(two.sessions, explained, explained)) {
      check = what;
      await run();
    }
  });
  expect(work.length).toBeGreaterThan(20);
  expect(work.filter(({ rows }) => rows > 100 * tables)).toEqual([]);
});

it('checks run without JIT compilation', async () => {
  expect(await two.sql('source', 'SHOW jit')).toEqual([{ jit: 'on' }]);
  expect(await onSource(async ({ client }) => (await client.query<object>('SHOW jit')).rows)).toEqual([
    { jit: 'off' },
  ]);
});
