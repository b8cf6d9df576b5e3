import { describe, expect, test } from 'vitest';
import type { Step } from '../../../activities/probe/journal.js';
import { ledgerOf, seeded, start } from '../../support/probe/simulated-probe.js';

const every = 10;

/** Builds the journal of a client that writes every 10 ms and is refused between `from` and `to`. */
const client = (until: number, { from, to } = { from: 0, to: 0 }): Step[] =>
  Array.from({ length: until / every + 1 }, (_, i): Step[] => {
    const step = { session: 1, seq: i + 1, at: start + i * every };
    const dark = i * every > from && i * every < to;
    return [
      { ...step, kind: 'intent' },
      { ...step, kind: dark ? 'refused' : 'acknowledged' },
    ];
  }).flat();

describe('R-OWN-3: outages are measured per shard instead of averaged', () => {
  test.each(Array.from({ length: 20 }, (_, i) => i + 1))(
    'seed %i: each shard reports only its own outage',
    async (seed) => {
      const random = seeded(seed);
      const below = (n: number): number => Math.floor(random() * n);
      const groups = Array.from({ length: 2 + below(4) }, (_, i) => `s${i}`);
      const outages = groups.map(() => {
        const from = below(100) * every;
        return { from, to: from + (random() < 0.4 ? 1 : 2 + below(500)) * every };
      });
      const writers = Array.from({ length: groups.length + below(5) }, (_, w) =>
        client(6200, outages[w % groups.length]),
      );
      const ledger = await ledgerOf(writers, {
        groups,
        readings: outages.map((o) => client(6200, o)),
        batch: 500,
      });

      const lengths = outages.map(({ from, to }) => to - from);
      expect(
        ledger.groups?.map((g) => [g.id, g.writeGaps[0]?.ms, g.readGaps[0]?.ms, g.writeGaps[1]?.ms]),
      ).toEqual(groups.map((id, i) => [id, lengths[i], lengths[i], every]));
      const dark = groups
        .map((group, i) => ({ group, ms: lengths[i] ?? 0 }))
        .filter(({ ms }) => ms > every)
        .sort((a, b) => b.ms - a.ms);
      for (const gaps of [ledger.writeGaps, ledger.readGaps])
        expect(gaps.filter((g) => g.ms > every)).toMatchObject(dark);
      expect(Math.max(...ledger.buckets.map((b) => b.longestGapMs))).toBe(Math.max(...lengths));
      for (const [i, group] of (ledger.groups ?? []).entries()) {
        const own = writers.filter((_, w) => w % groups.length === i);
        const acknowledged = own.flat().filter((s) => s.kind === 'acknowledged').length;
        // This test reads nothing back, so every write counts as lost.
        expect(group).toMatchObject({ writers: own.length, acknowledged, lost: acknowledged });
      }
    },
  );

  test('keeps the results of 100 shards small enough for the run state', async () => {
    const groups = Array.from({ length: 100 }, (_, i) => `shard-${i}`);
    const clients = groups.map(() => client(300));
    const ledger = await ledgerOf(clients, { groups, readings: clients });
    expect(ledger.writeGaps).toHaveLength(20);
    expect(JSON.stringify(ledger.groups).length).toBeLessThan(60_000);
  });
});
