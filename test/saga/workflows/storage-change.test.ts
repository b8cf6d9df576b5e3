import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  currentFailure,
  outcomeOf,
  type RunState,
  type StorageComparison,
  awaitedApproval,
} from '../../../core/index.js';
import { storageChange } from '../../../core/kinds/storage-change/kind.js';
import type { StorageRunState } from '../../../core/kinds/storage-change/types.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { storageAt } from '../../fakes/model-disks.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const did = (model: Model, what: RegExp): string[] => model.effects.filter((e) => what.test(e));
const blocked = (state: RunState): boolean => state.status.kind === 'blocked';
const storages = (model: Model): string[] =>
  model.nodes.map((n) => Object.values(storageAt(model, n.id)).join('+'));
const changed = async (model: Model, fields = {}) => (await harness.changeStorage(model, fields)).result();

async function untilAcceptance(model: Model): Promise<TestRun> {
  const run = await harness.changeStorage(model, { acceptance: true });
  await run.until('it asks', (s) => awaitedApproval(s)?.step === 'accept');
  return run;
}

/** Returns a model whose old storage is removed on `b`, partially removed on `c` and intact on `a`. */
async function abortedWhileRemoving(): Promise<Model> {
  const model = new Model();
  model.disks.sticking.add('c');
  const run = await harness.changeStorage(model);
  await run.until('the removal fails', blocked);
  await run.update('abort');
  await run.result();
  expect(storages(model)).toEqual(['new+fed', 'new', 'new+half-removed']);
  model.disks.sticking.clear();
  return model;
}

function expectAsBefore(model: Model, state: RunState): void {
  expect(state).toMatchObject({ borrowed: [], leftUndone: [], status: { outcome: 'rolled-back' } });
  expect(storages(model)).toEqual(['old', 'old', 'old']);
  expect(model.nodes.filter((n) => !n.running || !n.routed)).toEqual([]);
  expect(model.primary?.id).toBe('a');
}

