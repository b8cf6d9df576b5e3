import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  awaitedApproval,
  currentFailure,
  drainedNode,
  outcomeOf,
  type RunState,
} from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Returns a model in which the last running node wins when the leader stops. */
function electing(votesNeeded = 2): Model {
  const model = new Model('1.0', ['a', 'b', 'c'], { transfers: true });
  model.lacksTransfer = true;
  model.afterEffect = () => {
    const winner = model.nodes.findLast((n) => n.running);
    if (
      model.nodes.filter((n) => n.running).length < votesNeeded ||
      model.nodes.some((n) => n.running && n.role === 'primary')
    )
      return;
    model.nextEpoch('default');
    for (const n of model.nodes)
      [n.role, n.upstream] = n === winner ? ['primary', undefined] : ['replica', winner?.id];
  };
  return model;
}

const stopped = (model: Model): string =>
  model.effects.flatMap((e) => /^stop (\w)$/.exec(e)?.[1] ?? []).join('');
const blocked = (state: RunState): boolean => state.status.kind === 'blocked';

function expectEnd(model: Model, state: RunState, outcome = 'completed'): void {
  expect(outcomeOf(state), currentFailure(state)?.message).toBe(outcome);
  expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
  expect(model.effects.filter((e) => e.startsWith('transfer'))).toEqual([]);
  expect(model.nodes.filter((n) => !n.running || !n.routed)).toEqual([]);
}

describe.concurrent('R-OWN-1: a service without leadership transfer', () => {
  it('stops the leader last, accepts any winner, and states the cost in the plan', async () => {
    const model = electing();
    const state = await (await harness.start(model)).result();
    expectEnd(model, state);
    expect(stopped(model)).toBe('bcaa');
    expect(model.effects.join()).toContain('drain a,stop a,start a 1.0,restore a');
    expect(state.switchovers).toMatchObject([{ from: 'a', to: 'c', result: 'done' }]);
    expect(state.plan?.clientImpact?.[0]).toContain('Writes fail until');
  });

  it('counts the election as the restart of the leader, and does not switch back', async () => {
    const model = electing();
    const state = await (await harness.start(model, { restart: true })).result();
    expectEnd(model, state);
    expect(stopped(model)).toBe('bcaaabc');
    expect(state.switchovers.map((s) => s.to)).toEqual(['c', 'b']);
    expect(JSON.stringify(state.plan?.steps)).not.toContain('back to a');
  });

  it('rolls back with one more election', async () => {
    const model = electing();
    const run = await harness.start(model, { approvals: { before: ['finish'] } });
    await run.until('the end', (s) => awaitedApproval(s) !== undefined);
    await run.update('rollback');
    const state = await run.result();
    expectEnd(model, state, 'rolled-back');
    expect(state.switchovers.map((s) => s.to)).toEqual(['c', 'b']);
  });

  it('changes the storage', async () => {
    const model = electing();
    const state = await (await harness.changeStorage(model)).result();
    expectEnd(model, state);
    expect(state.switchovers.map((s) => s.to)).toEqual(['c', 'b']);
  });

  it('performs a rolling restart with one election', async () => {
    const model = electing();
    const state = await (await harness.maintain(model)).result();
    expectEnd(model, state);
    expect(stopped(model)).toBe('bca');
    expect(state.switchovers.map((s) => s.to)).toEqual(['c']);
  });

  it('drains the leader', async () => {
    const model = electing();
    const run = await harness.drain(model, 'a');
    await run.until('a is drained', (s) => drainedNode(s) === 'a');
    expect(model.node('a')).toMatchObject({ role: 'replica', running: true, routed: false });
    await run.update('rejoin', { node: 'a' });
    expectEnd(model, await run.result());
  });

  it('starts the leader again if no other node is elected', async () => {
    const model = electing(3);
    const run = await harness.start(model, { onFailure: 'wait', timeouts: { switchover: '300ms' } });
    expect(currentFailure(await run.until('blocked', blocked))?.code).toBe('PROMOTION_UNVERIFIED');
    expect(model.node('a')).toMatchObject({ running: true, routed: true });
    await run.update('retry');
    expectEnd(model, await run.result());
  });

  it('keeps a leader that does not start drained, and starts it on a retry', async () => {
    const model = electing();
    model.dyingVersions.add('1.0');
    const run = await harness.start(model, { onFailure: 'wait' });
    expect(currentFailure(await run.until('blocked', blocked))?.code).toBe('HOST_START_FAILED');
    expect(model.node('a')).toMatchObject({ running: false, routed: false });
    model.dyingVersions.clear();
    await run.update('retry');
    const state = await run.result();
    expectEnd(model, state);
    expect(state.switchovers).toMatchObject([{ to: 'c', result: 'done' }]);
  });
});
