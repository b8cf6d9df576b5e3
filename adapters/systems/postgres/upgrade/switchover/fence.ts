import type { ClusterSpec, EffectContext, Fence, Limits, NodeId } from '../../../../../core/index.js';
import { fenceFrom, nodeSpec, RollgateError } from '../../../../../core/index.js';
import { timelineSql } from '../../server/primary.js';
import { pidFileSql, whyNotOnHost } from '../../server/same-server.js';
import { standbySignal } from '../replica.js';
import type { ControlFile, SwitchoverDependencies } from './control-file.js';
import { describeControl, hostUnknown, readControl } from './control-file.js';
import { readSignal, writeGuard } from './guard.js';

interface FenceOptions extends Limits {
  readonly epoch: number;
  /** Absent if the primary is only restarted. */
  readonly heir?: NodeId;
  readonly beforeStop?: () => Promise<void>;
}

/**
 * Fences the primary and returns its final LSN. The step verifies the server's role and identity, writes the
 * guard, lets the caller pause clients, and shuts the server down cleanly. Repeating it returns the existing
 * fence.
 */
export const fence =
  (deps: SwitchoverDependencies) =>
  async (
    cluster: ClusterSpec,
    primary: NodeId,
    options: FenceOptions,
    ctx: EffectContext,
  ): Promise<Fence> => {
    const spec = nodeSpec(cluster, primary);
    const host = deps.host(spec);
    const launch = deps.launch(cluster, primary);
    const { epoch, heir: candidate, timeoutMs, pollMs, beforeStop } = options;
    // The shutdown checkpoint is the last WAL record. After it, the process only sends and archives WAL, so
    // its exit is not awaited.
    let finalControl: ControlFile | undefined;
    const isShutDown = async (): Promise<boolean> => {
      const control = await readControl(host, ctx);
      if (control.cleanPrimary && control.timeline === epoch) finalControl = control;
      return finalControl !== undefined;
    };
    const [status, { guard, standby }] = await Promise.all([
      host.lifecycle.status(launch, ctx),
      readSignal(host, ctx),
    ]);
    if (status.kind === 'unknown') throw hostUnknown(primary, status.reason);
    const fencedAt = guard?.at ?? new Date().toISOString();
    // A retry skips the stop if the guarded server has already written its shutdown checkpoint.
    if (status.kind === 'running' && !(guard && (await isShutDown()))) {
      const pidFile = await requirePrimary(deps, cluster, primary, epoch);
      // Compare `postmaster.pid` with the host's file, to ensure that the queried server is the one about to
      // be stopped.
      const mismatch = await whyNotOnHost(host, pidFile, ctx);
      if (mismatch !== undefined) {
        const remedy = `Nothing was changed. Correct the address or data directory of ${primary} in the cluster file, then start a new run.`;
        throw new RollgateError('IDENTITY_CHANGED', mismatch, remedy);
      }
      // Write the guard first. It does not affect the running server, and the stopped server is then never
      // unguarded.
      await writeGuard(host, { runId: ctx.runId, was: 'primary', heir: candidate, at: fencedAt }, ctx);
      // The checks above can become stale during this call. That is safe, because the fence is read from
      // `pg_control` after the stop.
      try {
        await beforeStop?.();
      } catch (error) {
        // The node remains the primary, so its next start must not make it a replica. A `standby.signal` that
        // existed before this call is kept.
        if (!standby) await host.files.remove(standbySignal, ctx);
        throw error;
      }
      // The shutdown is polled frequently because writes are blocked.
      await host.lifecycle.stop(launch, { timeoutMs, pollMs: Math.min(pollMs, 2), enough: isShutDown }, ctx);
    }
    const control = finalControl ?? (await readControl(host, ctx));
    if (!control.cleanPrimary || control.timeline !== epoch) {
      throw new RollgateError(
        'FENCE_UNCLEAN',
        `${primary} did not shut down cleanly as the primary on timeline ${epoch} (pg_control: ${describeControl(control)})`,
        `rollgate restarts ${primary} as the primary. Check its server log for the cause, then retry.`,
      );
    }
    return fenceFrom({
      group: spec.group,
      node: primary,
      epoch,
      position: control.end,
      stopped: true,
      clean: true,
      guard: `${standbySignal} ensures that the node can restart only as a read-only replica`,
      at: fencedAt,
    });
  };

/** Verifies that the node is the primary on timeline `epoch`, and returns its `postmaster.pid` content. */
async function requirePrimary(
  { sessions }: SwitchoverDependencies,
  cluster: ClusterSpec,
  primary: string,
  epoch: number,
): Promise<string> {
  const row = await sessions.withClient(
    cluster,
    primary,
    async (client) => {
      const { rows } = await client.query<{ replica: boolean; timeline: number | null; pidFile: string }>(
        `SELECT pg_is_in_recovery() AS replica,
                ${pidFileSql} AS "pidFile",
                CASE WHEN NOT pg_is_in_recovery()
                     THEN ${timelineSql} END AS timeline`,
      );
      return rows[0];
    },
    { fresh: true },
  );
  if (row?.replica !== false) {
    throw new RollgateError(
      'NOT_PRIMARY',
      `${primary} is not the primary`,
      'Nothing was changed. rollgate rechecks the cluster and continues automatically.',
    );
  }
  if (row.timeline !== epoch) {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `${primary} is on timeline ${row.timeline ?? 'unknown'}, but the switchover expected timeline ${epoch}`,
      'Nothing was changed. rollgate rechecks the cluster and continues automatically.',
    );
  }
  return row.pidFile;
}
