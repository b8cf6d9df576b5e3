import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  awaitedApproval,
  currentFailure,
  drainedNode,
  outcomeOf,
  type Phase,
  phaseOf,
} from '../../../core/run/status.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import type { WorkflowHandle } from '@temporalio/client';
import type { LocalHandle } from '../../fakes/temporal/client.js';
import { createShortHistoryHarness, type Harness, type TestRun } from './harness.js';
import { approve, expectAccepted, observing } from './migration-run.js';
import { failingOnce, simulateStalls } from './simulated-stalls.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createShortHistoryHarness();
});
afterAll(() => harness.close());

const executionOf = async ({ handle }: TestRun): Promise<unknown> =>
  'executions' in handle
    ? (handle as LocalHandle).executions()
    : (await (handle as WorkflowHandle).describe()).runId;

/** Fills the history of a waiting run, and verifies that the run continues as new without any visible change. */
async function outlastHistory(run: TestRun, model: Model, phase: Phase): Promise<void> {
  const { status, steps, resumeHint } = await run.until(phase, (s) => phaseOf(s) === phase);
  const effects = [...model.effects];
  await simulateStalls(model, 20);
  const execution = await executionOf(run);
  await simulateStalls(model, 20);
  expect(await executionOf(run)).not.toBe(execution);
  expect(await run.status()).toMatchObject({ status, steps, resumeHint });
  expect(model.effects).toEqual(effects);
}

const beforeSwitchover = { approvals: { before: ['switchover'] } };

describe.concurrent('R-SAGA-1: a waiting run continues as new', () => {
  it.each([
    ['retry', 'completed'],
    ['rollback', 'rolled-back'],
    ['abort', 'aborted'],
  ])('while it is blocked, and then accepts %s', async (action, outcome) => {
    const model = failingOnce();
    const run = await harness.start(model);
    await outlastHistory(run, model, 'blocked');
    await run.update(action);
    expect(await run.result()).toMatchObject({ status: { outcome }, borrowed: [] });
  });

  it('and remembers which node to skip', async () => {
    const model = failingOnce();
    const run = await harness.start(model);
    await outlastHistory(run, model, 'blocked');
    await run.update('skip');
    expect((await run.until('skipped', (s) => s.skipped.length > 0)).skipped).toEqual(['b']);
    await run.update('abort');
    await run.result();
  });

  it.each([
    ['approve', 'completed'],
    ['reject', 'rolled-back'],
    ['abort', 'aborted'],
  ])('while it needs an approval, and then accepts %s', async (action, outcome) => {
    const model = new Model();
    const run = await harness.start(model, { ...beforeSwitchover, onFailure: 'rollback' });
    await outlastHistory(run, model, 'waiting-for-approval');
    await run.handle.signal(action);
    const state = await run.result();
    expect(outcomeOf(state)).toBe(outcome);
    expect(state.steps.filter((s) => s.result === undefined)).toEqual([]);
  });

  it('and lets the approval request expire on time', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['switchover'], expireAfter: '3s' } });
    await run.until('approval', (s) => awaitedApproval(s) !== undefined);
    // Each round continues as new, so a timer that restarted would never fire.
    for (let round = 0; round < 10 && awaitedApproval(await run.status()); round++)
      await simulateStalls(model, 20);
    expect(currentFailure(await run.status())?.code).toBe('APPROVAL_EXPIRED');
    await run.update('abort');
    await run.result();
  });

  it.each([undefined, 'a train'])('while it is paused (owner: %s)', async (owner) => {
    const model = failingOnce();
    const run = await harness.start(model);
    await run.until('blocked', (s) => phaseOf(s) === 'blocked');
    await run.update('pause', { owner });
    await run.update('retry');
    await outlastHistory(run, model, 'paused');
    await run.update('resume', { owner });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it.each([
    ['rejoin', 'completed', 'done'],
    ['abort', 'aborted', 'interrupted'],
  ])('while a node is drained, and then accepts %s', async (action, outcome, result) => {
    const model = new Model();
    const run = await harness.drain(model, 'b', { probe: { enabled: true } });
    await outlastHistory(run, model, 'waiting-for-caller');
    await run.update(action);
    const state = await run.result();
    expect(outcomeOf(state)).toBe(outcome);
    expect(state.steps.filter((s) => s.id === 'rejoin/b')).toMatchObject([{ result }]);
  });

  it('while the caller upgrades a node', async () => {
    const model = new Model();
    const run = await harness.start(model, { install: 'by-caller' });
    await outlastHistory(run, model, 'waiting-for-caller');
    Object.assign(model.node('b'), { version: '1.1', installed: '1.1' });
    await run.update('rejoin');
    await run.until('the next node is drained', (s) => drainedNode(s) === 'c');
    await run.update('abort');
    await run.result();
  });

  it('in a stage of a pipeline', async () => {
    const model = failingOnce();
    const run = await harness.pipe(model, ['1.1']);
    await outlastHistory(run, model, 'blocked');
    await run.update('retry');
    expect((await run.result()).pipeline?.outcome).toBe('completed');
  });

  it('before a major upgrade is finalized', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model);
    await outlastHistory(run, model.clusters.source, 'waiting-for-approval');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });

  it('during the observation period of a major upgrade', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { observe: { for: '1h', acceptance: false } });
    await run.until('observing', (s) => 'migration' in s && s.migration.observedSince !== undefined);
    await outlastHistory(run, model.clusters.source, 'migrating');
    await run.update('rollback');
    await run.until('rolled back', (s) => awaitedApproval(s)?.step === 'cutover/2');
    await run.update('abort');
    await run.result();
  });
});

it('keeps accepted requests when ignored ones overflow the list', async () => {
  const run = await harness.start(failingOnce());
  await run.until('blocked', (s) => phaseOf(s) === 'blocked');
  for (const action of ['pause', 'resume', ...new Array<string>(520).fill('approve'), 'abort'])
    await run.handle.signal(action);
  const { decisions } = await run.result();
  expect(decisions).toHaveLength(500);
  expect(decisions.filter((d) => d.accepted).map((d) => d.action)).toEqual(['pause', 'resume', 'abort']);
});
