import { isUnreachable } from '../../server/primary.js';
import type { ClusterSpec, EffectContext, FencedSwitchover, Limits } from '../../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { standbySignal, startAsReplica } from '../replica.js';
import { hostUnknown, othersOf, readControl, type SwitchoverDependencies } from './control-file.js';
import { clearResumeGuard, writeGuard, writeResumeGuard } from './guard.js';
import { requireNoPrimary } from './node-state.js';

/**
 * How long to wait for a server to exit after its shutdown checkpoint. Only archiving or a standby can delay
 * the exit.
 */
const lingerMs = 1000;
const never = (): Promise<boolean> => Promise.resolve(false);

/** Restarts a fenced primary as the primary, after verifying that no other node is one. */
export const restorePrimary =
  (deps: SwitchoverDependencies): FencedSwitchover['resume'] =>
  async (cluster, primary, options, ctx) => {
    const host = deps.host(nodeSpec(cluster, primary));
    const launch = deps.launch(cluster, primary);
    const status = await host.lifecycle.status(launch, ctx);
    if (status.kind === 'unknown') throw hostUnknown(primary, status.reason);
    const isPrimary = status.kind === 'running' && (await respondsAs(deps, cluster, primary, 'primary'));
    if (!isPrimary) {
      const others = othersOf(cluster, primary);
      const remedy = `Do not start ${primary} manually. rollgate will restart it as a replica.`;
      await requireNoPrimary(deps, cluster, others, remedy, ctx);
      // An operator may have started the node as a standby. It has written nothing since the fence, so it can
      // still resume.
      await ensureStopped(deps, cluster, primary, { ...options, lingerMs, isNeeded: never }, ctx);
      // Keep a guard until the node responds, so that a retry starts it again after a failed start or a worker
      // crash.
      await writeResumeGuard(host, { runId: ctx.runId, was: 'primary', at: new Date().toISOString() }, ctx);
    }
    await host.files.remove(standbySignal, ctx);
    if (!isPrimary) {
      try {
        await host.lifecycle.start(launch, ctx);
        await awaitRole(deps, cluster, primary, 'primary', options, ctx);
      } catch (error) {
        ctx.signal.throwIfAborted();
        await restoreFence(deps, cluster, primary, options, ctx);
        throw error;
      }
    }
    await clearResumeGuard(host, ctx);
  };

/** Guards a primary again if it exited before it wrote any WAL, so that a replica can still be promoted instead. */
async function restoreFence(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  primary: string,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const host = deps.host(nodeSpec(cluster, primary));
  const launch = deps.launch(cluster, primary);
  const isStopped = (await host.lifecycle.status(launch, ctx)).kind === 'stopped';
  if (!isStopped || !(await readControl(host, ctx)).cleanPrimary) return;
  await writeGuard(host, { runId: ctx.runId, was: 'primary', at: new Date().toISOString() }, ctx);
  // A service manager may have started the server again before the guard was written.
  await host.lifecycle.stop(launch, limits, ctx);
}

/** The timeout of an immediate shutdown. PostgreSQL kills backends that have not exited 5 s after SIGQUIT. */
const quitMs = 15_000;

/**
 * Stops a primary whose shutdown is waiting for a hung backend, with an immediate shutdown if necessary. This
 * is safe because no commits are acknowledged in the meantime, and the server runs crash recovery at its next
 * start. https://www.postgresql.org/docs/17/server-shutdown.html
 */
export const forceStopPrimary =
  ({ host: hostOf, launch: launchOf }: SwitchoverDependencies): FencedSwitchover['abandon'] =>
  async (cluster, node, limits, ctx) => {
    const host = hostOf(nodeSpec(cluster, node));
    const launch = launchOf(cluster, node);
    try {
      await host.lifecycle.stop(launch, limits, ctx);
    } catch (error) {
      if (!(error instanceof RollgateError && error.code === 'HOST_STOP_TIMED_OUT')) throw error;
      await host.lifecycle.stop({ ...launch, stopSignal: 'SIGQUIT' }, { ...limits, timeoutMs: quitMs }, ctx);
    }
  };

/**
 * Starts a candidate whose promotion was interrupted. It continues as a standby on its own timeline until it
 * is promoted again.
 */
