import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { withoutData } from '../../fakes/model-disks.js';
import { InPlaceModel } from '../../fakes/model-in-place.js';
import { Model } from '../../fakes/model.js';
import { blockedBy } from '../../support/status.js';
import { createHarness, type Harness, type TestRun } from './harness.js';
import { drainedNode } from '../../../core/run/status.js';
import { runKinds } from '../../../core/kinds/registry.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/** Makes the model report facts and health, and returns the set of its faults. `fault` appears at `effect`. */
function breakAt(model: Model, effect: string, fault: string): Set<string> {
  const faults = new Set<string>();
  model.onEffect = (e) => {
    if (e === effect) faults.add(fault);
  };
  model.safety = {
    rules: runKinds.RollingUpgrade.safety,
    howToChange: {},
    readNode: (_, node) =>
      Promise.resolve(
        faults.has('unreadable') || faults.has(`unreadable ${node}`)
          ? { facts: {}, unread: [{ what: 'the file', reason: 'denied', kinds: ['setting'] }] }
          : {
              hidesEdits: true,
              facts: { 'setting/x': { value: String(faults.has(node)), treatment: 'block', isPublic: true } },
            },
      ),
    readHealth: () =>
      Promise.resolve({
        checks: ['backups', 'logins'].map((name) => ({
          name,
          problem: faults.has(name) ? { message: name, remedy: 'fix it', isPermanent: true } : undefined,
        })),
      }),
  };
  return faults;
}

const failure = async (run: TestRun) =>
  blockedBy(await run.until('blocked', (s) => blockedBy(s) !== undefined));

async function skipAndComplete(run: TestRun, code: string): Promise<void> {
  expect(await failure(run)).toMatchObject({ code });
  await run.update('skip');
  const state = await run.result();
  expect(outcomeOf(state)).toBe('completed');
  expect(state.unverified?.join()).toContain(code);
}

