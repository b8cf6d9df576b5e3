import type { ApplicationFailure } from '@temporalio/common';
import { isRunEndingRejection } from '../../../core/run/control.js';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const waiting = { approvals: { before: ['switchover'] } };

describe.concurrent('R-SAGA-3: controls', () => {
  it('pauses at the next safe point until resumed', async () => {
    const model = new Model();
    model.onEffect = async (e) => {
      if (e === 'drain b') await run.update('pause', { by: 'ann', reason: 'lunch' });
    };
    const run = await harness.start(model);
    const paused = await run.until('paused', (s) => s.status.kind === 'paused');
    expect(model.node('b').version).toBe('1.1');
    expect(model.effects).not.toContain('drain c');
    expect(paused.decisions).toMatchObject([{ action: 'pause', by: 'ann', reason: 'lunch', accepted: true }]);
    await run.update('resume', { by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('requires the current plan hash for an approval', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    const state = await run.until('waits', (s) => awaitedApproval(s)?.step === 'switchover/default');
    await expect(run.update('approve', { planHash: 'stale', by: 'ann' })).rejects.toThrow();
    await expect(run.update('approve', { by: 'ann' })).rejects.toThrow();
    await expect(run.update('approve', { planHash: state.plan?.hash, step: 'replace/b' })).rejects.toThrow();
    expect(model.effects).not.toContain('fence a');
    await run.update('approve', { planHash: state.plan?.hash, by: 'ann', reason: 'looks good' });
    const end = await run.result();
    expect(outcomeOf(end)).toBe('completed');
    expect(end.decisions).toMatchObject([{ action: 'approve', by: 'ann', step: 'switchover/default' }]);
  });

  it('accepts an approve signal without input, and only records one with a stale hash', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    await run.handle.signal('approve', { planHash: 'stale' });
    const refused = await run.until('recorded', (s) => s.decisions.length === 1);
    expect(refused.decisions[0]).toMatchObject({ accepted: false });
    expect(awaitedApproval(refused)).toBeDefined();
    await run.handle.signal('approve');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('a request with unknown keys is rejected and recorded unless it names the step and the plan hash', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    const { plan } = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    const [step, planHash] = ['switchover/default', plan?.hash];
    const ambiguous = [
      { planhash: 'wrong', wave: 'x', stepId: 'replace/b' },
      { step, planhash: 'wrong' },
      { planHash, stepId: 'replace/b' },
      'replace/b',
    ];
    for (const data of ambiguous) {
      await run.handle.signal('approve', data);
      await expect(run.handle.executeUpdate('approve', { args: [data] })).rejects.toThrow();
    }
    await run.handle.signal('reject', { stepId: 'replace/b' });
    await run.handle.signal('approve', { step: 'replace/b', planHash, ticket: 'OPS-1' });
    const rejected = await run.until('recorded', (s) => s.decisions.length === 2 * ambiguous.length + 2);
    expect(rejected.decisions.filter((d) => d.accepted)).toEqual([]);
    expect(rejected.decisions[0]?.note).toContain('planhash, wave, stepId');
    expect(awaitedApproval(rejected)?.step).toBe(step);
    await run.handle.signal('approve', { step, planHash, ticket: 'OPS-1' });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it.each([{ ownr: 'deploy' }, { by: 7, reason: [] }, { owner: '' }, 'now'])(
    'a pause with the data %j counts, and a resume with a misspelled owner does not lift it',
    async (data) => {
      const run = await harness.start(new Model(), waiting);
      await run.until('waits', (s) => awaitedApproval(s) !== undefined);
      await run.handle.signal('pause', data);
      await run.handle.signal('resume', { ownr: 'deploy' });
      const state = await run.until('recorded', (s) => s.decisions.length === 2);
      expect(state.decisions.map((d) => d.accepted)).toEqual([true, false]);
      expect(state.pauses).toHaveLength(1);
      await run.update('abort');
      await run.result();
    },
  );

  it('does not keep an early approve signal for a later step', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    await run.handle.signal('approve');
    const state = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    expect(state.decisions).toMatchObject([{ action: 'approve', accepted: false }]);
    await run.update('abort');
    await run.result();
  });

  it('treats an expired approval as a rejection', async () => {
    const model = new Model();
    const run = await harness.start(model, {
      approvals: { before: ['switchover'], expireAfter: '300ms' },
      onFailure: 'rollback',
    });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.decisions).toMatchObject([{ action: 'approval-expired' }]);
    expect(model.effects).not.toContain('fence a');
    expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
  });

  it('blocks on reject, and requests approval again on retry', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    await run.handle.signal('reject');
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)?.code).toBe('APPROVAL_REJECTED');
    await run.handle.signal('retry');
    const again = await run.until('waits again', (s) => awaitedApproval(s) !== undefined);
    await run.update('approve', { planHash: again.plan?.hash });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it.each([
    ['waits for an approval', waiting],
    ['drains a node', {}],
  ])('aborts if the run is canceled in Temporal while it %s', async (_, upgrade) => {
    const model = new Model();
    model.onEffect = async (e) => {
      if (upgrade !== waiting && e === 'drain b') await run.handle.cancel();
    };
    const run = await harness.start(model, upgrade);
    if (upgrade === waiting) {
      await run.until('waits', (s) => awaitedApproval(s) !== undefined);
      await run.handle.cancel();
    }
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state.decisions).toMatchObject([{ action: 'abort', accepted: true }]);
    expect(state.borrowed).toEqual([]);
    expect(model.nodes.every((n) => n.routed && n.running)).toBe(true);
  });

  it('does not let a rollback replace a pending abort', async () => {
    const model = new Model();
    model.onEffect = async (e) => {
      if (e !== 'stop b') return;
      model.onEffect = () => undefined;
      await run.update('abort');
      await run.handle.signal('rollback');
    };
    const run = await harness.start(model, {});
    const state = await run.result();
    expect(state.decisions).toMatchObject([{ accepted: true }, { action: 'rollback', accepted: false }]);
    expect(outcomeOf(state)).toBe('aborted');
  });

  it('aborts on a signal without input and leaves no temporary overrides', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    await run.handle.signal('abort');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state.borrowed).toEqual([]);
    expect(model.nodes.every((n) => n.routed && n.running)).toBe(true);
    expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.1', '1.1']);
  });

  it('R-TRUTH-2: rejoins the old primary as a replica before requesting approval to upgrade it', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['replace/a'] } });
    await run.until('waits', (s) => awaitedApproval(s)?.step === 'replace/a');
    expect(model.node('a')).toMatchObject({ running: true, role: 'replica', upstream: 'b', version: '1.0' });
    await run.handle.signal('abort', { by: 'ann' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(model.node('a')).toMatchObject({ running: true, role: 'replica', upstream: 'b', version: '1.0' });
    expect(model.primary?.id).toBe('b');
    expect(state.leftUndone).toEqual([]);
    expect(state.borrowed).toEqual([]);
  });

  it('accepts a rollback while the finish step awaits approval', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['finish'] } });
    const waits = await run.until('waits', (s) => awaitedApproval(s)?.step === 'finish');
    expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1']);
    expect(model.probing).toBe(true);
    expect(waits.writes).toBeUndefined();
    await run.update('rollback', { by: 'ann', reason: 'the application has errors' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
    expect(model.primary?.id).toBe('a');
  });

  it('aborts immediately instead of waiting for a gate to time out', async () => {
    const model = new Model();
    model.node('c').inSync = true;
    const run = await harness.start(model, { timeouts: { gate: '10m' } });
    model.onEffect = (e) => {
      if (e === 'restore b') model.node('c').inSync = false;
    };
    await run.until('held', (s) => s.gates.some((g) => g.verdict === 'hold'));
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
  });

  it('leaves a skipped node unchanged and reports the run as failed', async () => {
    const model = new Model();
    model.brokenArtifacts.add('c/1.1');
    model.brokenArtifacts.delete('c/1.1');
    model.onEffect = (e) => {
      if (e === 'restore b') model.brokenArtifacts.add('c/1.1');
    };
    const run = await harness.start(model);
    await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(model.effects).not.toContain('stop c');
    await expect(run.update('skip', { by: 'ann', step: 'replace/a' })).rejects.toThrow();
    await run.handle.signal('skip', { by: 'ann', step: 'replace/a' });
    await run.update('skip', { by: 'ann', step: 'replace/c' });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.message).toContain('c');
    expect(model.node('c').version).toBe('1.0');
    expect(model.node('a').version).toBe('1.1');
  });

  it('rejects skip for a node that has been stopped', async () => {
    const model = new Model();
    model.dyingVersions.add('1.1');
    const run = await harness.start(model);
    await run.until('blocked', (s) => s.status.kind === 'blocked');
    await expect(run.update('skip')).rejects.toThrow();
    await run.update('rollback');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
  });

  it('rejects inapplicable controls, and controls after the run has finished', async () => {
    const model = new Model();
    const run = await harness.start(model, waiting);
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    await expect(run.update('resume')).rejects.toThrow();
    await expect(run.update('retry')).rejects.toThrow();
    await run.update('abort');
    await run.result();
    await expect(run.update('pause')).rejects.toThrow();
  });
});

