import { subscribe } from 'node:diagnostics_channel';
import { settlePrimary } from '../../activities/settle-primary.js';
import type { EffectContext, FencedSwitchover, NodeHost, NodeSpec } from '../../core/index.js';
import { createHosts } from '../../registry/hosts.js';
import { createRouters } from '../../registry/routers.js';
import { createSystems } from '../../registry/systems.js';
import { createSecretResolver } from '../../registry/secrets.js';
import { killSelf } from '../faults.js';
import type { MoveOrder } from './mover.js';

/*
 * What `movePrimary` has ordered: the activities of a worker around a switchover, which end where the order says.
 */
const { cluster, from, to, epoch, begun, dies } = JSON.parse(process.argv[2] ?? '') as MoveOrder;
const dieWhen = (now: MoveOrder['dies']): void => {
  if (now === dies) killSelf();
};

const hostOf = createHosts();
const host = (node: NodeSpec): NodeHost => {
  const own = hostOf(node);
  return {
    ...own,
    lifecycle: {
      ...own.lifecycle,
      stop(launch, options, by) {
        dieWhen('the old primary is guarded');
        // Asked from the signal on.
        const enough = (): Promise<boolean> => {
          dieWhen('the old primary stops');
          return options.enough?.() ?? Promise.resolve(false);
        };
        return own.lifecycle.stop(launch, { ...options, enough }, by);
      },
    },
  };
};
const system = createSystems({ host, secrets: createSecretResolver() })('postgres');
if (system.switchover?.kind !== 'fence') throw new Error('it has no fence');
const own: FencedSwitchover = system.switchover;
const switchover: FencedSwitchover = {
  ...own,
  async fence(...input) {
    dieWhen('clients wait');
    const fence = await own.fence(...input);
    dieWhen('the old primary is fenced');
    return fence;
  },
  async promote(...input) {
    const promotion = await own.promote(...input);
    dieWhen('the new primary takes writes, and clients wait still');
    return promotion;
  },
};
// https://github.com/nodejs/undici/blob/v6.x/docs/docs/api/DiagnosticsChannel.md
const onFailover = (event: string, now: MoveOrder['dies']): void =>
  subscribe(event, (message) => {
    if ((message as { request: { path: string } }).request.path === '/failover') dieWhen(now);
  });
onFailover('undici:request:create', 'nobody has the lock');
onFailover('undici:request:bodySent', 'a promotion is asked for');

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'move',
  token: Date.now(),
};
if (begun !== true) await own.prepare(cluster, from, [to], ctx);
dieWhen('the maintenance mode has begun');
const settled = await settlePrimary(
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
process.send?.(settled, () => process.exit());