describe.concurrent('the safety rules', () => {
  it.each(['probe', 'stop b'])('block if a file becomes unreadable at "%s"', async (effect) => {
    const model = new Model();
    breakAt(model, effect, 'unreadable');
    await skipAndComplete(await harness.start(model), 'FACTS_UNREADABLE');
  });

  it('do not need a file that the plan could not read', async () => {
    const model = new Model();
    breakAt(model, '', '').add('unreadable');
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.plan?.safety?.unverified).toContain('the file: denied');
  });

  it('compare a node with another peer if the first is unreadable', async () => {
    const model = new Model();
    breakAt(model, 'probe', 'unreadable a');
    const state = await (await harness.maintain(model, { nodes: ['b'], onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('completed');
  });

  it('apply a skip only to the damage that was reported', async () => {
    const model = new Model();
    const faults = breakAt(model, 'stop b', 'backups');
    const run = await harness.start(model);
    expect(await failure(run)).toMatchObject({ message: 'backups' });
    faults.add('logins');
    await run.update('skip');
    await run.until('blocked again', (s) => blockedBy(s)?.message === 'backups; logins');
    await skipAndComplete(run, 'DAMAGE_DETECTED');
  });

  it('let an operator skip a stalled consumer', async () => {
    const model = new Model();
    model.brokenArchives = new Set(['b', 'c']);
    await skipAndComplete(await harness.start(model), 'CONSUMER_STALLED');
  });

  it('add no member to a converted node that came back changed', async () => {
    const model = new Model('3.6.0', ['a', 'b', 'c'], { standalone: true });
    breakAt(model, 'stop a', 'a');
    const run = await harness.form(model);
    expect(await failure(run)).toMatchObject({ step: 'expand/b' });
    expect(model.effects).not.toContain('learner b');
    await skipAndComplete(run, 'RESTART_CHANGED');
  });

  it('check the health after a drain', async () => {
    const model = new Model();
    breakAt(model, 'drain b', 'backups');
    const run = await harness.drain(model, 'b');
    await run.until('drained', (s) => drainedNode(s) === 'b');
    await run.update('rejoin', { node: 'b' });
    await skipAndComplete(run, 'DAMAGE_DETECTED');
    expect(model.effects.filter((e) => e === 'drain b')).toHaveLength(1);
  });

  it.each([
    ['abc', undefined],
    ['b', 'CANDIDATE_DIFFERS'],
    ['c', 'CANDIDATE_DIFFERS'],
  ])('let a restart apply hidden edits on nodes %s, with the failure %s', async (nodes, code) => {
    const model = new Model();
    const faults = breakAt(model, '', '');
    model.onEffect = (e) => {
      if (new RegExp(`^stop [${nodes}]$`).test(e)) faults.add(e.slice(-1));
    };
    const state = await (await harness.maintain(model, { onFailure: 'rollback' })).result();
    expect([state.cause?.code, outcomeOf(state)]).toEqual([code, code ? 'rolled-back' : 'completed']);
    expect(state.unverified?.join()).toContain('what the restarts changed');
  });

  it('compare the settings after an in-place upgrade', async () => {
    const model = new InPlaceModel();
    breakAt(model, 'convert', 'a');
    await skipAndComplete(await harness.upgradeInPlace(model), 'RESTART_CHANGED');
  });

  it('need proof at the point of no return of each group', async () => {
    const model = new Model('1.0', ['a', 'b', 'c', 'd', 'e', 'f'], {
      groups: ['1', '1', '1', '2', '2', '2'],
    });
    model.reversible = 'never';
    model.onEffect = (e) => {
      if (e.startsWith('stop')) model.lost = 1;
    };
    const run = await harness.start(model, { accept: ['no-rollback'] });
    expect(await failure(run)).toMatchObject({ code: 'WRITES_LOST', step: 'replace/e' });
    await run.update('abort');
  });

  it('need a skip of lost writes for each rebuild', async () => {
    const model = new Model('1.0', ['a', 'b', 'c', 'd', 'e']);
    model.lost = 1;
    const run = await harness.grow(model, { rebuild: ['c', 'd', 'e'] });
    for (const node of ['c', 'd', 'e']) {
      await run.until(`blocked at ${node}`, (s) => blockedBy(s)?.step === `rebuild/${node}`);
      expect(await failure(run)).toMatchObject({ code: 'WRITES_LOST' });
      await run.update(node === 'e' ? 'abort' : 'skip');
    }
  });

  it('keep a new node that has been the primary in a rollback after a lost write', async () => {
    const model = withoutData(new Model(), ['b', 'c']);
    const run = await harness.grow(model, {
      add: ['b', 'c'],
      restart: true,
      approvals: { before: ['finish'] },
    });
    await run.until('it asks', (s) => awaitedApproval(s) !== undefined);
    model.lost = 1;
    await run.update('rollback');
    expect(await failure(run)).toMatchObject({ code: 'WRITES_LOST', step: 'remove/b' });
    await run.update('abort');
  });

  it('keep the new storage in a rollback after a lost write', async () => {
    const model = new Model();
    const run = await harness.changeStorage(model, { acceptance: true });
    await run.until('it asks', (s) => awaitedApproval(s) !== undefined);
    model.lost = 1;
    await run.update('rollback');
    expect(await failure(run)).toMatchObject({ code: 'WRITES_LOST' });
    expect(model.effects.filter((e) => /^drop [abc]/.test(e))).toEqual([]);
    const skipped = (await failure(run))?.step;
    await run.update('skip');
    await run.until('blocked at the next node', (s) => (blockedBy(s)?.step ?? skipped) !== skipped);
    expect(model.effects.filter((e) => /^drop [abc]/.test(e))).toHaveLength(1);
    model.lost = 0;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(model.effects.filter((e) => /^drop [abc]/.test(e))).toHaveLength(3);
  });
});
