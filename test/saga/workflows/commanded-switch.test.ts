import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type RunState } from '../../../core/index.js';
import { describeUndo } from '../../../core/run/undo.js';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { loseWorker } from '../../fakes/temporal/execution.js';
import { Model } from '../../fakes/model.js';
import { blockedBy } from '../../support/status.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Returns a model whose nodes, by default, support both feature levels. */
const commanded = ({ lowers = true, version = '1.1' } = {}): Model =>
  new Model(version, undefined, { commanded: { lowers } });

/** Returns the recorded operations, except those on test data and the probe. */
const effects = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));
const levels = (model: Model): (string | undefined)[] => model.nodes.map((n) => n.level);

const noApproval = { approval: false };
const shortTimeout = { timeouts: { gate: '400ms' } };

const untilApproval = (run: TestRun, step = 'switch'): Promise<RunState> =>
  run.until(`waits for ${step}`, (s) => awaitedApproval(s)?.step === step);
const blocked = (run: TestRun): Promise<RunState> => run.until('blocked', (s) => s.status.kind === 'blocked');

async function approve(run: TestRun, step = 'switch'): Promise<void> {
  const { plan } = await untilApproval(run, step);
  await run.update('approve', { step, planHash: plan?.hash, by: 'ann' });
}

describe.concurrent('R-SWITCH: a version switch by command', () => {
  it('R-SWITCH-1, R-SWITCH-2: checks predicates, awaits approval and switches all nodes at one entry', async () => {
    const model = commanded();
    const run = await harness.switch(model);
    const waits = await untilApproval(run);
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
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).toEqual(['raise 2']);
    expect(levels(model)).toEqual(['2', '2', '2']);
    expect(state.switches).toMatchObject([{ nodesAtLevel: ['a', 'b', 'c'], position: { text: '17' } }]);
    expect(state.steps.map((s) => s.id)).toEqual(['prepare', 'switch', 'finish']);
    expect([state.borrowed, state.compensations]).toEqual([[], []]);
    expect([model.scratch, model.probing]).toEqual([false, false]);
  });

  it('R-SWITCH-1: blocks before the approval if a node does not report its supported levels', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'scratch') model.commanded.mute.add('c');
    };
    const run = await harness.switch(model, shortTimeout);
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'GATE_HELD', step: 'switch' });
    expect(currentFailure(held)?.message).toMatch(/feature-level-understood could not .* c .*mute/);
    model.commanded.mute.clear();
    await run.update('retry');
    await approve(run);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SWITCH-1: checks the predicates again immediately before the command', async () => {
    const model = commanded();
    const run = await harness.switch(model, shortTimeout);
    await untilApproval(run);
    model.node('c').version = '1.0';
    await approve(run);
    expect(currentFailure(await blocked(run))?.message).toMatch(/: c .*level 2 \(supported: 1\)/);
    expect(effects(model)).toEqual([]);
    model.node('c').version = '1.1';
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.decisions.map((d) => d.action)).toEqual(['approve', 'retry']);
  });

  it('R-SWITCH-1: requires every node to stay healthy during the burn-in', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'scratch') model.node('c').inSync = false;
    };
    const run = await harness.switch(model, { ...noApproval, ...shortTimeout, burnIn: '300ms' });
    expect(currentFailure(await blocked(run))?.message).toMatch(/soak-held .*c is not in sync/);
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

  it('R-SAGA-3: a rejection with onFailure: rollback ends the run without changes', async () => {
    const model = commanded();
    const run = await harness.switch(model, { onFailure: 'rollback' });
    await untilApproval(run);
    await run.update('reject', { by: 'ann', reason: 'not today' });
    const state = await run.result();
    expect([outcomeOf(state), state.cause?.code]).toEqual(['rolled-back', 'APPROVAL_REJECTED']);
    expect([effects(model), levels(model)]).toEqual([[], ['1', '1', '1']]);
  });

  it('R-PLAN-3: does nothing if every node is already at the feature level', async () => {
    const model = commanded();
    model.commanded.active = '2';
    const state = await (await harness.switch(model)).result();
    expect([outcomeOf(state), state.plan?.kind, model.effects]).toEqual(['completed', 'done', []]);
  });

  it('lowers the feature level if the target is below the active level', async () => {
    const model = commanded();
    model.commanded.active = '2';
    const state = await (await harness.switch(model, { ...noApproval, to: '1' })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect([effects(model), levels(model)]).toEqual([['lower 1'], ['1', '1', '1']]);
  });

  it('R-SWITCH-2: blocks without repeating the command if a node stays at the previous level', async () => {
    const model = commanded();
    model.commanded.stuck.add('c');
    const run = await harness.switch(model, { ...noApproval, ...shortTimeout });
    expect(currentFailure(await blocked(run))).toMatchObject({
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

  it('R-SWITCH-2: blocks if nodes changed their feature level at different log entries', async () => {
    const model = commanded();
    model.onEffect = (e) => {
      if (e === 'raise 2') model.commanded.astray.add('b');
    };
    const run = await harness.switch(model, { ...noApproval, ...shortTimeout });
    expect(currentFailure(await blocked(run))?.message).toMatch(/feature-level-position .*: b .* 18,.* 17/);
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
  });
});

describe.concurrent('R-SAGA-1: the outcome of the command is observed, regardless of the reply', () => {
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
    ['the command is not sent', 'onEffect', lost],
    ['the reply is lost', 'afterEffect', lost],
    ['the command commits despite an error', 'afterEffect', refused],
    ['the worker dies before the command', 'onEffect', loseWorker],
    ['the worker dies after the command', 'afterEffect', loseWorker],
  ] as const)('switches exactly once if %s', async (_, when, then) => {
    const model = commanded();
    model[when] = once('raise 2', then);
    const state = await (await harness.switch(model, noApproval)).result();
    expect(currentFailure(state)).toBeUndefined();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
    expect([state.leftUndone, state.compensations]).toEqual([[], []]);
  });

  it('has nothing to undo if the system rejects the command', async () => {
    const model = commanded();
    model.onEffect = once('raise 2', refused);
    const run = await harness.switch(model);
    await approve(run);
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'switch' });
    expect(describeUndo(held)).toContain('nothing to undo');
    expect(effects(model)).toEqual([]);
    await run.update('retry');
    const state = await run.result();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
  });

  it('R-SWITCH-3: records the undo action before sending the command', async () => {
    const model = commanded();
    const seen: unknown[] = [];
    model.onEffect = async (e) => {
      if (e === 'raise 2') seen.push((await run.status()).compensations.at(-1));
    };
    const run = await harness.switch(model, noApproval);
    await run.result();
    expect(seen).toEqual([{ id: 'feature-level', kind: 'restore-level', level: '1' }]);
  });
});

