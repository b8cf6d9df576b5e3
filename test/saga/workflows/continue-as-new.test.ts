import type { RunState } from '../../../core/index.js';
import { drainedNode, currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createShortHistoryHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createShortHistoryHarness();
});
afterAll(() => harness.close());

it('R-SAGA-1: a run with a long history continues as new and completes', async () => {
  const model = new Model();
  const run = await harness.start(model, { approvals: { before: ['switchover', 'finish'] } });
  const first = await run.until('waits before the switchover', (s) => awaitedApproval(s) !== undefined);
  // Queries and signals go to the latest execution.
  await run.handle.signal('approve', { by: 'ann', planHash: first.plan?.hash });
  const last = await run.until('waits before the end', (s) => awaitedApproval(s)?.step === 'finish');
  expect(last.run.id).toBe(first.run.id);
  expect(last.decisions.map((d) => d.action)).toEqual(['approve']);
  await run.handle.signal('approve', { by: 'ann' });
  const state = await run.result();
  expect(await run.continued()).toBe(true);
  expect(outcomeOf(state)).toBe('completed');
  expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1']);
  for (const effect of ['fence a', 'promote b', 'stop b', 'stop c', 'install a 1.1'])
    expect(model.effects.filter((e) => e === effect)).toEqual([effect]);
  expect(state.borrowed).toEqual([]);
  expect(state.steps.map((s) => s.id)).toEqual([
    'prepare',
    'replace/b',
    'replace/c',
    'switchover/default',
    'replace/a',
    'finish',
  ]);
});

it('R-SAGA-3: a rollback undoes the changes of an earlier execution', async () => {
  const model = new Model();
  const run = await harness.start(model, { approvals: { before: ['finish'] } });
  await run.until('waits before the end', (s) => awaitedApproval(s)?.step === 'finish');
  await run.handle.signal('rollback', { by: 'ann' });
  const state = await run.result();
  expect(outcomeOf(state)).toBe('rolled-back');
  expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
  expect(model.primary?.id).toBe('a');
  expect(state.borrowed).toEqual([]);
});

it('R-SAGA-1: a drained node stays with its caller across executions and failed rejoins', async () => {
  const model = new Model();
  const run = await harness.drain(model, 'b');
  const since = (s: RunState) => s.nodes.find((n) => n.id === 'b')?.withCaller;
  const first = await run.until('drained', (s) => drainedNode(s) === 'b');
  model.node('b').lag = 9;
  for (let tries = 1; !(await run.continued()); tries++) {
    await run.handle.signal('rejoin', { withinMs: 20 });
    await run.until(
      `try ${tries}`,
      (s) => drainedNode(s) === 'b' && s.steps.filter((step) => step.result === 'failed').length === tries,
    );
  }
  expect(since(await run.status())).toBe(since(first));
  expect(model.node('b').routed).toBe(false);
  model.node('b').lag = 0;
  await run.handle.signal('rejoin');
  expect(outcomeOf(await run.result())).toBe('completed');
  expect(model.effects.filter((e) => e.endsWith(' b'))).toEqual(['drain b', 'restore b']);
});

it("R-MIG-2: a migration continues as new, and its failback undoes an earlier execution's changes", async () => {
  const model = new MigrationModel();
  const run = await harness.migrate(model, {
    cutover: { approval: true },
    observe: { for: '0ms', acceptance: true },
    approvals: { before: ['dual-write'] },
  });
  const first = await run.until('waits in mid-migration', (s) => awaitedApproval(s)?.step === 'dual-write');
  for (const step of ['dual-write', 'cutover']) {
    await run.until(`${step} waits`, (s) => awaitedApproval(s)?.step === step);
    await run.handle.signal('approve', { by: 'ann' });
  }
  await run.until('acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
  expect(await run.continued()).toBe(true);
  await run.handle.signal('rollback', { by: 'ann' });
  await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
  expect(model.copies.lost('source')).toEqual([]);
  await run.handle.signal('approve', { by: 'ann' });
  await run.until('acceptance waits again', (s) => awaitedApproval(s)?.step === 'accept');
  await run.handle.signal('approve', { by: 'ann' });
  const state = await run.result();
  expect(currentFailure(state)).toBeUndefined();
  expect([state.run.id, outcomeOf(state)]).toEqual([first.run.id, 'completed']);
  expect([state.borrowed, state.leftUndone, model.copies.violations]).toEqual([[], [], []]);
  expect(model.copies.lost('destination')).toEqual([]);
  expect([...model.copies.residue('source'), ...model.copies.residue('destination')]).toEqual([]);
  for (const effect of ['export', 'copy orders 0', 'cut at-export', 'fence destination', 'accept'])
    expect(model.effects.filter((e) => e === effect)).toEqual([effect]);
});

it('R-MIG-7: a pipeline rollback undoes the stages of earlier executions', async () => {
  const model = new MigrationModel();
  model.definitions = ['table orders: column note is missing on the destination'];
  const run = await harness.pipe(model, ['17.11', 'B'], {
    pipeline: { onFailure: 'rollback' },
    migration: { onFailure: 'rollback' },
  });
  const state = await run.result();
  expect(await run.continued()).toBe(true);
  expect(outcomeOf(state)).toBe('rolled-back');
  expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['rolled-back', 'rolled-back']);
  expect((state.chapters ?? []).map((c) => [c.kind, outcomeOf(c)])).toEqual([
    ['RollingUpgrade', 'completed'],
    ['StorageMigration', 'rolled-back'],
  ]);
  expect(model.untouched).toBe(true);
  expect(model.clusters.source.nodes.map((n) => n.version)).toEqual(['17.10', '17.10']);
  for (const effect of ['export', 'copy orders 0', 'source install a2 17.11', 'source install a2 17.10'])
    expect(model.effects.filter((e) => e === effect)).toEqual([effect]);
});
