import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type WaitingWriter } from '../../../core/index.js';
import { failedWith, outcomeOf } from '../../../core/run/status.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const commits: WaitingWriter = {
  key: 'b',
  what: 'commits on b wait for a, and nobody follows it',
  relief: { borrow: [{ node: 'b', setting: 'standbys', value: '' }], price: 'commits on b are on b alone' },
};

/** After the switchover nobody can follow the new primary, and its commits wait for that. */
function withoutFollowers(): { readonly model: Model; mend(): void } {
  const model = new Model();
  model.waiting = [];
  model.settings.set('b/standbys', 'a');
  const seen = { isMended: false };
  model.onEffect = (effect) => {
    if (effect === 'rejoin a b' && !seen.isMended)
      throw new RollgateError('NODE_UNHEALTHY', 'a may not log in on b', 'Let it in.');
  };
  model.afterEffect = (effect) => {
    if (effect === 'promote b') model.waiting = [commits];
    if (effect === 'set b/standbys=') model.waiting = [];
  };
  return { model, mend: () => (seen.isMended = true) };
}

describe.concurrent('R-SAGA-7: writers who wait', () => {
  it('are in the status; a rollback lets them go at once, and what it borrowed for that is given back', async () => {
    const { model, mend } = withoutFollowers();
    const run = await harness.start(model);
    const stalled = await run.until('writers wait', (s) => s.stall !== undefined);
    expect(stalled.stall).toMatchObject({ what: commits.what, relief: commits.relief });
    expect(stalled.timeline.find((e) => e.text.includes(commits.what))?.kind).toBe('failure');
    expect(await run.update('rollback', { by: 'me' })).toMatchObject({ effect: 'at once' });
    const back = await run.until('they go on', (s) => s.stall === undefined);
    expect(back.borrowed.map((b) => b.id)).toContain('setting/b/standbys');
    mend();
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(model.settings.get('b/standbys')).toBe('a');
  });

  it('R-TRUTH-2: and that nobody took writes before is no failure of a run that went back well', async () => {
    const { model, mend } = withoutFollowers();
    const { onEffect, afterEffect } = model;
    model.onEffect = (effect) => onEffect(effect.replace('rejoin c', 'rejoin a'));
    let dies = true;
    model.afterEffect = (effect) => {
      if (effect !== 'restore b' || !dies) return afterEffect(effect);
      dies = false;
      [model.node('a').running, model.node('a').killed] = [false, true];
    };
    const run = await harness.start(model);
    await run.until('no primary', (s) => failedWith(s)?.code === 'NO_PRIMARY');
    // Somebody promotes by hand, and nobody can follow.
    [model.node('b').role, model.epoch, model.waiting] = ['primary', 2, [commits]];
    await run.until('writers wait', (s) => s.stall !== undefined);
    await run.update('rollback', { by: 'me' });
    await run.until('they go on', (s) => s.stall === undefined);
    mend();
    Object.assign(model.node('a'), { running: true, killed: false, role: 'replica', upstream: 'a' });
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('rolled-back');
    expect(failedWith(ended)).toBeUndefined();
  });

  it('go on at an abort as well; what cannot be given back then is left with its command', async () => {
    const { model } = withoutFollowers();
    const run = await harness.start(model, { timeouts: { start: '1s' } });
    await run.until('writers wait', (s) => s.stall !== undefined);
    model.onEffect = (effect) => {
      if (effect === 'rejoin a b' || effect === 'set b/standbys=a')
        throw new RollgateError('SYSTEM_REFUSED', 'nobody follows b', 'Bring a back.');
    };
    await run.update('abort', { by: 'me' });
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('aborted');
    expect(model.settings.get('b/standbys')).toBe('');
    expect(ended.leftUndone.map((l) => l.command)).toContain('set standbys on b to a');
  });

  it('who cannot be sent to the new primary get the former one back', async () => {
    const model = new Model();
    model.clients = { at: 'a', wait: false, only: 'a' };
    const run = await harness.start(model);
    const blocked = await run.until('it is blocked', (s) => s.status.kind === 'blocked');
    expect(failedWith(blocked)).toMatchObject({
      code: 'ROUTER_REFUSED',
      message: expect.stringMatching(/^the entry app cannot be sent to b;.* a is the primary/) as string,
    });
    expect(model.clients).toMatchObject({ at: 'a', wait: false });
    expect(model.primary?.id).toBe('a');
    const moves = model.effects.filter((e) => /^(hold|release|fence|promote|rejoin)/.test(e));
    expect(moves).toEqual([
      'hold at a',
      'fence a',
      'promote b',
      'rejoin a b',
      'fence b',
      'promote a',
      'release to a',
      'rejoin b a',
    ]);
    await run.update('abort', { by: 'me' });
    expect(outcomeOf(await run.result())).toBe('aborted');
  });
});
