import { afterEach, describe, expect, it, vi } from 'vitest';
import { awaitGates } from '../../../activities/await-gates.js';
import type { GateWait } from '../../../core/index.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import type { Activities } from '../../../core/run/all-activities.js';

type Input = Parameters<Activities['awaitGates']>[0];

const attemptMs = 150;
const soakMs = 4 * attemptMs;

function soak(model: Model): Input {
  return {
    cluster: model.cluster('c'),
    runId: 'r',
    gates: [{ gate: 'soak-held', node: 'b', forMs: soakMs }],
    drained: [],
    timeoutMs: 30_000,
    pollMs: 10,
    maxAgeMs: 5000,
    reported: [],
  };
}

/**
 * Runs one activity attempt as Temporal does: with a timeout and the previous attempt's heartbeat details.
 */
async function attemptOnce(
  model: Model,
  input: Input,
  last: { details?: unknown },
  limitMs?: number,
): Promise<GateWait | undefined> {
  const over = new AbortController();
  const timer = setTimeout(() => {
    over.abort();
  }, attemptMs);
  const ctx = {
    runId: 'r',
    signal: over.signal,
    resumed: last.details,
    heartbeat: (details: unknown) => (last.details = structuredClone(details)),
  };
  try {
    return await awaitGates(modelDependencies(model), input, ctx, limitMs);
  } catch (error) {
    if (over.signal.aborted) return undefined;
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

describe('R-ROLL-6: a soak that outlasts one activity attempt', () => {
  it('resumes from the heartbeat of a timed-out attempt', async () => {
    const model = new Model();
    const input = soak(model);
    const last = {};
    const began = Date.now();
    let wait: GateWait | undefined;
    for (let attempt = 0; attempt < 20 && !wait; attempt++) wait = await attemptOnce(model, input, last);
    expect(wait?.result).toBe('passed');
    expect(Date.now() - began).toBeGreaterThanOrEqual(soakMs);
  });

  it('resumes from the result of the previous call', async () => {
    const model = new Model();
    let input = soak(model);
    const results: string[] = [];
    while (results.at(-1) !== 'passed' && results.length < 100) {
      // This limit makes the call return before the attempt times out, even on a busy host.
      const wait = await attemptOnce(model, input, {}, 20);
      if (!wait) continue;
      results.push(wait.result);
      input = { ...input, reported: wait.verdicts, held: wait.held };
    }
    expect(results.at(-1)).toBe('passed');
    expect(results[0]).toBe('ask-again');
  });

  it('restarts if the node becomes unhealthy', async () => {
    const model = new Model();
    const input = soak(model);
    const before = await attemptOnce(model, input, {}, 20);
    model.node('b').inSync = false;
    const wait = await attemptOnce(model, { ...input, held: before?.held }, {}, 20);
    expect(before?.held?.since.b).toBeDefined();
    expect(wait?.held?.since.b).toBeUndefined();
  });
});

describe('R-ROLL-3, R-ROLL-6: one minute of clock skew between a worker and Temporal', () => {
  const wait = (model: Model, input: Partial<Input>, clockAheadMs: number): Promise<GateWait> =>
    awaitGates(
      modelDependencies(model),
      { ...soak(model), ...input },
      { runId: 'r', signal: new AbortController().signal, heartbeat: () => undefined, clockAheadMs },
      20,
    );

  const aheadBy = (ms: number): void => void vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + ms });
  afterEach(() => void vi.useRealTimers());

  it.each([60_000, -60_000])('continues a soak on a worker that is %i ms ahead', async (ms) => {
    const model = new Model();
    const before = await wait(model, {}, 0);
    aheadBy(ms);
    const after = await wait(model, { held: before.held }, ms);
    expect(after.held?.since.b).toBe(before.held?.since.b);
  });

  it.each([60_000, -60_000])('waits for a transaction that predates the drain: %i ms ahead', async (ms) => {
    const model = new Model();
    model.node('b').oldestTransactionMs = 10_000;
    const now = Date.now();
    aheadBy(ms);
    const drained = async (agoMs: number) => {
      const since = new Date(now - agoMs).toISOString();
      const gates = [{ gate: 'in-flight-finished' as const, node: 'b', since }];
      return (await wait(model, { gates, timeoutMs: 0 }, ms)).verdicts[0]?.verdict;
    };
    expect(await drained(5000)).toBe('hold');
    expect(await drained(20_000)).toBe('pass');
  });
});

