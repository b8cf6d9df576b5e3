import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const versions = (model: Model): string[] => model.nodes.map((n) => n.version);
const installs = (model: Model): string[] => model.effects.filter((e) => e.startsWith('install '));

describe.concurrent('R-SWITCH-5: a pipeline runs its stages in order as one run', () => {
  it('creates a separate plan and report for each stage', async () => {
    const model = new Model();
    const state = await (await harness.pipe(model, ['1.1', '1.2'])).result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(versions(model)).toEqual(['1.2', '1.2', '1.2']);
    expect(installs(model)).toHaveLength(6);
    expect(state.pipeline?.stages.map((s) => [s.name, s.outcome])).toEqual([
      ['to-1.1', 'completed'],
      ['to-1.2', 'completed'],
    ]);
    expect(new Set(model.reports.map((r) => r.run.id)).size).toBe(2);
  });

  it('skips a stage if every node is already on its target version', async () => {
    const model = new Model('1.1');
    const state = await (await harness.pipe(model, ['1.1', '1.2'])).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(installs(model)).toHaveLength(3);
  });

  it('keeps the earlier stages with onFailure: stay', async () => {
    const model = new Model();
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, ['1.1', '1.2'], { upgrade: { onFailure: 'rollback' } });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual(['1.1', '1.1', '1.1']);
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['completed', 'rolled-back']);
  });

  it('undoes the earlier stages in reverse order with onFailure: rollback', async () => {
    const model = new Model();
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, ['1.1', '1.2'], {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure: 'rollback' },
    });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual(['1.0', '1.0', '1.0']);
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual(['rolled-back', 'rolled-back']);
    expect(state.borrowed).toEqual([]);
    expect([model.scratch, model.probing]).toEqual([false, false]);
  });

  it('applies controls to the current stage, and ends the pipeline on abort', async () => {
    const model = new Model();
    const run = await harness.pipe(model, ['1.1', '1.2'], { upgrade: { approvals: { before: ['start'] } } });
    const first = await run.until('the first stage waits', (s) => awaitedApproval(s)?.step === 'prepare');
    await run.update('approve', { step: 'prepare', planHash: first.plan?.hash, by: 'ann' });
    await run.until(
      'the second stage waits',
      (s) => s.pipeline?.stage === 1 && awaitedApproval(s) !== undefined,
    );
    await run.update('abort', { by: 'ann' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(versions(model)).toEqual(['1.1', '1.1', '1.1']);
  });

  it('R-PLAN-1: changes nothing if the plan differs from the expected plan', async () => {
    const model = new Model();
    const state = await (await harness.pipe(model, ['1.1', '1.2'], { expectPlan: 'somethingelse' })).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.code).toBe('PLAN_CHANGED');
    expect(model.effects).toEqual([]);
  });
});
