import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type RunState } from '../../../core/index.js';
import { describeUndo } from '../../../core/run/undo.js';
import { failedWith, outcomeOf, waitsFor } from '../../../core/run/status.js';
import { loseWorker } from '../../fakes/temporal/execution.js';
import { Model } from '../../fakes/model.js';
import { blockedBy } from '../../support/status.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Every node runs the release that knows both behaviours. */
const commanded = ({ lowers = true, version = '1.1' } = {}): Model =>
  new Model(version, undefined, { commanded: { lowers } });

/** Effects without our own objects. */
const effects = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));
const levels = (model: Model): (string | undefined)[] => model.nodes.map((n) => n.level);

const unasked = { approval: false };
const soon = { timeouts: { gate: '400ms' } };

const asked = (run: TestRun, step = 'switch'): Promise<RunState> =>
  run.until(`waits for ${step}`, (s) => waitsFor(s)?.step === step);
const blocked = (run: TestRun): Promise<RunState> => run.until('blocked', (s) => s.status.kind === 'blocked');

async function approve(run: TestRun, step = 'switch'): Promise<void> {
  const { plan } = await asked(run, step);
  await run.update('approve', { step, planHash: plan?.hash, by: 'ann' });
}

describe.concurrent('R-SWITCH: a version switch is one command', () => {
  it('R-SWITCH-1, R-SWITCH-2: predicates, approval, one entry, and every node on the feature level', async () => {
    const model = commanded();
    const run = await harness.switch(model);
    const waits = await asked(run);
    expect(effects(model)).toEqual([]);
    expect(waits.switches).toMatchObject([
      {
        group: 'default',
        from: '1',
        to: '2',
        how: 'by-command',
        predicates: [
          { name: 'cluster-healthy' },
          { name: 'one-primary' },
          { name: 'no-obstacles' },
          { name: 'feature-level-understood', observed: /level 2 .*a, b, c/ },
          { name: 'feature-level-active', observed: /default .*a, b, c.*level 1/ },
        ],
      },
    ]);
    expect(describeUndo(waits)).toContain('nothing to undo');
    await approve(run);
    const state = await run.result();
    expect(failedWith(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).toEqual(['raise 2']);
    expect(levels(model)).toEqual(['2', '2', '2']);
    expect(state.switches).toMatchObject([{ nodesAtLevel: ['a', 'b', 'c'], position: { text: '17' } }]);
    expect(state.steps.map((s) => s.id)).toEqual(['prepare', 'switch', 'finish']);
    expect([state.borrowed, state.compensations]).toEqual([[], []]);
    expect([model.scratch, model.probing]).toEqual([false, false]);
  });

  it('R-SWITCH-1: a node that does not say what it understands holds the run before anybody is asked', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'scratch') model.commanded.mute.add('c');
    };
    const run = await harness.switch(model, soon);
    const held = await blocked(run);
    expect(failedWith(held)).toMatchObject({ code: 'GATE_HELD', step: 'switch' });
    expect(failedWith(held)?.message).toMatch(/feature-level-understood could not .* c .*mute/);
    model.commanded.mute.clear();
    await run.update('retry');
    await approve(run);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SWITCH-1: what was true before the approval is looked at once more directly before the command', async () => {
    const model = commanded();
    const run = await harness.switch(model, soon);
    await asked(run);
    model.node('c').version = '1.0';
    await approve(run);
    expect(failedWith(await blocked(run))?.message).toMatch(/: c .*level 2 \(supported: 1\)/);
    expect(effects(model)).toEqual([]);
    model.node('c').version = '1.1';
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.decisions.map((d) => d.action)).toEqual(['approve', 'retry']);
  });

  it('R-SWITCH-1: during the burn-in every node must hold', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'scratch') model.node('c').inSync = false;
    };
    const run = await harness.switch(model, { ...unasked, ...soon, burnIn: '300ms' });
    expect(failedWith(await blocked(run))?.message).toMatch(/soak-held .*c is not in sync/);
    expect(effects(model)).toEqual([]);
    model.node('c').inSync = true;
    const since = Date.now();
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(Date.parse(state.switches[0]?.clearedAt ?? '') - since).toBeGreaterThanOrEqual(300);
    expect(state.gates.filter((g) => g.name === 'soak-held').map((g) => g.verdict)).toEqual([
      'pass',
      'pass',
      'pass',
    ]);
  });

  it('R-SAGA-3: a rejection changes nothing, and with onFailure rollback the run ends there', async () => {
    const model = commanded();
    const run = await harness.switch(model, { onFailure: 'rollback' });
    await asked(run);
    await run.update('reject', { by: 'ann', reason: 'not today' });
    const state = await run.result();
    expect([outcomeOf(state), state.cause?.code]).toEqual(['rolled-back', 'APPROVAL_REJECTED']);
    expect([effects(model), levels(model)]).toEqual([[], ['1', '1', '1']]);
  });

  it('R-PLAN-3: nothing is done where every node is on the feature level', async () => {
    const model = commanded();
    model.commanded.active = '2';
    const state = await (await harness.switch(model)).result();
    expect([outcomeOf(state), state.plan?.kind, model.effects]).toEqual(['completed', 'done', []]);
  });

  it('a feature level below the active one is reached by the way down', async () => {
    const model = commanded();
    model.commanded.active = '2';
    const state = await (await harness.switch(model, { ...unasked, to: '1' })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect([effects(model), levels(model)]).toEqual([['lower 1'], ['1', '1', '1']]);
  });

  it('R-SWITCH-2: a node that stays on the former feature level is an error, and nothing else is switched for it', async () => {
    const model = commanded();
    model.commanded.stuck.add('c');
    const run = await harness.switch(model, { ...unasked, ...soon });
    expect(failedWith(await blocked(run))).toMatchObject({
      code: 'GATE_HELD',
      step: 'switch',
      message: /: c .*level 1/,
    });
    expect(effects(model)).toEqual(['raise 2']);
    await run.update('retry');
    const again = await run.until('held at the end', (s) => blockedBy(s)?.step === 'finish');
    expect(again.switches[0]?.at).toBeUndefined();
    model.commanded.stuck.clear();
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.switches).toMatchObject([{ nodesAtLevel: ['a', 'b', 'c'] }]);
    expect(effects(model)).toEqual(['raise 2']);
  });

  it('R-SWITCH-2: nodes whose feature level changed at different entries are an error', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'raise 2') model.commanded.astray.add('b');
    };
    const run = await harness.switch(model, { ...unasked, ...soon });
    expect(failedWith(await blocked(run))?.message).toMatch(/feature-level-position .*: b .* 18,.* 17/);
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
  });
});