describe.concurrent('R-SWITCH-3: rolling back a version switch by command', () => {
  const last = { approvals: { before: ['finish'] } };

  it('restores the previous feature level by command', async () => {
    const model = commanded();
    const run = await harness.switch(model, { ...noApproval, ...last });
    expect(describeUndo(await untilApproval(run, 'finish'))).toMatch(/^Rollback: changes .*2 to 1/);
    await run.update('rollback', { by: 'ann', reason: 'the application has errors' });
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect([outcomeOf(state), effects(model)]).toEqual(['rolled-back', ['raise 2', 'lower 1']]);
    expect(state.switches.map((s) => [s.from, s.to, s.nodesAtLevel.length, s.position?.text])).toEqual([
      ['1', '2', 3, '17'],
      ['2', '1', 3, '27'],
    ]);
  });

  it('does not wait for a node that has not applied the switch', async () => {
    const model = commanded();
    model.commanded.stuck.add('c');
    const state = await (
      await harness.switch(model, { ...noApproval, ...shortTimeout, onFailure: 'rollback' })
    ).result();
    expect([state.cause?.code, effects(model)]).toEqual(['GATE_HELD', ['raise 2', 'lower 1']]);
    // The stuck node never confirms the rollback.
    expect(outcomeOf(state)).toBe('failed');
    expect(state.leftUndone).toMatchObject([{ what: /could not confirm.*level 1/ }]);
  });

  it('waits for an operator after a failure if the level cannot be lowered', async () => {
    const model = commanded({ lowers: false });
    model.commanded.stuck.add('c');
    const run = await harness.switch(model, { ...noApproval, ...shortTimeout, onFailure: 'rollback' });
    const held = await blocked(run);
    expect(held.plan?.pointOfNoReturn).toBe('switch');
    expect(describeUndo(held)).toMatch(/not possible.*2 to 1/);
    await expect(run.update('rollback', { by: 'ann' })).rejects.toThrow();
    model.commanded.stuck.clear();
    await run.update('retry');
    const state = await run.result();
    expect([outcomeOf(state), effects(model)]).toEqual(['completed', ['raise 2']]);
  });

  it('is always possible before the command', async () => {
    const model = commanded({ lowers: false });
    const run = await harness.switch(model);
    await untilApproval(run);
    await run.update('rollback', { by: 'ann' });
    expect([outcomeOf(await run.result()), effects(model)]).toEqual(['rolled-back', []]);
  });
});

