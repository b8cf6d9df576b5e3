import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type RunState } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const [low, high] = ['3.5.1', '3.6.0'];
const members = (): Model => new Model(low, ['a', 'b', 'c'], { spares: ['d', 'e', 'f'] });
const upgrade = {
  to: high,
  strategy: 'by-membership',
  replacements: { a: 'd', b: 'e', c: 'f' },
};
const noApproval = { switch: { approval: false } };
const noProbe = { probe: { enabled: false } };

const effects = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));
const joins = (id: string, version = high): string[] => [
  `install ${id} ${version}`,
  `learner ${id}`,
  `start ${id} ${version}`,
  `vote ${id}`,
];
const everything = [
  'backup before-start',
  ...joins('e'),
  'remove b',
  ...joins('f'),
  'remove c',
  ...joins('d'),
  'transfer a e',
  'backup before-level-3.6',
  'remove a',
];
const voters = (model: Model): string[] =>
  [...model.member.list].flatMap(([id, m]) => (m.role === 'voter' ? [id] : [])).sort();
const untilApproval = (run: TestRun, step: string): Promise<RunState> =>
  run.until(`waits for ${step}`, (s) => awaitedApproval(s)?.step === step);
const blocked = (run: TestRun): Promise<RunState> => run.until('blocked', (s) => s.status.kind === 'blocked');

describe.concurrent('R-ROLL-11: an upgrade by member replacement', () => {
  it('replaces one member at a time, and removes the old leader last, after the switch approval', async () => {
    const model = members();
    const run = await harness.start(model, upgrade);
    const waits = await untilApproval(run, 'switch/default');
    expect(effects(model)).toEqual(everything.slice(0, -2));
    expect(model.level.active).toBe('3.5');
    expect(waits.switches).toMatchObject([{ from: '3.5', to: '3.6', how: 'by-last-node' }]);
    await run.update('approve', { planHash: waits.plan?.hash });
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).toEqual(everything);
    expect(voters(model)).toEqual(['d', 'e', 'f']);
    expect(model.level.active).toBe('3.6');
    expect(state.switches).toMatchObject([{ nodesAtLevel: ['e', 'f', 'd'] }]);
    expect(state.switchovers).toMatchObject([{ from: 'a', to: 'e', result: 'done' }]);
    expect(state).toMatchObject({ borrowed: [], compensations: [], leftUndone: [], writes: { lost: 0 } });
  });

  it('R-ROUTE-1: routes clients to new members and drains members before removal', async () => {
    const model = members();
    model.routing = { kind: 'model' };
    for (const id of ['d', 'e', 'f']) model.node(id).routed = false;
    let down = true;
    model.onEffect = (effect) => {
      if (effect === 'restore d' && down) throw new RollgateError('ROUTER_REFUSED', 'it is full', 'Wait.');
    };
    const run = await harness.start(model, { ...upgrade, ...noApproval, ...noProbe, onFailure: 'wait' });
    await blocked(run);
    expect(model.node('d').routed).toBe(false);
    down = false;
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.nodes.filter((n) => n.routed).map((n) => n.id)).toEqual(['d', 'e', 'f']);
    const routed = effects(model).filter((e) => /^(drain|restore|remove|transfer)/.test(e));
    expect(routed).toEqual([
      'restore e',
      'drain b',
      'remove b',
      'restore f',
      'drain c',
      'remove c',
      'restore d',
      'transfer a e',
      'drain a',
      'remove a',
    ]);
    expect(state).toMatchObject({ borrowed: [], compensations: [], leftUndone: [] });
  });

  it('executes exactly the planned steps, in order', async () => {
    const model = members();
    const state = await (await harness.start(model, { ...upgrade, ...noApproval, ...noProbe })).result();
    expect(state.steps.map((s) => s.id)).toEqual(state.plan?.steps.map((s) => s.id));
    expect(state.plan?.pointOfNoReturn).toBe('switch/default');
  });

  it('has nothing to do in a second run', async () => {
    const model = members();
    await (await harness.start(model, { ...upgrade, ...noApproval, ...noProbe })).result();
    const before = [...model.effects];
    const again = await (await harness.start(model, { ...upgrade, ...noApproval, ...noProbe })).result();
    expect(again.plan?.kind).toBe('done');
    expect(model.effects).toEqual(before);
  });

  it('R-SAGA-1: does not repeat an operation whose reply is lost', async () => {
    const model = members();
    const lost = new Set(everything);
    model.afterEffect = (effect) => {
      if (lost.delete(effect)) throw new Error('the answer is lost');
    };
    const state = await (await harness.start(model, { ...upgrade, ...noApproval, ...noProbe })).result();
    expect([...lost]).toEqual([]);
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).toEqual(everything);
  });

  it('R-ROLL-8: detects an unplanned election and removes the new leader last', async () => {
    const model = members();
    model.onEffect = (e) => {
      if (e !== 'learner e') return;
      model.epoch++;
      model.node('a').role = 'replica';
      model.node('c').role = 'primary';
      for (const n of model.present) n.upstream = n.id === 'c' ? undefined : 'c';
    };
    const state = await (await harness.start(model, { ...upgrade, ...noApproval, ...noProbe })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model).filter((e) => /^(remove|transfer)/.test(e))).toEqual([
      'remove a',
      'remove b',
      'transfer c d',
      'remove c',
    ]);
    expect(voters(model)).toEqual(['d', 'e', 'f']);
  });

  it('removes the learner on abort', async () => {
    const model = members();
    model.member.learnerLag = 500;
    const run = await harness.start(model, {
      ...upgrade,
      ...noApproval,
      ...noProbe,
      timeouts: { gate: '10m', start: '10m', rejoin: '10m' },
    });
    await run.until('held', (s) =>
      s.gates.some((g) => g.name === 'learner-caught-up' && g.verdict === 'hold'),
    );
    await run.update('abort');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect([...model.member.list.keys()]).toEqual(['a', 'b', 'c']);
    expect(state).toMatchObject({ leftUndone: [], compensations: [] });
  });
});

