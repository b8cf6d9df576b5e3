import { expect } from 'vitest';
import { type Direction, opposite, receiverOf, senderOf, type Side } from '../../../../../../core/index.js';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import { type TwoSides, validated } from './two-sides.js';
import { startWriters } from './writers.js';

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };

/** Wait until the receiver has whatever the sender had to send by now. */
export async function drained(two: TwoSides, direction: Direction): Promise<void> {
  const sender = senderOf(direction);
  const [now] = await two.sql<{ at: string }>(
    sender,
    "SELECT pg_logical_emit_message(true, 'test', '')::text AS at",
  );
  const confirmed = 'SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn >= $2';
  await until(
    `the stream ${direction} is drained`,
    async () => (await two.sql(sender, confirmed, [`rollgate_${direction}`, now?.at])).length === 1,
  );
}

/**
 * Switches as a run makes them, while clients write: nothing is lost, nothing is there twice, no value of a sequence is given twice,
 * and both sides are equal. Each former stream ends only when much has been written on the other side, which it could send round.
 * @returns how long nobody could write at each, ms
 */
export async function switchUnderLoad(two: TwoSides, directions: readonly Direction[]): Promise<number[]> {
  const { stream, change, pair, ctx } = two;
  await two.sql(senderOf(directions[0] ?? 'forward'), 'TRUNCATE orders');
  const writers = startWriters(two, 4);
  const gaps: number[] = [];
  try {
    await until('writers write', () => Promise.resolve(writers.acknowledged.length > 50));
    for (const direction of directions) {
      await stream.startStream(pair, opposite(direction), { synchronous: false }, ctx);
      const fence = await change.fence(pair, direction, limits, ctx);
      gaps.push((await change.cutOver(pair, direction, fence, validated(direction), ctx)).writeGapMs);
      const open = await change.open(pair, ctx);
      expect(open[receiverOf(direction)]).toEqual({ kind: 'known', value: true });
      expect(open[senderOf(direction)]).toEqual({ kind: 'known', value: false });
      const from = writers.acknowledged.length;
      await until('writers write on the other side', () =>
        Promise.resolve(
          writers.acknowledged.slice(from).filter((w) => w.side === receiverOf(direction)).length > 50,
        ),
      );
      // What came round would stop it, by the key.
      await drained(two, opposite(direction));
      await drained(two, direction);
      await stream.stopStream(pair, direction, ctx);
    }
  } finally {
    await writers.stop();
  }
  await drained(two, opposite(directions.at(-1) ?? 'forward'));
  const rowsOn = (side: Side) =>
    two.sql<{ writer: number; seq: number }>(side, 'SELECT * FROM orders ORDER BY id');
  const rows = await rowsOn('source');
  expect(await rowsOn('destination')).toEqual(rows);
  const { acknowledged } = writers;
  const there = new Set(rows.map((row) => `${row.writer}/${row.seq}`));
  expect(acknowledged.filter((w) => !there.has(`${w.writer}/${w.seq}`))).toEqual([]);
  expect(there.size).toBe(rows.length);
  expect(new Set(acknowledged.map((w) => w.id)).size).toBe(acknowledged.length);
  expect(new Set(acknowledged.map((w) => w.ticket)).size).toBe(acknowledged.length);
  // A value that had been given already would be refused by the key. 57P01: the fence ends sessions.
  expect(writers.refused.filter((code) => code.startsWith('23'))).toEqual([]);
  return gaps;
}
