import {
  type ClusterSpec,
  type EffectContext,
  type Fence,
  type Limits,
  type NodeId,
  nodeSpec,
} from '../../../../core/index.js';
import { compareVersions } from '../../../../core/plan/version-path.js';
import { loadScript } from '../../../shell/load-script.js';
import { queryRow, yieldsRows } from '../server/query.js';
import type { Candidate } from '../upgrade/switchover/control-file.js';
import { writeGuard } from '../upgrade/switchover/guard.js';
import { promoteServer } from '../upgrade/switchover/promote.js';
import { awaitLockRelease, type Dependencies, maintenanceEnded, promotionUnverified } from './leader-lock.js';
import { marginMs } from './maintenance.js';
import { runScript } from './patronictl.js';
import { ClusterStatus, DynamicConfig, isLeader, isStrict, NodeStatus } from './status.js';

/*
 * Promotes the candidate with `pg_promote` instead of through Patroni, which would first make five sequential
 * requests to the DCS while writes are blocked. In maintenance mode, a running primary acquires a free leader
 * lock, and no other member does. https://patroni.readthedocs.io/en/latest/pause.html
 */

/** Earlier versions do not reliably update the DCS's `/sync` key after a promotion that they did not perform. */
const minimumVersion = '4.1.1';

const printPromotionHooks = loadScript(import.meta.url, './print-promotion-hooks.sh');

/** Returns whether Patroni would do nothing in a promotion of `node` that `pg_promote` omits. */
export async function canPromoteDirectly(
  deps: Pick<Dependencies, 'host' | 'client'>,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<boolean> {
  const [{ patroni }, config, localHooks] = await Promise.all([
    deps.client.get(cluster, node, '/patroni', NodeStatus),
    deps.client.get(cluster, node, '/config', DynamicConfig),
    runScript(deps.host(nodeSpec(cluster, node)), printPromotionHooks, [], ctx),
  ]);
  return (
    compareVersions(patroni.version, minimumVersion) >= 0 &&
    localHooks.trim() === '' &&
    !/pre_promote|on_role_change/.test(JSON.stringify(config.postgresql ?? {})) &&
    // In these modes, Patroni sets `synchronous_standby_names` first, so that no commit is ever asynchronous.
    !isStrict(config) &&
    String(config.synchronous_mode).toLowerCase() !== 'quorum' &&
    // Patroni stops advancing its copies of logical slots, which are the slots that name a plugin.
    !JSON.stringify(config.slots ?? {}).includes('"plugin"')
  );
}

/** Waits until the old primary releases the leader lock, promotes the candidate, and lets its Patroni take the lock. */
export async function promoteDirectly(
  deps: Dependencies,
  cluster: ClusterSpec,
  { id: candidate, client: session }: Candidate,
  { node: old, at }: Fence,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const { client, host, maintenance } = deps;
  // The candidate will accept writes before it holds the lock. `promoting` tells the old primary's watchdog that
  // a free lock is no longer proof that there is no primary.
  const guard = { runId: ctx.runId, was: 'primary', heir: candidate, at, promoting: true } as const;
  const prerequisites = [
    readServerClock(session),
    writeGuard(host(nodeSpec(cluster, old)), guard, ctx),
    awaitLockRelease(deps, cluster, candidate, old, limits, ctx),
  ] as const;
  // Nothing may still be changing the old primary when a failure is handled.
  await Promise.allSettled(prerequisites);
  const [serverTime] = await Promise.all(prerequisites);
  // No watchdog fires within `marginMs` of this check. A request that is delayed for longer must have no effect,
  // because Patroni may have elected another primary by then.
  if (!maintenance.isRecentlyArmed(cluster, old)) throw maintenanceEnded(cluster);
  const request = `SELECT pg_promote(false) WHERE ${clockSql} < $1`;
  if (!(await yieldsRows(session, request, [serverTime() + marginMs]))) throw maintenanceEnded(cluster);
  await promoteServer(session, candidate, { ...limits, isRequested: true }, ctx);
  void maintenance.wake(cluster, candidate);
  // If an operator ended maintenance mode during the promotion, another member may have taken the lock.
  const { members, pause } = await client.get(cluster, candidate, '/cluster', ClusterStatus);
  const holder = members.find(isLeader)?.name;
  if (holder === candidate) return;
  if (holder !== undefined) throw promotionUnverified(candidate, `${holder} holds the Patroni leader lock`);
  if (pause !== true) throw maintenanceEnded(cluster);
}

const clockSql = '(extract(epoch FROM clock_timestamp()) * 1000)::float8';

/** Returns a function that gives a lower bound of the server's current time, in milliseconds. */
async function readServerClock(session: Candidate['client']): Promise<() => number> {
  const { ms } = await queryRow<{ ms: number }>(session, `SELECT ${clockSql} AS ms`);
  const readAt = performance.now();
  return () => ms + performance.now() - readAt;
}
