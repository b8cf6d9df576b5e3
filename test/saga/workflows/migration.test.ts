import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { RollgateError, type RunState } from '../../../core/index.js';
import { buildRunView } from '../../../core/run/view.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import {
  approve,
  withApprovals,
  blocked,
  expectAccepted,
  expectDiscarded,
  forward,
  observing,
  phasesOf,
  refusalOf,
} from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

describe.concurrent('R-MIG-1: migration phases', () => {
  it.each(['retry', 'skip'] as const)(
    'blocks the cutover and finalization while archiving fails, until a %s',
    async (control) => {
      const model = new MigrationModel();
      model.isArchiving = false;
      const run = await harness.migrate(model, { onFailure: 'rollback' });
      const blockedAt = async (step: string) => {
        const state = await run.until(
          step,
          (s) => s.status.kind === 'blocked' && s.status.failure.step === step,
        );
        expect(currentFailure(state)?.code).toBe('ARCHIVING_FAILED');
      };
      await blockedAt('validate/cutover');
      await run.update('skip');
      await blockedAt('accept');
      model.isArchiving = control === 'retry';
      await run.update(control);
      const state = await run.result();
      expectAccepted(model, state);
      expect(state.followUps ?? []).toHaveLength(model.isArchiving ? 0 : 1);
    },
  );

  it('needs no archiver on the target if that risk was acknowledged', async () => {
    const model = Object.assign(new MigrationModel(), { isArchiving: false });
    const run = await harness.migrate(model, { accept: ['no-archive'] });
    expectAccepted(model, await run.result());
  });

  it('migrates a live source through all phases and approvals', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { ...withApprovals, approvals: { before: ['start'] } });
    await approve(run, 'prepare');
    const before = await approve(run, 'cutover');
    expect(migrationIn(before)?.phase).toBe('awaiting-approval');
    expect(model.effects).not.toContain('stream back');
    const last = await approve(run, 'accept');
    expect(migrationIn(last)).toMatchObject({ phase: 'observing', authority: 'destination' });
    expect(last.borrowed.map((b) => b.id).sort()).toEqual([
      'fence/forward',
      'migration',
      'probe',
      'scratch',
      'setting/b1/synchronous',
      'stream/back',
    ]);
    const state = await run.result();
    expectAccepted(model, state);
    expect(phasesOf(state)).toEqual([...forward, 'accepted']);
    expect(migrationIn(state)?.validations.map((v) => [v.cut, v.mismatches])).toEqual([
      ['at-export', 0],
      ['before-cutover-1', 0],
      ['cutover-1', 0],
    ]);
    expect(migrationIn(state)?.switches).toMatchObject([
      {
        direction: 'forward',
        result: 'done',
        writeGapMs: 40,
        validation: migrationIn(state)?.validations[1]?.id,
      },
    ]);
    expect(state.steps.map((s) => [s.id, s.result])).toEqual(
      [
        'prepare',
        'export',
        'bootstrap',
        'validate/export',
        'dual-write',
        'validate/cutover',
        'cutover',
        'observe',
        'accept',
      ].map((id) => [id, 'done']),
    );
  });

  it('runs operations in order, and restores the synchronous setting before ending reverse replication', async () => {
    const model = new MigrationModel();
    expectAccepted(model, await (await harness.migrate(model)).result());
    const copied = model.effects.filter((e) => e.startsWith('copy '));
    expect(new Set(copied).size).toBe(copied.length);
    expect(copied.length).toBeGreaterThan(20);
    expect(model.effects.filter((e) => !e.startsWith('copy '))).toEqual([
      'source scratch',
      'prepare',
      'source probe',
      'export',
      'schema',
      'finish schema',
      'cut at-export',
      'release at-export',
      'stream forward',
      'release export',
      'cut before-cutover-1',
      'release before-cutover-1',
      'stream back',
      'destination set b1/synchronous=rollgate',
      'fence source',
      'open destination',
      'end forward',
      'release fence-forward',
      'destination set b1/synchronous=',
      'accept',
      'source drop scratch',
      'destination drop scratch',
    ]);
  });

  it('R-MIG-3: turns asynchronous if reverse replication blocks commits beyond maxCommitWait', async () => {
    const model = new MigrationModel();
    const back = model.copies.streams.back;
    const run = await harness.migrate(model, {
      ...withApprovals,
      observe: { for: '0ms', acceptance: true, maxCommitWait: '20ms' },
    });
    await approve(run, 'cutover');
    await run.until('it waits for the acceptance', (s) => awaitedApproval(s)?.step === 'accept');
    expect(model.synchronous).toBe(true);
    back.stalled = true;
    const state = await run.until('it confirms alone', (s) => !s.borrowed.some((b) => b.kind === 'setting'));
    expect(model.synchronous).toBe(false);
    expect(state.timeline.map((e) => e.text).join()).toContain('to asynchronous mode');
    expect(migrationIn(state)?.asynchronousSince).toBeDefined();
    expect(JSON.stringify(buildRunView(state, new Date().toISOString()))).toContain('asynchronous mode at');
    back.stalled = false;
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });

  it('R-MIG-3: turns asynchronous while the run is paused', async (context) => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, {
      observe: { for: '0ms', acceptance: true, maxCommitWait: '20ms' },
      approvals: { before: ['observe'] },
    });
    await run.until('observation waits', (s) => awaitedApproval(s)?.step === 'observe');
    await run.update('pause');
    await approve(run, 'observe');
    await run.until('paused', (s) => s.status.kind === 'paused');
    expect(model.synchronous).toBe(true);
    model.copies.streams.back.stalled = true;
    await context.expect.poll(() => model.synchronous).toBe(false);
    model.copies.streams.back.stalled = false;
    await run.update('resume');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });

  it('R-MIG-3: turns asynchronous while the run waits for the source to catch up', async () => {
    const model = new MigrationModel();
    model.afterEffect = (effect) => {
      if (effect === 'open destination') model.copies.streams.back.stalled = true;
    };
    const run = await harness.migrate(model, {
      observe: { for: '0ms', acceptance: false, maxCommitWait: '1s' },
    });
    const state = await run.until('asynchronous', (s) => migrationIn(s)?.asynchronousSince !== undefined);
    expect(state.status.kind).toBe('running');
    model.copies.streams.back.stalled = false;
    expectAccepted(model, await run.result());
  });

  it('R-MIG-3: turns asynchronous if the source is lost while the failback waits for a replica', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model, {
      observe: { for: '0ms', acceptance: true, maxCommitWait: '20ms' },
    });
    model.clusters.source.node('a2').running = false;
    await run.update('rollback', { by: 'ann' });
    await run.until('it waits for a2', (s) =>
      s.gates.some((g) => g.name === 'replicas-caught-up' && g.observed.includes('a2')),
    );
    model.copies.streams.back.stalled = true;
    await run.until('it confirms alone', (s) => migrationIn(s)?.asynchronousSince !== undefined);
    expect(model.synchronous).toBe(false);
    expect(currentFailure(await run.status())).toBeUndefined();
    model.copies.streams.back.stalled = false;
    model.clusters.source.node('a2').running = true;
    await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('R-MIG-3: turns asynchronous if the source is lost just before the failback fence', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model, {
      observe: { for: '0ms', acceptance: true, maxCommitWait: '20ms' },
    });
    model.onCall = (call) => {
      if (call !== 'fence back') return;
      model.copies.streams.back.stalled = model.synchronous;
      if (model.synchronous) throw new RollgateError('SYSTEM_UNREACHABLE', 'a1 is gone', 'Bring it back.');
    };
    await run.update('rollback', { by: 'ann' });
    const state = await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    expect(migrationIn(state)?.asynchronousSince).toBeDefined();
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('R-MIG-3: keeps monitoring commit waits after a non-retryable error', async () => {
    const model = new MigrationModel();
    let fails = false;
    model.onCall = (call) => {
      if (fails && call === 'stream back')
        throw new RollgateError('SECRET_UNRESOLVED', 'no password', 'Set it.');
    };
    const run = await harness.migrate(model, {
      ...withApprovals,
      observe: { for: '0ms', acceptance: true, maxCommitWait: '20ms' },
    });
    await approve(run, 'cutover');
    await run.until('it waits for the acceptance', (s) => awaitedApproval(s)?.step === 'accept');
    fails = true;
    await run.until('it is told', (s) => s.timeline.at(-1)?.text.includes('no password') === true);
    fails = false;
    model.copies.streams.back.stalled = true;
    await run.until('it confirms alone', (s) => migrationIn(s)?.asynchronousSince !== undefined);
    model.copies.streams.back.stalled = false;
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });

  it('records every setting and stream in the ledger before creating it', async () => {
    const model = new MigrationModel();
    const missing: string[] = [];
    const entries: readonly [string, string][] = [
      ['prepare', 'migration'],
      ['export', 'stream/forward'],
      ['export', 'snapshot/export'],
      ['cut at-export', 'cut/at-export'],
      ['stream back', 'stream/back'],
      ['destination set b1/synchronous=rollgate', 'setting/b1/synchronous'],
      ['fence source', 'fence/forward'],
    ];
    model.onEffect = async (effect) => {
      for (const [, id] of entries.filter(([e]) => e === effect)) {
        if (!(await run.status()).borrowed.some((b) => b.id === id)) missing.push(id);
      }
    };
    const run = await harness.migrate(model);
    expectAccepted(model, await run.result());
    expect(missing).toEqual([]);
  });

  it('requires acknowledgment of asynchronous reverse replication, and overrides no setting for it', async () => {
    const model = new MigrationModel();
    const observe = { for: '0ms', acceptance: false, synchronousReverse: false };
    const refused = await (await harness.migrate(model, { observe })).result();
    expect(currentFailure(refused)).toMatchObject({ code: 'PLAN_REFUSED' });
    expect(currentFailure(refused)?.message).toContain('WINDOW_NOT_ACCEPTED');
    expect(model.effects).toEqual([]);
    const accept = ['reverse-asynchronous'];
    expectAccepted(model, await (await harness.migrate(model, { observe, accept })).result());
    expect(model.effects.filter((e) => e.startsWith('destination set'))).toEqual([]);
  });

  it('changes nothing if the plan is refused or differs from the expected plan', async () => {
    const model = new MigrationModel();
    model.obstacles = [{ code: 'NO_KEY', message: 'orders has no key', remedy: 'Give it one.' }];
    const refused = await (await harness.migrate(model)).result();
    expect(currentFailure(refused)).toMatchObject({
      code: 'PLAN_REFUSED',
      message: 'NO_KEY: orders has no key',
    });
    model.obstacles = [];
    const changed = await (await harness.migrate(model, {}, { expectPlan: 'another' })).result();
    expect(currentFailure(changed)?.code).toBe('PLAN_CHANGED');
    expect(model.effects).toEqual([]);
  });

  it('observes the target for the configured time', async () => {
    const model = new MigrationModel();
    const state = await (
      await harness.migrate(model, { observe: { for: '700ms', acceptance: false } })
    ).result();
    expectAccepted(model, state);
    const { observedSince = '', observedUntil = '' } = migrationIn(state) ?? {};
    expect(Date.parse(observedUntil) - Date.parse(observedSince)).toBeGreaterThanOrEqual(700);
  });
});

