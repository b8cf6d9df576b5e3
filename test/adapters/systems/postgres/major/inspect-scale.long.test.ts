import { afterAll, beforeAll, expect, it } from 'vitest';
import { createInspect, sourceChecks } from '../../../../../adapters/systems/postgres/major/inspect.js';
import {
  type Inspected,
  inspectPrimary,
} from '../../../../../adapters/systems/postgres/major/obstacles/check.js';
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

it('the findings do not grow with the number of affected tables', async () => {
  const ctx = { runId: 'scale', signal: new AbortController().signal, heartbeat: () => undefined };
  const inspectWith = async (from: number, below: number) => {
    for (let first = from; first < below; first += 50) {
      const batch = Array.from(
        { length: 50 },
        (_, i) =>
          `CREATE TABLE public.bad${first + i} (a numeric, b xid8, c regclass, d timestamptz CHECK (d < now()));
           CREATE UNLOGGED TABLE public.unlogged${first + i} (a int)`,
      );
      await two.sql('source', batch.join(';'));
    }
    const view = await createInspect(two.sessions)(two.pair, ctx);
    const codes = view.obstacles.map(({ code }) => code);
    return { codes, bytes: JSON.stringify({ ...view, tables: [] }).length };
  };
  const [few, many] = [await inspectWith(0, 50), await inspectWith(50, 2000)];
  console.log({ few, many });
  expect(many.codes).toEqual(
    expect.arrayContaining(['PG_LOOSE_IDENTITY', 'PG_OID_COLUMNS', 'PG_SERVER_NUMBERS']),
  );
  expect(many.bytes).toBeLessThan(1.2 * few.bytes);
});
