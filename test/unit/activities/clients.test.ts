import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClientControl } from '../../../activities/clients.js';
import { settlePrimary } from '../../../activities/switchover/settle-primary.js';
import {
  type DataSystem,
  type EffectContext,
  type FencedSwitchover,
  type Handover,
  RollgateError,
  type Router,
  type ReconcileResult,
} from '../../../core/index.js';
import { chainRouters } from '../../../adapters/routers/chain.js';
import { Model } from '../../fakes/model.js';
import { modelSystem } from '../../fakes/model-system.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
};

/** Creates a fake router that records its calls in the model and tracks the clients' node and pause state. */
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
  const settle = (move?: { timeoutMs: number }, spentMs = 0): Promise<ReconcileResult> =>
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

describe('R-ROUTE-2: pausing and resuming clients during a switchover', () => {
  it('pauses clients before the fence and resumes them right after promotion', async () => {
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

  it('keeps the primary if clients cannot be paused after a few attempts', async () => {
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

  it('prepares the fence before pausing clients', async () => {
    const model = new Model();
    const makeReady = () => model.effect('make ready', () => undefined);
    await routed(model, undefined, () => ({ makeReady })).settle({ timeoutMs: 5000 });
    expect(model.effects.slice(0, 3)).toEqual(['make ready', 'hold at a', 'fence a']);
  });

  it("runs the fence's checks before pausing clients if it supports beforeStop", async () => {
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

  it('prepares the release before the pause, or falls back to a full release', async () => {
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

  it.each([
    { limits: [undefined], isUsed: false },
    { limits: [5000], isUsed: true },
    { limits: [5000, undefined], isUsed: false },
  ])(
    'uses a release that was prepared 3 s ago only if every router allows it: $limits',
    async ({ limits, isUsed }) => {
      const model = new Model();
      const complete = vi.fn(() => Promise.resolve());
      const prepareRelease = () => Promise.resolve(complete);
      const routers = limits.map((preparedReleaseMs) => ({
        ...routed(model).router,
        prepareRelease,
        preparedReleaseMs,
      }));
      const clients = createClientControl(chainRouters(routers), model.cluster('c'), ctx);
      const now = vi.spyOn(performance, 'now').mockReturnValue(0);
      onTestFinished(() => now.mockRestore());
      await clients.prepareRelease('a');
      now.mockReturnValue(3000);
      await clients.sendTo('a');
      expect(complete.mock.calls.length > 0).toBe(isUsed);
    },
  );

  it("R-ROLL-7: neither pauses nor fences while a node's role is unknown", async () => {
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

  it('resumes clients before retrying a failed fence', async () => {
    const model = new Model();
    let fences = 0;
    model.onEffect = (effect) => {
      if (effect === 'fence a' && fences++ === 0)
        throw new RollgateError('HOST_UNKNOWN', 'no answer', 'Wait.');
    };
    await routed(model).settle({ timeoutMs: 5000 });
    expect(model.effects.slice(0, 4)).toEqual(['hold at a', 'release to a', 'hold at a', 'fence a']);
  });

  it('R-ROLL-7: promptly resumes the old primary if the only candidate stops responding', async () => {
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

  it('extends the pause only while a slow switchover is running', async () => {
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
    'measures the pause from the first attempt if the worker crashes after "%s"',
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

  it('R-SAGA-1: resumes clients on the current primary after a worker crash', async () => {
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

describe('R-ROLL-7: a switchover delegated to the cluster manager', () => {
  /** Creates a fake cluster manager that switches over immediately. */
  const manager =
    (model: Model): Handover =>
    (from, { heir: candidate }) =>
      model.effect(`hand over ${from} ${candidate}`, () => {
        for (const node of model.nodes) {
          node.role = node.id === candidate ? 'primary' : 'replica';
          node.upstream = node.id === candidate ? undefined : candidate;
        }
        model.epoch++;
      });

  it('sends one request while clients are paused, and fences no node', async () => {
    const model = new Model();
    const { settle } = routed(model, undefined, () => ({ handover: () => manager(model) }));
    expect(await settle({ timeoutMs: 5000 })).toMatchObject({ primary: 'b', epoch: 2 });
    expect(model.effects).toEqual(['hold at a', 'hand over a b', 'release to b']);
  });

  it('R-SAGA-1: does not repeat a completed request after a worker crash', async () => {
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

  it('resumes clients on the old primary if the manager rejects the request', async () => {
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
