import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  drainedNode,
  currentFailure,
  outcomeOf,
  type RunState,
  awaitedApproval,
} from '../../../core/index.js';
import { forgetPrimary } from '../../fakes/model-roles.js';
import { Model, type ModelNode } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const ids = ['a', 'b', 'c'];
const did = (model: Model, what: RegExp): string[] => model.effects.filter((e) => what.test(e));
const blocked = (state: RunState): boolean => state.status.kind === 'blocked';
const handedOut = (run: TestRun, node: string) =>
  run.until(`${node} is its caller's`, (s) => drainedNode(s) === node);

function expectEnd(state: RunState, outcome = 'completed'): void {
  expect(outcomeOf(state), currentFailure(state)?.message).toBe(outcome);
  expect(state).toMatchObject({ borrowed: [], leftUndone: [] });
}

/** Restarts a node on the given version, as an external caller would. */
function restart(model: Model, node: string, version: string): void {
  forgetPrimary(model, Object.assign(model.node(node), { version, installed: version }));
}

function refuse({ attaching }: Model, which: (node: ModelNode) => boolean): void {
  if (attaching) attaching.refuses = which;
}

const followed = (model: Model): (string | undefined)[] => model.nodes.map((n) => n.upstream);

describe.concurrent.each(['replica', 'primary'] as const)(
  'R-OWN-1: nodes that start as a detached %s',
  (attaches) => {
    const detached = (): Model => new Model('1.0', ids, { attaches });

    it('attaches nodes after each start and the switchover, before restoring routing', async () => {
      const model = detached();
      expectEnd(await (await harness.start(model)).result());
      expect(did(model, /^(start|attach|restore|transfer)/)).toEqual([
        'start b 1.1',
        'attach b a',
        'restore b',
        'start c 1.1',
        'attach c a',
        'restore c',
        'transfer a b',
        'attach c b',
        'start a 1.1',
        'attach a b',
        'restore a',
      ]);
    });

    it('R-SAGA-5: attaches nodes during a rollback', async () => {
      const model = detached();
      const run = await harness.start(model, { approvals: { before: ['finish'] } });
      await run.until('the end', (s) => awaitedApproval(s) !== undefined);
      await run.update('rollback');
      expectEnd(await run.result(), 'rolled-back');
      expect(followed(model)).toEqual([undefined, 'a', 'a']);
    });

    it('attaches nodes during a rolling restart', async () => {
      const model = detached();
      expectEnd(await (await harness.start(model, { restart: true })).result());
      expect(did(model, /^start/)).toHaveLength(6);
      expect(followed(model)).toEqual([undefined, 'a', 'a']);
    });

    it('announces that the restart of the primary runs later than the plan lists it', async () => {
      const { plan, steps } = await (await harness.start(detached(), { restart: true })).result();
      const last = (list: readonly { id: string }[] = []) => list.slice(-3, -1).map((s) => s.id);
      expect(last(plan?.steps)).toEqual(['restart/c', 'restart-primary/default']);
      expect(last(steps)).toEqual(['restart-primary/default', 'restart/b']);
      expect(plan?.steps.at(-2)?.effects.at(-1)).toContain('listed above');
    });

    it('keeps a node drained if attaching fails, and retries without restarting it', async () => {
      const model = detached();
      refuse(model, () => true);
      const run = await harness.start(model);
      expect(currentFailure(await run.until('blocked', blocked))?.message).toBe('b does not follow a');
      await run.update('retry');
      await run.until(
        'blocked again',
        (s) => blocked(s) && s.timeline.filter((e) => /^[A-Z_]+:/.test(e.text)).length > 1,
      );
      expect(model.node('b').routed).toBe(false);
      refuse(model, () => false);
      await run.update('retry');
      expectEnd(await run.result());
      expect(did(model, /^start b/)).toHaveLength(1);
    });

    it('does not repeat a switchover if attaching fails afterward', async () => {
      const model = detached();
      refuse(model, () => model.node('b').role === 'primary' && model.node('a').role === 'replica');
      const run = await harness.start(model);
      expect(currentFailure(await run.until('blocked', blocked))?.message).toBe('c does not follow b');
      refuse(model, () => false);
      await run.update('retry');
      const state = await run.result();
      expectEnd(state);
      expect(state.switchovers).toMatchObject([{ from: 'a', to: 'b', result: 'done' }]);
    });

    it('attaches a started node on abort, before restoring routing', async () => {
      const model = detached();
      refuse(model, () => true);
      const run = await harness.start(model);
      await run.until('blocked', blocked);
      refuse(model, () => false);
      await run.update('abort');
      expectEnd(await run.result(), 'aborted');
      expect(did(model, /^(attach|restore)/)).toEqual(['attach b a', 'restore b']);
    });

    it('attaches a drained node on whichever version the caller installed', async () => {
      const model = detached();
      const run = await harness.drain(model, 'b');
      await handedOut(run, 'b');
      restart(model, 'b', '1.1');
      await run.update('rejoin', { withinMs: 20_000 });
      const state = await run.until(
        'an end',
        (s) => outcomeOf(s) !== 'running' || currentFailure(s) !== undefined,
      );
      expect(currentFailure(state)).toBeUndefined();
      expectEnd(await run.result());
      expect(did(model, / b/)).toEqual(['drain b', 'attach b a', 'restore b']);
    });

    it('does not touch a node on abort while the caller is working on it', async () => {
      const model = detached();
      const run = await harness.drain(model, 'b');
      await handedOut(run, 'b');
      restart(model, 'b', '1.0');
      await run.update('abort');
      await run.result();
      expect(did(model, / b/)).toEqual(['drain b']);
    });

    it('attaches each node in an upgrade installed by the caller', async () => {
      const model = detached();
      const run = await harness.start(model, { install: 'by-caller' });
      for (const node of ['b', 'c', 'a']) {
        await handedOut(run, node);
        restart(model, node, '1.1');
        await run.update('rejoin', { node });
      }
      expectEnd(await run.result());
      expect(followed(model)).toEqual(['b', undefined, 'b']);
    });
  },
);

