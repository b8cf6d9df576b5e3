import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  awaitedApproval,
  currentFailure,
  known,
  outcomeOf,
  RollgateError,
  type RunState,
  unknown,
} from '../../../core/index.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const blocked = (state: RunState) => state.status.kind === 'blocked';
const finished = async (model: Model, fields = {}) => (await harness.maintain(model, fields)).result();
const stepsOf = (state: RunState) => state.steps.map((s) => s.id).slice(1, -1);
const refusals = (state: RunState) => state.plan?.refusals.map((r) => r.code);

/** Returns a model in which a setting is pending on the given nodes until they start. */
function withPending(nodes: string[], first: string[] = []) {
  const model = new Model();
  const isPending = (id: string) => nodes.includes(id) && !model.effects.includes(`start ${id} 1.0`);
  const pending = () =>
    Object.fromEntries(model.nodes.map(({ id }) => [id, known(isPending(id) ? ['size'] : [])]));
  model.restarts = {
    inspect: () => Promise.resolve({ pending: pending(), first, obstacles: [], notes: [] }),
  };
  return model;
}

function expectEnded(model: Model, state: RunState, outcome = 'completed') {
  expect(state).toMatchObject({ borrowed: [], leftUndone: [], status: { outcome } });
  expect(model.nodes.filter((n) => !n.running || !n.routed)).toEqual([]);
}

describe.concurrent('a rolling restart', () => {
  it.each([{}, { levels: true }, { attaches: 'primary' as const }])(
    'follows its plan and switches back: %o',
    async (options) => {
      const model = new Model('1.0', undefined, options);
      const state = await finished(model, { switchBack: true });
      expectEnded(model, state);
      expect(stepsOf(state)).toEqual([
        'restart/b',
        'restart/c',
        'switchover/default',
        'restart/a',
        'return/default',
      ]);
      expect(state.steps.map((s) => s.id)).toEqual(state.plan?.steps.map((s) => s.id));
      expect(model.primary?.id).toBe('a');
      expect(summarize(state).nodes.filter((n) => n.restartedAt)).toHaveLength(3);
    },
  );

  it('finishes one shard before the next', async () => {
    const model = new Model('1.0', ['a', 'b', 'c', 'd'], { groups: ['x', 'x', 'y', 'y'], transfers: true });
    expect(stepsOf(await finished(model))).toEqual([
      'restart/b',
      'switchover/x',
      'restart/a',
      'restart/d',
      'switchover/y',
      'restart/c',
    ]);
  });

  it('restarts only pending nodes, although a blocker reports them, and then has nothing to do', async () => {
    const model = withPending(['c']);
    model.obstacles = [{ code: 'DIFFERS', message: 'm', remedy: 'r', resolvedByRestart: true }];
    const document = { ifPending: true, switchBack: true, approvals: { before: ['switchover'] } };
    expect(stepsOf(await finished(model, document))).toEqual(['restart/c']);
    expect((await finished(model, document)).plan?.kind).toBe('done');
  });

  it('ignores the blockers of a switchover if it restarts only replicas', async () => {
    const model = new Model();
    model.obstacles = [{ code: 'PG_LOGICAL_SLOTS', message: 'm', remedy: 'r', switchoverOnly: true }];
    expect(refusals(await finished(model))).toEqual(['PG_LOGICAL_SLOTS']);
    expectEnded(model, await finished(model, { nodes: ['b', 'c'] }));
  });

  it('restarts a replica again if it had to be restarted first', async () => {
    const state = await finished(withPending(['c'], ['c']), { nodes: ['b', 'c'] });
    expect(stepsOf(state)).toEqual(['restart-first/c', 'restart/b', 'restart/c']);
  });

  it.each([
    ['PENDING_UNSUPPORTED', new Model(), { ifPending: true }],
    ['TASK_UNKNOWN', new Model(), { task: 'constructor' }],
    ['RESTART_PENDING', withPending(['a', 'b']), { nodes: ['a'] }],
    ['RESTART_PENDING', withPending(['a', 'b'], ['a']), { nodes: ['b'] }],
  ])('fails the check %s and changes nothing', async (code, model, fields) => {
    expect(refusals(await finished(model, fields))).toEqual([code]);
    expect(model.effects).toEqual([]);
  });

  it('does not treat unknown settings as applied', async () => {
    const model = new Model();
    const result = { pending: { b: unknown('denied') }, first: [], obstacles: [], notes: [] };
    model.restarts = { inspect: () => Promise.resolve(result) };
    expect(refusals(await finished(model, { ifPending: true }))).toEqual(['NODE_STATE_UNKNOWN']);
  });

  it('does not start a version that was installed outside rollgate', async () => {
    const model = new Model();
    model.node('c').installed = '1.1';
    expect((await finished(model)).plan?.refusals).toMatchObject([{ node: 'c' }]);
  });

  it('does not complete while a setting is still pending', async () => {
    const model = new Model();
    const result = { pending: { b: known(['size']) }, first: [], obstacles: [], notes: [] };
    model.restarts = { inspect: () => Promise.resolve(result) };
    const run = await harness.maintain(model, { ifPending: true, timeouts: { rejoin: '2s' } });
    expect(currentFailure(await run.until('it blocks', blocked))?.code).toBe('RESTART_PENDING');
    result.pending.b = known([]);
    await run.update('retry');
    expectEnded(model, await run.result());
  });

  it('blocks if the settings need an unplanned restart of the primary', async () => {
    const first: string[] = [];
    const model = withPending([], first);
    const run = await harness.maintain(model, { approvals: { before: ['switchover'] } });
    const { plan } = await run.until('it asks', (s) => awaitedApproval(s) !== undefined);
    first.push('a');
    await run.update('approve', { planHash: plan?.hash, step: 'switchover/default' });
    expect(currentFailure(await run.until('it blocks', blocked))?.code).toBe('PLAN_CHANGED');
    await run.update('abort');
    expectEnded(model, await run.result(), 'aborted');
    expect(model.primary?.id).toBe('a');
  });

  it.each([
    ['retry', 'completed'],
    ['rollback', 'rolled-back'],
    ['abort', 'aborted'],
  ] as const)('stops at a node that does not start, until %s', async (decision, outcome) => {
    const model = new Model();
    model.onEffect = (effect) => {
      if (effect.startsWith('start b'))
        throw new RollgateError('HOST_START_FAILED', 'bad setting', 'Fix it.');
    };
    const run = await harness.maintain(model);
    const { nodes } = await run.until('it blocks', blocked);
    expect(nodes.find(({ id }) => id === 'b')?.lag).toBeUndefined();
    expect(model.effects).not.toContain('drain c');
    model.onEffect = () => undefined;
    await run.update(decision);
    const state = await run.result();
    expectEnded(model, state, outcome);
    expect(model.effects.includes('stop c')).toBe(outcomeOf(state) === 'completed');
  });
});
