import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RunState } from '../../../core/index.js';
import { pausesOf } from '../../../core/run/pauses.js';
import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { renderRunMarkdown as markdown } from '../../../workflows/engine/publish.js';
import { Model } from '../../fakes/model.js';
import { createShortHistoryHarness, createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const train = { owner: 'train spring', reason: 'a write was lost on billing' };
const ann = { by: 'ann', reason: 'lunch' };
const isPaused = (state: RunState): boolean => state.status.kind === 'paused';

/** Starts an upgrade, and sends a pause with each input while `b` is being upgraded. */
async function pausedBy(model: Model, ...inputs: object[]): Promise<TestRun> {
  model.onEffect = async (effect) => {
    if (effect !== 'stop b') return;
    model.onEffect = () => undefined;
    for (const input of inputs) await run.update('pause', input);
  };
  const run = await harness.start(model);
  await run.until('paused', isPaused);
  return run;
}

describe.concurrent('R-TRAIN-2: pause ownership', () => {
  it("failure 6: an operator's pause remains after the train resumes", async () => {
    const model = new Model();
    const run = await pausedBy(model, ann, train);
    expect(markdown(await run.status())).toContain(
      'ann (lunch) and train spring (a write was lost on billing)',
    );
    expect(await run.update('resume', train)).toMatchObject({
      effect: expect.stringContaining('ann (lunch)') as string,
    });
    const state = await run.status();
    expect([state.status.kind, pausesOf(state)]).toMatchObject(['paused', [ann]]);
    expect(model.effects).not.toContain('drain c');
    await run.update('resume', ann);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it("the status explains that resuming the run overrides an owner's pause", async () => {
    const run = await pausedBy(new Model(), train);
    expect(markdown(await run.status())).toContain('only this run');
    await run.update('resume', train);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it("an operator's resume lifts all pauses and names their owners", async () => {
    const run = await pausedBy(new Model(), train, { owner: 'train autumn' }, ann);
    await expect(run.update('pause', { by: 'bob' })).rejects.toThrow();
    const whose = 'train spring (a write was lost on billing) and train autumn and ann (lunch)';
    expect(await run.update('resume', { by: 'bob' })).toEqual({
      accepted: true,
      effect: `at once and lifts the pause requested by ${whose}`,
    });
    const end = await run.result();
    expect(outcomeOf(end)).toBe('completed');
    expect(end.decisions.at(-1)).toMatchObject({ by: 'bob', note: expect.stringContaining(whose) as string });
  });

  it("an owner's requests are idempotent and do not lift another owner's pause", async () => {
    const run = await pausedBy(new Model(), train, train);
    expect(await run.update('resume', { owner: 'train autumn' })).toEqual({
      accepted: true,
      effect: 'already',
    });
    const state = await run.status();
    expect([state.status.kind, pausesOf(state), state.decisions.length]).toMatchObject([
      'paused',
      [train],
      1,
    ]);
    await run.handle.signal('resume', train);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('a request superseded by the same owner has no effect', async () => {
    const run = await pausedBy(new Model(), { ...train, token: 1 }, { owner: 'train autumn', token: 9 });
    await run.update('pause', { ...train, token: 3 });
    const calendars = { run: {}, cluster: { freezes: [{ from: '2020-01-01', to: '2020-01-02' }] } };
    for (const name of ['resume', 'reschedule'])
      expect(await run.update(name, { ...train, calendars, token: 2 })).toMatchObject({ accepted: false });
    const state = await run.status();
    expect([pausesOf(state).length, state.calendars]).toEqual([2, undefined]);
    await run.update('resume', { ...train, token: 4 });
    await run.update('pause', { ...train, token: 3 });
    await run.update('resume', { owner: 'train autumn', token: 9 });
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('a pause does not block a rollback', async () => {
    const model = new Model();
    const run = await pausedBy(model, train);
    await run.update('rollback', ann);
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(model.node('b').version).toBe('1.0');
  });

  it('a pause takes effect only after a failed node is back in service', async () => {
    const model = new Model();
    model.dyingVersions.add('1.1');
    const run = await harness.start(model, { onFailure: 'wait', timeouts: { start: '2s' } });
    await run.until('blocked', (s) => s.status.kind === 'blocked');
    await run.update('pause', train);
    model.dyingVersions.clear();
    await run.update('retry');
    await run.until('paused', isPaused);
    expect(model.node('b')).toMatchObject({ version: '1.1', running: true, routed: true });
    expect(model.effects).not.toContain('drain c');
    await run.update('abort');
    await run.result();
  });

  it('pauses persist across continue-as-new and pipeline stages', async () => {
    const forgetful = await createShortHistoryHarness();
    const model = new Model();
    const run = await forgetful.pipe(model, ['1.1', '1.2'], {
      upgrade: { approvals: { before: ['finish'] } },
    });
    await run.until('the last approval of the first stage', (s) => awaitedApproval(s) !== undefined);
    await run.update('pause', train);
    await run.handle.signal('approve');
    const state = await run.until('paused', isPaused);
    expect([state.pipeline?.stage, pausesOf(state)]).toMatchObject([1, [train]]);
    expect(await run.continued()).toBe(true);
    await run.update('abort');
    await run.result();
    await forgetful.close();
  });

  it("a stored paused state without owners counts as an operator's pause", async () => {
    const first = await pausedBy(new Model(), ann);
    const stored = { ...(await first.status()), pauses: undefined };
    await first.update('abort');
    await first.result();
    const run = await harness.start(new Model(), {}, { state: stored });
    await run.update('pause', train);
    await run.update('resume', train);
    expect(isPaused(await run.status())).toBe(true);
    await run.update('abort');
    await run.result();
  });

  it('malformed signals are recorded and have no effect', async () => {
    const run = await pausedBy(new Model(), ann);
    const window = { from: '10:00', to: '11:00', timezone: 'UTC' };
    const odd = [
      ['resume', { owner: 7 }],
      ['resume', { by: {} }],
      ['resume', { owner: '' }],
      ['proceed', { reason: ['now'] }],
      ['reschedule', null],
      ['reschedule', { calendars: 'never' }],
      ['reschedule', { calendars: { run: {} } }],
      ['reschedule', { calendars: { run: { windows: [null] }, cluster: {} } }],
      ['reschedule', { calendars: { run: { windows: [{ ...window, reserve: '5m' }] }, cluster: {} } }],
      ['reschedule', { calendars: { run: { window: [window] }, cluster: {} } }],
    ] as const;
    for (const [name, input] of odd) await run.handle.signal(name, input);
    const state = await run.until('all are recorded', (s) => s.decisions.length === odd.length + 1);
    expect(state.decisions.filter((d) => d.accepted)).toHaveLength(1);
    await run.update('resume', ann);
    expect(outcomeOf(await run.result())).toBe('completed');
  });
});
