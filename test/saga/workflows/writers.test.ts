import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type WaitingWriter } from '../../../core/index.js';
import { currentFailure, outcomeOf } from '../../../core/run/status.js';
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

/** Returns a model whose commits block after the switchover because the old primary cannot rejoin. */
function withoutFollowers(): { readonly model: Model; repair(): void } {
  const model = new Model();
  model.waiting = [];
  model.settings.set('b/standbys', 'a');
  const fault = { isRepaired: false };
  model.onEffect = (effect) => {
    if (effect === 'rejoin a b' && !fault.isRepaired)
      throw new RollgateError('NODE_UNHEALTHY', 'a may not log in on b', 'Let it in.');
  };
  model.afterEffect = (effect) => {
    if (effect === 'promote b') model.waiting = [commits];
    if (effect === 'set b/standbys=') model.waiting = [];
  };
  return { model, repair: () => (fault.isRepaired = true) };
}

describe.concurrent('R-SAGA-7: blocked writers', () => {
  it('reports them, unblocks them immediately on rollback, and restores the override afterward', async () => {
    const { model, repair } = withoutFollowers();
    const run = await harness.start(model);
    const stalled = await run.until('writers wait', (s) => s.stall !== undefined);
    expect(stalled.stall).toMatchObject({ what: commits.what, relief: commits.relief });
    expect(stalled.timeline.find((e) => e.text.includes(commits.what))?.kind).toBe('failure');
    expect(await run.update('rollback', { by: 'me' })).toMatchObject({ effect: 'at once' });
    const back = await run.until('they go on', (s) => s.stall === undefined);
    expect(back.borrowed.map((b) => b.id)).toContain('setting/b/standbys');
    repair();
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(model.settings.get('b/standbys')).toBe('a');
  });

  it('R-TRUTH-2: an earlier loss of the primary does not fail a successful rollback', async () => {
    const { model, repair } = withoutFollowers();
    const { onEffect, afterEffect } = model;
    model.onEffect = (effect) => onEffect(effect.replace('rejoin c', 'rejoin a'));
    let dies = true;
    model.afterEffect = (effect) => {
      if (effect !== 'restore b' || !dies) return afterEffect(effect);
      dies = false;
      [model.node('a').running, model.node('a').killed] = [false, true];
    };
    const run = await harness.start(model);
    await run.until('no primary', (s) => currentFailure(s)?.code === 'NO_PRIMARY');
    // An operator promotes b manually, and no replica can stream from it.
    [model.node('b').role, model.epoch, model.waiting] = ['primary', 2, [commits]];
    await run.until('writers wait', (s) => s.stall !== undefined);
    await run.update('rollback', { by: 'me' });
    await run.until('they go on', (s) => s.stall === undefined);
    repair();
    Object.assign(model.node('a'), { running: true, killed: false, role: 'replica', upstream: 'a' });
    const ended = await run.result();
    expect(outcomeOf(ended)).toBe('rolled-back');
    expect(currentFailure(ended)).toBeUndefined();
  });

  it('unblocks them on abort, and reports the command for an override that cannot be restored', async () => {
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

  it('switches back to the old primary if clients cannot be routed to the new one', async () => {
    const model = new Model();
    model.clients = { at: 'a', wait: false, only: 'a' };
    const run = await harness.start(model);
    const blocked = await run.until('it is blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)).toMatchObject({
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