describe.concurrent('R-MIG-1: initial copy and replication', () => {
  it('exports and copies again automatically if the source loses its snapshot', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e !== 'copy orders 8192') return;
      model.onEffect = () => undefined;
      model.loseSnapshot('source', 'export');
    };
    const state = await (await harness.migrate(model, { copy: { streams: 1 } })).result();
    expectAccepted(model, state);
    expect(phasesOf(state).slice(0, 5)).toEqual([
      'preflight',
      'exporting',
      'bootstrapping',
      'exporting',
      'bootstrapping',
    ]);
    expect(model.effects.filter((e) => e === 'export')).toHaveLength(2);
  });

  it('blocks if the source loses its snapshot repeatedly', async () => {
    const model = new MigrationModel();
    model.onCall = (call) => {
      if (call === 'copyRange orders 0') model.copies.source.held.delete('export');
    };
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('MIGRATION_RESTART');
    expect(model.effects.filter((e) => e === 'export')).toHaveLength(3);
    model.onCall = () => undefined;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('exports again if replication cannot start from the export', async () => {
    const model = new MigrationModel();
    model.onCall = (call) => {
      if (call !== 'startStream forward') return;
      model.onCall = () => undefined;
      model.copies.streams.forward.slot = undefined;
    };
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    expect(phasesOf(state).slice(0, 8)).toEqual([
      'preflight',
      'exporting',
      'bootstrapping',
      'validating-export',
      'dual-writing',
      'exporting',
      'bootstrapping',
      'validating-export',
    ]);
  });

  it('blocks if replication does not catch up, and keeps the stream for a retry', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e === 'stream forward') model.copies.streams.forward.stalled = true;
    };
    const run = await harness.migrate(model, { timeouts: { gate: '500ms' } });
    const state = await blocked(run);
    expect(currentFailure(state)).toMatchObject({ code: 'GATE_HELD', step: 'dual-write' });
    expect(model.effects).not.toContain('end forward');
    model.copies.streams.forward.stalled = false;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('rolls back without waiting for a gate to time out', async () => {
    const model = new MigrationModel();
    model.copies.streams.forward.stalled = true;
    const run = await harness.migrate(model, { timeouts: { gate: '10m' } });
    await run.until(
      'dual-writing',
      (s) => migrationIn(s)?.phase === 'dual-writing' && model.effects.includes('stream forward'),
    );
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });

  it('blocks the cutover if a replica of the target is down', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { ...withApprovals, timeouts: { gate: '500ms' } });
    await run.until('waits', (s) => awaitedApproval(s)?.step === 'cutover');
    model.clusters.destination.node('b2').running = false;
    await approve(run, 'cutover');
    const state = await blocked(run);
    expect(currentFailure(state)?.message).toContain('b2');
    expect(model.effects).not.toContain('fence source');
    expect(model.copies.residue('destination')).not.toContain('slot back');
    model.clusters.destination.node('b2').running = true;
    await run.update('retry');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
  });
});