describe.concurrent('R-SAGA-5: rolling back a member replacement', () => {
  const back = (id: string): string[] => [`learner ${id}`, `start ${id} ${low}`, `vote ${id}`];

  it('restores the old members and removes the new ones before the switch', async () => {
    const model = members();
    const run = await harness.start(model, { ...upgrade, ...noProbe });
    await untilApproval(run, 'switch/default');
    await run.update('rollback', { by: 'ann', reason: 'not today' });
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('rolled-back');
    const forth = everything.slice(0, -2);
    expect(effects(model).slice(forth.length)).toEqual([
      // Node e is the leader, so it is removed last. Node a is still a member.
      'remove d',
      ...back('c'),
      'remove f',
      ...back('b'),
      'transfer e a',
      'remove e',
    ]);
    expect(voters(model)).toEqual(['a', 'b', 'c']);
    expect(model.level.active).toBe('3.5');
    expect(state.leftUndone).toEqual([]);
  });

  it('removes a new learner and leaves nothing to undo', async () => {
    const model = members();
    model.member.learnerLag = 500;
    const run = await harness.start(model, {
      ...upgrade,
      ...noApproval,
      ...noProbe,
      timeouts: { gate: '10m', start: '10m', rejoin: '10m' },
    });
    await run.until('held', (s) =>
      s.gates.some((g) => g.name === 'learner-caught-up' && g.verdict === 'hold'),
    );
    await run.update('rollback');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(effects(model)).toEqual([
      'backup before-start',
      `install e ${high}`,
      'learner e',
      `start e ${high}`,
      'remove e',
    ]);
    expect(state).toMatchObject({ leftUndone: [], compensations: [] });
  });

  it('R-SWITCH-3: fails after the switch and leaves the members unchanged', async () => {
    const model = members();
    const run = await harness.start(model, {
      ...upgrade,
      ...noApproval,
      ...noProbe,
      approvals: { before: ['finish'] },
    });
    await untilApproval(run, 'finish');
    await run.update('rollback', { by: 'ann' });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({
      code: 'STUCK',
      remedy: expect.stringContaining('strategy in-place') as string,
    });
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
    expect(effects(model)).toEqual(everything);
    expect(voters(model)).toEqual(['d', 'e', 'f']);
  });

  it('R-PLAN-2: rejects a downgrade by member replacement', async () => {
    const model = new Model(high, ['a', 'b', 'c'], { spares: ['d', 'e', 'f'] });
    const state = await (await harness.start(model, { ...upgrade, to: low })).result();
    expect(state.plan?.refusals.map((r) => r.code)).toEqual(['DOWNGRADE_IN_PLACE_ONLY']);
    expect(model.effects).toEqual([]);
  });
});
