import { describe, expect, it } from 'vitest';
import {
  type AttemptStatus,
  openConnections,
  standBy,
} from '../../../activities/switchover/backup-worker.js';
import type {
  DataSystem,
  EffectContext,
  FencedSwitchover,
  Router,
  ReconcileInput,
} from '../../../core/index.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { Model } from '../../fakes/model.js';
import { modelSystem } from '../../fakes/model-system.js';

const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const promotion = { node: 'b', text: expect.stringContaining('epoch 2') as string };
const silent = { heardAt: 0, token: 42, workers: { silent: '1@a', by: '2@b' } };

/** Sets up a model cluster and a backup worker for a switchover from primary `a`. */
function setup(
  differs: (own: FencedSwitchover) => Partial<FencedSwitchover> = () => ({}),
  routing: Partial<Router> = {},
) {
  const model = new Model();
  const cluster = model.cluster('c');
  const plain = modelSystem(model);
  if (plain.switchover?.kind !== 'fence') throw new Error('the model has no fence');
  const own = plain.switchover;
  const system: DataSystem = { ...plain, switchover: { ...own, ...differs(own) } };
  const released: string[] = [];
  const router: Router = {
    drain: () => Promise.resolve(),
    restore: () => Promise.resolve(),
    state: () => Promise.resolve('routed'),
    release: (_cluster, { id }) => Promise.resolve(void released.push(id)),
    ...routing,
  };
  const input: ReconcileInput = {
    cluster,
    runId: 'r',
    group: 'default',
    stopMs: 100,
    startMs: 1000,
    pollMs: 1,
    move: { from: 'a', candidates: ['b', 'c'], epoch: 1, timeoutMs: 60_000 },
  };
  const deps = { system: () => system, router: () => router, secrets: createSecretResolver() };
  return {
    model,
    released,
    connect: () => openConnections(deps, input, ctx),
    fence: () => own.fence(cluster, 'a', { timeoutMs: 100, pollMs: 1, epoch: 1, heir: 'b' }, ctx),
    /** Runs the backup worker. `answer` supplies Temporal's response to the nth poll. */
    stand: (answer: (nth: number) => AttemptStatus, move?: Partial<ReconcileInput['move']>) => {
      let asked = 0;
      const wanted = input.move && { ...input.move, ...move };
      return standBy(deps, { ...input, move: wanted }, () => Promise.resolve(answer(++asked)), ctx, 60_000);
    },
  };
}

describe.concurrent('R-SAGA-1: a backup worker', () => {
  it("finishes an unresponsive worker's switchover with a newer token and resumes clients", async () => {
    const tokens: (number | undefined)[] = [];
    const { model, released, fence, stand } = setup((own) => ({
      promote: (cluster, node, held, options, context) => {
        tokens.push(context.token);
        return own.promote(cluster, node, held, options, context);
      },
    }));
    await fence();
    const done = await stand(() => silent);
    expect(model.effects).toEqual(['fence a', 'promote b', 'rejoin a b']);
    expect([tokens, released]).toEqual([[42], ['b']]);
    expect(done?.did[0]).toMatchObject(promotion);
    expect(Object.keys(done ?? {})).toEqual(['did', 'fenced', 'promotedAt', 'silent', 'by']);
  });

  it.each<[string, (nth: number) => AttemptStatus]>([
    ['sends heartbeats', (nth) => (nth < 3 ? { ...silent, heardAt: Date.now() } : 'over')],
    [
      'sends a heartbeat again after the cluster is observed',
      (nth) => [silent, { ...silent, heardAt: Date.now() }][nth - 1] ?? 'over',
    ],
    ['has not received the task yet', (nth) => (nth < 3 ? 'queued' : 'over')],
  ])('does nothing if the active worker %s', async (_, answer) => {
    const { model, fence, stand } = setup();
    await fence();
    expect(await stand(answer)).toBeUndefined();
    expect(model.effects).toEqual(['fence a']);
  });

  it('never starts a switchover', async () => {
    const { model, released, stand } = setup();
    expect(await stand((nth) => (nth < 5 ? silent : 'over'))).toBeUndefined();
    expect([model.effects, released]).toEqual([[], []]);
  });

  it('resumes paused clients on a primary that is guarded but was not stopped', async () => {
    const guard = { runId: 'r', was: 'primary', heir: 'b', at: '' } as const;
    const { model, released, stand } = setup(
      (own) => ({
        look: async (...input) =>
          (await own.look(...input)).map((n) => (n.node === 'a' ? { ...n, guard } : n)),
      }),
      { hold: () => Promise.resolve() },
    );
    await stand(() => silent);
    expect([model.effects, released]).toEqual([[], ['a']]);
  });

  it('only contacts the nodes and proxies when it is asked to connect, and tolerates their errors', async () => {
    const contacted: string[] = [];
    const fail = (name: string) => () => (contacted.push(name), Promise.reject(new Error('unreachable')));
    const { model, fence, connect } = setup(() => ({ look: fail('nodes') }), { state: fail('proxy') });
    await fence();
    await connect();
    expect([model.effects, contacted]).toEqual([['fence a'], ['nodes', 'proxy']]);
  });

  it('never rolls back a switchover', async () => {
    const { model, fence, stand } = setup();
    await fence();
    expect(await stand(() => silent, { timeoutMs: 0 })).toMatchObject({ did: [] });
    expect(model.effects).toEqual(['fence a']);
  });

  it.each<[string, () => AttemptStatus, string | undefined]>([
    ['the next attempt has started', () => 'over', undefined],
    [
      'Temporal is unavailable',
      () => {
        throw new Error('unavailable');
      },
      expect.stringMatching(/Temporal.*: unavailable$/) as string,
    ],
  ])('stops and reports its actions when %s', async (_, later, why) => {
    let rejoins = false;
    const { fence, stand } = setup(() => ({
      rejoin: (_cluster, _node, _upstream, _options, { signal }) => {
        rejoins = true;
        return new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(new Error())));
      },
    }));
    await fence();
    const done = await stand(() => (rejoins ? later() : silent));
    expect(done?.did).toMatchObject([promotion]);
    expect(done?.waiting).toEqual(why);
  });

  it('reports why it could not finish', async () => {
    const { fence, stand } = setup(() => ({ rejoin: () => Promise.reject(new Error('no disk')) }));
    await fence();
    expect(await stand(() => silent)).toMatchObject({ waiting: 'no disk' });
  });
});
