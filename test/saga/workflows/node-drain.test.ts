import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { drainedNode, currentFailure, outcomeOf, phaseOf } from '../../../core/run/status.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Returns the recorded operations, except those on test data and the probe. */
const onNodes = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));

const drained = (run: TestRun) => run.until('drained', (s) => drainedNode(s) !== undefined);
/** Waits until a rejoin has failed and the node is still drained. */
const stillOut = (run: TestRun) =>
  run.until('waits again', (s) => drainedNode(s) !== undefined && currentFailure(s) !== undefined);

/** Restarts a drained node, as an external caller would. */
function reboot(model: Model, node: string, version = model.node(node).version): void {
  Object.assign(model.node(node), { version, installed: version, running: true, silent: false });
}

describe.concurrent('draining a node', () => {
  it('R-ROLL-4: keeps the node out of service until the caller rejoins it', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    const state = await drained(run);
    expect(phaseOf(state)).toBe('waiting-for-caller');
    expect(state.nodes.map((n) => n.status)).toEqual(['complete', 'drained', 'complete']);
    expect(model.node('b').routed).toBe(false);
    expect(state.borrowed.map((b) => b.id)).toContain('routing/b');

    model.node('b').running = false;
    reboot(model, 'b', '1.1');
    await expect(run.update('rejoin', JSON.parse('{ "withinMs": "30s" }'))).rejects.toMatchObject({
      cause: { type: 'CONTROL_REFUSED' },
    });
    await run.update('rejoin', { node: 'b', by: 'ansible' });
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('completed');
    expect(onNodes(model)).toEqual(['drain b', 'restore b']);
    expect(ended).toMatchObject({ borrowed: [], compensations: [], leftUndone: [] });
    expect(ended.decisions).toMatchObject([{ action: 'rejoin', by: 'ansible', accepted: true }]);
    expect(model.scratch).toBe(false);
    expect(model.reports).toHaveLength(1);
  });

  it('waits for the planned approval of the drain', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b', { approvals: { before: ['drain/b'] } });
    const { plan } = await run.until('waits', (s) => phaseOf(s).startsWith('waiting'));
    expect(onNodes(model)).toEqual([]);
    await run.update('approve', { step: 'drain/b', planHash: plan?.hash });
    await drained(run);
    await run.update('rejoin', { node: 'b' });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-ROLL-7: switches over before draining a primary', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'a');
    const state = await drained(run);
    expect(onNodes(model)).toEqual(['fence a', 'promote b', 'rejoin a b', 'drain a']);
    expect(state.switchovers).toMatchObject([{ from: 'a', to: 'b', result: 'done' }]);
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect([model.primary?.id, model.node('a').routed]).toEqual(['b', true]);
  });

  it('R-ROLL-7: transfers leadership before draining a leader', async () => {
    const model = new Model('3.5.1', ['a', 'b', 'c'], { levels: true });
    const run = await harness.drain(model, 'a');
    await drained(run);
    expect(model.primary?.id).toBe('b');
    expect(model.node('a').routed).toBe(false);
    await run.update('rejoin');
    expect(await run.result()).toMatchObject({ backups: [], leftUndone: [] });
  });

  it('R-PLAN-2: rejects an unsafe drain and changes nothing', async () => {
    const single = new Model('1.0', ['a']);
    const needed = new Model();
    needed.stopSafety.b = { verdict: 'hold', evidence: 'no quorum without b' };
    const behind = new Model();
    behind.node('c').inSync = false;
    const held = new Model();
    held.obstacles = [{ code: 'DATA_HELD', message: 'another run has it', remedy: 'Wait.' }];
    for (const [model, node, code] of [
      [single, 'a', 'SINGLE_NODE'],
      [needed, 'b', 'NO_QUORUM'],
      [behind, 'b', 'NOT_IN_SYNC'],
      [held, 'b', 'DATA_HELD'],
      [new Model(), 'x', 'UNKNOWN_NODE'],
    ] as const) {
      const state = await (await harness.drain(model, node)).result();
      expect(outcomeOf(state)).toBe('failed');
      expect(state.plan?.refusals.map((r) => r.code)).toContain(code);
      expect(model.effects).toEqual([]);
    }
  });

  it('R-SAGA-2: excludes other runs and drains on the cluster', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    await expect(harness.start(model)).rejects.toThrow(/already/i);
    await expect(harness.drain(model, 'c')).rejects.toThrow(/already/i);
    await run.update('rejoin');
    await run.result();
  });

  it.each([
    ['a long-running transaction', { oldestTransactionMs: 60_000 }, 'in-flight-finished'],
    ['persistent lag', { lag: 5 }, 'lag-zero'],
  ])('R-ROLL-4: restores routing and reports %s', async (_, trouble, gate) => {
    const model = new Model();
    Object.assign(model.node('b'), trouble);
    const run = await harness.drain(model, 'b', { timeouts: { drain: '300ms' } });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.cause).toMatchObject({
      code: 'GATE_HELD',
      message: expect.stringContaining(gate) as string,
    });
    expect(onNodes(model)).toEqual(['drain b', 'restore b']);
    expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
  });

  it('R-ROLL-7: keeps the primary in service if the switchover fails', async () => {
    const model = new Model();
    model.stuckCandidates = true;
    const run = await harness.drain(model, 'a', { timeouts: { switchover: '300ms' } });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect([model.primary?.id, model.node('a').routed]).toEqual(['a', true]);
    expect(state.switchovers).toMatchObject([{ result: 'restored' }]);
  });

  it('does not restore routing to a node that was already drained externally', async () => {
    const model = new Model();
    model.node('b').routed = false;
    const run = await harness.drain(model, 'b');
    await drained(run);
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(onNodes(model)).toEqual([]);
    expect(model.node('b').routed).toBe(false);
  });

  it('R-SAGA-1: performs each operation once although every reply is lost', async () => {
    const model = new Model();
    const told = new Set<string>();
    model.afterEffect = (e) => {
      if (told.has(e)) return;
      told.add(e);
      throw new Error('nobody learns of it');
    };
    const run = await harness.drain(model, 'a');
    await drained(run);
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(onNodes(model)).toEqual(['fence a', 'promote b', 'rejoin a b', 'drain a', 'restore a']);
  });
});

