import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { buildDowngrade } from '../../../client/kinds/rolling-upgrade/downgrade.js';
import {
  awaitedApproval,
  currentFailure,
  type ErrorCode,
  outcomeOf,
  RollgateError,
  type RunState,
} from '../../../core/index.js';
import { buildRunView } from '../../../core/run/view.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { InPlaceModel } from '../../fakes/model-in-place.js';
import { Model } from '../../fakes/model.js';
import { createHarness, createShortHistoryHarness, type Harness, type TestRun } from './harness.js';
import { expectCleanRun, lateInQueue, open, proceed, waiting } from './window-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const upgraded = async (model: Model, fields = {}) => (await harness.upgradeInPlace(model, fields)).result();
const changes = (model: Model): string => model.effects.filter((e) => !/scratch|probe/.test(e)).join(', ');
const allChanges =
  'install, trial, prepare, hold at a, convert, open, release to a, redundancy, refresh, finalize';
const statusText = (state: RunState): string => JSON.stringify(buildRunView(state));
const blocked = (run: TestRun) => run.until('the run is blocked', (s) => s.status.kind === 'blocked');
const awaiting = (run: TestRun, step: string) =>
  run.until(`${step} needs approval`, (s) => awaitedApproval(s)?.step === step);
const approve = async (run: TestRun, step: string) =>
  run.update('approve', { planHash: (await awaiting(run, step)).plan?.hash });
const hang: InPlaceModel['duringOutage'] = ({ signal }) => delay(600_000, undefined, { signal });

/** Returns a hook that fails the first occurrence of each effect. */
function failing(effects: readonly string[], code: ErrorCode = 'SYSTEM_REFUSED') {
  const pending = new Set(effects);
  return (effect: string): void => {
    if (pending.delete(effect)) throw new RollgateError(code, `${effect} failed`, 'Retry.');
  };
}

function expectRestored(model: InPlaceModel, state: RunState, outcome = 'rolled-back'): void {
  expect(state).toMatchObject({ status: { outcome }, borrowed: [], leftUndone: [] });
  expect(model.nodes.map((n) => n.running && n.version)).toEqual(['1.0', '1.0', '1.0']);
  expect([model.clients.wait, model.recorded, model.locks.size]).toEqual([false, undefined, 0]);
}