describe('R-ROLL-3, R-ROLL-6: a system that can observe a subset of its nodes', () => {
  /** Returns the nodes of each observation. `beforePoll` changes the cluster. */
  async function wait(gates: Input['gates'], beforePoll: (model: Model, nth: number) => unknown) {
    const model = new Model('1.0', ['a', 'b', 'c', 'd']);
    const deps = modelDependencies(model);
    const input = { ...soak(model), gates };
    const system = deps.system(input.cluster);
    const polls: string[] = [];
    const observe: typeof system.observe = async (cluster, ctx) => {
      const ids = cluster.nodes.map((n) => n.id);
      beforePoll(model, polls.push(ids.join('')));
      const view = await system.observe(cluster, ctx);
      const groups = view.groups.map((g) => ({ ...g, nodes: g.nodes.filter((n) => ids.includes(n.id)) }));
      return { ...view, groups };
    };
    const ctx = { runId: 'r', signal: new AbortController().signal, heartbeat: () => undefined };
    vi.useFakeTimers({ toFake: ['performance'] });
    const subsets = { ...deps, system: () => ({ ...system, observe, observesSubsets: true }) };
    return { polls, ...(await awaitGates(subsets, input, ctx).finally(() => vi.useRealTimers())) };
  }
  const caughtUp = { gate: 'caught-up', node: 'b' } as const;
  const allHealthy = { gate: 'cluster-healthy', group: 'default', except: [] } as const;

  it('polls a node and its primary, and decides on an observation of all nodes', async () => {
    const { polls, result } = await wait([caughtUp], (model, nth) => (model.node('b').inSync = nth > 3));
    expect([result, polls]).toEqual(['passed', ['abcd', 'ab', 'ab', 'ab', 'abcd']]);
  });

  it('does not pass if a node outside the subset has failed in the meantime', async () => {
    const { polls } = await wait([caughtUp, allHealthy], (model, nth) => {
      model.node('b').inSync = nth > 1;
      model.node('d').running = nth === 1 || nth > 4;
    });
    expect(polls).toEqual(['abcd', 'ab', 'abcd', 'abcd', 'abcd']);
  });

  it('keeps polling the node of a completed soak, and notices when the soak is interrupted', async () => {
    const gates = [caughtUp, { gate: 'soak-held', node: 'c', forMs: 0 }] as const;
    const { polls } = await wait(gates, (model, nth) => {
      model.node('b').inSync = nth > 3;
      model.node('c').inSync = nth !== 2;
    });
    expect(polls).toEqual(['abcd', 'abc', 'abcd', 'abc', 'abcd']);
  });
});

describe('R-ROLL-3: gates that cannot be evaluated', () => {
  it.each(['no-migration', 'no-pair'] as const)('reports the stream as unknown: %s', async (why) => {
    const model = new Model();
    const cluster = model.cluster('c');
    const wait = await attemptOnce(
      model,
      {
        ...soak(model),
        ...(why === 'no-migration' ? { pair: { source: cluster, destination: cluster } } : {}),
        gates: [{ gate: 'stream-caught-up', direction: 'back', maxLag: 0 }],
        timeoutMs: 0,
      },
      {},
    );
    expect(wait?.result).toBe('timed-out');
    expect(wait?.verdicts).toMatchObject([{ name: 'stream-caught-up', verdict: 'unknown' }]);
  });
});