describe.concurrent('rejoining a drained node', () => {
  it('R-SAGA-3: rejects a request before the drain finishes or for another node', async () => {
    const model = new Model();
    model.node('b').oldestTransactionMs = 60_000;
    const run = await harness.drain(model, 'b');
    await run.until('draining', (s) => s.nodes.some((n) => n.status === 'draining'));
    await expect(run.update('rejoin', { node: 'b' })).rejects.toThrow();
    model.node('b').oldestTransactionMs = 0;
    await drained(run);
    await expect(run.update('rejoin', { node: 'c' })).rejects.toThrow();
    await expect(run.update('rollback')).rejects.toThrow();
    expect(model.node('b').routed).toBe(false);
    await run.update('rejoin', { node: 'b' });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-ROLL-6: fails while the node is down or lagging, and ignores a duplicate request', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    model.node('b').running = false;
    await run.update('rejoin', { node: 'b', withinMs: 200 });
    const down = await stillOut(run);
    expect(currentFailure(down)?.message).toMatch(/b is unreachable/);
    reboot(model, 'b');
    model.node('b').lag = 9;
    await run.update('rejoin', { node: 'b', withinMs: 200 });
    const behind = await run.until(
      'the new reason',
      (s) => drainedNode(s) === 'b' && currentFailure(s)?.message.includes('b is 9 ') === true,
    );
    expect(behind.nodes.find((n) => n.id === 'b')?.status).toBe('drained');
    expect(model.node('b').routed).toBe(false);

    await run.update('rejoin', { node: 'b', withinMs: 60_000 });
    await run.update('rejoin', { node: 'b' });
    model.node('b').lag = 0;
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('completed');
    expect(onNodes(model)).toEqual(['drain b', 'restore b']);
    expect(ended.steps.filter((s) => s.id === 'rejoin/b').map((s) => s.result)).toEqual([
      'failed',
      'failed',
      'done',
    ]);
  });

  it('R-ROLL-8: fails if the node is a second primary', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    model.node('b').role = 'primary';
    await run.update('rejoin', { withinMs: 200 });
    expect(currentFailure(await stillOut(run))?.message).toMatch(/\(a, b\).*writes/);
    expect(model.node('b').routed).toBe(false);
    model.node('b').role = 'replica';
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-ROLL-6: fails if the canary write does not reach the node', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    model.deaf.add('b');
    await run.update('rejoin');
    expect(currentFailure(await stillOut(run))?.code).toBe('CANARY_MISSING');
    model.deaf.clear();
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('drains the node again if it falls out of sync after routing is restored', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b', { timeouts: { ...longTimeouts, gate: '200ms' } });
    await drained(run);
    model.afterEffect = (e) => {
      if (e === 'restore b') model.node('b').inSync = false;
    };
    await run.update('rejoin');
    const state = await stillOut(run);
    expect(model.node('b').routed).toBe(false);
    expect(state.borrowed.map((b) => b.id)).toContain('routing/b');
    model.afterEffect = () => undefined;
    reboot(model, 'b');
    model.node('b').inSync = true;
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.node('b').routed).toBe(true);
  });

  it('R-PLAN-2: keeps the override for an acknowledged risk while the node is drained', async () => {
    const model = new Model();
    model.settings.set('a/standbys', 'ANY 1');
    const borrow = [{ node: 'a', setting: 'standbys', value: '' }];
    const window = { name: 'sole', risk: 'a commit is on a alone', borrow };
    model.stopSafety.b = { verdict: 'hold', evidence: 'a commit needs it', window };
    const run = await harness.drain(model, 'b', { accept: ['sole'] });
    await drained(run);
    expect(model.settings.get('a/standbys')).toBe('');
    model.node('b').lag = 9;
    await run.update('rejoin', { withinMs: 100 });
    await stillOut(run);
    expect(model.settings.get('a/standbys')).toBe('');
    model.node('b').lag = 0;
    await run.update('rejoin');
    expect(await run.result()).toMatchObject({ borrowed: [], leftUndone: [] });
    expect(model.settings.get('a/standbys')).toBe('ANY 1');

    const left = await harness.drain(model, 'b', { accept: ['sole'] });
    await drained(left);
    await left.update('abort');
    const { borrowed } = await left.result();
    expect(borrowed.map((b) => b.id)).toEqual(['setting/a/standbys', 'routing/b']);
    expect(model.settings.get('a/standbys')).toBe('');
  });

  it('R-SAGA-5: an abort reports the node that is left out of service', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    model.node('b').running = false;
    await run.update('abort', { by: 'ann', reason: 'its disk is gone' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state.leftUndone).toMatchObject([{ what: /^b .*out of service/ }]);
    expect(state.borrowed.map((b) => b.id)).toEqual(['routing/b']);
    expect(onNodes(model)).toEqual(['drain b']);
    expect(model.scratch).toBe(false);
  });

  it('R-SAGA-5: an abort keeps the node in service if routing is already restored', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    model.afterEffect = (e) => {
      if (e === 'restore b') model.node('b').inSync = false;
    };
    await run.update('rejoin');
    await run.until('it does not hold', (s) => s.gates.some((g) => g.name === 'soak-held'));
    await run.update('abort');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
    expect(model.node('b').routed).toBe(true);
  });

  it('R-SAGA-3: a pause does not delay the rejoin', async () => {
    const model = new Model();
    const run = await harness.drain(model, 'b');
    await drained(run);
    await run.update('pause');
    await run.update('rejoin');
    expect(outcomeOf(await run.result())).toBe('completed');
  });
});

const longTimeouts = { drain: '1m', rejoin: '1m', start: '1m', switchover: '1m' };