describe.concurrent('R-MIG-1: a cutover happens at most once', () => {
  it('undoes a cutover whose fence times out, and cuts over on retry', async () => {
    const model = new MigrationModel();
    model.lateFences = 1;
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('FENCE_LATE');
    expect([model.copies.source.open, model.copies.destination.open]).toEqual([true, false]);
    expect(state.borrowed.map((b) => b.id).sort()).toEqual([
      'migration',
      'probe',
      'scratch',
      'stream/forward',
    ]);
    expect(model.synchronous).toBe(false);
    expect(model.copies.residue('source')).toEqual(['bookkeeping', 'guard', 'slot forward']);
    await run.update('retry');
    const end = await run.result();
    expectAccepted(model, end);
    expect(migrationIn(end)?.switches.map((s) => s.result)).toEqual(['undone', 'done']);
  });

  it('reopens the source if opening the target fails permanently', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'FENCE_VOID');
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('FENCE_VOID');
    expect(model.copies.source.open).toBe(true);
    expect(model.effects.slice(-3)).toEqual([
      'unfence source',
      'destination set b1/synchronous=',
      'end back',
    ]);
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('keeps the source fenced if the target opened but the reply was lost', async () => {
    const model = new MigrationModel();
    model.afterEffect = (e) => {
      if (e !== 'open destination') return;
      model.fail('cutOver', 'SYSTEM_REFUSED');
      throw new Error('the reply is lost');
    };
    const state = await (await harness.migrate(model)).result();
    expectAccepted(model, state);
    expect(model.effects).not.toContain('unfence source');
    expect(migrationIn(state)?.switches).toMatchObject([
      { result: 'done', openedAt: expect.any(String) as string },
    ]);
  });

  /** Makes the target unreachable from the moment it opens until the run blocks. */
  const cutOff = async (
    model: MigrationModel,
    start = () => harness.migrate(model, { observe: { for: '0ms', acceptance: true } }),
  ): Promise<TestRun> => {
    const gone = new RollgateError('SYSTEM_REFUSED', 'b1 cannot be reached', 'Look again.');
    model.afterEffect = (e) => {
      if (e !== 'open destination') return;
      model.lost = true;
      throw gone;
    };
    model.onCall = (call) => {
      if (model.lost && /^(cutOver|unfence)/.test(call)) throw gone;
    };
    const run = await start();
    expect(migrationIn(await blocked(run))?.authority).toBe('source');
    model.lost = false;
    return run;
  };

  it('continues if a retry finds the target already open', async () => {
    const model = new MigrationModel();
    const run = await cutOff(model);
    await run.update('retry');
    await approve(run, 'accept');
    const state = await run.result();
    expectAccepted(model, state);
    expect(migrationIn(state)?.switches.map((s) => s.result)).toEqual(['undone', 'done']);
  });

  it('fails back with all writes if a rollback finds the target already open', async () => {
    const model = new MigrationModel();
    const run = await cutOff(model);
    await run.update('rollback');
    expectDiscarded(model, await run.result());
    expect(model.effects).toContain('fence destination');
  });

  it('validates and observes a second cutover that a rollback completed, if the failback is abandoned', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { observe: { for: '0ms', acceptance: true } });
    const awaiting = (step: string) => run.until(step, (s) => awaitedApproval(s)?.step === step);
    const first = await awaiting('accept');
    await run.update('rollback');
    await awaiting('cutover/2');
    await cutOff(model, () => approve(run, 'cutover/2').then(() => run));
    model.onCall = (call) => {
      if (call === 'fence back') throw new RollgateError('GATE_HELD', 'a2 has become the primary', 'Skip.');
    };
    await run.update('rollback');
    await run.until(
      'the failback fails',
      (s) => s.status.kind === 'blocked' && s.status.failure.code === 'GATE_HELD',
    );
    await run.update('skip');
    expect(migrationIn(await approve(run, 'accept'))?.observedSince).not.toBe(
      migrationIn(first)?.observedSince,
    );
    expectAccepted(model, await run.result());
  });

  it('opens the source once if a failback reply is lost, and replicates its later writes', async () => {
    const model = new MigrationModel();
    const run = await observing(harness, model);
    const gone = new RollgateError('SYSTEM_REFUSED', 'a1 cannot be reached', 'Look again.');
    model.afterEffect = (e) => {
      if (e !== 'open source') return;
      model.sourceLost = true;
      throw gone;
    };
    model.onCall = (call) => {
      if (model.sourceLost && /^(cutOver|unfence)/.test(call)) throw gone;
    };
    await run.update('rollback');
    expect(migrationIn(await blocked(run))?.authority).toBe('destination');
    model.sourceLost = false;
    await run.update('retry');
    await approve(run, 'cutover/2');
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
    expect(model.effects.filter((e) => e === 'open source')).toHaveLength(1);
  });

  it('reopens the source on rollback if undoing the cutover failed', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'SYSTEM_REFUSED');
    model.fail('unfence', 'SYSTEM_REFUSED');
    const run = await harness.migrate(model);
    await blocked(run);
    await run.update('rollback');
    expectDiscarded(model, await run.result());
    expect(model.effects).not.toContain('open destination');
  });

  it('keeps reverse replication if the source cannot be reopened, and cuts over on retry', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'SYSTEM_REFUSED');
    model.fail('unfence', 'SYSTEM_REFUSED');
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(state.leftUndone.map((l) => l.what)).toEqual(['fence/forward']);
    expect(state.borrowed.map((b) => b.id)).toEqual(
      expect.arrayContaining(['fence/forward', 'stream/back', 'setting/b1/synchronous']),
    );
    expect(model.effects).not.toContain('end back');
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('completes if a cleanup that failed after a reverted cutover succeeds later', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'SYSTEM_REFUSED');
    model.onEffect = (e) => {
      if (e === 'end back') throw new RollgateError('SYSTEM_REFUSED', 'no', 'Say yes.');
    };
    const run = await harness.migrate(model);
    expect((await blocked(run)).leftUndone.map((l) => l.what)).toEqual(['stream/back']);
    model.onEffect = () => undefined;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('keeps reverse replication if forward replication cannot be stopped', async () => {
    const model = new MigrationModel();
    model.onEffect = (e) => {
      if (e === 'end forward') throw new RollgateError('SYSTEM_REFUSED', 'no', 'Say yes.');
    };
    const run = await harness.migrate(model);
    const state = await blocked(run);
    expect(migrationIn(state)).toMatchObject({ phase: 'observing', authority: 'destination' });
    expect(model.effects).not.toContain('end back');
    expect(model.synchronous).toBe(true);
    model.onEffect = () => undefined;
    await run.update('retry');
    expectAccepted(model, await run.result());
  });

  it('performs each operation once although every reply is lost once', async () => {
    const undisturbed = new MigrationModel();
    const spec = {
      observe: { for: '0ms', acceptance: true },
      copy: { streams: 1 },
      probe: { enabled: false },
    };
    const whole = async (model: MigrationModel): Promise<RunState> => {
      const run = await observing(harness, model, spec);
      await run.update('rollback', { by: 'ann' });
      await approve(run, 'cutover/2');
      await approve(run, 'accept');
      return run.result();
    };
    const model = new MigrationModel();
    const lost: string[] = [];
    model.afterEffect = (e) => {
      // Losing the reply for the first range is enough to cover the batch.
      if (/^(source|destination) /.test(e) || /^copy (?!orders 0$)/.test(e)) return;
      lost.push(e);
      throw new Error('the reply is lost');
    };
    const [state, calm] = await Promise.all([whole(model), whole(undisturbed)]);
    expectAccepted(undisturbed, calm);
    expectAccepted(model, state);
    expect(model.effects).toEqual(undisturbed.effects);
    expect(new Set(lost)).toEqual(
      new Set(model.effects.filter((e) => !/^(source|destination|copy (?!orders 0$)) ?/.test(e))),
    );
  }, 120_000);

  it('does not repeat unfence or discard after a lost reply', async () => {
    const model = new MigrationModel();
    model.fail('cutOver', 'FENCE_VOID');
    model.afterEffect = (e) => {
      if (e === 'unfence source' || e === 'discard') throw new Error('the reply is lost');
    };
    const state = await (await harness.migrate(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expectDiscarded(model, state);
    for (const effect of ['unfence source', 'discard'])
      expect(model.effects.filter((e) => e === effect)).toEqual([effect]);
  });
});

