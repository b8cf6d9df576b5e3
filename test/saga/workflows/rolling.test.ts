import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type PreflightObstacle, RollgateError } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Returns the recorded operations, except those on test data and the probe. */
const onNodes = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));

describe.concurrent('a rolling upgrade', () => {
  it('R-ROLL-1: upgrades replicas one at a time, switches over, and upgrades the old primary last', async () => {
    const model = new Model();
    const run = await harness.start(model);
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(onNodes(model)).toEqual([
      'drain b',
      'stop b',
      'install b 1.1',
      'start b 1.1',
      'restore b',
      'drain c',
      'stop c',
      'install c 1.1',
      'start c 1.1',
      'restore c',
      'fence a',
      'promote b',
      'rejoin a b',
      'drain a',
      'stop a',
      'install a 1.1',
      'start a 1.1',
      'restore a',
    ]);
    expect(model.nodes.map((n) => [n.version, n.role])).toEqual([
      ['1.1', 'replica'],
      ['1.1', 'primary'],
      ['1.1', 'replica'],
    ]);
  });

  it('R-ROLL-1: upgrades cascading and delayed replicas after the others and never promotes them', async () => {
    const model = new Model('1.0', ['a', 'b', 'c', 'd']);
    Object.assign(model.node('b'), {
      upstream: 'c',
      inSync: false,
      aside: { reason: 'follows c', follows: 'c' },
    });
    Object.assign(model.node('d'), {
      inSync: false,
      lag: 1e9,
      aside: { reason: 'applies with a delay of 1h', follows: 'a', late: true },
    });
    const run = await harness.start(model);
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    const taken = onNodes(model).filter((e) => /^(drain|promote|rejoin)/.test(e));
    expect(taken).toEqual(['drain c', 'drain b', 'drain d', 'promote c', 'rejoin a c', 'drain a']);
    expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1', '1.1']);
    expect([model.node('b').upstream, model.node('d').upstream]).toEqual(['c', 'a']);
    expect(state.plan?.notes.join()).toContain('d applies with a delay of 1h');
  });

  it('R-PROOF-1: restores all temporary overrides and writes a report', async () => {
    const model = new Model();
    const state = await (await harness.start(model)).result();
    expect(state.borrowed).toEqual([]);
    expect(state.compensations).toEqual([]);
    expect([model.scratch, model.probing]).toEqual([false, false]);
    expect(model.reports.map((r) => outcomeOf(r))).toEqual(['completed']);
    expect(state.switchovers).toMatchObject([
      { from: 'a', to: 'b', epochBefore: 1, epochAfter: 2, result: 'done' },
    ]);
    expect(state.nodes.every((n) => n.status === 'complete')).toBe(true);
  });

  it('R-PLAN-2, R-ROLL-7: runs switchover preflight checks when planning and before fencing', async () => {
    const model = new Model();
    const refusal: PreflightObstacle = {
      code: 'REPLICATION_LOGIN',
      message: 'a cannot log in on b',
      remedy: 'Let it in.',
    };
    model.rehearsal = () => [refusal];
    const refused = await (await harness.start(model)).result();
    expect(currentFailure(refused)?.message).toContain('a cannot log in on b');
    expect(model.effects).toEqual([]);

    // The blocker now appears during the run. A risk that can be acknowledged does not stop a started run.
    const asked: string[] = [];
    let isBroken = true;
    model.rehearsal = (candidates) => {
      asked.push(candidates.join());
      return asked.length === 1 ? [] : [isBroken ? refusal : { ...refusal, acceptAs: 'untried' }];
    };
    const run = await harness.start(model);
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)).toMatchObject({ code: 'REPLICATION_LOGIN' });
    expect(onNodes(model).filter((e) => e.startsWith('fence'))).toEqual([]);
    expect(model.node('a')).toMatchObject({ role: 'primary', running: true });
    isBroken = false;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
    // The check runs once for the plan, twice for the failure, and once for the retry.
    expect(asked).toEqual(['a,b,c', 'b,c', 'b,c', 'b,c']);
  });

  it('R-PLAN-4: runs node preflight checks when planning and before draining', async () => {
    const model = new Model();
    const refusal = { code: 'NO_START', message: 'c would not start again', remedy: 'Fix its settings.' };
    model.nodeRehearsal = () => [refusal];
    const refused = await (await harness.start(model)).result();
    expect(currentFailure(refused)?.message).toContain('c would not start again');
    expect(model.effects).toEqual([]);

    let isBroken = true;
    model.nodeRehearsal = (nodes) => (isBroken && nodes.join() === 'c' ? [refusal] : []);
    const run = await harness.start(model);
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)).toMatchObject({ code: 'REHEARSAL_FAILED', message: refusal.message });
    expect(model.node('c')).toMatchObject({ running: true, routed: true });
    isBroken = false;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-PLAN-3: does nothing if the cluster is already on the target version', async () => {
    const model = new Model('1.1');
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.effects).toEqual([]);
  });

  it('R-PLAN-3: skips the primary and the switchover if the primary is on the target version', async () => {
    const model = new Model();
    model.node('a').version = model.node('a').installed = '1.1';
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.epoch).toBe(1);
    expect(onNodes(model).filter((e) => e.endsWith(' a') || e.includes(' a '))).toEqual([]);
  });

  it('R-PLAN-1: changes nothing if the plan differs from the expected plan', async () => {
    const model = new Model();
    const state = await (await harness.start(model, {}, { expectPlan: 'somethingelse' })).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.code).toBe('PLAN_CHANGED');
    expect(model.effects).toEqual([]);
    model.obstacles = [{ code: 'NOSPACE', message: 'no space on b', remedy: 'Make some.' }];
    const refused = await (await harness.start(model, {}, { expectPlan: 'somethingelse' })).result();
    expect(currentFailure(refused)?.message).toMatch(/somethingelse; NOSPACE: no space on b/);
    expect(currentFailure(refused)?.remedy).toMatch(/^Make some\./);
  });

  it('R-SAGA-1: first repairs a switchover that a terminated run left unfinished', async () => {
    const model = new Model();
    const fenced = model.node('a');
    fenced.running = false;
    fenced.guard = { runId: 'terminated', was: 'primary', heir: 'b', at: new Date().toISOString() };
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(onNodes(model).slice(0, 3)).toEqual(['stop b', 'resume a', 'rejoin b a']);
    expect(state.borrowed).toEqual([]);
  });

  it('R-SAGA-1: first restores a replica that a terminated run left stopped', async () => {
    const model = new Model();
    Object.assign(model.node('b'), { running: false, ours: true, routed: false });
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(onNodes(model).slice(0, 2)).toEqual(['rejoin b a', 'restore b']);
  });

  it('R-SAGA-1: first restores a fenced primary that was started externally as a replica', async () => {
    const model = new Model();
    const guard = { runId: 'terminated', was: 'primary', at: new Date().toISOString() } as const;
    Object.assign(model.node('a'), { role: 'replica', guard });
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(onNodes(model)[0]).toBe('resume a');
  });

  it('R-PLAN-2: starts no externally stopped node, and repairs nothing if the version is invalid', async () => {
    const stopped = new Model();
    stopped.node('a').running = false;
    const refused = await (await harness.start(stopped)).result();
    expect(currentFailure(refused)?.message).toContain('NODE_UNREACHABLE');
    const cutOff = new Model();
    cutOff.node('a').running = false;
    cutOff.node('a').guard = { runId: 'terminated', was: 'primary', at: new Date().toISOString() };
    const wrong = await (await harness.start(cutOff, { to: '9.9' })).result();
    expect(currentFailure(wrong)?.message).toContain('MAJOR_NEEDS_MIGRATION');
    expect([...stopped.effects, ...cutOff.effects]).toEqual([]);
  });

  it('R-PLAN-2: changes nothing if the plan is refused', async () => {
    const model = new Model('1.0', ['a']);
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.message).toContain('SINGLE_NODE');
    expect(model.effects).toEqual([]);
  });

  it('R-ROLL-8: detects an external switchover and does not perform another', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['switchover'] } });
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    // An operator switches over to b while the run waits.
    model.node('a').role = 'replica';
    model.node('a').upstream = model.node('c').upstream = 'b';
    model.node('b').role = 'primary';
    model.epoch = 2;
    const { plan } = await run.status();
    await run.update('approve', { planHash: plan?.hash });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.effects.filter((e) => /fence|promote/.test(e))).toEqual([]);
    expect(model.epoch).toBe(2);
  });

  it('R-ROLL-8: tolerates an external switchover while preparing its own', async () => {
    const model = new Model();
    model.onCanary = (from) => {
      if (from !== 'a' || model.node('c').version !== '1.1' || model.epoch > 1) return;
      model.node('a').role = 'replica';
      model.node('a').upstream = model.node('b').upstream = 'c';
      model.node('c').role = 'primary';
      model.node('c').upstream = undefined;
      model.epoch = 2;
    };
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.effects.filter((e) => /fence|promote/.test(e))).toEqual([]);
  });

  it('R-ROLL-8: repoints a replica that restarts during an external switchover', async () => {
    const model = new Model();
    model.afterEffect = (e) => {
      if (e !== 'start b 1.1') return;
      model.node('a').role = 'replica';
      model.node('a').upstream = 'c';
      model.node('c').role = 'primary';
      model.epoch = 2;
    };
    expect(outcomeOf(await (await harness.start(model)).result())).toBe('completed');
    expect(model.effects).toContain('rejoin b c');
  });

  it('R-SAGA-1: continues after a promotion whose reply was lost', async () => {
    const model = new Model();
    let told = 0;
    model.onEffect = (e) => {
      if (e !== 'promote b' || told++ > 0) return;
      model.node('b').role = 'primary';
      model.node('c').upstream = 'b';
      model.epoch = 2;
      throw new RollgateError('PRIMARY_MOVED', 'b is a primary by now', 'Observe again.');
    };
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    // Because b is already the primary, the run must not resume a or repoint replicas to it.
    expect(model.effects.filter((e) => /^resume|^rejoin/.test(e))).toEqual(['rejoin a b']);
    expect(state.switchovers).toHaveLength(1);
    expect(state.switchovers[0]).toMatchObject({ from: 'a', to: 'b', result: 'done', epochAfter: 2 });
    // The actual time of the promotion is unknown.
    expect(state.switchovers[0]?.promotedAt).toBeUndefined();
    expect(model.effects.filter((e) => e === 'fence a')).toHaveLength(1);
    expect(model.epoch).toBe(2);
  });

  it('R-SAGA-3: retries while there is no primary, until aborted', async () => {
    const model = new Model();
    model.afterEffect = (e) => {
      // The primary crashes. The run did not stop it, so an operator must recover it.
      if (e === 'restore b') [model.node('a').running, model.node('a').killed] = [false, true];
    };
    const run = await harness.start(model);
    const state = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(state)?.code).toBe('NO_PRIMARY');
    await run.update('abort', { reason: 'by hand from here' });
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('aborted');
    expect(ended.leftUndone.map((l) => l.error).join()).toContain('NO_PRIMARY');
  });

  it('R-SAFE-4: does not stop a node that has become necessary for commits', async () => {
    const model = new Model();
    // Another replica fails between the gate checks and the stop.
    model.afterEffect = (e) => {
      if (e === 'drain b') model.stopSafety.b = { verdict: 'hold', evidence: 'a commit needs it' };
    };
    const run = await harness.start(model, { timeouts: { stop: '300ms' } });
    const state = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(state)).toMatchObject({
      code: 'GATE_HELD',
      message: expect.stringContaining('a commit needs it') as string,
    });
    expect(model.effects).not.toContain('stop b');
    model.afterEffect = () => undefined;
    model.stopSafety = {};
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SAFE-4: waits to stop a node that is briefly necessary for commits', async () => {
    const model = new Model();
    let isNeeded = true;
    model.afterEffect = (e) => {
      if (e !== 'drain b' || !isNeeded) return;
      isNeeded = false;
      model.stopSafety.b = { verdict: 'hold', evidence: 'a commit needs it' };
      setTimeout(() => (model.stopSafety = {}), 100);
    };
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.timeline.filter((e) => e.kind === 'failure')).toEqual([]);
  });

  it('R-SAFE-4: does not stop a node whose data identity has changed', async () => {
    const model = new Model();
    model.onEffect = (e) => {
      if (e === 'drain b') model.node('b').identity = 'somebody-else';
    };
    const run = await harness.start(model);
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)?.code).toBe('IDENTITY_CHANGED');
    expect(model.effects).not.toContain('stop b');
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
  });

  it('R-PROOF-2: fails if acknowledged writes are lost', async () => {
    const model = new Model();
    model.lost = 3;
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.code).toBe('WRITES_LOST');
  });

  it('R-SAGA-2: Temporal rejects a second run on the same cluster', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['start'] } });
    await expect(harness.start(model)).rejects.toThrow(/already/i);
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
    expect(model.effects).toEqual([]);
  });
});
