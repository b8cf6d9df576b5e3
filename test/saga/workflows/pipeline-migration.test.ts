import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import { approve, withApprovals } from './migration-run.js';
import { documentOf } from '../../../core/index.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const versionsOf = ({ clusters }: MigrationModel) => ({
  source: clusters.source.nodes.map((n) => n.version),
  destination: clusters.destination.nodes.map((n) => n.version),
});
const back = { pipeline: { onFailure: 'rollback' }, migration: { onFailure: 'rollback' } };

/** Returns a model whose schema comparison fails. */
function withSchemaDifference(): MigrationModel {
  const model = new MigrationModel();
  model.definitions = ['table orders: column note is missing on the destination'];
  return model;
}

const inStage = (run: TestRun, stage: number) =>
  run.until(`stage ${stage + 1} runs`, (s) => s.pipeline?.stage === stage && s.plan !== undefined);

describe.concurrent('R-MIG-7: a pipeline of upgrades and migrations', () => {
  it('upgrades the source, migrates and upgrades the target, verifying each stage separately', async () => {
    const model = new MigrationModel();
    const run = await harness.pipe(model, ['17.11', 'B', '18.5']);
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(versionsOf(model)).toEqual({ source: ['17.11', '17.11'], destination: ['18.5', '18.5'] });
    expect(state.pipeline).toMatchObject({ outcome: 'completed', pointOfNoReturn: 'm' });
    expect(state.pipeline?.stages.map((s) => [s.name, s.kind, s.outcome])).toEqual([
      ['to-17.11', 'RollingUpgrade', 'completed'],
      ['m', 'StorageMigration', 'completed'],
      ['to-18.5', 'RollingUpgrade', 'completed'],
    ]);
    const all = [...(state.chapters ?? []), state];
    expect(all.map((s) => [s.kind, outcomeOf(s), s.writes?.lost])).toEqual([
      ['RollingUpgrade', 'completed', 0],
      ['StorageMigration', 'completed', 0],
      ['RollingUpgrade', 'completed', 0],
    ]);
    expect(new Set(all.map((s) => s.run.id)).size).toBe(3);
    expect(all[1]).toMatchObject({ migration: { phase: 'accepted', authority: 'destination' } });
    expect(model.copies.source.open).toBe(false);
  });

  it('undoes the earlier upgrade if the migration fails with onFailure: rollback', async () => {
    const model = withSchemaDifference();
    const state = await (await harness.pipe(model, ['17.11', 'B'], back)).result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.untouched).toBe(true);
    expect(versionsOf(model)).toEqual({ source: ['17.10', '17.10'], destination: ['18.4', '18.4'] });
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['rolled-back', 'rolled-back']);
    expect(state.pipeline?.outcome).toBe('rolled-back');
    const chapters = (state.chapters ?? []).map((c) => [documentOf(c.spec).name, outcomeOf(c)]);
    expect(chapters).toEqual([
      ['to-17.11', 'completed'],
      ['m', 'rolled-back'],
    ]);
    expect(state.chapters?.[1]?.cause?.code).toBe('COPIES_DIFFER');
  });

  it('rolls back only the migration with onFailure: stay', async () => {
    const model = withSchemaDifference();
    const state = await (await harness.pipe(model, ['17.11', 'B'], { migration: back.migration })).result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.untouched).toBe(true);
    expect(versionsOf(model).source).toEqual(['17.11', '17.11']);
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['completed', 'rolled-back']);
  });

  it("undoes the earlier stages if the migration's plan is refused", async () => {
    const model = new MigrationModel();
    const run = await harness.pipe(model, ['17.11', 'B'], {
      ...back,
      upgrade: { approvals: { before: ['finish'] } },
    });
    await run.until('the upgrade waits', (s) => awaitedApproval(s)?.step === 'finish');
    model.obstacles = [{ code: 'LARGE_OBJECTS', message: 'there is 1', remedy: 'Remove it.' }];
    await approve(run, 'finish');
    const state = await run.result();
    expect(state.chapters?.[1]).toMatchObject({
      status: { kind: 'ended', outcome: 'failed', failure: { code: 'PLAN_REFUSED' } },
    });
    expect(versionsOf(model).source).toEqual(['17.10', '17.10']);
    expect(model.untouched).toBe(true);
  });

  it('does not roll back past a finalized migration', async () => {
    const model = new MigrationModel();
    model.clusters.destination.dyingVersions.add('18.5');
    const run = await harness.pipe(model, ['17.11', 'B', '18.5'], {
      ...back,
      upgrade: { onFailure: 'rollback' },
    });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versionsOf(model)).toEqual({ source: ['17.11', '17.11'], destination: ['18.4', '18.4'] });
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['completed', 'completed', 'rolled-back']);
    expect(state.pipeline).toMatchObject({
      direction: 'forward',
      pointOfNoReturn: 'm',
      outcome: 'rolled-back',
    });
  });

  it('R-MIG-2: fails back on the first rollback, then discards and downgrades on the second', async () => {
    const model = new MigrationModel();
    const run = await harness.pipe(model, ['17.11', 'B'], {
      ...back,
      migration: { ...withApprovals, ...back.migration },
    });
    await approve(run, 'cutover');
    await run.until('the acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
    await run.update('rollback', { by: 'ann' });
    await run.until('cut back, and asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    expect(model.copies.source.open).toBe(true);
    await run.update('rollback', { by: 'ann' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.copies.lost('source')).toEqual([]);
    expect(model.untouched).toBe(true);
    expect(versionsOf(model).source).toEqual(['17.10', '17.10']);
  });

  it("R-SAGA-3: applies a pause from a stage's last step before the next stage", async () => {
    const model = new MigrationModel();
    const run = await harness.pipe(model, ['17.11', 'B'], { upgrade: { approvals: { before: ['finish'] } } });
    const waiting = await run.until('the upgrade waits', (s) => awaitedApproval(s)?.step === 'finish');
    await run.update('pause', { by: 'ann' });
    await run.update('approve', { step: 'finish', planHash: waiting.plan?.hash, by: 'ann' });
    await run.until('it holds', (s) => s.status.kind === 'paused');
    await inStage(run, 1);
    expect(model.effects).not.toContain('prepare');
    await run.update('resume', { by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SAGA-3: undoes a stage if a rollback arrives in its last step', async () => {
    const model = new MigrationModel();
    let asking: Promise<unknown> | undefined;
    const run = await harness.pipe(model, ['17.11', 'B'], {
      upgrade: { approvals: { before: ['finish'] } },
    });
    const waiting = await run.until('the upgrade waits', (s) => awaitedApproval(s)?.step === 'finish');
    // Both signals enter the history before the workflow continues.
    await Promise.all([
      run.handle.signal('approve', { step: 'finish', planHash: waiting.plan?.hash, by: 'ann' }),
      (asking = run.handle.signal('rollback', { by: 'ann' })),
    ]);
    await asking;
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versionsOf(model).source).toEqual(['17.10', '17.10']);
    expect(model.effects).not.toContain('prepare');
  });
});