describe.concurrent('an in-place major upgrade', () => {
  it('shows the prediction before the outage, and rejects a rollback after it', async () => {
    const model = new InPlaceModel();
    const run = await harness.upgradeInPlace(model, { cutover: {}, approveFinalize: undefined });
    expect(statusText(await awaiting(run, 'cutover'))).toContain('predicted 10 ms, limit 1m');
    expect(changes(model)).toBe('install, trial');
    await approve(run, 'cutover');
    expect(statusText(await awaiting(run, 'accept'))).toContain('spec.nodes[2].host.dataDir');
    expect((await awaiting(run, 'accept')).nodes.map(({ lag }) => lag).slice(1)).toEqual([0, undefined]);
    await expect(run.update('rollback')).rejects.toMatchObject({
      cause: { type: 'CONTROL_REFUSED', message: expect.stringContaining('spare replica c') as unknown },
    });
    await approve(run, 'accept');
    const state = await run.result();
    expectCleanRun(state);
    expect(changes(model)).toBe(allChanges);
    expect(state.steps.map((s) => s.id)).toEqual(state.plan?.steps.map((s) => s.id));
    expect(state.nodes.map((n) => n.version)).toEqual(['2.3', '2.3', '2.3']);
    expect(renderText(summarize(state))).toMatch(/1\.kept[^]*cluster\.yaml[^]*Measured .*predicted/);
    expect(renderHtml(summarize(state), state)).toContain('Take a base backup');
    expect(() => buildDowngrade(state)).toThrow('restore a backup');
    expect((await upgraded(model)).plan?.kind).toBe('done');
  });

  it('refuses a system without the capability', async () => {
    expect((await upgraded(new Model())).plan?.refusals).toMatchObject([{ code: 'IN_PLACE_UNSUPPORTED' }]);
  });

  it.each(['install', 'trial', 'prepare', 'hold at a', 'convert', 'open'])(
    'rolls back if "%s" fails',
    async (effect) => {
      const model = new InPlaceModel();
      model.onEffect = failing([effect]);
      const state = await upgraded(model, { timeouts: { drain: '1ms' } });
      expectRestored(model, state);
      expect(state.cause?.message).toBe(`${effect} failed`);
    },
  );

  it('does not start an outage that is predicted to exceed the limit', async () => {
    const model = new InPlaceModel();
    model.outageMs = 60_001;
    expect((await upgraded(model)).cause?.code).toBe('PAUSE_TOO_LONG');
    expect(changes(model)).toBe('install, trial, discard');
  });

  it.each<[string, InPlaceModel['duringOutage']]>([
    ['hangs', hang],
    ['keeps being retried', () => failing(['ssh'], 'HOST_UNKNOWN')('ssh')],
  ])('resumes clients on the spare if the conversion %s until the limit', async (_, duringOutage) => {
    const model = Object.assign(new InPlaceModel(), { duringOutage, survivor: 'c' });
    const state = await upgraded(model, { cutover: { approval: false, maxWritePause: '300ms' } });
    expectRestored(model, state);
    expect(state.cause?.code).toBe('PAUSE_TOO_LONG');
    expect(changes(model)).toMatch(/prepare, hold at a, (convert, )*roll back, release to c, discard$/);
  });

  it.each<[string, string, (run: TestRun) => Promise<unknown>]>([
    ['a rollback', 'rolled-back', (run) => run.update('rollback')],
    ['an abort', 'aborted', (run) => run.update('abort')],
    ['a cancellation', 'aborted', (run) => run.handle.cancel()],
  ])('restores the old version after %s during the outage', async (_, outcome, request) => {
    const model = Object.assign(new InPlaceModel(), { duringOutage: hang });
    const run = await harness.upgradeInPlace(model);
    await run.until('the cluster is down', () => !model.primary);
    await request(run);
    expectRestored(model, await run.result(), outcome);
  });

  it('neither reports the planned outage as a failure nor cancels the verification at the limit', async () => {
    const model = new InPlaceModel();
    let status = '';
    model.duringVerification = async ({ signal }) => {
      model.unwritable = [{ since: new Date().toISOString() }];
      status = statusText(await run.until('the probe stalls', (s) => s.probeStall !== undefined));
      model.unwritable = [];
      await delay(20, undefined, { signal });
    };
    const run = await harness.upgradeInPlace(model, { cutover: { approval: false, maxWritePause: '10ms' } });
    const state = await run.result();
    expectCleanRun(state);
    expect(state.timeline.filter(({ kind }) => kind === 'failure')).toEqual([]);
    expect(status).not.toContain('WRITES BLOCKED');
  });

  it('rolls back instead of pausing the clients again if the old primary is still up after a failure', async () => {
    const model = new InPlaceModel();
    model.onEffect = failing(['convert'], 'HOST_UNKNOWN');
    expectRestored(model, await upgraded(model));
    expect(model.effects.filter((effect) => effect === 'hold at a')).toHaveLength(1);
  });

  it('pauses the clients once if the cutover is retried while the cluster is down or already open', async () => {
    const model = new InPlaceModel();
    model.afterEffect = failing(['convert', 'open'], 'HOST_UNKNOWN');
    expectCleanRun(await upgraded(model));
    expect(changes(model)).toContain('prepare, hold at a, convert, convert, open, open, release to a');
  });

  it('continues if a failure and a rollback request arrive after the new version has opened', async () => {
    const model = new InPlaceModel();
    const fail = failing(['open']);
    model.afterEffect = async (effect) => {
      if (effect === 'open') await run.update('rollback');
      fail(effect);
    };
    const run = await harness.upgradeInPlace(model);
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(changes(model)).toBe(allChanges.replace('open', 'open, open'));
  });

  it('waits for an operator if the rollback fails', async () => {
    const model = new InPlaceModel();
    model.onEffect = failing(['open', 'roll back']);
    const run = await harness.upgradeInPlace(model);
    await blocked(run);
    await expect(run.update('skip')).rejects.toMatchObject({ cause: { type: 'CONTROL_REFUSED' } });
    await run.update('retry');
    expectRestored(model, await run.result());
  });

  it('keeps the old data until each failed check has passed or was skipped', async () => {
    const model = Object.assign(new InPlaceModel(), { isArchiving: false, isJournalLost: true, lost: 1 });
    const run = await harness.upgradeInPlace(model);
    expect(currentFailure(await blocked(run))).toMatchObject({ code: 'WRITES_UNVERIFIED', step: 'cutover' });
    await run.update('skip');
    for (const code of ['ARCHIVING_FAILED', 'WRITES_UNVERIFIED', 'WRITES_LOST']) {
      await run.until(code, (s) => s.status.kind === 'blocked' && currentFailure(s)?.code === code);
      expect(model.effects).not.toContain('finalize');
      if (code === 'WRITES_UNVERIFIED') model.isJournalLost = false;
      await run.update('skip');
    }
    expect((await run.result()).status).toMatchObject({
      outcome: 'failed',
      failure: { code: 'WRITES_LOST' },
    });
    expect(model.effects).toContain('finalize');
  });

  it('no longer reports failed archiving after it was fixed', async () => {
    const model = Object.assign(new InPlaceModel(), { isArchiving: false });
    const run = await harness.upgradeInPlace(model);
    const task = expect.objectContaining({ code: 'ARCHIVING_FAILED' });
    expect((await blocked(run)).followUps).toContainEqual(task);
    model.isArchiving = true;
    await run.update('retry');
    expect((await run.result()).followUps).not.toContainEqual(task);
  });

  it('lists only the tasks that remain at finalization', async () => {
    const model = new InPlaceModel();
    model.openTasks = ['done', 'open'].map((what) => ({
      code: 'PG_LOGICAL_SLOTS',
      what,
      command: 'recreate it',
    }));
    model.isArchiving = false;
    const run = await harness.upgradeInPlace(model);
    await blocked(run);
    model.openTasks.shift();
    await run.update('skip');
    const tasks = (await run.result()).followUps?.map(({ what }) => what);
    expect(tasks).toEqual(expect.arrayContaining(['open', 'no archive', 'Take a base backup']));
    expect(tasks).not.toContain('done');
  });

  it('lets an operator skip a failed refresh', async () => {
    const model = new InPlaceModel();
    model.onEffect = failing(['refresh']);
    const run = await harness.upgradeInPlace(model);
    await blocked(run);
    await run.update('skip');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.effects).not.toContain('refresh');
  });

  it.each<[string, (model: InPlaceModel) => void]>([
    [
      'REHEARSAL_FAILED',
      (model) => model.blockers.push({ code: 'SLOT', message: 'a new slot', remedy: '', acceptAs: 'slots' }),
    ],
    [
      'PRIMARY_MOVED',
      (model) =>
        model.nodes.map((n) =>
          Object.assign(n, { role: n.id === 'b' ? 'primary' : 'replica', upstream: 'b' }),
        ),
    ],
  ])('fails with %s if the cluster changes while the cutover awaits approval', async (code, change) => {
    const model = new InPlaceModel();
    const run = await harness.upgradeInPlace(model, { cutover: {} });
    await awaiting(run, 'cutover');
    change(model);
    await approve(run, 'cutover');
    expect((await run.result()).cause?.code).toBe(code);
    expect(changes(model)).toBe('install, trial, discard');
  });

  it('undoes the preparation if the maintenance window closes before the outage', async () => {
    const model = new InPlaceModel();
    lateInQueue(model, 'cutOverInPlace', () => run);
    const run = await harness.upgradeInPlace(model, open);
    await waiting(run, 'cutover');
    expect(changes(model)).toBe('install, trial, prepare, roll back, discard, install');
    await proceed(run);
    expectCleanRun(await run.result());
  });

  it('keeps the old data if a custom check fails after the cutover, and a new run finalizes', async () => {
    const model = new InPlaceModel();
    const checks = [{ name: 'smoke', command: ['false'], when: ['after-switchover'], timeout: '1s' }];
    const run = await harness.upgradeInPlace(model, { checks });
    expect(currentFailure(await blocked(run))?.code).toBe('CHECK_FAILED');
    await run.update('abort');
    expect((await run.result()).borrowed).toMatchObject([{ id: 'in-place' }]);
    expect(changes(model)).toMatch(/redundancy$/);
    expectCleanRun(await upgraded(model));
    expect(changes(model)).toMatch(/redundancy, open, redundancy, refresh, finalize$/);
  });

  it('rolls back a cluster that a terminated run left stopped', async () => {
    const model = new InPlaceModel();
    [model.recorded, model.clients.wait, model.scratch] = ['prepared', true, true];
    for (const node of model.nodes) node.running = false;
    expectRestored(model, await upgraded(model));
    expect(model.scratch).toBe(false);
  });

  it('continues as new with the upgraded cluster', async () => {
    const short = await createShortHistoryHarness();
    try {
      const model = new InPlaceModel();
      const run = await short.upgradeInPlace(model);
      expectCleanRun(await run.result());
      expect([await run.continued(), changes(model)]).toEqual([true, allChanges]);
    } finally {
      await short.close();
    }
  });
});

describe.concurrent('an in-place upgrade as the last stage of a pipeline', () => {
  const piped = async (model: Model) =>
    (await harness.pipe(model, ['1.1', 'major'], { pipeline: { onFailure: 'rollback' } })).result();

  it('makes the earlier stages permanent', async () => {
    expect((await piped(new InPlaceModel())).pipeline).toMatchObject({
      outcome: 'completed',
      pointOfNoReturn: 'major',
    });
  });

  it('rolls back the earlier stages if the conversion fails', async () => {
    const model = new InPlaceModel();
    model.onEffect = failing(['convert']);
    expect((await piped(model)).pipeline?.stages.map((s) => s.outcome)).toEqual([
      'rolled-back',
      'rolled-back',
    ]);
    expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
  });
});
