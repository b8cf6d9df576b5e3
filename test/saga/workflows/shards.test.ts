import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  drainedNode,
  currentFailure,
  outcomeOf,
  RollgateError,
  type RunState,
  awaitedApproval,
} from '../../../core/index.js';
import { storageAt, withoutData } from '../../fakes/model-disks.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
const groups = ['s1', 's1', 's1', 's2', 's2', 's2'];
/** Returns a model with two groups, whose primaries are `a` and `d`. */
const sharded = (options: ConstructorParameters<typeof Model>[2] = {}, version = '1.0'): Model =>
  new Model(version, ids, { groups, transfers: true, ...options });
const did = (model: Model, what: RegExp): string[] => model.effects.filter((e) => what.test(e));
const primaries = (model: Model): string[] =>
  model.nodes.filter((n) => n.role === 'primary').map((n) => n.id);
const blocked = (state: RunState): boolean => state.status.kind === 'blocked';
const refusals = (state: RunState): string[] => state.plan?.refusals.map((r) => r.code) ?? [];

function expectEnd(state: RunState, outcome = 'completed'): void {
  expect(outcomeOf(state), currentFailure(state)?.message).toBe(outcome);
  expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
}

describe.concurrent('R-OWN-3: an upgrade of several groups', () => {
  it('finishes one group before starting the next', async () => {
    const model = sharded();
    expectEnd(await (await harness.start(model)).result());
    expect(did(model, /^(stop|transfer)/)).toEqual([
      'stop b',
      'stop c',
      'transfer a b',
      'stop a',
      'stop e',
      'stop f',
      'transfer d e',
      'stop d',
    ]);
  });

  it('R-SAGA-5: rolls back both groups if the second fails, starting with the failed node', async () => {
    const model = sharded();
    model.afterEffect = (effect) => {
      if (effect === 'stop f') model.dyingVersions.add('1.1');
    };
    expectEnd(await (await harness.start(model, { onFailure: 'rollback' })).result(), 'rolled-back');
    expect(did(model, /^start . 1.0/)).toEqual(['f', 'a', 'c', 'b', 'e'].map((id) => `start ${id} 1.0`));
    expect(primaries(model)).toEqual(['a', 'd']);
  });

  it.each([true, false])(
    'restarts each node on request and restores the original primaries (transfer: %s)',
    async (transfers) => {
      const model = sharded({ transfers });
      const state = await (await harness.start(model, { restart: true })).result();
      expectEnd(state);
      expect(state.nodes.filter((n) => n.restartedAt === undefined)).toEqual([]);
      expect(primaries(model)).toEqual(['a', 'd']);
    },
  );

  it('rejects the by-membership strategy', async () => {
    const model = sharded({ spares: ['g'] }, '3.5.1');
    const upgrade = { to: '3.5.2', strategy: 'by-membership', replacements: { d: 'g' } };
    const state = await (await harness.start(model, upgrade)).result();
    expect(refusals(state)).toEqual(['SEVERAL_GROUPS']);
    expect(model.effects).toEqual([]);
  });

  it('is rejected only if upgrading the last node would change the feature level', async () => {
    const model = sharded({ levels: true }, '3.5.1');
    expect(refusals(await (await harness.start(model, { to: '3.6.0' })).result())).toEqual([
      'SEVERAL_GROUPS',
    ]);
    expectEnd(await (await harness.start(model, { to: '3.5.2' })).result());
  });
});