describe.concurrent('R-SAGA-1: what came of the command is seen, whatever was answered', () => {
  const lost = (): never => {
    throw new RollgateError('SYSTEM_UNREACHABLE', 'the connection was cut', 'Look again.');
  };
  const refused = (): never => {
    throw new RollgateError('SYSTEM_REFUSED', 'the server says no', 'See its log.');
  };
  const once = (effect: string, then: () => void): ((e: string) => void) => {
    let happened = false;
    return (e) => {
      if (e !== effect || happened) return;
      happened = true;
      then();
    };
  };

  it.each([
    ['it was not sent', 'onEffect', lost],
    ['its reply was lost', 'afterEffect', lost],
    ['it was refused, and committed all the same', 'afterEffect', refused],
    ['its worker is gone before it', 'onEffect', loseWorker],
    ['its worker is gone after it', 'afterEffect', loseWorker],
  ] as const)('%s', async (_, when, then) => {
    const model = commanded();
    model[when] = once('raise 2', then);
    const state = await (await harness.switch(model, unasked)).result();
    expect(failedWith(state)).toBeUndefined();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
    expect([state.leftUndone, state.compensations]).toEqual([[], []]);
  });

  it('refused, it has changed nothing, and nothing is taken back', async () => {
    const model = commanded();
    model.onEffect = once('raise 2', refused);
    const run = await harness.switch(model);
    await approve(run);
    const held = await blocked(run);
    expect(failedWith(held)).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'switch' });
    expect(describeUndo(held)).toContain('nothing to undo');
    expect(effects(model)).toEqual([]);
    await run.update('retry');
    const state = await run.result();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
  });

  it('R-SWITCH-3: how to undo it is on record before it is sent', async () => {
    const model = commanded();
    const seen: unknown[] = [];
    model.onEffect = async (e) => {
      if (e === 'raise 2') seen.push((await run.status()).compensations.at(-1));
    };
    const run = await harness.switch(model, unasked);
    await run.result();
    expect(seen).toEqual([{ id: 'feature-level', kind: 'restore-level', level: '1' }]);
  });
});

