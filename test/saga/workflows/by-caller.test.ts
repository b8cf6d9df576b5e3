import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RunState } from '../../../core/index.js';
import { drainedNode, currentFailure, outcomeOf } from '../../../core/run/status.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const byCaller = { install: 'by-caller' };

/** Returns the recorded operations, except those on test data and the probe. */
const onNodes = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));

const waitsFor = (run: TestRun, node: string): Promise<RunState> =>
  run.until(`${node} is its caller's`, (s) => drainedNode(s) === node);

/** Upgrades a drained node and requests its rejoin, as an external updater would. */
async function update(model: Model, run: TestRun, node: string, version = '1.1'): Promise<void> {
  await waitsFor(run, node);
  Object.assign(model.node(node), { version, installed: version });
  await run.update('rejoin', { node });
}

describe.concurrent('R-ROLL: an upgrade installed by the caller', () => {
  it('uses the usual order, switchover and write verification, and needs no artifact', async () => {
    const model = new Model();
    for (const id of ['a', 'b', 'c']) model.brokenArtifacts.add(`${id}/1.1`).add(`${id}/1.0`);
    const run = await harness.start(model, byCaller);
    for (const node of ['b', 'c', 'a']) await update(model, run, node);
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(onNodes(model)).toEqual([
      'drain b',
      'restore b',
      'drain c',
      'restore c',
      'fence a',
      'promote b',
      'rejoin a b',
      'drain a',
      'restore a',
    ]);
    expect(state.writes?.lost).toBe(0);
    expect(state).toMatchObject({ borrowed: [], compensations: [], leftUndone: [] });
  });

  it('is refused if the cluster is incompatible with the target version', async () => {
    const model = new Model();
    model.nodeRehearsal = (_, versions) =>
      versions.includes('1.1') ? [{ code: 'SETTINGS_REFUSED', message: 'removed', remedy: 'Unset it.' }] : [];
    const state = await (await harness.start(model, byCaller)).result();
    expect(state.plan?.refusals).toMatchObject([{ code: 'SETTINGS_REFUSED' }]);
    expect(onNodes(model)).toEqual([]);
  });

  it('R-SAFE-4: only the host that the caller has worked on gets a new identity', async () => {
    const model = new Model();
    for (const id of ['a', 'b', 'c']) model.hostIdentities.set(id, `old ${id}`);
    const run = await harness.start(model, byCaller);
    await waitsFor(run, 'b');
    for (const id of ['a', 'b']) model.hostIdentities.set(id, `new ${id}`);
    await update(model, run, 'b');
    const { identities = {} } = await waitsFor(run, 'c');
    expect(Object.values(identities).map(({ host }) => host)).toEqual(['old a', 'new b', undefined]);
    await run.update('abort');
    await run.result();
  });

  it('R-ROLL-5: waits for the caller again if a node does not report the target version', async () => {
    const model = new Model();
    const run = await harness.start(model, byCaller);
    await waitsFor(run, 'b');
    await run.update('rejoin', { node: 'b', withinMs: 100 });
    const state = await run.until(
      'the reason',
      (s) => drainedNode(s) === 'b' && currentFailure(s) !== undefined,
    );
    expect(currentFailure(state)?.message).toMatch(/version-reported .*: b .*1\.0/);
    expect(model.node('b').routed).toBe(false);
    await run.update('abort');
    await run.result();
  });

  it('R-ROLL-8: keeps a node drained if it returns as a second primary, and drains no other', async () => {
    const model = new Model();
    const run = await harness.start(model, byCaller);
    await waitsFor(run, 'b');
    Object.assign(model.node('b'), { version: '1.1', installed: '1.1', role: 'primary' });
    await run.update('rejoin', { withinMs: 100 });
    const state = await run.until(
      'the reason',
      (s) => drainedNode(s) === 'b' && currentFailure(s) !== undefined,
    );
    expect(currentFailure(state)?.message).toMatch(/\(a, b\).*writes/);
    expect(onNodes(model)).toEqual(['drain b']);
    model.node('b').role = 'replica';
    for (const node of ['b', 'c', 'a']) await update(model, run, node);
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SAGA-5: a rollback asks the caller to install the previous version', async () => {
    const model = new Model();
    const run = await harness.start(model, byCaller);
    await update(model, run, 'b');
    await waitsFor(run, 'c');
    await run.update('rollback', { by: 'ann' });
    const turned = await run.until('turned', (s) => s.direction === 'back' && drainedNode(s) === 'c');
    expect(turned.nodes.find((n) => n.id === 'c')?.status).toBe('upgrading');
    await update(model, run, 'c', '1.0');
    await update(model, run, 'b', '1.0');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(model.nodes.map((n) => [n.version, n.routed])).toEqual([
      ['1.0', true],
      ['1.0', true],
      ['1.0', true],
    ]);
  });

  it('R-SAGA-5: an abort reports the node that is left out of service', async () => {
    const model = new Model();
    const run = await harness.start(model, byCaller);
    await waitsFor(run, 'b');
    model.node('b').running = false;
    await run.update('abort');
    const state = await run.result();
    expect(state.leftUndone).toMatchObject([{ what: /^b .*out of service/ }]);
    expect(onNodes(model)).toEqual(['drain b']);
  });
});
