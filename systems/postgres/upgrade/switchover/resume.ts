import type { ClusterSpec, EffectContext, FencedSwitchover, Limits } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { standbySignal, startAsReplica } from '../replica.js';
import { hostUnknown, othersOf, readControl, type SwitchoverDependencies } from './control-file.js';
import { liftResuming, writeGuard, writeResuming } from './guard.js';
import { requireNoPrimary } from './node-state.js';

/** A server that is at rest ends at once unless its archive or a standby keeps it, ms. */
const lingerMs = 1000;
const never = (): Promise<boolean> => Promise.resolve(false);

/** Let a fenced primary take writes again, once it is certain that no other node is a primary. */
export const resume =
  (deps: SwitchoverDependencies): FencedSwitchover['resume'] =>
  async (cluster, primary, options, ctx) => {
    const spec = nodeSpec(cluster, primary);
    const host = deps.host(spec);
    const launch = deps.launch(cluster, primary);
    const status = await host.lifecycle.status(launch, ctx);
    if (status.kind === 'unknown') throw hostUnknown(primary, status.reason);
    const isBack = status.kind === 'running' && (await answersAs(deps, cluster, primary, 'primary'));
    if (!isBack) {
      const others = othersOf(cluster, primary);
      await requireNoPrimary(
        deps,
        cluster,
        others,
        `Do not start ${primary} manually. rollgate will restart it as a replica.`,
        ctx,
      );
      // Somebody may have started it as a standby. Nothing was written since the fence: it may be primary again.
      await end(deps, cluster, primary, { ...options, lingerMs, isNeeded: never }, ctx);
    }
    // The node is ours to start until it answers: a start may fail, or we may die in the middle of it.
    if (!isBack)
      await writeResuming(host, { runId: ctx.runId, was: 'primary', at: new Date().toISOString() }, ctx);
    await host.files.remove(standbySignal, ctx);
    if (!isBack) {
      await host.lifecycle.start(launch, ctx);
      await awaitRole(deps, cluster, primary, 'primary', options, ctx);
    }
    await liftResuming(host, ctx);
  };

/** A server kills what does not end by SIGQUIT within 5 s, ms. */
const quitMs = 15_000;

/**
 * A shutdown waits for every backend, also one that hangs. Nobody is told of a commit meanwhile, so the server may be ended
 * at once: it recovers when it starts. https://www.postgresql.org/docs/17/server-shutdown.html (Immediate Shutdown)
 */
export const abandon =
  ({ host: hostOf, launch: launchOf }: SwitchoverDependencies): FencedSwitchover['abandon'] =>
  async (cluster, node, limits, ctx) => {
    const spec = nodeSpec(cluster, node);
    const launch = launchOf(cluster, node);
    try {
      await hostOf(spec).lifecycle.stop(launch, limits, ctx);
    } catch (error) {
      if (!(error instanceof RollgateError && error.code === 'HOST_STOP_TIMED_OUT')) throw error;
      await hostOf(spec).lifecycle.stop(
        { ...launch, stopSignal: 'SIGQUIT' },
        { ...limits, timeoutMs: quitMs },
        ctx,
      );
    }
  };

/** Start a candidate whose promotion was cut short: it goes on from its own timeline, and waits to be promoted. */
export const revive =
  (deps: SwitchoverDependencies): FencedSwitchover['revive'] =>
  async (cluster, node, limits, ctx) => {
    const spec = nodeSpec(cluster, node);
    await startAsReplica(deps, cluster, node, undefined, ctx);
    await deps.host(spec).lifecycle.start(deps.launch(cluster, node), ctx);
    await awaitRole(deps, cluster, node, 'replica', limits, ctx);
  };

/**
 * pg_promote returns before the server acts on it, so a promotion that was asked for can still come. A server that
 * is stopped promotes no more, and forgets the request when it starts
 * (https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-RECOVERY-CONTROL). Whether it was promoted before
 * it stopped is seen at the next look.
 */
export const restrain =
  (deps: SwitchoverDependencies): FencedSwitchover['restrain'] =>
  async (cluster, node, limits, ctx) => {
    const spec = nodeSpec(cluster, node);
    const host = deps.host(spec);
    const guard = { runId: ctx.runId, was: 'replica', at: new Date().toISOString() } as const;
    // A promotion removes the file near its end; one that was cut short leaves a server that would start as a primary.
    await writeGuard(host, guard, ctx);
    await host.lifecycle.stop(deps.launch(cluster, node), limits, ctx);
    if ((await readControl(host, ctx)).inRecovery) await writeGuard(host, guard, ctx);
  };

/**
 * Wait until the process of a stopped or standing-by server has gone. One that is at rest and lingers, because its
 * archive_command or a standby hangs, is ended by an immediate shutdown, which loses nothing of its data then.
 * https://www.postgresql.org/docs/17/server-shutdown.html
 *
 * @param limits.lingerMs how long a server at rest is waited for
 * @param limits.isNeeded writes wait for the node's return: then the process is not waited for
 */
export async function end(
  { host: hostOf, launch: launchOf }: SwitchoverDependencies,
  cluster: ClusterSpec,
  node: string,
  { timeoutMs, pollMs, lingerMs: patience, isNeeded }: Lingering,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const host = hostOf(spec);
  const launch = launchOf(cluster, node);
  const atRest = async (): Promise<boolean> => (await readControl(host, ctx)).cleanPrimary;
  const soon = (await atRest()) ? patience : timeoutMs;
  const enough = async (): Promise<boolean> => (await atRest()) && (await isNeeded());
  try {
    await host.lifecycle.stop(launch, { timeoutMs: soon, pollMs, enough }, ctx);
  } catch (error) {
    const lingers = error instanceof RollgateError && error.code === 'HOST_STOP_TIMED_OUT';
    if (!lingers || !(await atRest())) throw error;
  }
  if ((await host.lifecycle.status(launch, ctx)).kind === 'stopped') return;
  await host.lifecycle.stop({ ...launch, stopSignal: 'SIGQUIT' }, { timeoutMs, pollMs }, ctx);
}

type Lingering = Limits & { readonly lingerMs: number; readonly isNeeded: () => Promise<boolean> };

/** @returns false also when the node does not answer */
export const answersAs = (
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  id: string,
  role: 'primary' | 'replica',
): Promise<boolean> =>
  deps.sessions
    .on(cluster, id, async (client) => {
      const { rows } = await client.query<{ primary: boolean }>('SELECT NOT pg_is_in_recovery() AS primary');
      return rows[0]?.primary === (role === 'primary');
    })
    .catch((error: unknown) => {
      if (error instanceof RollgateError && error.code === 'SYSTEM_UNREACHABLE') return false;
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
  const spec = nodeSpec(cluster, id);
  const launch = deps.launch(cluster, id);
  const answers = (): Promise<boolean> => answersAs(deps, cluster, id, role);
  // A server that has ended again, e.g. without its port, is not waited for: it is started anew at once.
  const hasEnded = async (): Promise<boolean> =>
    (await deps.host(spec).lifecycle.status(launch, ctx)).kind === 'stopped';
  const seen: { ended: boolean } = { ended: false };
  const isOver = async (): Promise<boolean> => (await answers()) || (seen.ended = await hasEnded());
  if ((await waitUntil(isOver, { ...limits, pollMs: 20 }, ctx)) && !seen.ended) return;
  throw new RollgateError(
    'NODE_UNHEALTHY',
    seen.ended
      ? `${id} exited shortly after it was started`
      : `${id} was started but did not accept connections as a ${role} within ${limits.timeoutMs} ms`,
    `Check the server log of ${id}.`,
  );
}
