import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { buildDowngrade } from '../../../client/kinds/rolling-upgrade/downgrade.js';
import { outcomeOf, phaseOf, awaitedApproval, awaitedWindow } from '../../../core/index.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { renderText } from '../../../activities/report/text.js';
import { renderRunMarkdown as markdown } from '../../../workflows/engine/publish.js';
import { Model } from '../../fakes/model.js';
import { createShortHistoryHarness, createHarness, type Harness, type TestRun } from './harness.js';
import { refusalOf } from './migration-run.js';
import {
  before,
  closed,
  expectCleanRun,
  lateInQueue,
  open,
  proceed,
  reschedule,
  boundary,
  waiting,
  freezeTime,
} from './window-run.js';
import { buildRunView } from '../../../core/run/view.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const disruptions = (model: Model): string[] =>
  model.effects.filter((e) => /^(drain|stop|fence|promote) /.test(e));
const longTimeout = { timeout: 120_000 };

/** Runs an upgrade until `b` is upgraded and `c` waits for a window that is days away. */
async function halfWay(model: Model, upgrade: Record<string, unknown> = {}): Promise<TestRun> {
  before(model, 'stop b', () => reschedule(run, closed));
  const run = await harness.start(model, upgrade);
  await waiting(run, 'replace/c');
  return run;
}

async function reopened(run: TestRun): Promise<void> {
  await reschedule(run, {});
  expectCleanRun(await run.result());
}