describe.concurrent('R-TRUTH-1: an external feature level change during the run', () => {
  it('is neither repeated nor rolled back if it sets the target level', async () => {
    const model = commanded();
    const run = await harness.switch(model, { approvals: { before: ['finish'] } });
    await untilApproval(run);
    model.commanded.active = '2';
    await approve(run);
    expect(describeUndo(await untilApproval(run, 'finish'))).toContain('nothing to undo');
    await run.update('rollback', { by: 'ann' });
    expect([outcomeOf(await run.result()), effects(model), levels(model)]).toEqual([
      'rolled-back',
      [],
      ['2', '2', '2'],
    ]);
  });

  it('is reported and not overridden if it sets another level', async () => {
    const model = commanded();
    const run = await harness.switch(model);
    await untilApproval(run);
    model.commanded.active = '3';
    await approve(run);
    expect(currentFailure(await blocked(run))).toMatchObject({ code: 'STUCK', message: /feature level 3/ });
    model.commanded.active = '1';
    await run.update('retry');
    expect([outcomeOf(await run.result()), effects(model)]).toEqual(['completed', ['raise 2']]);
  });
});

describe.concurrent('R-SWITCH-5: expand, switch, contract', () => {
  const stages = ['1.1', 'level 2', '1.2'];

  it('upgrades in one pipeline to a release that supports only the new level', async () => {
    const model = commanded({ version: '1.0' });
    const state = await (await harness.pipe(model, stages, { versionSwitch: noApproval })).result();
    expect(currentFailure(state)).toBeUndefined();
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

  it('undoes all stages in reverse order with onFailure: rollback', async () => {
    const model = commanded({ version: '1.0' });
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, stages, {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure: 'rollback' },
      versionSwitch: noApproval,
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

  /** Starts a pipeline whose last stage fails. The rollback of the first stage fails to prepare `failures` times. */
  function failingToPrepare(
    model: Model,
    first: string,
    onFailure: string,
    failures: number,
  ): Promise<TestRun> {
    let preparations = 0;
    model.onEffect = (effect) => {
      if (effect !== 'scratch') return;
      preparations++;
      if (preparations > 1 && preparations <= 1 + failures)
        throw new RollgateError('NODE_UNHEALTHY', 'the disk is full', 'Free disk space.');
    };
    return harness.pipe(model, [first, 'level 9'], {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure },
      versionSwitch: { ...noApproval, onFailure },
    });
  }

  describe.each([
    { first: '1.1', version: '1.0', level: '1' },
    { first: 'level 2', version: '1.1', level: '2' },
  ])('if the rollback of stage $first fails to prepare', ({ first, version, level }) => {
    it('prepares again on retry', async () => {
      const run = await failingToPrepare(commanded({ version }), first, 'wait', 1);
      await blocked(run);
      await run.update('retry');
      const state = await run.result();
      expect(state.steps.filter((s) => s.id === 'prepare').map((s) => s.result)).toEqual(['failed', 'done']);
      expect(outcomeOf(state)).toBe('rolled-back');
    });

    it('fails without changing the nodes with onFailure: rollback', async () => {
      const model = commanded({ version });
      const state = await (await failingToPrepare(model, first, 'rollback', Infinity)).result();
      expect([outcomeOf(state), currentFailure(state)?.step]).toEqual(['failed', 'prepare']);
      expect(model.nodes.map((n) => [n.version, n.level])).toEqual(Array(3).fill(['1.1', level]));
      expect(state.leftUndone).not.toEqual([]);
    });
  });

  it('rolls back only as far as the switch if the level cannot be lowered', async () => {
    const model = commanded({ version: '1.0', lowers: false });
    model.dyingVersions.add('1.2');
    const run = await harness.pipe(model, stages, {
      pipeline: { onFailure: 'rollback' },
      upgrade: { onFailure: 'rollback' },
      versionSwitch: noApproval,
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

describe.concurrent('R-PLAN-2: a release that does not support the feature level', () => {
  it('is rejected by the plan', async () => {
    const model = commanded();
    const state = await (await harness.start(model, { to: '1.2' })).result();
    expect(state.plan?.refusals.map((r) => r.code)).toEqual(['LEVEL_NOT_UNDERSTOOD']);
    expect(model.effects).toEqual([]);
  });

  it('is not installed on the next node if the level changes during the run', async () => {
    const model = commanded();
    model.commanded.active = '2';
    model.afterEffect = (e) => {
      if (e === 'restore b') model.commanded.active = '1';
    };
    const run = await harness.start(model, { to: '1.2', ...shortTimeout });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({
      step: 'replace/c',
      message: /version-understands-level .*level 1,.*1\.2 .*supported: 2/,
    });
    expect(effects(model)).not.toContain('drain c');
    model.commanded.active = '2';
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('is not installed by a rollback', async () => {
    const model = commanded({ version: '1.0' });
    const run = await harness.start(model, { to: '1.1', approvals: { before: ['finish'] }, ...shortTimeout });
    await untilApproval(run, 'finish');
    model.commanded.active = '2';
    await run.update('rollback', { by: 'ann' });
    const held = await blocked(run);
    expect(currentFailure(held)?.message).toMatch(
      /version-understands-level .*level 2,.*1\.0 .*supported: 1/,
    );
    expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1']);
    model.commanded.active = '1';
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
  });
});
