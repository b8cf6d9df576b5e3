import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { settlePrimary } from '../../../activities/settle-primary.js';
import {
  type DataSystem,
  type EffectContext,
  type FencedSwitchover,
  type Handover,
  RollgateError,
  type Router,
  type SettledPrimary,
} from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { modelSystem } from '../../fakes/model-system.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
};

/** A router that notes what it is told among the effects of the model; where its clients write; and whether they wait. */
function routed(
  model: Model,
  onHold: () => void = () => undefined,
  differs: (own: FencedSwitchover) => Partial<FencedSwitchover> = () => ({}),
) {
  const clients = { at: 'a', wait: false, prolonged: 0 };
  const router: Router = {
    drain: () => Promise.resolve(),
    restore: () => Promise.resolve(),
    state: () => Promise.resolve('routed'),
    hold: async (_cluster, { id }) => {
      onHold();
      await model.effect(`hold at ${id}`, () => (clients.wait = true));
    },
    prolong: () => {
      clients.prolonged++;
      return Promise.resolve();
    },
    release: async (_cluster, { id }) => {
      if (!clients.wait && clients.at === id) return;
      await model.effect(`release to ${id}`, () => Object.assign(clients, { at: id, wait: false }));
    },
  };
  const settle = (move?: { timeoutMs: number }, spentMs = 0): Promise<SettledPrimary> =>
    settlePrimary(
      { system: () => systemOf(model, differs), router: () => router },
      {
        cluster: model.cluster('c'),
        runId: 'r',
        group: 'default',
        stopMs: 100,
        startMs: 1000,
        pollMs: 1,
        ...(move && { move: { from: 'a', candidates: ['b', 'c'], epoch: 1, ...move } }),
      },
      { ...ctx, spentMs },
      60_000,
    );
  return { clients, settle, router };
}

function systemOf(model: Model, differs: (own: FencedSwitchover) => Partial<FencedSwitchover>): DataSystem {
  const system = modelSystem(model);
  if (system.switchover?.kind !== 'fence') return system;
  return { ...system, switchover: { ...system.switchover, ...differs(system.switchover) } };
}