describe.concurrent('R-MIG-6: a rolling storage change', () => {
  it.each([
    ['WRITES_LOST', { lost: 1 }],
    ['WRITES_UNVERIFIED', { isJournalLost: true }],
  ])('keeps both storages after %s, even if failures roll back', async (code, fault) => {
    const model = Object.assign(new Model(), fault);
    const run = await harness.changeStorage(model, { onFailure: 'rollback' });
    expect(currentFailure(await run.until('it is blocked', blocked))?.code).toBe(code);
    await run.update('abort');
    await run.result();
    expect(storages(model)).toEqual(['new+fed', 'new+fed', 'new+fed']);
  });

  it('R-PROOF-3: converts the primary last, and removes old storage after restarts and approval', async () => {
    const model = new Model();
    const run = await untilAcceptance(model);
    expect(model.effects.slice(2, 14)).toEqual([
      'drain b',
      'export b',
      'make b',
      'compare b',
      'feed b',
      'compare b',
      'stop b',
      'use b new',
      'start b 1.0',
      'feed b',
      'restore b',
      'drain c',
    ]);
    expect(did(model, /^(use|fence|stop) /).slice(4)).toEqual([
      'fence a',
      'stop a',
      'use a new',
      'stop a',
      'stop c',
      'fence b',
    ]);
    expect(storages(model)).toEqual(['new+fed', 'new+fed', 'new+fed']);
    expect(renderText(summarize(await run.status()))).toMatch(/Compared\s+b .*entry 9: 5 keys/);
    await run.update('approve', { planHash: (await run.status()).plan?.hash });
    expect(await run.result()).toMatchObject({
      borrowed: [],
      status: { outcome: 'completed' },
      plan: { pointOfNoReturn: 'accept' },
    });
    expect(storages(model)).toEqual(['new', 'new', 'new']);
    expect((await changed(model)).plan?.kind).toBe('done');
  });

  it('converts only the selected nodes, online if the system supports it', async () => {
    const model = new Model();
    model.disks.stopsNode = false;
    const state = await changed(model, { nodes: ['c'] });
    expect(did(model, /^(use|stop|drop) \w\b/)).toEqual(['use c new', 'stop b', 'stop c', 'drop c old']);
    expect(state.steps.map((s) => s.id)).toEqual(state.plan?.steps.map((s) => s.id));
  });

  it.each<[string, 1 | 2, Partial<StorageComparison>, string]>([
    ['a difference at the export', 1, { verdict: 'hold' }, 'COPIES_DIFFER'],
    ['a difference in the second comparison', 2, { verdict: 'hold' }, 'COPIES_DIFFER'],
    ['a comparison without a result', 2, { verdict: 'unknown' }, 'GATE_HELD'],
    ['a comparison at the wrong position', 1, { position: { offset: 8, text: '8' } }, 'GATE_HELD'],
    ['a second comparison at the first position', 2, { position: { offset: 7, text: '7' } }, 'GATE_HELD'],
  ])('keeps the old storage after %s', async (_what, at, said, code) => {
    const model = new Model();
    model.disks.compared = (node, nth) => (node === 'c' && nth === at ? said : {});
    const run = await harness.changeStorage(model);
    expect(currentFailure(await run.until('it is found', blocked))).toMatchObject({ code, node: 'c' });
    expect(storages(model)).toEqual(['old', 'new+fed', 'old']);
    expect(model.node('c')).toMatchObject({ running: true, routed: true });
    await run.update('skip');
    expect(currentFailure(await run.result())?.message).toMatch(/skipped c$/);
    expect(storages(model)).toEqual(['new', 'new', 'old']);
  });

  it("rolls back if a node's wire protocol changes", async () => {
    const model = new Model();
    model.disks.wire = (node, on) => (node === 'c' ? on : '');
    const state = await changed(model, { onFailure: 'rollback' });
    expect(state.cause).toMatchObject({ code: 'WIRE_CHANGED', node: 'c' });
    expectAsBefore(model, state);
  });

  it('allows rollback but not skip if a node fails to start on its new storage', async () => {
    const model = new Model();
    model.disks.unusable.add('a');
    const run = await harness.changeStorage(model);
    await run.until('a stays down', blocked);
    await expect(run.update('skip')).rejects.toThrow();
    await run.update('rollback');
    expectAsBefore(model, await run.result());
  });

  it('first rolls back a node whose new storage failed before finalization', async () => {
    const model = new Model();
    const run = await untilAcceptance(model);
    model.disks.unusable.add('c');
    model.node('c').running = false;
    await run.update('rollback');
    expectAsBefore(model, await run.result());
    expect(did(model, /^use . old/)).toEqual(['use c old', 'use b old', 'use a old']);
  });

  it('reports the remaining storage on abort, and lets the next run roll back', async () => {
    const model = new Model();
    const run = await untilAcceptance(model);
    await run.update('abort');
    expect((await run.result()).borrowed.map((b) => b.node)).toEqual(['b', 'c', 'a']);
    const next = await untilAcceptance(model);
    await next.update('rollback');
    expectAsBefore(model, await next.result());
    expect(did(model, /^export/)).toHaveLength(3);
  });

  it('finishes an aborted removal in the next run, after approval', async () => {
    const model = await abortedWhileRemoving();
    const run = await harness.changeStorage(model, { acceptance: true });
    const asked = await run.until('it asks', (s) => blocked(s) || awaitedApproval(s) !== undefined);
    expect(currentFailure(asked)).toBeUndefined();
    expect(storages(model)).toEqual(['new+fed', 'new', 'new+half-removed']);
    expect(asked.plan?.steps.find((s) => s.id === 'change/c')?.effects.join()).toMatch(/cannot .*rollback/);
    expect(renderText(summarize(asked))).toMatch(/ c\b.*(half removed|partially)/);
    await run.update('approve', { planHash: asked.plan?.hash });
    expect(await run.result()).toMatchObject({ borrowed: [], status: { outcome: 'completed' } });
    expect(storages(model)).toEqual(['new', 'new', 'new']);
  });

  it('does not roll a node back to partially removed storage', async () => {
    const model = await abortedWhileRemoving();
    const run = await untilAcceptance(model);
    expect(storageChange.undo((await run.status()) as StorageRunState)).toMatch(
      /^not possible for c,.*; .* a back/,
    );
    await run.update('rollback');
    const state = await run.result();
    expect(storages(model)).toEqual(['old', 'new', 'new+half-removed']);
    expect(state.borrowed).toMatchObject([{ node: 'c', value: 'half removed' }]);
    expect(model.nodes.filter((n) => !n.running || !n.routed)).toEqual([]);
  });

  it('undoes an interrupted cutover and repeats the whole conversion', async () => {
    const model = new Model();
    Object.assign(storageAt(model, 'c'), { serves: 'neither', other: 'fed' });
    Object.assign(model.node('c'), { running: false, ours: true, routed: false });
    expect(outcomeOf(await changed(model))).toBe('completed');
    expect(did(model, /^(use|drop|export) c/)).toEqual([
      'use c old',
      'drop c new',
      'export c',
      'use c new',
      'drop c old',
    ]);
  });

  it('rejects a rollback after the old storage is removed', async () => {
    const run = await harness.changeStorage(new Model(), { approvals: { before: ['finish'] } });
    const { plan } = await run.until('it is accepted', (s) => awaitedApproval(s)?.step === 'finish');
    await expect(run.update('rollback')).rejects.toThrow();
    await run.update('approve', { planHash: plan?.hash });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-PLAN-2: rejects an unknown storage engine instead of reporting nothing to do', async () => {
    const model = new Model();
    for (const { id } of model.nodes) storageAt(model, id).serves = 'new';
    model.disks.obstacles = [
      { code: 'NO_ENGINE', message: 'there is no such engine', remedy: 'Name another.' },
    ];
    expect((await changed(model)).plan).toMatchObject({ kind: 'refused', refusals: [{ code: 'NO_ENGINE' }] });
  });

  it('R-PLAN-2: rejects a system that does not support storage changes', async () => {
    const model = new Model();
    model.disks.areFixed = true;
    expect((await changed(model)).plan?.refusals).toMatchObject([{ code: 'STORAGE_UNSUPPORTED' }]);
    expect(model.effects).toEqual([]);
  });
});

it('lists kept files once', async () => {
  const model = new Model();
  model.disks.kept = [{ what: 'Review /kept', command: 'ls /kept' }];
  expect((await changed(model)).followUps).toEqual(model.disks.kept);
});

it('does not convert another node after a new risk has appeared', async () => {
  const model = new Model();
  model.afterEffect = (effect) => {
    if (effect === 'make b')
      model.disks.obstacles = [{ code: 'LATE', message: '', remedy: '', acceptAs: 'late' }];
  };
  expect((await changed(model, { onFailure: 'rollback' })).cause).toMatchObject({
    code: 'REHEARSAL_FAILED',
    node: 'c',
  });
});
