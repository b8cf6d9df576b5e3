import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { migrationIn, type MigrationRunState } from '../../../core/kinds/major-upgrade/types.js';
import type { Obstacle, RunState } from '../../../core/index.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import {
  approve,
  withApprovals,
  blocked,
  expectAccepted,
  expectDiscarded,
  observing,
  asMigration,
} from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const photos: Obstacle = {
  code: 'LARGE_OBJECTS',
  message: '3 large objects on the source',
  remedy: 'Remove them.',
};

const cutsOf = (state: RunState): [string, number][] =>
  migrationIn(state)?.validations.map((v) => [v.cut, v.mismatches]) ?? [];

describe.concurrent('R-MIG-4: blockers are checked again at the cutover', () => {
  it('blocks before the comparison on a new blocker, and checks again on retry', async () => {
    const model = new MigrationModel();
    model.inTheWay.forward.push(photos);
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({
      code: 'GATE_HELD',
      step: 'validate/cutover',
      message: expect.stringContaining('LARGE_OBJECTS: 3 large objects') as string,
      remedy: expect.stringMatching(/^Remove them\. Then retry/) as string,
    });
    expect(state.gates.find((g) => g.name === 'no-obstacles')?.verdict).toBe('hold');
    expect(model.effects).not.toContain('cut before-cutover-1');
    model.inTheWay.forward.length = 0;
    await run.update('retry');
    const end = await run.result();
    expectAccepted(model, end);
    expect(end.gates.find((g) => g.name === 'no-obstacles')?.verdict).toBe('pass');
  });

  it.each([
    [
      'GATE_HELD',
      (m: MigrationModel, is: boolean) =>
        (m.inTheWay.forward.length = is ? m.inTheWay.forward.push(photos) : 0),
    ],
    ['COPIES_DIFFER', (m: MigrationModel, is: boolean) => (m.definitions = is ? ['the role app'] : [])],
  ] as const)(
    'blocks with %s on a change during the approval wait, then compares again without a second approval',
    async (code, setBlocker) => {
      const model = new MigrationModel();
      const run = await harness.migrate(model, { cutover: { approval: true } });
      await run.until('waits', (s) => awaitedApproval(s)?.step === 'cutover');
      setBlocker(model, true);
      await approve(run, 'cutover');
      const state = await blocked(run);
      expect(currentFailure(state)).toMatchObject({ code, step: 'cutover' });
      expect(migrationIn(state)).toMatchObject({ phase: 'validating-cutover', authority: 'source' });
      expect(model.effects).not.toContain('stream back');
      setBlocker(model, false);
      await run.update('retry');
      const end = await run.result();
      expectAccepted(model, end);
      expect(cutsOf(end).map(([cut]) => cut)).toEqual([
        'at-export',
        'before-cutover-1',
        'before-cutover-1',
        'cutover-1',
      ]);
      expect(end.decisions.map((d) => d.action)).toEqual(['approve', 'retry']);
    },
  );

  it('ignores a blocker that the spec acknowledges', async () => {
    const model = new MigrationModel();
    model.inTheWay.forward.push({ ...photos, acceptAs: 'slot-limit' });
    expectAccepted(model, await (await harness.migrate(model, { accept: ['slot-limit'] })).result());
  });

  it('does not cut over if the check fails', async () => {
    const model = new MigrationModel();
    model.fail('obstacles forward', 'SYSTEM_REFUSED', 2);
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'cutover' });
    expect(model.effects).not.toContain('stream back');
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('reports a failback blocker, allows the failback, and keeps the target until it is resolved', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { observe: { for: '1h', acceptance: true } });
    model.inTheWay.back.push(photos);
    const told = await run.until('told', (s) => s.gates.some((g) => g.observed.includes('LARGE_OBJECTS')));
    expect(told).toMatchObject({ status: { work: 'migrating' }, migration: { phase: 'observing' } });
    await run.update('rollback', { by: 'ann' });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'GATE_HELD', step: 'validate/cut-back' });
    expect(migrationIn(state)).toMatchObject({ phase: 'cut-back', authority: 'source' });
    expect(cutsOf(state).at(-1)).toEqual(['cut-back-1', 0]);
    model.inTheWay.back.length = 0;
    await run.update('retry');
    await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('reports the gate as unknown if the check fails while finalization awaits approval', async () => {
    const model = new MigrationModel();
    model.fail('obstacles back', 'SYSTEM_REFUSED');
    const run = await observing(harness, model);
    const state = await run.until('told', (s) =>
      s.gates.some((g) => g.name === 'no-obstacles' && g.verdict === 'unknown'),
    );
    expect(state.gates.find((g) => g.name === 'no-obstacles')?.observed).toContain('obstacles back fails');
    // The pass from before the cutover is no longer valid.
    expect(state.gates.find((g) => g.name === 'definitions-equal')?.verdict).toBe('unknown');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });
});