describe.concurrent('R-SAGA-3: the finalize step', () => {
  it.each([
    ['approve', 'update', 'finalize', 'completed'],
    ['approve', 'signal', 'finalize', 'completed'],
    ['approve', 'update', 'accept', 'completed'],
    ['reject', 'update', 'finalize', 'rolled-back'],
    ['reject', 'signal', 'finalize', 'rolled-back'],
  ])('accepts the %s %s for step %s', async (action, channel, step, outcome) => {
    const run = await harness.changeStorage(new Model(), { acceptance: true, onFailure: 'rollback' });
    const { plan } = await run.until('waits', (s) => awaitedApproval(s)?.step === 'accept');
    const input = { step, planHash: plan?.hash };
    await (channel === 'update' ? run.update(action, input) : run.handle.signal(action, input));
    const end = await run.result();
    expect(outcomeOf(end)).toBe(outcome);
    expect(end.decisions).toMatchObject([{ action, step: 'accept', accepted: true }]);
    const texts = end.timeline.map((e) => e.text).join('\n');
    expect(texts).toContain('step finalize');
    expect(texts).not.toMatch(/\baccept\b/);
  });

  it('does not approve another step under that name', async () => {
    const run = await harness.start(new Model(), waiting);
    const { plan } = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    const failure = await rejectionOf(run.update('approve', { step: 'finalize', planHash: plan?.hash }));
    expect(failure.message).toMatch(/switchover\/default.*finalize/);
    expect(isRunEndingRejection(failure)).toBe(false);
    await run.update('abort');
    await run.result();
  });
});

