import { currentFailure, outcomeOf } from '../../../core/run/status.js';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError } from '../../../core/index.js';
import { describePlan } from '../../../core/plan/describe.js';
import { Model } from '../../fakes/model.js';
import { blockedBy } from '../../support/status.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const versions = (model: Model): string[] => model.nodes.map((n) => n.version);

describe.concurrent('R-SAGA-5: rolling back an upgrade', () => {
  it.each([
    'drain b',
    'stop b',
    'start b 1.1',
    'drain c',
    'install c 1.1',
    'fence a',
    'promote b',
    'install a 1.1',
    'start a 1.1',
  ])('rolls back on request during %s', async (moment) => {
    const model = new Model();
    let asked = false;
    model.onEffect = async (e) => {
      if (e !== moment || asked) return;
      asked = true;
      await run.handle.signal('rollback', { by: 'ann' });
    };
    const run = await harness.start(model);
    const state = await run.result();
    expect(asked).toBe(true);
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual(['1.0', '1.0', '1.0']);
    expect(state.borrowed).toEqual([]);
    expect(model.nodes.every((n) => n.routed && n.running)).toBe(true);
    // The original primary is the primary again.
    expect(model.primary?.id).toBe('a');
  });

  it('rolls back with onFailure: rollback if the target version crashes on startup', async () => {
    const model = new Model();
    model.dyingVersions.add('1.1');
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual(['1.0', '1.0', '1.0']);
    expect(model.effects).not.toContain('drain c');
  });

  it('completes on retry with onFailure: wait after the cause is fixed', async () => {
    const model = new Model();
    model.dyingVersions.add('1.1');
    const run = await harness.start(model);
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)).toMatchObject({ code: 'HOST_START_FAILED', node: 'b' });
    // The failed node stays drained, which the ledger records.
    expect(blocked.borrowed.map((l) => l.id)).toContain('routing/b');
    model.dyingVersions.clear();
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.effects.filter((e) => e === 'stop b')).toHaveLength(1);
  });

  it('lists the remaining work if the rollback fails permanently', async () => {
    const model = new Model();
    model.onEffect = (e) => {
      if (e === 'stop c') {
        model.dyingVersions.add('1.0');
        model.dyingVersions.add('1.1');
      }
    };
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(state.leftUndone.map((l) => l.what).join()).toMatch(/\bc to version 1\.0/);
  });

  it('an upgrade that is declared irreversible is not rolled back once a node has been changed', async () => {
    const model = new Model();
    model.reversible = 'never';
    model.dyingVersions.add('1.1');
    const run = await harness.start(model, { onFailure: 'rollback', timeouts: { start: '1s' } });
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(blocked.plan?.pointOfNoReturn).toBe('replace/b');
    await expect(run.update('rollback')).rejects.toThrow();
    await run.update('abort');
    await run.result();
    expect(model.effects).not.toContain('install b 1.0');

    const upgraded = Object.assign(new Model(), { reversible: 'never' });
    await (await harness.start(upgraded)).result();
    const { plan } = await (await harness.start(upgraded, { to: '1.0', downgrade: true })).result();
    expect(plan?.refusals[0]?.code).toBe('VERSION_DOWNGRADE');
  });

  it('without a declaration the plan says that reversibility is unknown, and needs no approval', async () => {
    const model = new Model();
    model.reversible = undefined;
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.plan && describePlan(state.plan)).toContain('Point of no return: unknown');
  });

  it('an event says so if no replica is in sync for the first canary', async () => {
    const model = new Model();
    const setRunning = (running: boolean): void => {
      for (const id of ['b', 'c']) model.node(id).running = running;
    };
    model.onTask = (name) => {
      if (name === 'createScratch' || name === 'startProbe') setRunning(name === 'startProbe');
    };
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(
      state.timeline.filter(({ text }) => text.startsWith('Skipped the initial replication test')),
    ).toMatchObject([{ step: 'prepare' }]);
  });

  it('a replica that shows no canary fails the run before any node is stopped', async () => {
    const model = new Model();
    model.deaf.add('c');
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(state.cause).toMatchObject({ code: 'CANARY_MISSING', step: 'prepare' });
    expect(model.effects.filter((e) => /^(drain|stop) [abc]/.test(e))).toEqual([]);
  });

  it.each([
    ['retry', 'completed'],
    ['rollback', 'rolled-back'],
  ])('a run whose new primary does not archive is blocked until a %s', async (answer, outcome) => {
    const model = new Model();
    model.brokenArchives = new Set(['b', 'c']);
    const run = await harness.start(model);
    await run.until('blocked', (s) => blockedBy(s)?.code === 'CONSUMER_STALLED');
    if (answer === 'retry') model.brokenArchives.clear();
    await run.update(answer);
    expect(outcomeOf(await run.result())).toBe(outcome);
  });

  it('R-ROLL-7: reverts a switchover if no candidate reaches the fence position', async () => {
    const model = new Model();
    model.stuckCandidates = true;
    const run = await harness.start(model, { timeouts: { gate: '2s', switchover: '500ms' } });
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)?.code).toBe('CANDIDATE_BEHIND');
    expect(blocked.switchovers).toMatchObject([{ result: 'restored' }]);
    expect(model.primary?.id).toBe('a');
    expect(model.epoch).toBe(1);
    model.stuckCandidates = false;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-ROLL-7: reverts a switchover that times out before the promotion', async () => {
    const model = new Model();
    let slow = true;
    model.onEffect = async (e) => {
      if (e === 'fence a' && slow) await delay(1300);
    };
    const run = await harness.start(model, { timeouts: { gate: '2s', switchover: '1s' } });
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)?.code).toBe('SWITCHOVER_TIMED_OUT');
    expect(model.primary?.id).toBe('a');
    expect(model.effects).not.toContain('promote b');
    expect(blocked.switchovers[0]?.result).toBe('restored');
    slow = false;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-ROLL-7: a reverted switchover is not repeated when the old primary is slow to respond again', async () => {
    const model = new Model();
    model.stuckCandidates = true;
    model.afterEffect = (e) => {
      if (e === 'resume a') model.node('a').silent = true;
    };
    const run = await harness.start(model, { timeouts: { gate: '2s', switchover: '1s' } });
    await run.until('no primary', (s) => currentFailure(s)?.code === 'NO_PRIMARY');
    model.stuckCandidates = false;
    model.node('a').silent = false;
    const state = await run.until('decided', (s) => s.switchovers[0]?.result !== 'in-progress');
    expect(model.effects.filter((e) => /^(fence|promote)/.test(e))).toEqual(['fence a']);
    expect(state.timeline.map((e) => e.text).join()).toMatch(/Reverting[^,]*no promotion candidate/);
    await run.until('blocked', (s) => blockedBy(s)?.code === 'CANDIDATE_BEHIND');
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-TRUTH-2: retries automatically and reports the cause while there is no primary', async () => {
    const model = new Model();
    model.stuckCandidates = true;
    let broken = true;
    model.onEffect = (e) => {
      if (e === 'resume a' && broken)
        throw new RollgateError('HOST_START_FAILED', 'its disk is full', 'Look.');
    };
    const run = await harness.start(model, { timeouts: { gate: '1s', switchover: '1s' } });
    const without = await run.until('no primary', (s) => currentFailure(s)?.code === 'NO_PRIMARY');
    expect(without.status).toMatchObject({ kind: 'blocked', failure: { message: 'its disk is full' } });
    broken = false;
    const blocked = await run.until('blocked', (s) => blockedBy(s)?.code === 'CANDIDATE_BEHIND');
    expect(model.primary?.id).toBe('a');
    expect(blocked.leftUndone).toEqual([]);
    model.stuckCandidates = false;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.effects.filter((e) => /^(fence|resume) a|^promote/.test(e))).toEqual([
      'fence a',
      'resume a',
      'fence a',
      'promote b',
    ]);
  });

  it.each(['retried', 'rolled back'])(
    'R-TRUTH-2: a temporary loss of the primary does not fail a run that is %s',
    async (how) => {
      const model = new Model();
      let dies = true;
      model.afterEffect = (e) => {
        if (e !== 'restore b' || !dies) return;
        dies = false;
        [model.node('a').running, model.node('a').killed] = [false, true];
      };
      const run = await harness.start(model);
      await run.until('no primary', (s) => currentFailure(s)?.code === 'NO_PRIMARY');
      [model.node('a').running, model.node('a').killed] = [true, false];
      if (how === 'rolled back') await run.update('rollback', { by: 'ann' });
      const ended = await run.result();
      expect(outcomeOf(ended)).toBe(how === 'rolled back' ? 'rolled-back' : 'completed');
      expect(currentFailure(ended)).toBeUndefined();
    },
  );

  it('R-SAGA-5: reports a failed undo action with its command, and runs the others', async () => {
    const model = new Model();
    model.onEffect = (e) => {
      if (e === 'drop scratch') throw new Error('disk full');
    };
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(state.leftUndone).toMatchObject([
      { what: 'scratch', command: expect.stringContaining('test schema') as string },
    ]);
    expect(state.borrowed.map((l) => l.id)).toEqual(['scratch']);
    expect(model.probing).toBe(false);
  });
});
