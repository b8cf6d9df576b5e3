import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  awaitedApproval,
  currentFailure,
  drainedNode,
  outcomeOf,
  RollgateError,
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

describe.concurrent('R-ROLL-7: a leader that is upgraded while it is stopped', () => {
  const upgrading = (): Model => Object.assign(electing(), { upgradesStoppedLeader: true });
  type Started = Awaited<ReturnType<Harness['start']>>;
  async function approve(run: Started, step: string, beforehand: () => void): Promise<void> {
    const { plan } = await run.until(step, (s) => awaitedApproval(s)?.step === step);
    beforehand();
    await run.update('approve', { step, planHash: plan?.hash });
  }

  it('keeps running while a skipped standby could win the election', async () => {
    const model = upgrading();
    model.onEffect = (effect) => {
      if (effect === 'restore b') model.brokenArtifacts.add('c/1.1');
    };
    const run = await harness.start(model, { timeouts: { gate: '1s' } });
    await run.until('blocked', blocked);
    await run.update('skip');
    await run.until('blocked again', (s) => blocked(s) && currentFailure(s)?.step === 'switchover/default');
    expect(stopped(model)).toBe('b');
    await run.update('rollback');
    expectEnd(model, await run.result(), 'rolled-back');
  });

  it('is not stopped without an approval if its own step needs one', async () => {
    const model = upgrading();
    const run = await harness.start(model, { approvals: { before: ['replace/a'] } });
    await approve(run, 'switchover/default', () => expect(stopped(model)).toBe('bc'));
    await approve(run, 'replace/a', () => expect(model.node('a').version).toBe('1.1'));
    expectEnd(model, await run.result());
    expect(stopped(model)).toBe('bca');
  });

  it('needs the approval of its own step if it became the leader after the plan', async () => {
    const model = upgrading();
    const run = await harness.start(model, { approvals: { before: ['replace/b', 'replace/c'] } });
    await approve(run, 'replace/b', () => {
      model.nextEpoch('default');
      for (const n of model.nodes)
        [n.role, n.upstream] = n.id === 'c' ? ['primary', undefined] : ['replica', 'c'];
    });
    await approve(run, 'replace/c', () => expect(stopped(model)).toBe('ab'));
    expectEnd(model, await run.result());
  });

  async function failInstallation() {
    const model = upgrading();
    model.onEffect = (effect) => {
      if (effect === 'install a 1.1') throw new RollgateError('ARTIFACT_MISMATCH', 'corrupt', 'Repair it.');
    };
    const run = await harness.start(model);
    await run.until('blocked', blocked);
    expect(model.node('a')).toMatchObject({ running: false, routed: false });
    return { model, run };
  }

  it('stays stopped after a failed installation, until a retry installs the version', async () => {
    const { model, run } = await failInstallation();
    await expect(run.update('skip')).rejects.toThrow();
    model.onEffect = () => undefined;
    await run.update('retry');
    expectEnd(model, await run.result());
    expect(model.effects).not.toContain('start a 1.0');
  });

  it('gets the previous version back before it starts in the rollback of a partial installation', async () => {
    const { model, run } = await failInstallation();
    model.node('a').installed = 'partial';
    model.dyingVersions.add('partial');
    await run.update('rollback');
    await run.until('a decision', (s) => s.direction === 'back' && (blocked(s) || model.node('a').running));
    expect(model.effects).toContain('install a 1.0');
    expectEnd(model, await run.result(), 'rolled-back');
  });

  it('is rolled back if the target version does not start', async () => {
    const model = upgrading();
    model.onEffect = (effect) => {
      if (effect === 'stop a') model.dyingVersions.add('1.1');
      if (effect === 'install a 1.0') model.dyingVersions.clear();
    };
    expectEnd(model, await (await harness.start(model, { onFailure: 'rollback' })).result(), 'rolled-back');
  });

  it('names the version to install if the run is aborted after a failed installation', async () => {
    const { model, run } = await failInstallation();
    await run.update('abort');
    expect((await run.result()).borrowed).toMatchObject([{ node: 'a', giveBack: /1\.1/ }]);
    expect(model.node('a').running).toBe(false);
  });
});

it('a switchover restarts only the leader, and cannot choose its successor', async () => {
  const model = electing();
  const refused = await (await harness.switchOver(model, { to: 'b' })).result();
  expect(refused.plan?.refusals).toMatchObject([{ code: 'SWITCHOVER_UNSUPPORTED' }]);
  expectEnd(model, await (await harness.switchOver(model)).result());
  expect([stopped(model), model.primary?.id]).toEqual(['a', 'c']);
});
