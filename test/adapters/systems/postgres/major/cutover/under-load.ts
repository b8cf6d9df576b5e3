import { expect } from 'vitest';
import { type Direction, opposite, receiverOf, senderOf, type Side } from '../../../../../../core/index.js';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import { type CutoverPair, validated } from './cutover-pair.js';
import { startWriters } from './writers.js';

/* Helpers that run cutovers and failbacks between real clusters while clients write. */

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };

/** Waits until the subscriber has acknowledged everything committed before the call. */
export async function waitForDrain(clusters: CutoverPair, direction: Direction): Promise<void> {
  const sender = senderOf(direction);
  const [now] = await clusters.sql<{ at: string }>(
    sender,
    "SELECT pg_logical_emit_message(true, 'test', '')::text AS at",
  );
  const confirmed = 'SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn >= $2';
  await until(
    `the stream ${direction} is drained`,
    async () => (await clusters.sql(sender, confirmed, [`rollgate_${direction}`, now?.at])).length === 1,
  );
}

/**
 * Cuts over in each given direction while clients write. Asserts that no row is lost or duplicated, no
 * sequence value is issued twice, and both clusters end up equal. The previous stream stays up until the
 * newly active cluster has taken many writes, which would expose a replication loop.
 * @returns the write gap of each cutover, in milliseconds
 */
export async function switchUnderLoad(
  clusters: CutoverPair,
  directions: readonly Direction[],
): Promise<number[]> {
  const { stream, change, pair, ctx } = clusters;
  await clusters.sql(senderOf(directions[0] ?? 'forward'), 'TRUNCATE orders');
  const writers = startWriters(clusters, 4);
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
      // A row that looped back would stop replication with a duplicate key error.
      await waitForDrain(clusters, opposite(direction));
      await waitForDrain(clusters, direction);
      await stream.stopStream(pair, direction, ctx);
    }
  } finally {
    await writers.stop();
  }
  await waitForDrain(clusters, opposite(directions.at(-1) ?? 'forward'));
  const rowsOn = (side: Side) =>
    clusters.sql<{ writer: number; seq: number }>(side, 'SELECT * FROM orders ORDER BY id');
  const rows = await rowsOn('source');
  expect(await rowsOn('destination')).toEqual(rows);
  const { acknowledged } = writers;
  const storedKeys = new Set(rows.map((row) => `${row.writer}/${row.seq}`));
  expect(acknowledged.filter((w) => !storedKeys.has(`${w.writer}/${w.seq}`))).toEqual([]);
  expect(storedKeys.size).toBe(rows.length);
  expect(new Set(acknowledged.map((w) => w.id)).size).toBe(acknowledged.length);
  expect(new Set(acknowledged.map((w) => w.ticket)).size).toBe(acknowledged.length);
  // A reused sequence value would violate the primary key (class 23). Other errors are expected, such as
  // 57P01 when the fence terminates a session.
  expect(writers.refused.filter((code) => code.startsWith('23'))).toEqual([]);
  return gaps;
}