describe.concurrent('R-MIG-2: data comparison after a failback', () => {
  /** Corrupts a row on the source when the failback fences the target. */
  const tamper = (model: MigrationModel): void => {
    model.onEffect = (e) => {
      if (e === 'fence destination') model.copies.corrupt('source', 'customers', 2, 'another');
    };
  };

  it('locates a difference while the source accepts writes, and passes after a repair', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model);
    tamper(model);
    await run.update('rollback', { by: 'ann' });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({
      code: 'COPIES_DIFFER',
      step: 'validate/cut-back',
      message: expect.stringContaining('accepting writes again') as string,
      remedy: expect.stringContaining('still intact') as string,
    });
    expect(cutsOf(state).at(-1)).toEqual(['cut-back-1', 1]);
    const differing = migrationIn(state)?.validations.at(-1)?.differing;
    expect(differing?.[0]?.mismatches).toMatchObject([{ table: 'customers', key: { id: '2' } }]);
    expect([model.copies.source.open, model.copies.destination.open]).toEqual([true, false]);
    expect(model.copies.destination.held.size).toBe(0);
    model.copies.corrupt('source', 'customers', 2, 'first 2');
    await run.update('retry');
    const again = await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    expect(cutsOf(again).at(-1)).toEqual(['cut-back-1', 0]);
    expect(model.effects).toContain('cut cut-back-1');
    await approve(run, 'cutover/2');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });

  it('keeps a differing target despite onFailure: rollback, until an operator rolls back', async () => {
    const model = new MigrationModel();
    model.fail('hashRange destination orders 0', 'SYSTEM_REFUSED', 3);
    tamper(model);
    const run = await harness.migrate(model, { onFailure: 'rollback' });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'COPIES_DIFFER', step: 'validate/cut-back' });
    expect(model.effects).not.toContain('discard');
    model.copies.corrupt('source', 'customers', 2, 'first 2');
    await run.update('rollback', { by: 'ann' });
    const end = await run.result();
    expect(outcomeOf(end)).toBe('rolled-back');
    expectDiscarded(model, end);
  });

  it('completes the automatic rollback after a repair and retry', async () => {
    const model = new MigrationModel();
    model.fail('hashRange destination orders 0', 'SYSTEM_REFUSED', 3);
    tamper(model);
    const run = await harness.migrate(model, { onFailure: 'rollback' });
    await blocked(run);
    model.copies.corrupt('source', 'customers', 2, 'first 2');
    await run.update('retry');
    const end = await run.result();
    expect(outcomeOf(end)).toBe('rolled-back');
    expect(cutsOf(end).at(-1)).toEqual(['cut-back-1', 0]);
    expectDiscarded(model, end);
  });

  it('does not delay a second rollback', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model);
    model.onCall = (call) => {
      if (call.startsWith('hashRange')) throw new Error('not yet');
    };
    await run.update('rollback', { by: 'ann' });
    await run.until('compares', (s) => s.step === 'validate/cut-back');
    await run.update('rollback', { by: 'ann' });
    expectDiscarded(model, await run.result());
  });

  it('takes new snapshots if the fence snapshots are unreadable', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model);
    model.afterEffect = (e) => {
      if (e !== 'open source') return;
      model.afterEffect = () => undefined;
      model.copies.truncate('orders');
      model.fail('hashRange destination customers', 'CUT_LOST');
    };
    await run.update('rollback', { by: 'ann' });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'CUT_LOST', step: 'validate/cut-back' });
    await run.update('retry');
    await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    expect(model.effects).toContain('cut cut-back-1');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });
});

const hour = 3600_000;

/** Restarts a run from its state, with its comparisons made two hours older. */
async function resumeTwoHoursLater(
  model: MigrationModel,
  run: TestRun,
  spec: Record<string, unknown>,
  state: MigrationRunState,
): Promise<TestRun> {
  await run.handle.terminate();
  const before = (at: string): string => new Date(Date.parse(at) - 2 * hour).toISOString();
  const validations = state.migration.validations.map((v) => ({
    ...v,
    startedAt: before(v.startedAt),
    endedAt: before(v.endedAt),
  }));
  const status = { kind: 'running', work: 'migrating', pauseRequested: false } as const;
  const aged = { ...state, status, migration: { ...state.migration, validations } };
  return harness.migrate(model, spec, { state: aged });
}