describe('R-ROUTE-2: around a switchover clients wait, and go on', () => {
  it('from before the fence until the new primary takes writes, before anything else is put right', async () => {
    const model = new Model();
    const { clients, settle } = routed(model);
    const settled = await settle({ timeoutMs: 5000 });
    expect(model.effects).toEqual(['hold at a', 'fence a', 'promote b', 'release to b', 'rejoin a b']);
    expect(clients).toMatchObject({ at: 'b', wait: false });
    expect(settled).toMatchObject({ primary: 'b' });
    expect(settled.did[2]).toMatchObject({
      node: 'b',
      text: expect.stringContaining(`${settled.clientsWaitedMs ?? NaN} ms`) as string,
    });
  });

  it('where they cannot be held the primary stays, after few tries, and nobody waits', async () => {
    const model = new Model();
    let tries = 0;
    const { clients, settle } = routed(model, () => {
      tries++;
      throw new RollgateError('CLIENTS_NOT_HELD', 'a long transaction', 'End it.');
    });
    const settled = await settle({ timeoutMs: 2500 });
    expect(settled).toMatchObject({ primary: 'a', refused: { code: 'CLIENTS_NOT_HELD', remedy: 'End it.' } });
    expect(tries).toBe(2);
    expect(model.effects).toEqual([]);
    expect(clients.wait).toBe(false);
  });

  it('what a fence needs first is done before they wait', async () => {
    const model = new Model();
    const makeReady = () => model.effect('make ready', () => undefined);
    await routed(model, undefined, () => ({ makeReady })).settle({ timeoutMs: 5000 });
    expect(model.effects.slice(0, 3)).toEqual(['make ready', 'hold at a', 'fence a']);
  });

  it('a fence that can does its checks before they wait', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, (own) => ({
      callsBeforeStop: true,
      async fence(cluster, node, options, context) {
        await model.effect('check', () => undefined);
        await options.beforeStop?.();
        return own.fence(cluster, node, options, context);
      },
    }));
    await settle({ timeoutMs: 5000 });
    expect(model.effects.slice(0, 3)).toEqual(['check', 'hold at a', 'fence a']);
  });

  it('a release is prepared before they wait; one that cannot be is made as a whole', async () => {
    const effectsWith = async (prepares: boolean): Promise<readonly string[]> => {
      const model = new Model();
      const { settle, router } = routed(model);
      router.prepareRelease = async (_cluster, { id }) => {
        if (!prepares) throw new RollgateError('ROUTER_UNREACHABLE', 'no answer', 'Wait.');
        await model.effect(`prepare ${id}`, () => undefined);
        return () => model.effect(`the rest for ${id}`, () => undefined);
      };
      await settle({ timeoutMs: 5000 });
      return model.effects.slice(0, -1);
    };
    expect(await effectsWith(true)).toEqual([
      'prepare b',
      'hold at a',
      'fence a',
      'promote b',
      'the rest for b',
    ]);
    expect(await effectsWith(false)).toEqual(['hold at a', 'fence a', 'promote b', 'release to b']);
  });

  it('R-ROLL-7: while nobody knows of a node whether it is a primary, the old one stays, and nobody waits', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, (own) => ({
      look: async (...input) =>
        (await own.look(...input)).map((n) =>
          n.node === 'c' ? { node: 'c', kind: 'unknown', reason: 'no answer' } : n,
        ),
    }));
    const message = expect.stringMatching(/ c .*: no answer$/) as string;
    expect(await settle({ timeoutMs: 500 })).toMatchObject({
      primary: 'a',
      refused: { code: 'HOST_UNKNOWN', message },
    });
    expect(model.effects).toEqual([]);
  });

  it('R-ROLL-7: a cluster that responds too slowly for the time limit is not fenced', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, (own) => ({
      look: async (...input) => delay(200, await own.look(...input)),
    }));
    const { primary, refused } = await settle({ timeoutMs: 1900 });
    expect([primary, refused?.code]).toEqual(['a', 'SWITCHOVER_TIMED_OUT']);
    expect(model.effects).toEqual([]);
  });

  it('a fence that fails lets them go before it is tried again', async () => {
    const model = new Model();
    let fences = 0;
    model.onEffect = (effect) => {
      if (effect === 'fence a' && fences++ === 0)
        throw new RollgateError('HOST_UNKNOWN', 'no answer', 'Wait.');
    };
    await routed(model).settle({ timeoutMs: 5000 });
    expect(model.effects.slice(0, 4)).toEqual(['hold at a', 'release to a', 'hold at a', 'fence a']);
  });

  it('R-ROLL-7: the only candidate does not answer any more when it is asked: the old primary goes on soon', async () => {
    const model = new Model('1.0', ['a', 'b']);
    const { clients, settle } = routed(model);
    model.onEffect = (effect) => {
      if (effect !== 'promote b') return;
      model.node('b').silent = true;
      throw new RollgateError('SYSTEM_UNREACHABLE', 'no answer', 'Wait.');
    };
    // The test would time out if the switchover waited for its deadline.
    const { primary, refused } = await settle({ timeoutMs: 3_600_000 });
    expect(refused?.code).toBe('PROMOTION_UNVERIFIED');
    expect(refused?.message).toContain('b stopped responding');
    expect([primary, clients]).toEqual([
      'a',
      { at: 'a', wait: false, prolonged: expect.any(Number) as number },
    ]);
    expect(model.effects.slice(-4)).toEqual(['stop b', 'resume a', 'release to a', 'rejoin b a']);
  });

  it('whoever takes long keeps them from being let go too early, as long as it lives', async () => {
    const model = new Model();
    const { clients, settle } = routed(model);
    let isSlow = true;
    model.onEffect = async (effect) => {
      if (effect !== 'fence a' || !isSlow) return;
      isSlow = false;
      while (clients.prolonged === 0) await delay(10);
    };
    await settle({ timeoutMs: 20_000 });
    const { prolonged } = clients;
    await delay(1500);
    expect(clients).toEqual({ at: 'b', wait: false, prolonged });
  });

  it.each(['hold at a', 'promote b'])(
    'after a crash behind "%s" their wait counts from the first attempt on',
    async (last) => {
      const model = new Model();
      const { settle } = routed(model);
      model.afterEffect = (effect) => {
        if (effect === last) throw new Error('the worker died');
      };
      await expect(settle({ timeoutMs: 600_000 })).rejects.toThrow('the worker died');
      model.afterEffect = () => undefined;
      const { clientsWaitedMs, did } = await settle({ timeoutMs: 600_000 }, 300_000);
      expect(clientsWaitedMs).toBeGreaterThanOrEqual(300_000);
      expect(did[0]?.text).toContain('after 300000 ms');
    },
  );

  it('R-SAGA-1: whoever comes after a crash lets them go, to whichever node takes writes', async () => {
    const model = new Model();
    const { clients, settle } = routed(model);
    model.afterEffect = (effect) => {
      if (effect === 'promote b') throw new Error('the worker died');
    };
    await expect(settle({ timeoutMs: 5000 })).rejects.toThrow('the worker died');
    expect(clients).toMatchObject({ at: 'a', wait: true });
    model.afterEffect = () => undefined;
    await settle();
    expect(clients).toMatchObject({ at: 'b', wait: false });
    expect(model.effects.slice(3)).toEqual(['release to b', 'rejoin a b']);
  });
});

describe("R-ROLL-7: where the cluster's own manager moves the primary", () => {
  /** It does so as soon as it is asked. */
  const manager =
    (model: Model): Handover =>
    (from, { heir }) =>
      model.effect(`hand over ${from} ${heir}`, () => {
        for (const node of model.nodes) {
          node.role = node.id === heir ? 'primary' : 'replica';
          node.upstream = node.id === heir ? undefined : heir;
        }
        model.epoch++;
      });

  it('it is asked once, while clients wait, and nobody is fenced', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, () => ({ handover: () => manager(model) }));
    expect(await settle({ timeoutMs: 5000 })).toMatchObject({ primary: 'b', epoch: 2 });
    expect(model.effects).toEqual(['hold at a', 'hand over a b', 'release to b']);
  });

  it('R-SAGA-1: whoever comes after a crash sees what it did, and does not ask again', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, () => ({ handover: () => manager(model) }));
    model.afterEffect = (effect) => {
      if (effect.startsWith('hand over')) throw new Error('the worker died');
    };
    await expect(settle({ timeoutMs: 5000 })).rejects.toThrow('the worker died');
    model.afterEffect = () => undefined;
    expect(await settle({ timeoutMs: 5000 })).toMatchObject({ primary: 'b' });
    expect(model.effects.slice(2)).toEqual(['release to b']);
  });

  it('it refuses: clients go on where they were', async () => {
    const model = new Model();
    const refuse: Handover = () =>
      Promise.reject(new RollgateError('CANDIDATE_BEHIND', 'b lacks writes', ''));
    const { settle } = routed(model, undefined, () => ({ handover: () => refuse }));
    expect(await settle({ timeoutMs: 5000 })).toMatchObject({
      primary: 'a',
      refused: { code: 'CANDIDATE_BEHIND' },
    });
    expect(model.effects).toEqual(['hold at a', 'release to a']);
  });
});