describe.concurrent('R-SWITCH-3: the way back from a commanded switch', () => {
  const last = { approvals: { before: ['finish'] } };

  it('is the same command to the former feature level', async () => {
    const model = commanded();
    const run = await harness.switch(model, { ...unasked, ...last });
    expect(describeUndo(await asked(run, 'finish'))).toMatch(/^Rollback: changes .*2 to 1/);
    await run.update('rollback', { by: 'ann', reason: 'the application has errors' });
    const state = await run.result();
    expect(failedWith(state)).toBeUndefined();
    expect([outcomeOf(state), effects(model)]).toEqual(['rolled-back', ['raise 2', 'lower 1']]);
    expect(state.switches.map((s) => [s.from, s.to, s.nodesAtLevel.length, s.position?.text])).toEqual([
      ['1', '2', 3, '17'],
      ['2', '1', 3, '27'],
    ]);
  });

  it('does not wait for a node that has not followed', async () => {
    const model = commanded();
    model.commanded.stuck.add('c');
    const state = await (
      await harness.switch(model, { ...unasked, ...soon, onFailure: 'rollback' })
    ).result();
    expect([state.cause?.code, effects(model)]).toEqual(['GATE_HELD', ['raise 2', 'lower 1']]);
    // The node that follows nothing has not said that it is there again.
    expect(outcomeOf(state)).toBe('failed');
    expect(state.leftUndone).toMatchObject([{ what: /could not confirm.*level 1/ }]);
  });

  it('where there is none the switch is the point of no return, and a failure waits for somebody', async () => {
    const model = commanded({ lowers: false });
    model.commanded.stuck.add('c');
    const run = await harness.switch(model, { ...unasked, ...soon, onFailure: 'rollback' });
    const held = await blocked(run);
    expect(held.plan?.pointOfNoReturn).toBe('switch');
    expect(describeUndo(held)).toMatch(/not possible.*2 to 1/);
    await expect(run.update('rollback', { by: 'ann' })).rejects.toThrow();
    model.commanded.stuck.clear();
    await run.update('retry');
    const state = await run.result();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
  });

  it('before the command there is always one', async () => {
    const model = commanded({ lowers: false });
    const run = await harness.switch(model);
    await asked(run);
    await run.update('rollback', { by: 'ann' });
    expect([outcomeOf(await run.result()), effects(model)]).toEqual(['rolled-back', []]);
  });
});

describe.concurrent('R-TRUTH-1: others switch the feature level while the run goes on', () => {
  it('to the same one: nothing is done for it, and a rollback leaves it', async () => {
    const model = commanded();
    const run = await harness.switch(model, { approvals: { before: ['finish'] } });
    await asked(run);
    model.commanded.active = '2';
    await approve(run);
    expect(describeUndo(await asked(run, 'finish'))).toContain('nothing to undo');
    await run.update('rollback', { by: 'ann' });
    expect([outcomeOf(await run.result()), effects(model), levels(model)]).toEqual([
      'rolled-back',
      [],
      ['2', '2', '2'],
    ]);
  });

  it('to another one: the run says so, and does not overrule them', async () => {
    const model = commanded();
    const run = await harness.switch(model);
    await asked(run);
    model.commanded.active = '3';
    await approve(run);
    expect(failedWith(await blocked(run))).toMatchObject({ code: 'STUCK', message: /feature level 3/ });
    model.commanded.active = '1';
    await run.update('retry');
    expect([outcomeOf(await run.result()), effects(model)]).toEqual(['completed', ['raise 2']]);
  });
});