describe.concurrent('R-SAGA-3: a request to a run that is ending', () => {
  it.each([
    ['stopProbe', 'the run is finishing'],
    ['writeReport', 'the run is over'],
  ])(
    'is rejected during %s with a detail, and with the phrase that released trains match',
    async (task, phrase) => {
      const model = new Model();
      const failures: ApplicationFailure[] = [];
      model.onTask = async (name) => {
        if (name === task) failures.push(await rejectionOf(run.update('pause')));
      };
      const run = await harness.start(model);
      await run.result();
      const [failure] = failures;
      expect(failure?.type).toBe('CONTROL_REFUSED');
      expect(failure?.message).toContain(phrase);
      expect(isRunEndingRejection({ message: 'any wording', details: failure?.details })).toBe(true);
    },
  );

  it.each([
    ['the run is over (completed)', true],
    ['the run is finishing', true],
    ['the run is not paused', false],
  ])('classifies "%s" from a released worker, which sends no detail', (message, expected) => {
    expect(isRunEndingRejection({ message, details: [] })).toBe(expected);
  });
});

const rejectionOf = (update: Promise<unknown>): Promise<ApplicationFailure> =>
  update.then(
    () => expect.unreachable('the update was accepted'),
    (error: unknown) => (error as Error).cause as ApplicationFailure,
  );
