import { describe, expect, test } from 'vitest';
import type { ProbeKey } from '../../../core/index.js';
import { createFakeStore, type Fault } from '../../support/probe/fake-store.js';
import { cluster, ledgerOf, runId, seeded, write } from '../../support/probe/simulated-probe.js';

const faults: readonly Fault[] = ['none', 'drop', 'late', 'vanish', 'refuse', 'keep-refused', 'twice'];

async function run(fault: (key: ProbeKey) => Fault, size = { writers: 4, writes: 50 }) {
  const store = createFakeStore(fault);
  const journals = await write(store.facet, size);
  const readBack = () => store.facet.readBack(cluster, runId);
  return { store, journals, readBack, ledger: await ledgerOf(journals, { readBack }) };
}

describe('R-PROOF-2: counting acknowledged, lost, unknown and resurrected writes', () => {
  test('finds every acknowledged write if there are no faults', async () => {
    const { ledger } = await run(() => 'none');
    expect(ledger).toMatchObject({
      acknowledged: 200,
      lost: 0,
      unknown: 0,
      resurrected: 0,
      lostKeys: [],
      writers: 4,
    });
  });

  test('control: identifies a single dropped write in 10 of 10 runs', async () => {
    let found = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const random = seeded(seed);
      const [writer, seq] = [Math.floor(random() * 4), 1 + Math.floor(random() * 50)];
      const { ledger, journals } = await run((key) =>
        key.writer === writer && key.seq === seq ? 'drop' : 'none',
      );
      expect(ledger).toMatchObject({ acknowledged: 200, lost: 1, lostKeys: [`${runId}/${writer}/${seq}`] });
      const at = journals[writer]?.find((s) => s.kind === 'acknowledged' && s.seq === seq)?.at ?? 0;
      const time = new Date(at).toISOString();
      expect(ledger.lostBetween).toEqual({ from: time, to: time });
      found += ledger.lost;
    }
    expect(found).toBe(10);
  });

  test.each([
    ['counts a stored write with a late response as unknown', 'late', { unknown: 1 }],
    ['counts a missing write without a response as unknown', 'vanish', { unknown: 1 }],
    ['ignores a refused write that was not stored', 'refuse', {}],
    ['counts a refused but stored write as resurrected', 'keep-refused', { resurrected: 1 }],
    ['counts a duplicated write once', 'twice', { acknowledged: 200 }],
  ] as const)('%s', async (_, fault, expected) => {
    const { ledger } = await run((key) => (key.writer === 1 && key.seq === 20 ? fault : 'none'));
    expect(ledger).toMatchObject({ acknowledged: 199, lost: 0, unknown: 0, resurrected: 0, ...expected });
  });

  test('counts an intent without an outcome as unknown', async () => {
    const { journals, readBack } = await run(() => 'none');
    const cut = journals.map((steps, i) => (i < 2 ? steps.slice(0, -1) : steps));
    expect(await ledgerOf(cut, { readBack })).toMatchObject({ acknowledged: 198, unknown: 2, lost: 0 });
  });

  test('lists at most 100 lost keys', async () => {
    const { ledger } = await run(() => 'drop');
    expect(ledger.lost).toBe(200);
    expect(ledger.lostKeys).toHaveLength(100);
  });

  test("matches the store's counts for any mix of faults", async () => {
    for (let seed = 1; seed <= 60; seed++) {
      const random = seeded(seed);
      const pick = (): Fault => faults[Math.floor(random() * faults.length)] ?? 'none';
      const size = { writers: 1 + Math.floor(random() * 8), writes: 1 + Math.floor(random() * 80) };
      const { ledger, store } = await run(pick, size);
      expect(ledger, `seed ${seed}`).toMatchObject({
        acknowledged: store.count('none', 'drop', 'twice'),
        lost: store.count('drop'),
        unknown: store.count('late', 'vanish'),
        resurrected: store.count('keep-refused'),
      });
      const dropped = store.done.filter((d) => d.fault === 'drop');
      expect([...ledger.lostKeys].sort()).toEqual(
        dropped
          .map(({ key }) => `${key.runId}/${key.writer}/${key.seq}`)
          .sort()
          .slice(0, 100),
      );
      const bucketed = ledger.buckets.reduce((sum, b) => sum + b.acknowledged, 0);
      expect(bucketed).toBe(ledger.acknowledged);
    }
  });
});

describe('R-PROOF-2: incomplete or unrelated data', () => {
  test('fails if the cluster has keys that are not in any journal', async () => {
    const { journals, readBack } = await run(() => 'none');
    const shorter = journals.map((steps, i) => (i === 0 ? steps.slice(0, -2) : steps));
    await expect(ledgerOf(shorter, { readBack })).rejects.toMatchObject({
      code: 'PROBE_FAILED',
      message: expect.stringContaining('1 unrecorded') as string,
    });
  });

  test('tolerates newer keys while the probe is running', async () => {
    const { journals, readBack } = await run(() => 'none');
    const prefix = journals.map((steps) => steps.slice(0, 40));
    expect(await ledgerOf(prefix, { readBack, running: true })).toMatchObject({ acknowledged: 80, lost: 0 });
  });

  test('ignores the keys of another run', async () => {
    const { journals, readBack } = await run(() => 'none');
    async function* withOthers() {
      for await (const key of readBack()) yield { ...key, runId: key.seq === 1 ? 'run-2' : runId };
    }
    expect((await ledgerOf(journals, { readBack: withOthers })).lost).toBe(4);
  });

  test('fails if reading back is interrupted', async () => {
    const { journals, readBack } = await run(() => 'none');
    async function* broken() {
      for await (const key of readBack()) {
        if (key.seq === 25) throw new Error('connection lost');
        yield key;
      }
    }
    await expect(ledgerOf(journals, { readBack: broken })).rejects.toThrow('connection lost');
  });

  test('queries the cluster only after reading all journals', async () => {
    const { journals, readBack } = await run(() => 'none');
    const order: string[] = [];
    async function* trackedReadBack() {
      order.push('read back');
      yield* readBack();
    }
    const watched = journals.map((steps) =>
      steps.map((step) => ({
        ...step,
        get at() {
          order.push('journal');
          return step.at;
        },
      })),
    );
    await ledgerOf(watched, { readBack: trackedReadBack, until: 0 });
    expect(order.lastIndexOf('journal')).toBeLessThan(order.indexOf('read back') + 1);
    expect(order.filter((o) => o === 'read back')).toHaveLength(1);
  });
});