describe.concurrent('R-SWITCH-5: expand, switch, contract', () => {
  const stages = ['1.1', 'level 2', '1.2'];

  it('one pipeline brings the cluster to the release that knows the new behaviour alone', async () => {
    const model = commanded({ version: '1.0' });
    const state = await (await harness.pipe(model, stages, { versionSwitch: unasked })).result();
    expect(failedWith(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.nodes.map((n) => [n.version, n.level])).toEqual([
      ['1.2', '2'],
      ['1.2', '2'],
      ['1.2', '2'],
    ]);
    expect(state.pipeline?.stages.map((s) => [s.kind, s.to, s.outcome])).toEqual([
      ['RollingUpgrade', '1.1', 'completed'],
      ['VersionSwitch', '2', 'completed'],
      ['RollingUpgrade', '1.2', 'completed'],
    ]);
  });

  it('onFailure rollback: all of it is taken back, newest first', async () => {
    const model = commanded({ version: '1.0' });
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, stages, {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure: 'rollback' },
      versionSwitch: unasked,
    });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.nodes.map((n) => [n.version, n.level])).toEqual([
      ['1.0', '1'],
      ['1.0', '1'],
      ['1.0', '1'],
    ]);
    expect(effects(model).filter((e) => /raise|lower/.test(e))).toEqual(['raise 2', 'lower 1']);
    expect(state.pipeline?.stages.map((s) => s.outcome)).toEqual([
      'rolled-back',
      'rolled-back',
      'rolled-back',
    ]);
  });

  it('without a way down it goes back to the switch, and no further', async () => {
    const model = commanded({ version: '1.0', lowers: false });
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, stages, {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure: 'rollback' },
      versionSwitch: unasked,
    });
    const state = await run.result();
    expect(state.pipeline).toMatchObject({ pointOfNoReturn: 'level-2' });
    expect(model.nodes.map((n) => [n.version, n.level])).toEqual([
      ['1.1', '2'],
      ['1.1', '2'],
      ['1.1', '2'],
    ]);
  });
});

describe.concurrent('R-PLAN-2: no release is installed that does not understand the feature level', () => {
  it('the plan is refused', async () => {
    const model = commanded();
    const state = await (await harness.start(model, { to: '1.2' })).result();
    expect(state.plan?.refusals.map((r) => r.code)).toEqual(['LEVEL_NOT_UNDERSTOOD']);
    expect(model.effects).toEqual([]);
  });

  it('others switch it in the middle: the next node is not touched', async () => {
    const model = commanded();
    model.commanded.active = '2';
    model.afterEffect = (e) => {
      if (e === 'restore b') model.commanded.active = '1';
    };
    const run = await harness.start(model, { to: '1.2', ...soon });
    const held = await blocked(run);
    expect(failedWith(held)).toMatchObject({
      step: 'replace/c',
      message: /version-understands-level .*level 1,.*1\.2 .*supported: 2/,
    });
    expect(effects(model)).not.toContain('drain c');
    model.commanded.active = '2';
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('nor does a rollback install one', async () => {
    const model = commanded({ version: '1.0' });
    const run = await harness.start(model, { to: '1.1', approvals: { before: ['finish'] }, ...soon });
    await asked(run, 'finish');
    model.commanded.active = '2';
    await run.update('rollback', { by: 'ann' });
    const held = await blocked(run);
    expect(failedWith(held)?.message).toMatch(/version-understands-level .*level 2,.*1\.0 .*supported: 1/);
    expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1']);
    model.commanded.active = '1';
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
  });
});