describe.concurrent('R-OWN-3, R-SWITCH-1: a version switch of several groups', () => {
  const commanded = (lowers = true): Model => sharded({ commanded: { lowers } }, '1.1');
  const levels = (model: Model): string => model.nodes.map((n) => n.level).join('');
  const refuseSecond = (model: Model): void => {
    model.onEffect = (effect) => {
      if (effect === 'raise 2 s2') throw new RollgateError('SYSTEM_REFUSED', 'not now', 'Wait.');
    };
  };

  it('switches no group while a gate blocks any group', async () => {
    const model = commanded();
    const run = await harness.switch(model, { timeouts: { gate: '200ms' } });
    const { plan } = await run.until('the approval', (s) => awaitedApproval(s) !== undefined);
    model.commanded.mute.add('f');
    await run.update('approve', { planHash: plan?.hash });
    expect(currentFailure(await run.until('blocked', blocked))?.message).toMatch(
      /feature-level-understood .* f .*mute/,
    );
    expect(levels(model)).toBe('111111');
    model.commanded.mute.clear();
    await run.update('retry');
    expectEnd(await run.result());
    expect(levels(model)).toBe('222222');
  });

  it('rolls back the first group if the second rejects the command', async () => {
    const model = commanded();
    refuseSecond(model);
    expectEnd(
      await (await harness.switch(model, { approval: false, onFailure: 'rollback' })).result(),
      'rolled-back',
    );
    expect(did(model, /^(raise|lower)/)).toEqual(['raise 2 s1', 'lower 1 s1']);
  });

  it('reports one switch per group, even after a retry', async () => {
    const model = commanded(false);
    refuseSecond(model);
    const run = await harness.switch(model, { approval: false });
    await run.until('blocked', blocked);
    await expect(run.update('rollback')).rejects.toThrow();
    model.onEffect = () => undefined;
    await run.update('retry');
    const state = await run.result();
    expectEnd(state);
    expect(state.switches.map((s) => [s.group, s.nodesAtLevel.join('')])).toEqual([
      ['s1', 'abc'],
      ['s2', 'def'],
    ]);
  });

  it('completes a switch that an earlier run applied to only one group', async () => {
    const model = commanded(false);
    model.commanded.ofGroup.set('s1', '2');
    const state = await (await harness.switch(model, { approval: false })).result();
    expectEnd(state);
    expect(state.plan?.levels).toEqual({ from: '1', to: '2' });
    expect(did(model, /^raise/)).toEqual(['raise 2 s2']);
  });
});

describe.concurrent('R-OWN-3: other kinds of run on several groups', () => {
  it("a drain switches over only the node's own group", async () => {
    const model = sharded();
    const run = await harness.drain(model, 'd');
    await run.until('drained', (s) => drainedNode(s) === 'd');
    await run.update('rejoin');
    expectEnd(await run.result());
    expect(did(model, / [a-f]/)).toEqual(['transfer d e', 'drain d', 'restore d']);
  });

  it('R-MIG-6: a storage change converts every node and restores the original primaries', async () => {
    const model = sharded();
    expectEnd(await (await harness.changeStorage(model)).result());
    expect(ids.map((id) => storageAt(model, id))).toEqual(ids.map(() => ({ serves: 'new' })));
    expect(primaries(model)).toEqual(['a', 'd']);
  });

  it('R-FORM-5: a node joins its own group', async () => {
    const model = withoutData(sharded(), ['f']);
    expectEnd(await (await harness.grow(model, { add: ['f'] })).result());
    expect(model.node('f')).toMatchObject({ running: true, upstream: 'd' });
    expect(primaries(model)).toEqual(['a', 'd']);
  });

  it("R-FORM-5: a node with another group's data does not count as already added", async () => {
    const model = sharded();
    for (const id of ['d', 'e']) model.node(id).identity = 'model-2';
    expect(refusals(await (await harness.grow(model, { add: ['f'] })).result())).toContain(
      'TARGET_NOT_EMPTY',
    );
  });

  it('a formation is rejected', async () => {
    const state = await (await harness.form(sharded({ standalone: true }, '3.6.0'))).result();
    expect(refusals(state)).toEqual(['SEVERAL_GROUPS']);
  });

  it('a migration is rejected', async () => {
    const model = new MigrationModel();
    Object.assign(model.clusters.source.nodes.at(-1) ?? {}, { group: 'other' });
    expect(refusals(await (await harness.migrate(model)).result())).toContain('SEVERAL_GROUPS');
  });
});
