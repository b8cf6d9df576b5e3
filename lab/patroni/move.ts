import { subscribe } from 'node:diagnostics_channel';
import { Client } from 'pg';
import { settlePrimary } from '../../activities/switchover/settle-primary.js';
import type { EffectContext, FencedSwitchover, NodeHost, NodeSpec } from '../../core/index.js';
import { createHosts } from '../../adapters/registry/hosts.js';
import { createRouters } from '../../adapters/registry/routers.js';
import { createSystems } from '../../adapters/registry/systems.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { killSelf } from '../faults.js';
import type { SwitchoverRequest } from './mover.js';

/*
 * The child process that `mover.ts` forks. It performs a Patroni switchover with the worker's activity code,
 * without Temporal, and kills itself at the requested crash point (`dies`).
 */
const { cluster, from, to, epoch, begun, dies } = JSON.parse(process.argv[2] ?? '') as SwitchoverRequest;
const crashAt = (point: SwitchoverRequest['dies']): void => {
  if (point === dies) killSelf();
};

const hostOf = createHosts();
const host = (node: NodeSpec): NodeHost => {
  const realHost = hostOf(node);
  return {
    ...realHost,
    lifecycle: {
      ...realHost.lifecycle,
      stop(launch, options, context) {
        crashAt('the old primary is guarded');
        // The host first calls this hook after it has sent the stop signal.
        const enough = (): Promise<boolean> => {
          crashAt('the old primary stops');
          return options.enough?.() ?? Promise.resolve(false);
        };
        return realHost.lifecycle.stop(launch, { ...options, enough }, context);
      },
    },
  };
};
const system = createSystems({ host, secrets: createSecretResolver() })('postgres');
if (system.switchover?.kind !== 'fence') throw new Error('the system does not support fenced switchovers');
const realSwitchover: FencedSwitchover = system.switchover;
const switchover: FencedSwitchover = {
  ...realSwitchover,
  async fence(...input) {
    crashAt('clients wait');
    const fence = await realSwitchover.fence(...input);
    crashAt('the old primary is fenced');
    return fence;
  },
  async promote(...input) {
    const promotion = await realSwitchover.promote(...input);
    crashAt('the new primary takes writes, and clients wait still');
    return promotion;
  },
};
// https://github.com/nodejs/undici/blob/v6.x/docs/docs/api/DiagnosticsChannel.md
const onFailover = (event: string, point: SwitchoverRequest['dies']): void =>
  subscribe(event, (message) => {
    if ((message as { request: { path: string } }).request.path === '/failover') crashAt(point);
  });
onFailover('undici:request:create', 'nobody has the lock');
onFailover('undici:request:bodySent', 'a promotion is asked for');
// The same two points in a direct promotion. An idle session sends its statement before `query` returns.
const query = Reflect.get(Client.prototype, 'query') as (...args: unknown[]) => unknown;
Reflect.set(Client.prototype, 'query', function (this: Client, ...args: unknown[]): unknown {
  const isPromotion = typeof args[0] === 'string' && args[0].includes('pg_promote');
  if (isPromotion) crashAt('nobody has the lock');
  const result = query.apply(this, args);
  if (isPromotion) crashAt('a promotion is asked for');
  return result;
});

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'move',
  token: Date.now(),
};
if (begun !== true) await realSwitchover.prepare(cluster, from, [to], ctx);
crashAt('the maintenance mode has begun');
const result = await settlePrimary(
  { system: () => ({ ...system, switchover }), router: createRouters() },
  {
    cluster,
    group: cluster.nodes[0]?.group ?? '',
    runId: ctx.runId,
    move: { from, candidates: [to], epoch, timeoutMs: 30_000 },
    stopMs: 60_000,
    startMs: 60_000,
    pollMs: 20,
  },
  ctx,
  300_000,
);
process.send?.(result, () => process.exit());
