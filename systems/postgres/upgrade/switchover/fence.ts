import type { ClusterSpec, FencedSwitchover } from '../../../../core/index.js';
import { fenceFrom, nodeSpec, RollgateError } from '../../../../core/index.js';
import { readTimeline } from '../../server/primary.js';
import { readPidFile, whyNotOnHost } from '../../server/same-server.js';
import { standbySignal } from '../replica.js';
import type { ControlFile, SwitchoverDependencies } from './control-file.js';
import { describeControl, hostUnknown, readControl } from './control-file.js';
import { readSignal, writeGuard } from './guard.js';

/** Guard the primary against a foreign start, stop it cleanly, read where its log ends. */
export const fence =
  (deps: SwitchoverDependencies): FencedSwitchover['fence'] =>
  async (cluster, primary, options, ctx) => {
    const spec = nodeSpec(cluster, primary);
    const host = deps.host(spec);
    const launch = deps.launch(cluster, primary);
    const { epoch, heir, timeoutMs, pollMs, beforeStop } = options;
    // The last record of a primary is the shutdown checkpoint: after it the process only ships and archives the log.
    let closed: ControlFile | undefined;
    const isClosed = async (): Promise<boolean> => {
      const control = await readControl(host, ctx);
      if (control.cleanPrimary && control.timeline === epoch) closed = control;
      return closed !== undefined;
    };
    const [status, { guard, standby }] = await Promise.all([
      host.lifecycle.status(launch, ctx),
      readSignal(host, ctx),
    ]);
    if (status.kind === 'unknown') throw hostUnknown(primary, status.reason);
    const since = guard?.at ?? new Date().toISOString();
    if (status.kind === 'running' && !(guard && (await isClosed()))) {
      const pidFile = await requirePrimary(deps, cluster, primary, epoch);
      const why = await whyNotOnHost(host, pidFile, ctx);
      if (why !== undefined) {
        const remedy = `Nothing was changed. Correct the address or data directory of ${primary} in the cluster file, then start a new run.`;
        throw new RollgateError('IDENTITY_CHANGED', why, remedy);
      }
      // The guard comes first: it does nothing while the server runs, and there is no moment without it afterwards.
      await writeGuard(host, { runId: ctx.runId, was: 'primary', heir, at: since }, ctx);
      // The checks above grow old meanwhile. No write depends on them: the fence is what the control file says after the stop.
      try {
        await beforeStop?.();
      } catch (error) {
        // It goes on serving, perhaps for long: its next start must not make a replica of it.
        if (!standby) await host.files.remove(standbySignal, ctx);
        throw error;
      }
      await host.lifecycle.stop(launch, { timeoutMs, pollMs: Math.min(pollMs, 2), enough: isClosed }, ctx);
    }
    const control = closed ?? (await readControl(host, ctx));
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
      at: since,
    });
  };

/** Returns what the primary says of its process. */
async function requirePrimary(
  { sessions }: SwitchoverDependencies,
  cluster: ClusterSpec,
  primary: string,
  epoch: number,
): Promise<string> {
  const row = await sessions.on(
    cluster,
    primary,
    async (client) => {
      const { rows } = await client.query<{ replica: boolean; timeline: number | null; pidFile: string }>(
        `SELECT pg_is_in_recovery() AS replica,
                ${readPidFile} AS "pidFile",
                CASE WHEN NOT pg_is_in_recovery()
                     THEN ${readTimeline} END AS timeline`,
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