describe.concurrent('R-TRAIN-2: disruptive steps start only in a maintenance window', () => {
  it('waits with the probe stopped and update timers running, and resumes when the window opens', async () => {
    const model = new Model();
    const run = await harness.start(model, closed);
    const state = await waiting(run, 'replace/b');
    expect([disruptions(model), model.probing, [...model.timersStopped]]).toEqual([[], false, []]);
    expect(awaitedWindow(state)).toMatchObject({
      why: expect.stringContaining('"year end"') as string,
      opensAt: new Date(boundary).toISOString(),
    });
    expect(markdown(state)).toMatch(/replace\/b .* until \w{3} [\d-]+ 00:00 UTC .*"year end"/);
    expect(markdown(state)).toContain(`rollgate proceed ${state.run.cluster} --reason`);
    expect(state.plan?.notes.at(-1)).toContain(`${new Date(boundary).toISOString().slice(0, 10)} 00:00 UTC`);

    const end = Math.ceil(Date.now() / 1000) * 1000 + 1000;
    before(model, 'drain b', () => {
      seen.push(Date.now() >= end, model.probing, model.timersStopped.size === 3);
      return Promise.resolve();
    });
    const seen: boolean[] = [];
    await reschedule(run, { freezes: [{ from: '2020-01-01', to: freezeTime(end) }] });
    const over = await run.result();
    expectCleanRun(over);
    expect(seen).toEqual([true, true, true]);
    const summary = Summary.parse(summarize(over));
    const said = /replace\/b waited .*probe was stopped/;
    expect(renderText(summary)).toMatch(said);
    expect(renderHtml(summary, over)).toMatch(said);
  });

  it('reports the reason for each part of a wait', async () => {
    const run = await harness.start(new Model(), closed);
    await waiting(run, 'replace/b');
    await reschedule(run, { freezes: [{ from: '2020-01-01', to: freezeTime(boundary), reason: 'audit' }] });
    await run.until('the other freeze', (s) => awaitedWindow(s)?.why.includes('audit') === true);
    await reopened(run);
    const text = renderText(Summary.parse(summarize(await run.result())));
    expect(text.match(/(?<=replace\/b waited .*)"[a-z ]+"/g)).toEqual(['"year end"', '"audit"']);
  });

  it('checks the window after the approval', async () => {
    const model = new Model();
    const run = await harness.start(model, { ...open, approvals: { before: ['switchover'] } });
    await run.until('the approval', (s) => awaitedApproval(s) !== undefined);
    await reschedule(run, {}, closed);
    await run.handle.signal('approve');
    await waiting(run, 'switchover/default');
    expect(model.effects).not.toContain('fence a');
    await reopened(run);
  });

  it('keeps the probe running during a short wait between nodes', async () => {
    const model = new Model();
    const soon = { freezes: [{ from: '2020-01-01', to: freezeTime(Date.now() + 30 * 60_000) }] };
    before(model, 'stop b', () => reschedule(run, soon));
    const run = await harness.start(model);
    await waiting(run, 'replace/c');
    expect([model.probing, model.timersStopped.size]).toEqual([true, 3]);
    await reschedule(run, closed);
    await run.until('it rests', (s) => awaitedWindow(s)?.why.includes('year end') === true);
    expect([model.probing, model.timersStopped.size]).toEqual([false, 0]);
    await reopened(run);
  });

  it('restarts a probe that exited during a short wait before the next step', async () => {
    const model = new Model();
    const soon = { freezes: [{ from: '2020-01-01', to: freezeTime(Date.now() + 30 * 60_000) }] };
    before(model, 'stop b', () => reschedule(run, soon));
    const run = await harness.start(model);
    await waiting(run, 'replace/c');
    let measured = (model.probing = false);
    before(model, 'drain c', () => Promise.resolve((measured = model.probing)));
    await reopened(run);
    expect(measured).toBe(true);
  });

  it('failure 3: finishes the current node and defers the next if the window closes', async () => {
    const model = new Model();
    const run = await halfWay(model);
    expect(model.node('b')).toMatchObject({ version: '1.1', running: true, routed: true });
    expect(disruptions(model)).toEqual(['drain b', 'stop b']);
    await reopened(run);
  });

  it('failure 3: waits if the window closes while a gate blocks', async () => {
    const model = new Model();
    model.afterEffect = (effect) => {
      if (effect === 'probe' && model.node('b').lag === 0) model.node('b').inSync = false;
    };
    const run = await harness.start(model);
    await run.until('a gate holds', (s) => s.gates.some((g) => g.verdict === 'hold'));
    await reschedule(run, closed);
    model.afterEffect = () => undefined;
    model.node('b').inSync = true;
    await run.until('it waits', (s) => awaitedWindow(s) !== undefined);
    expect(disruptions(model)).toEqual([]);
    await reopened(run);
  });

  it.each([
    ['drainNode', 'replace/b', 0],
    ['settlePrimary', 'switchover/default', 4],
  ])('failure 3: waits if the window closes while %s is queued', async (activity, step, done) => {
    const model = new Model();
    lateInQueue(model, activity, () => run);
    const run = await harness.start(model, open);
    const state = await waiting(run, step);
    expect(disruptions(model)).toHaveLength(done);
    expect(state.timeline.map((e) => e.text).join('\n')).toContain(`${step}: the maintenance window closed`);
    await reopened(run);
  });

  it('failure 3: applies the deadline to the stop if there is no router', async () => {
    const model = new Model();
    model.unrouted = true;
    lateInQueue(model, 'stopNode', () => run);
    const run = await harness.start(model, open);
    const state = await waiting(run, 'replace/b');
    expect(disruptions(model)).toEqual([]);
    expect(state.nodes.map((n) => [n.status, n.swappedAt])).toEqual(Array(3).fill(['pending', undefined]));
    await reopened(run);
  });

  it.each([
    ['before', 'onEffect', []],
    ['after', 'afterEffect', ['fence a']],
  ] as const)(
    'failure 3: keeps a primary if a worker dies %s the fence and the retry misses the window',
    async (_, when, fences) => {
      const model = new Model();
      let isLate = false;
      model[when] = async (effect) => {
        if (effect !== 'fence a' || isLate) return;
        isLate = true;
        await reschedule(run, closed);
        throw new Error('the worker is gone');
      };
      model.onTask = (_name, input) => {
        if (isLate && input.notAfter !== undefined) input.notAfter = Date.now();
      };
      const run = await harness.start(model, open);
      await waiting(run, fences.length === 0 ? 'switchover/default' : 'replace/a');
      expect(model.effects.filter((e) => e === 'fence a')).toEqual(fences);
      expect(model.primary?.id === 'a').toBe(fences.length === 0);
      await reopened(run);
    },
  );

  it("failure 4: rejects the plan if the run's and the cluster's windows never overlap", async () => {
    const model = new Model();
    const hours = { from: '10:00', to: '12:00', timezone: 'Europe/Berlin' };
    model.calendar = { windows: [{ ...hours, days: ['sun'] }] };
    const state = await (await harness.start(model, { windows: [{ ...hours, days: ['mon'] }] })).result();
    expect(state.plan?.refusals).toMatchObject([{ code: 'WINDOWS_NEVER_MEET' }]);
    expect([outcomeOf(state), model.effects]).toEqual(['failed', []]);
  });

  it('failure 5: aborts immediately while waiting', async () => {
    const model = new Model();
    const run = await halfWay(model);
    expect(await run.update('abort')).toEqual({ accepted: true, effect: 'at once' });
    const state = await run.result();
    expect([outcomeOf(state), state.borrowed, state.writes?.lost]).toEqual(['aborted', [], 0]);
    expect(disruptions(model)).toEqual(['drain b', 'stop b']);
  });

  it('failure 5: rolls back outside a window, with the probe running', async () => {
    const model = new Model();
    const run = await halfWay(model);
    let measured = false;
    before(model, 'stop b', () => Promise.resolve((measured = model.probing)));
    await run.update('rollback');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect([model.node('b').version, measured]).toEqual(['1.0', true]);
  });

  it('failure 5: proceed requires a reason and a waiting step, and applies only to that step', async () => {
    const model = new Model();
    before(model, 'stop b', async () => {
      early = await refusalOf(proceed(run));
    });
    let early = '';
    const run = await harness.start(model, closed);
    await waiting(run, 'replace/b');
    expect(await refusalOf(run.update('proceed', { by: 'ann' }))).toContain('reason is required');
    await proceed(run);
    const state = await waiting(run, 'replace/c');
    expect(early).toContain('no step is waiting');
    expect(disruptions(model)).toEqual(['drain b', 'stop b']);
    expect(state.decisions).toMatchObject([
      { action: 'proceed', by: 'ann', reason: 'urgent', step: 'replace/b' },
    ]);
    await reopened(run);
  });

  it('failure 5: stays paused when the window opens', async () => {
    const model = new Model();
    const run = await halfWay(model);
    await run.update('pause', { by: 'ann' });
    await run.until('paused', (s) => phaseOf(s) === 'paused');
    await reschedule(run, {});
    expect([phaseOf(await run.status()), model.probing, disruptions(model).length]).toEqual([
      'paused',
      false,
      2,
    ]);
    await run.update('resume');
    expectCleanRun(await run.result());
  });

  it.each(['a window', 'the owner of a pause'])(
    'failure 5: reconciles a failover while waiting for %s, and chooses the next step again',
    async (what) => {
      const model = new Model();
      const run = await halfWay(model);
      if (what !== 'a window') {
        await run.update('pause', { owner: 'train' });
        await run.until('paused', (s) => phaseOf(s) === 'paused');
      }
      Object.assign(model.node('a'), { role: 'replica', upstream: 'c', epoch: 2 });
      Object.assign(model.node('c'), { role: 'primary', upstream: undefined, epoch: 2 });
      model.epoch = 2;
      await vi.waitFor(() => expect(model.node('b').upstream).toBe('c'), longTimeout);
      expect(disruptions(model).filter((e) => !e.endsWith(' b'))).toEqual([]);
      await reschedule(run, {});
      await run.update('resume', { owner: 'train' });
      expect(outcomeOf(await run.result())).toBe('completed');
      expect(disruptions(model).filter((e) => !e.endsWith(' b'))[0]).toBe('drain a');
    },
  );

  it('failure 5: applies new windows immediately, ignores identical ones and waits on invalid ones', async () => {
    const model = new Model();
    const run = await halfWay(model);
    const { since } = awaitedWindow(await run.status()) ?? {};
    expect(await reschedule(run, closed)).toEqual({ accepted: true, effect: 'already' });
    await reschedule(run, { windows: [{ from: '00:00', to: '24:00', timezone: 'Mars/Olympus' }] });
    const state = await run.until(
      'it says so',
      (s) => awaitedWindow(s)?.why.includes('Mars/Olympus') === true,
    );
    expect([awaitedWindow(state)?.since, state.decisions.length, disruptions(model).length]).toEqual([
      since,
      2,
      2,
    ]);
    await reopened(run);
  });

  it('restores a failed node during a freeze', async () => {
    const model = new Model();
    model.dyingVersions.add('1.1');
    const run = await harness.start(model, { timeouts: { start: '2s' } });
    await run.until('blocked', (s) => phaseOf(s) === 'blocked');
    await reschedule(run, closed);
    model.dyingVersions.clear();
    await run.update('retry');
    await waiting(run, 'replace/c');
    expect(model.node('b')).toMatchObject({ version: '1.1', running: true, routed: true });
    await run.update('abort');
    await run.result();
  });

  it('never delays a drain, a rejoin or the rollback of a completed upgrade', async () => {
    const model = new Model();
    model.calendar = closed;
    const drain = await harness.drain(model, 'a');
    await drain.until('it is out', (s) => phaseOf(s) === 'waiting-for-caller');
    await drain.update('rejoin');
    expect(outcomeOf(await drain.result())).toBe('completed');

    const run = await harness.start(model, closed);
    await run.until('it waits', (s) => awaitedWindow(s) !== undefined);
    await reschedule(run, {});
    const back = await harness.start(model, {}, buildDowngrade(await run.result()));
    expectCleanRun(await back.result());
    expect(JSON.stringify(buildRunView(await back.result()))).toContain('downgrade to 1.0');
    expect(model.nodes.map((n) => n.version)).toEqual(['1.0', '1.0', '1.0']);
  });

  it('preserves windows, waits and proceed requests across continue-as-new', async () => {
    const forgetful = await createShortHistoryHarness();
    const model = new Model();
    const run = await forgetful.start(model, open);
    before(model, 'stop b', () => reschedule(run, closed));
    await waiting(run, 'replace/c');
    await proceed(run);
    await waiting(run, 'switchover/default');
    expect(await run.continued()).toBe(true);
    await reopened(run);
    await forgetful.close();
  });
});