const clock = (inMinutes: number): string =>
  new Date(Date.now() + inMinutes * 60_000).toISOString().slice(11, 16);

describe.concurrent('R-SAGA-3: migration controls', () => {
  it('waits only if the cutover window is closed', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, {
      cutover: { approval: false, window: { from: clock(120), to: clock(180) } },
    });
    const state = await run.until('waits for the window', (s) =>
      s.timeline.some((t) => t.text.includes('cutover window')),
    );
    expect(migrationIn(state)?.phase).toBe('awaiting-approval');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
    const open = { cutover: { approval: false, window: { from: clock(-60), to: clock(60) } } };
    expectAccepted(model, await (await harness.migrate(model, open)).result());
  });

  it('blocks the cutover if the approval expires, and requests it again on retry', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, {
      cutover: { approval: true },
      approvals: { expireAfter: '400ms' },
    });
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('APPROVAL_EXPIRED');
    expect(model.effects).not.toContain('stream back');
    expect(model.copies.lost('source')).toEqual([]);
    // On a busy host, the new request can expire too before it is approved.
    for (let now = state; !now.approved.includes('cutover');) {
      await run.handle.signal(now.status.kind === 'blocked' ? 'retry' : 'approve', { by: 'ann' });
      await nextTurn();
      now = await run.until(
        'asked again, or approved',
        (s) => s.status.kind !== 'running' || s.approved.includes('cutover'),
      );
    }
    expectAccepted(model, await run.result());
  });

  it('pauses before the next phase until resumed', async () => {
    const model = new MigrationModel();
    model.onEffect = async (e) => {
      if (e === 'finish schema') await run.update('pause', { by: 'ann' });
    };
    const run = await harness.migrate(model);
    const state = await run.until('paused', (s) => s.status.kind === 'paused');
    expect(migrationIn(state)?.phase).toBe('validating-export');
    expect(model.effects).not.toContain('cut at-export');
    await run.update('resume', { by: 'ann' });
    expectAccepted(model, await run.result());
  });

  it('requires a separate approval for a second cutover', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { ...withApprovals, onFailure: 'wait' });
    await approve(run, 'cutover');
    await run.until('acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
    await run.update('rollback');
    const state = await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    const wrong = { step: 'cutover', planHash: state.plan?.hash };
    expect(await refusalOf(run.update('approve', wrong))).toContain('is cutover/2');
    await run.update('reject', { by: 'ann' });
    expect(currentFailure(await blocked(run))?.code).toBe('APPROVAL_REJECTED');
    await run.update('rollback');
    expectDiscarded(model, await run.result());
  });
});