describe.concurrent('R-MIG-1: a stale comparison does not allow a cutover', () => {
  it('compares again after a late approval, without a second approval', async () => {
    const model = new MigrationModel();
    const first = await harness.migrate(model, withApprovals);
    const waiting = await first.until('waits', (s) => awaitedApproval(s)?.step === 'cutover');
    const run = await resumeTwoHoursLater(model, first, withApprovals, asMigration(waiting));
    await approve(run, 'cutover');
    await approve(run, 'accept');
    const state = await run.result();
    expectAccepted(model, state);
    expect(cutsOf(state).map(([cut]) => cut)).toEqual([
      'at-export',
      'before-cutover-1',
      'before-cutover-1',
      'cutover-1',
    ]);
    expect(state.steps.map((s) => [s.id, s.result]).slice(-5)).toEqual([
      ['cutover', 'skipped'],
      ['validate/cutover', 'done'],
      ['cutover', 'done'],
      ['observe', 'done'],
      ['accept', 'done'],
    ]);
  });

  it('blocks despite the approval if the new comparison finds a difference', async () => {
    const model = new MigrationModel();
    const first = await harness.migrate(model, withApprovals);
    const waiting = await first.until('waits', (s) => awaitedApproval(s)?.step === 'cutover');
    const run = await resumeTwoHoursLater(model, first, withApprovals, asMigration(waiting));
    model.copies.corrupt('destination', 'customers', 1, 'another');
    await approve(run, 'cutover');
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'COPIES_DIFFER', step: 'validate/cutover' });
    expect(model.effects).not.toContain('fence source');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('repeats a stale failback comparison', async () => {
    const model = new MigrationModel();
    const first = await observing(harness, model);
    await first.update('rollback');
    const waiting = await first.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    const spec = { observe: { for: '0ms', acceptance: true } };
    const run = await resumeTwoHoursLater(model, first, spec, asMigration(waiting));
    await approve(run, 'cutover/2');
    await approve(run, 'accept');
    const state = await run.result();
    expectAccepted(model, state);
    expect(cutsOf(state).map(([cut]) => cut)).toEqual([
      'at-export',
      'before-cutover-1',
      'cutover-1',
      'cut-back-1',
      'before-cutover-2',
      'cutover-2',
    ]);
  });

  it('skips the new comparison if the source is still fenced and clients are waiting', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'SYSTEM_REFUSED');
    model.fail('unfence', 'SYSTEM_REFUSED');
    const spec = { cutover: { approval: false, window: { from: clock(-60), to: clock(60) } } };
    const first = await harness.migrate(model, spec);
    const state = asMigration(await blocked(first));
    expect(state.leftUndone.map((l) => l.what)).toEqual(['fence/forward']);
    const { migration } = state.spec;
    const cutover = { ...migration.cutover, window: { from: clock(120), to: clock(180) } };
    const aged = { ...state, spec: { ...state.spec, migration: { ...migration, cutover } } };
    const run = await resumeTwoHoursLater(model, first, spec, asMigration(aged));
    const end = await run.result();
    expectAccepted(model, end);
    expect(model.effects.filter((e) => e === 'cut before-cutover-1')).toHaveLength(1);
  });
});

const clock = (inMinutes: number): string =>
  new Date(Date.now() + inMinutes * 60_000).toISOString().slice(11, 16);

it.concurrent.each([
  [[], ['wiki']],
  [['other-databases'], undefined],
])('with the acknowledged risks %j, migrates the additional databases %j', async (accept, expected) => {
  const model = new MigrationModel();
  model.databases.push('wiki');
  const run = await harness.migrate(model, { accept });
  expectAccepted(model, await run.result());
  expect(model.preparedDatabases).toEqual(expected);
});

it.concurrent('blocks if a worker of an earlier release has prepared the clusters', async () => {
  const model = new MigrationModel();
  model.clusters.source.activityWithoutResult = 'prepareMigration';
  const run = await harness.migrate(model);
  expect(currentFailure(await blocked(run))).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'prepare' });
  await run.update('rollback');
  expectDiscarded(model, await run.result());
});
