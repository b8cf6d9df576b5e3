import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { Model, type ModelNode } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import { closed, expectCleanRun, proceed, waiting } from './window-run.js';
import { awaitedApproval, currentFailure } from '../../../core/run/status.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const finished = async (model: Model, fields = {}) => (await harness.switchOver(model, fields)).result();
const primaries = (model: Model) => model.nodes.filter((n) => n.role === 'primary').map((n) => n.id);
const awaiting = (run: TestRun) =>
  run.until('an approval is needed', (s) => awaitedApproval(s) !== undefined);
const transferring = () => new Model('1.0', undefined, { transfers: true });
const sharded = () =>
  new Model('1.0', ['a', 'b', 'c', 'd'], { groups: ['x', 'x', 'y', 'y'], transfers: true });

function withNode(id: string, fields: Partial<ModelNode>, model = new Model()): Model {
  Object.assign(model.node(id), fields);
  return model;
}
const mixed = () => withNode('c', { version: '1.1', installed: '1.1' });

/** Approves the awaited step after the cluster has elected `leader` on its own. */
async function approveAfterElection(run: TestRun, model: Model, leader: string) {
  const { plan } = await awaiting(run);
  model.nextEpoch('default');
  for (const n of model.nodes)
    [n.role, n.upstream] = n.id === leader ? ['primary', undefined] : ['replica', leader];
  await run.update('approve', { planHash: plan?.hash });
}

describe.concurrent('a switchover', () => {
  it.each([{}, { levels: true }, { attaches: 'primary' as const }, { handsOver: true }])(
    'promotes the named node, and then has nothing to do: %o',
    async (options) => {
      const model = new Model('1.0', undefined, options);
      const state = await finished(model, { to: 'c' });
      expectCleanRun(state);
      expect(state.steps.map((s) => s.id)).toEqual(state.plan?.steps.map((s) => s.id));
      expect(primaries(model)).toEqual(['c']);
      expect(renderText(summarize(state))).toContain('switchover to c');
      for (const fields of [{ to: 'c' }, { from: 'a' }])
        expect((await finished(model, fields)).plan?.kind).toBe('done');
    },
  );

  it('changes only the selected shard', async () => {
    const model = sharded();
    expectCleanRun(await finished(model, { from: 'c' }));
    expect(primaries(model)).toEqual(['a', 'd']);
  });

  it('promotes a replica on a newer release that can be downgraded', async () => {
    expectCleanRun(await finished(mixed(), { to: 'c' }));
  });

  it.each<[string, Model, object]>([
    ['SPEC_INVALID', sharded(), {}],
    ['SPEC_INVALID', sharded(), { from: 'a', to: 'd' }],
    ['SINGLE_NODE', new Model('1.0', ['a']), {}],
    ['NO_SUCCESSOR', withNode('b', { aside: { reason: 'is delayed' } }), { to: 'b' }],
    ['NOT_IN_SYNC', withNode('b', { inSync: false }), { to: 'b' }],
    ['VERSIONS_MIXED', Object.assign(mixed(), { reversible: 'never' }), {}],
  ])('is refused with %s, and changes nothing', async (code, model, fields) => {
    expect((await finished(model, fields)).plan?.refusals.map((r) => r.code)).toContain(code);
    expect(model.effects).toEqual([]);
  });

  it('waits for its maintenance window', async () => {
    const model = new Model();
    const run = await harness.switchOver(model, closed);
    await waiting(run, 'switchover/default');
    expect(primaries(model)).toEqual(['a']);
    await proceed(run);
    expectCleanRun(await run.result());
  });

  it.each([new Model(), mixed()])('switches back in a rollback (%#)', async (model) => {
    const run = await harness.switchOver(model, { to: 'c', approvals: { before: ['finish'] } });
    await awaiting(run);
    await run.update('rollback');
    expect(await run.result()).toMatchObject({
      status: { outcome: 'rolled-back' },
      switchovers: [{ from: 'a' }, { to: 'a' }],
    });
  });

  it.each([
    [{}, []],
    [{ to: 'b' }, []],
    [{ from: 'a', to: 'c' }, []],
    [{ to: 'c' }, [{ from: 'b', to: 'c' }]],
  ])('does only what remains of %o after a failover', async (fields, switchovers) => {
    const model = transferring();
    const run = await harness.switchOver(model, { ...fields, approvals: { before: ['switchover'] } });
    await approveAfterElection(run, model, 'b');
    expect(await run.result()).toMatchObject({ status: { outcome: 'completed' }, switchovers });
  });

  it('does not complete if the primary role moves again', async () => {
    const model = transferring();
    const run = await harness.switchOver(model, { to: 'b', approvals: { before: ['finish'] } });
    await approveAfterElection(run, model, 'c');
    const state = await run.until('the run is blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(state)?.code).toBe('SWITCHOVER_UNDONE');
    await run.update('abort');
    expect((await run.result()).switchovers).toHaveLength(1);
  });

  it('stops a pipeline before any change if the switch back would be refused', async () => {
    const model = new Model();
    model.obstacles = [
      { code: 'PG_ASYNCHRONOUS', message: '', remedy: '', acceptAs: 'asynchronous-replication' },
    ];
    const upgrade = { accept: ['asynchronous-replication'] };
    const state = await (await harness.pipe(model, ['1.1', 'promote a'], { upgrade })).result();
    expect([currentFailure(state)?.code, model.effects]).toEqual(['PLAN_REFUSED', []]);
  });

  it('returns the primary role after an upgrade in a pipeline', async () => {
    const model = new Model();
    const state = await (await harness.pipe(model, ['1.1', 'promote a'])).result();
    expect([state.pipeline?.outcome, state.switchovers.length, primaries(model)]).toEqual([
      'completed',
      1,
      ['a'],
    ]);
  });
});
