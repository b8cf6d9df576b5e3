import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  awaitedApproval,
  chaptersOf,
  currentFailure,
  RollgateError,
  type RunState,
} from '../../../core/index.js';
import { PipelineSummary } from '../../../activities/report/pipeline-schema.js';
import { type StageState, summarizePipeline } from '../../../activities/report/summarize-pipeline.js';
import { storageAt, withoutData } from '../../fakes/model-disks.js';
import { Model } from '../../fakes/model.js';
import { createHarness, createShortHistoryHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const back = { onFailure: 'rollback' };
const automatic = { pipeline: back, upgrade: back, growth: back, storageChange: back };
const withSpares = (...ids: string[]): Model => withoutData(new Model('1.0', ['a', 'b', 'c', 'd']), ids);
const piped = async (model: Model, stages: string[]) =>
  (await harness.pipe(model, stages, automatic)).result();
const outcomes = ({ pipeline }: RunState) => pipeline?.stages.map((s) => s.outcome);
const running = (model: Model): string[] =>
  model.nodes
    .filter((n) => n.running)
    .map((n) => `${n.id} ${n.version} ${Object.values(storageAt(model, n.id)).join('+')}`);
const all = (ids: string, state: string): string[] => ids.split(' ').map((id) => `${id} ${state}`);

describe.concurrent('R-SWITCH-5: cluster growth, storage changes and maintenance as pipeline stages', () => {
  it.each([
    [
      ['add b c d', '1.1', 'storage'],
      ['b', 'c', 'd'],
    ],
    [['1.1', 'add d', 'storage'], ['d']],
    [
      ['add b c', '1.1', 'add d', 'storage'],
      ['b', 'c', 'd'],
    ],
    [['add d', 'storage', '1.1'], ['d']],
  ])('completes %j, and has nothing to do when it is started again', async (stages, spares) => {
    const model = withSpares(...spares);
    expect(currentFailure(await piped(model, stages))).toBeUndefined();
    expect(running(model)).toEqual(all('a b c d', '1.1 new'));
    const again = chaptersOf(await piped(model, stages));
    expect(again.map((s) => [s.plan?.kind, s.nodes.length])).toEqual(stages.map(() => ['done', 4]));
  });

  it('rolls back a storage change, a completed growth and a completed upgrade with one request', async () => {
    const model = withSpares('d');
    const storageChange = { approvals: { before: ['change/d'] } };
    const run = await harness.pipe(model, ['1.1', 'add d', 'storage'], { pipeline: back, storageChange });
    await run.until('some nodes have changed', (s) => awaitedApproval(s) !== undefined);
    await run.update('rollback');
    const state = await run.result();
    expect(outcomes(state)).toEqual(['rolled-back', 'rolled-back', 'rolled-back']);
    expect(running(model)).toEqual(all('a b c', '1.0 old'));
    expect(PipelineSummary.parse(summarizePipeline(state as StageState)).chapters).toHaveLength(5);
  });

  it('returns to the original nodes across continue-as-new', async () => {
    const short = await createShortHistoryHarness();
    const model = withSpares('b', 'c', 'd');
    model.disks.unusable.add('d');
    const run = await short.pipe(model, ['add b c', '1.1', 'add d', 'storage'], automatic);
    const state = await run.result().finally(() => short.close());
    expect(outcomes(state)).toEqual(Array(4).fill('rolled-back'));
    expect(running(model)).toEqual(['a 1.0 old']);
  });

  it('rolls back nothing before a finalized storage change', async () => {
    const model = new Model();
    model.dyingVersions.add('1.2');
    const state = await piped(model, ['1.1', 'storage', '1.2']);
    expect(outcomes(state)).toEqual(['completed', 'completed', 'rolled-back']);
    expect(running(model)).toEqual(all('a b c', '1.1 new'));
  });

  it('upgrades a node that an earlier stage rebuilds', async () => {
    const model = new Model();
    model.node('c').running = false;
    expect(outcomes(await piped(model, ['rebuild c', '1.1']))).toEqual(['completed', 'completed']);
  });

  it('rolls back the stages before a completed rebuild', async () => {
    const model = new Model();
    model.dyingVersions.add('1.2');
    const state = await piped(model, ['1.1', 'rebuild c', '1.2']);
    expect(outcomes(state)).toEqual(['rolled-back', 'completed', 'rolled-back']);
    expect(running(model)).toEqual(all('a b c', '1.0 old'));
  });

  it('rolls back the stages on both sides of a completed restart', async () => {
    const model = withSpares('d');
    model.disks.unusable.add('d');
    const state = await piped(model, ['add d', 'restart', '1.1', 'storage']);
    expect(outcomes(state)).toEqual(['rolled-back', 'completed', 'rolled-back', 'rolled-back']);
    expect(running(model)).toEqual(all('a b c', '1.0 old'));
  });

  it('restarts only the nodes that exist, and keeps that stage in a rollback', async () => {
    const model = withoutData(new Model(), ['c']);
    model.disks.compared = () => ({ verdict: 'hold' });
    const state = await piped(model, ['restart', 'add c', 'storage']);
    expect(outcomes(state)).toEqual(['completed', 'rolled-back', 'rolled-back']);
    expect(running(model)).toEqual(all('a b', '1.0 old'));
    expect(state.nodes.find((n) => n.id === 'c')?.roleAfter).toBe('none');
  });

  it('ignores a blocker that a restart resolves only in the stages after the restart', async () => {
    const model = new Model();
    model.obstacles = [{ code: 'DIFFERS', message: 'm', remedy: 'r', resolvedByRestart: true }];
    model.afterEffect = (effect) => {
      if (effect === 'start c 1.0') model.obstacles = [];
    };
    expect(currentFailure(await piped(model, ['1.1', 'restart']))?.code).toBe('PLAN_REFUSED');
    expect(outcomes(await piped(model, ['restart', '1.1']))).toEqual(['completed', 'completed']);
  });

  it('stops if a failed rebuild leaves its node without data', async () => {
    const model = new Model();
    model.onEffect = (effect) => {
      if (effect === 'fill c') throw new RollgateError('SYSTEM_REFUSED', 'the disk is full', 'Free space.');
    };
    expect(outcomes(await piped(model, ['1.1', 'rebuild c']))).toEqual(['completed', 'rolled-back']);
  });

  it('changes nothing if a later stage is refused, or if the plan is not the expected one', async () => {
    const model = new Model();
    const changed = await harness.pipe(model, ['1.1', 'storage'], { expectPlan: 'another' });
    expect(currentFailure(await changed.result())?.code).toBe('PLAN_CHANGED');
    model.disks.obstacles = [{ code: 'STORAGE_UNSUPPORTED', message: 'no such engine', remedy: 'Fix it.' }];
    expect(currentFailure(await piped(model, ['1.1', 'storage']))?.code).toBe('PLAN_REFUSED');
    expect(model.effects).toEqual([]);
  });
});