export const restartCandidate =
  (deps: SwitchoverDependencies): FencedSwitchover['revive'] =>
  async (cluster, node, limits, ctx) => {
    // This only configures the node. There is no primary, so `undefined` keeps its connection settings.
    await startAsReplica(deps, cluster, node, undefined, ctx);
    await deps.host(nodeSpec(cluster, node)).lifecycle.start(deps.launch(cluster, node), ctx);
    await awaitRole(deps, cluster, node, 'replica', limits, ctx);
  };

/**
 * Stops a replica, which cancels any pending promotion. `pg_promote` returns before the server acts, but a
 * restart discards the request. The next observation shows whether the node was promoted before it stopped.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-RECOVERY-CONTROL
 */
export const cancelPromotion =
  (deps: SwitchoverDependencies): FencedSwitchover['restrain'] =>
  async (cluster, node, limits, ctx) => {
    const host = deps.host(nodeSpec(cluster, node));
    const guard = { runId: ctx.runId, was: 'replica', at: new Date().toISOString() } as const;
    // The guard is written twice because a promotion removes `standby.signal`. If interrupted after that, the
    // node would start as a primary.
    await writeGuard(host, guard, ctx);
    await host.lifecycle.stop(deps.launch(cluster, node), limits, ctx);
    if ((await readControl(host, ctx)).inRecovery) await writeGuard(host, guard, ctx);
  };

/**
 * Stops a fenced primary or a standby, and waits for its process to exit. If a hung `archive_command` or
 * standby delays the exit after the shutdown checkpoint, an immediate shutdown follows, which loses no data
 * at that point. https://www.postgresql.org/docs/17/server-shutdown.html
 * @param limits.lingerMs How long to wait after the shutdown checkpoint.
 * @param limits.isNeeded Returns whether commits are blocked until this node rejoins, which ends the wait
 * early.
 */
export async function ensureStopped(
  { host: hostOf, launch: launchOf }: SwitchoverDependencies,
  cluster: ClusterSpec,
  node: string,
  { timeoutMs, pollMs, lingerMs: graceMs, isNeeded }: StopLimits,
  ctx: EffectContext,
): Promise<void> {
  const host = hostOf(nodeSpec(cluster, node));
  const launch = launchOf(cluster, node);
  const isShutDown = async (): Promise<boolean> => (await readControl(host, ctx)).cleanPrimary;
  const waitMs = (await isShutDown()) ? graceMs : timeoutMs;
  const enough = async (): Promise<boolean> => (await isShutDown()) && (await isNeeded());
  try {
    await host.lifecycle.stop(launch, { timeoutMs: waitMs, pollMs, enough }, ctx);
  } catch (error) {
    const lingers = error instanceof RollgateError && error.code === 'HOST_STOP_TIMED_OUT';
    if (!lingers || !(await isShutDown())) throw error;
  }
  if ((await host.lifecycle.status(launch, ctx)).kind === 'stopped') return;
  await host.lifecycle.stop({ ...launch, stopSignal: 'SIGQUIT' }, { timeoutMs, pollMs }, ctx);
}

type StopLimits = Limits & { readonly lingerMs: number; readonly isNeeded: () => Promise<boolean> };

export const respondsAs = (
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  id: string,
  role: 'primary' | 'replica',
): Promise<boolean> =>
  deps.sessions
    .withClient(cluster, id, async (client) => {
      const { rows } = await client.query<{ primary: boolean }>('SELECT NOT pg_is_in_recovery() AS primary');
      return rows[0]?.primary === (role === 'primary');
    })
    .catch((error: unknown) => {
      if (isUnreachable(error)) return false;
      throw error;
    });

export async function awaitRole(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  id: string,
  role: 'primary' | 'replica',
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const launch = deps.launch(cluster, id);
  const hasRole = (): Promise<boolean> => respondsAs(deps, cluster, id, role);
  // Stop waiting if the server has exited, for example because its port is in use, so that the start is
  // retried promptly.
  const hasExited = async (): Promise<boolean> =>
    (await deps.host(nodeSpec(cluster, id)).lifecycle.status(launch, ctx)).kind === 'stopped';
  const server: { ended: boolean } = { ended: false };
  const isDone = async (): Promise<boolean> => (await hasRole()) || (server.ended = await hasExited());
  if ((await waitUntil(isDone, { ...limits, pollMs: 20 }, ctx)) && !server.ended) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    server.ended
      ? `${id} exited shortly after it was started`
      : `${id} was started but did not accept connections as a ${role} within ${limits.timeoutMs} ms`,
    `Check the server log of ${id}.`,
  );
}
