import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure } from '../../../core/run/status.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { RollgateError } from '../../../core/index.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { blockedBy } from '../../support/status.js';
import { createHarness, type Harness } from './harness.js';
import { blocked, expectAccepted, expectDiscarded } from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

describe.concurrent('R-MIG-3: a migration requires a successful data comparison', () => {
  const corruptions: readonly (readonly [string, number, string | undefined])[] = [
    ['a changed value', 1, 'other'],
    ['a missing row', 2, undefined],
    ['an extra row', 77, 'extra'],
  ];

  it.each(corruptions)(
    'locates %s, blocks the cutover, and compares again on retry',
    async (_, key, value) => {
      const model = new MigrationModel();
      model.onEffect = (e) => {
        if (e === 'cut before-cutover-1') model.copies.corrupt('destination', 'customers', key, value);
      };
      const run = await harness.migrate(model);
      const before = await blocked(run);
      expect(currentFailure(before)?.code).toBe('COPIES_DIFFER');
      expect(before.gates.find((g) => g.name === 'copies-equal')?.verdict).toBe('hold');
      const found = migrationIn(before)?.validations.at(-1);
      expect(found?.mismatches).toBe(1);
      expect(found?.differing[0]?.mismatches).toMatchObject([
        { table: 'customers', key: { id: String(key) } },
      ]);
      expect(model.copies.destination.held.size).toBe(0);
      await run.update('retry');
      const again = await run.until(
        'blocked again',
        (s) => (migrationIn(s)?.validations.length ?? 0) === 3 && s.status.kind === 'blocked',
      );
      expect(currentFailure(again)?.code).toBe('COPIES_DIFFER');
      model.onEffect = () => undefined;
      const right = model.copies.table('source', 'customers').rows.get(key);
      model.copies.corrupt('destination', 'customers', key, right);
      await run.update('retry');
      expectAccepted(model, await run.result());
      expect(model.effects.filter((e) => e === 'cut before-cutover-1')).toHaveLength(3);
    },
  );

  it('detects values swapped between two rows at the export', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e !== 'finish schema') return;
      model.copies.corrupt('destination', 'customers', 0, 'first 1');
      model.copies.corrupt('destination', 'customers', 1, 'first 0');
    };
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(migrationIn(state)).toMatchObject({ phase: 'validating-export' });
    expect(migrationIn(state)?.validations[0]?.mismatches).toBe(2);
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('blocks finalization if the data differs at the fence', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e === 'fence source') model.copies.corrupt('destination', 'customers', 2, 'other');
    };
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'COPIES_DIFFER', step: 'observe' });
    expect(currentFailure(state)?.remedy).toContain('only on the source');
    expect(state.dataProgress).toBeUndefined();
    expect(migrationIn(state)).toMatchObject({ phase: 'observing', authority: 'destination' });
    await run.update('retry');
    await run.until(
      'blocked again',
      (s) => migrationIn(s)?.validations.length === 4 && s.status.kind === 'blocked',
    );
    expect(model.effects).not.toContain('accept');
    await run.update('rollback');
    // The source accepts writes again, and the target is kept for investigation.
    const back = await run.until('told', (s) => blockedBy(s)?.step === 'validate/cut-back');
    expect(back).toMatchObject({ status: { kind: 'blocked', failure: { code: 'COPIES_DIFFER' } } });
    expect(migrationIn(back)).toMatchObject({ phase: 'cut-back', authority: 'source' });
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('blocks on a schema difference and checks again on retry', async () => {
    const model = new MigrationModel();
    model.definitions = ['the index orders_at is only on the source'];
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.message).toContain('orders_at');
    expect(model.effects).not.toContain('stream back');
    model.definitions = [];
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  const inconclusive = ['hashRange source orders', 'hashRange destination orders', 'hashRange source empty'];

  it.each(inconclusive.flatMap((call) => [1, 2, 3].map((nth) => [call, nth] as const)))(
    'blocks if %s fails in comparison %i',
    async (call, nth) => {
      const model = new MigrationModel();
      let ranges = 0;
      const first = `${call} 0`;
      model.fail(first, 'SYSTEM_REFUSED', nth);
      const run = await harness.migrate(model);
      const state = await blocked(run);
      expect(currentFailure(state)?.message).toContain(`${first} fails`);
      expect(migrationIn(state)?.validations).toHaveLength(nth - 1);
      expect(model.copies.destination.open).toBe(nth === 3);
      model.onCall = (c) => {
        if (c.startsWith('hashRange')) ranges++;
      };
      await run.update('retry');
      expectAccepted(model, await run.result());
      expect(ranges).toBeGreaterThan(0);
    },
  );

  it('resumes an interrupted comparison at the failed range', async () => {
    const model = new MigrationModel();
    const hashed: string[] = [];
    model.onCall = (call) => {
      if (call.startsWith('hashRange')) hashed.push(call);
    };
    model.fail('hashRange destination orders 12288', 'SYSTEM_UNREACHABLE');
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    const times = (range: number): number =>
      hashed.filter((call) => call === `hashRange destination orders ${range}`).length;
    // There are three comparisons, and the first one hashes one range twice.
    expect([0, 4096, 8192, 12288, 16384].map(times)).toEqual([3, 3, 3, 4, 3]);
  });

  it('reuses the export if only the comparison snapshot is lost', async () => {
    const model = new MigrationModel();
    model.fail('hashRange destination', 'CUT_LOST');
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('CUT_LOST');
    expect(migrationIn(state)?.validations).toEqual([]);
    await run.update('retry');
    expectAccepted(model, await run.result());
    expect(model.effects.filter((e) => e === 'export')).toHaveLength(1);
    expect(model.effects.filter((e) => e === 'copy orders 0')).toHaveLength(1);
  });

  it('exports and copies again if the export snapshot is lost during the comparison', async () => {
    const model = new MigrationModel();
    model.onCall = (call) => {
      if (!call.startsWith('hashRange source')) return;
      model.onCall = () => undefined;
      model.loseSnapshot('source', 'export');
    };
    const run = await harness.migrate(model);
    expect(currentFailure(await blocked(run))?.code).toBe('CUT_LOST');
    await run.update('retry');
    expectAccepted(model, await run.result());
    expect(model.effects.filter((e) => e === 'export')).toHaveLength(2);
    expect(model.effects.filter((e) => e === 'copy orders 0')).toHaveLength(2);
  });

  it('retries with new snapshots if the fence snapshot is lost', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e === 'end forward') model.fail('hashRange source', 'CUT_LOST');
    };
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'CUT_LOST', step: 'observe' });
    expect(model.effects).not.toContain('accept');
    await run.update('retry');
    expectAccepted(model, await run.result());
    expect(model.effects).toContain('cut cutover-1');
  });

  it('takes new snapshots after a TRUNCATE during a comparison', async () => {
    const model = new MigrationModel();
    truncateAt(model, ['before-cutover-1']);
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    expect(model.effects).toContain('cut before-cutover-1.2');
    expect(migrationIn(state)?.validations.map((v) => v.cut)).toContain('before-cutover-1');
  });

  it('defers a table truncated since the export to the comparison before the cutover', async () => {
    const model = new MigrationModel();
    truncateAt(model, ['at-export']);
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    const [first, second] = migrationIn(state)?.validations ?? [];
    expect(first).toMatchObject({ cut: 'at-export', left: 1, mismatches: 0 });
    expect(second?.tables).toBe((first?.tables ?? 0) + 1);
  });

  it('keeps the run state small with thousands of tables', async () => {
    const model = new MigrationModel();
    for (let i = 0; i < 2500; i++)
      model.copies.source.tables.set(`${'long'.repeat(48)}${i}`, { rows: new Map(), file: 1 });
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    expect(migrationIn(state)?.validations.map((v) => v.tables)).toEqual([2503, 2503, 2503]);
    expect(JSON.stringify(state).length).toBeLessThan(50_000);
  });

  describe('with tables in groups', () => {
    function manyTables(): MigrationModel {
      const model = new MigrationModel();
      for (let i = 1000; i < 2100; i++)
        model.copies.source.tables.set(`t${i}`, { rows: new Map([[0, 'value']]), file: 1 });
      return model;
    }
    const afterCopy = (model: MigrationModel, change: () => void): void => {
      model.afterEffect = (effect) => (effect === 'finish schema' ? change() : undefined);
    };

    it('finds a changed row, and a table that only the target has', async () => {
      const model = manyTables();
      afterCopy(model, () => {
        model.copies.corrupt('destination', 't1500', 0, 'other');
        model.copies.destination.tables.set('zebra', { rows: new Map(), file: 1 });
      });
      const state = await blocked(await harness.migrate(model));
      expect(migrationIn(state)?.validations.at(-1)).toMatchObject({
        tables: 1104,
        mismatches: 2,
        differing: [{ table: 't1500', mismatches: [{ kind: 'differs' }] }, { table: 'zebra' }],
      });
    });

    it('does not roll back automatically if an unnamed table has rows that only the target has', async () => {
      const model = manyTables();
      afterCopy(model, () => {
        for (let i = 1000; i < 1030; i++) model.copies.corrupt('destination', `t${i}`, 0, 'other');
        model.copies.corrupt('destination', 't2000', 1, 'extra');
      });
      const state = await blocked(await harness.migrate(model, { onFailure: 'rollback' }));
      expect(migrationIn(state)?.validations.at(-1)).toMatchObject({ mismatches: 31, hasExtraRows: true });
    });

    it('resumes a group after its last complete table', async () => {
      const model = manyTables();
      const hashed: string[] = [];
      model.onCall = (call) => {
        if (call.startsWith('hashRange source t')) hashed.push(call);
      };
      model.fail('hashRange destination t1500', 'SYSTEM_UNREACHABLE');
      const state = await (await harness.migrate(model)).result();
      expectAccepted(model, state);
      expect(migrationIn(state)?.validations.map((v) => v.tables)).toEqual([1103, 1103, 1103]);
      // Two of these tables make a full range, and are hashed together.
      expect(hashed.length - 3 * 1100).toBeOneOf([1, 2]);
    });

    it('fails if a table disappears from the list after the groups were formed', async () => {
      const model = manyTables();
      let listings = 0;
      model.extendFacet = (facet) => ({
        ...facet,
        tables: async (pair, side, direction, ...rest) => {
          const tables = await facet.tables(pair, side, direction, ...rest);
          return direction && ++listings > 2 ? tables.filter((t) => t.table !== 't1500') : tables;
        },
      });
      expect(currentFailure(await blocked(await harness.migrate(model)))?.code).toBe('CUT_LOST');
    });
  });

  it('fails with CUT_REFUSED after three truncations, and takes new snapshots on retry', async () => {
    const model = new MigrationModel();
    truncateAt(model, ['before-cutover-1', 'before-cutover-1.2', 'before-cutover-1.3']);
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('CUT_REFUSED');
    expect(currentFailure(state)?.message).toContain('orders');
    expect(migrationIn(state)?.validations.map((v) => v.cut)).toEqual(['at-export']);
    expect(model.copies.source.held.size).toBe(0);
    model.afterEffect = () => undefined;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('takes new snapshots if a target table is truncated before the fence comparison', async () => {
    const model = new MigrationModel();
    model.afterEffect = (e) => {
      if (e === 'end forward') model.copies.truncate('orders');
    };
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    expect(model.effects).toContain('cut cutover-1');
  });

  it('retries taking snapshots until the gate timeout, then blocks', async () => {
    const model = new MigrationModel();
    let refused = 0;
    model.onCall = (call) => {
      if (call !== 'cut before-cutover-1') return;
      refused++;
      throw new RollgateError('CUT_REFUSED', 'a writer goes on and on', 'Wait.');
    };
    const run = await harness.migrate(model, { timeouts: { gate: '3s' } });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'CUT_REFUSED', remedy: 'Wait.' });
    expect(refused).toBeGreaterThan(1);
    expect(refused).toBeLessThan(10);
    model.onCall = () => undefined;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });
});

/** Truncates `orders` when the comparison of any of these cuts (pairs of matching snapshots) starts. */
function truncateAt(model: MigrationModel, cuts: string[]): void {
  let current: string | undefined;
  model.afterEffect = (e) => {
    const name = e.replace(/^cut /, '');
    if (e.startsWith('cut ') && cuts.includes(name)) {
      current = name;
    }
  };
  model.onCall = (call) => {
    if (current === undefined || !call.startsWith('hashRange source orders')) return;
    current = undefined;
    model.copies.truncate('orders');
    model.copies.flow('forward');
  };
}