describe.concurrent('R-SAGA-5: a release that cannot be attached', () => {
  it('is rolled back', async () => {
    const model = new Model('1.0', ids, { attaches: 'replica' });
    refuse(model, (n) => n.version === '1.1');
    expectEnd(await (await harness.start(model, { onFailure: 'rollback' })).result(), 'rolled-back');
    expect(model.node('b')).toMatchObject({ version: '1.0', upstream: 'a', routed: true });
  });

  it('stays drained while it is a second primary, even after the run ends', async () => {
    const model = new Model('1.0', ids, { attaches: 'primary' });
    refuse(model, (n) => n.version === '1.1');
    const state = await (await harness.start(model, { onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(state.leftUndone.map((l) => l.error).join()).toMatch(/NODE_UNHEALTHY: .* a, b/);
    expect(model.node('b').routed).toBe(false);
  });
});

describe.concurrent('R-OWN-1: nodes that lead additional groups', () => {
  const leading = (): Model => new Model('1.0', ids, { handsOver: true });
  const turn = (id: string): string[] => [`hand-over ${id}`, `stop ${id}`, `allow ${id}`];
  const leadershipEffects = (model: Model): string[] => did(model, /^(hand-over|stop|allow)/);

  it('hands over leadership before each stop or restart, and allows it again afterward', async () => {
    const model = leading();
    expectEnd(await (await harness.start(model, { restart: true })).result());
    expect(leadershipEffects(model)).toEqual(['b', 'c', 'a', 'a', 'c', 'b'].flatMap(turn));
  });

  it('R-SAGA-5: allows leadership again after rolling back a release that fails to start', async () => {
    const model = leading();
    model.dyingVersions.add('1.1');
    expectEnd(await (await harness.start(model, { onFailure: 'rollback' })).result(), 'rolled-back');
    expect(leadershipEffects(model)).toEqual(turn('b'));
  });

  it('R-ROLL-4: does not stop a node that is reelected', async () => {
    const model = leading();
    const { leads } = model.leading ?? {};
    const view = model.view.bind(model);
    model.view = (cluster) => {
      leads?.set('b', 1);
      return view(cluster);
    };
    const state = await (
      await harness.start(model, { onFailure: 'rollback', timeouts: { drain: '200ms' } })
    ).result();
    expect(state.cause?.message).toMatch(/in-flight-finished.* b .* 1 group/);
    expect(leadershipEffects(model)).toEqual(['hand-over b', 'allow b']);
  });

  it.each([true, false])(
    'a failed drain allows leadership again and preserves routing (routed: %s)',
    async (routed) => {
      const model = leading();
      model.leading?.clinging.add('b');
      model.node('b').routed = routed;
      const state = await (await harness.drain(model, 'b')).result();
      expect((currentFailure(state) ?? state.cause)?.message).toContain('b has not handed over');
      expect(leadershipEffects(model).at(-1)).toBe('allow b');
      expect(model.node('b').routed).toBe(routed);
    },
  );

  it.each([true, false])('a rejoin allows leadership and preserves routing (routed: %s)', async (routed) => {
    const model = leading();
    model.node('b').routed = routed;
    const run = await harness.drain(model, 'b');
    await handedOut(run, 'b');
    expect(leadershipEffects(model)).toEqual(['hand-over b']);
    await run.update('rejoin');
    expectEnd(await run.result());
    expect(leadershipEffects(model)).toEqual(['hand-over b', 'allow b']);
    expect(model.node('b').routed).toBe(routed);
  });
});
