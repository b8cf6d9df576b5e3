import type { NotAfter, ReconcileResult, ReconcileInput } from '../../core/run/activities.js';
import { currentFailure, type RunFailure } from '../../core/run/status.js';
import type { Move } from '../../core/switchover/next-step.js';
import type { GroupId, NodeId } from '../../core/view.js';
import { actPersistently, actUrgently, actWhileBlocked } from '../engine/activities.js';
import { failStep, Interrupted, now } from '../engine/failure.js';
import { addEvent, recordChanges } from '../engine/record.js';
import { type Run, unlessInterrupted, unlessStalled } from '../engine/run.js';
import { changeStatus, runningStatus } from '../engine/status.js';
import { plannedSpecialReplicas } from './upgrade-node.js';
import { withBackupWorkers } from './backup-workers.js';
import { managesPrimary } from './capabilities.js';
import { isHistoryCritical } from '../engine/history.js';

interface ReconcileOptions {
  /** `epoch` is the epoch before the switchover. */
  readonly switchover?: Move & { readonly epoch: number };
  /** The stopped nodes that a later step restarts. */
  readonly outOfService?: readonly NodeId[];
  /** The maintenance window's deadline for starting the switchover. */
  readonly limit?: NotAfter;
}

/**
 * Ensures that a group has one primary from which all replicas replicate, and performs a switchover if one is
 * given. While the group has no primary, keeps trying until the run is aborted or ends.
 */
export async function reconcilePrimary(
  run: Run,
  group: GroupId,
  { switchover, outOfService = [], limit = {} }: ReconcileOptions = {},
): Promise<ReconcileResult> {
  const { state, settings } = run;
  const previousFailure = currentFailure(state);
  const summary = switchover
    ? `Switch over from ${switchover.from} in group ${group}`
    : `Ensure that group ${group} has a primary`;
  const request: ReconcileRequest = {
    group,
    leave: outOfService,
    waitMs: maxWaitForPrimaryMs(run),
    move: switchover && { ...switchover, timeoutMs: settings.timeouts.switchover },
  };
  const startedAt = Date.now();
  for (;;) {
    const scheduledAt = now();
    const { reported: whyNoPrimary } = request;
    // If the run is blocked, any rollback or abort request cancels the call. Otherwise, a request cancels it
    // only while writes are stalled.
    const isBlocked = whyNoPrimary !== undefined;
    const result = await (isBlocked ? unlessInterrupted : unlessStalled)(run, () =>
      scheduleReconcile(run, summary, request, limit, Date.now() - startedAt),
    );
    // A rollback or abort request canceled the activity.
    if (!result) {
      // The primary is up, but its commits are blocked. The run unblocks them at its next safe point.
      if (state.stall?.relief) throw new Interrupted(run.interrupt ?? '');
      if (run.interrupt === 'abort') failWithoutPrimary(group, whyNoPrimary ?? state.stall?.what);
      // Dropping the switchover lets the next call restore the previous primary immediately.
      if (state.stall) request.move = undefined;
      continue;
    }
    const { did: changes, primary, waiting: whyUnfinished } = result;
    recordChanges(run, 'switchover', changes, scheduledAt);
    if (primary !== undefined) recordRoles(run, group, primary);
    if (whyUnfinished === undefined) {
      if (isBlocked) changeStatus(state, { ...runningStatus(state), failure: previousFailure });
      // The switchover was dropped above. The group has a primary again, so the request can be applied.
      if (switchover && !request.move) throw new Interrupted(run.interrupt ?? '');
      return result;
    }
    reportBlocker(run, request, result, whyUnfinished);
  }
}

/** An active run waits indefinitely, and a run that is ending waits as long as for a server to start. */
function maxWaitForPrimaryMs({ ending, settings }: Run): number | undefined {
  if (ending === undefined) return undefined;
  return ending === 'aborted' ? 0 : settings.timeouts.start;
}

type ReconcileRequest = Pick<ReconcileInput, 'group' | 'leave' | 'waitMs' | 'move' | 'reported' | 'refused'>;

/**
 * Most outages end without an operator, and a worker crash must not prolong them by a minute. Only calls that start
 * after this time use the infrequent heartbeats of a long wait.
 */
const urgentForMs = 60_000;

function scheduleReconcile(
  run: Run,
  summary: string,
  request: ReconcileRequest,
  limit: NotAfter,
  elapsedMs: number,
): Promise<ReconcileResult> {
  const { timeouts, poll } = run.settings;
  // Once a switchover has left the group without a primary, the maintenance window no longer applies.
  const startsSwitchover = request.move !== undefined && request.reported === undefined;
  const input = {
    ...run.target,
    ...request,
    ...(startsSwitchover && limit),
    ...(request.move && run.state.direction === 'back' && { isRollback: true }),
    asides: plannedSpecialReplicas(run),
    stopMs: timeouts.stop,
    startMs: timeouts.start,
    // Writes may be blocked, in which case the polling interval adds to the downtime.
    pollMs: Math.min(poll, 20),
  };
  // A failed leadership transfer still leaves a primary, so only fencing needs persistent retries.
  if (!managesPrimary(run)) return actUrgently('settlePrimary', summary, input);
  if (request.reported !== undefined && elapsedMs >= urgentForMs) {
    // The run cannot continue as new before the group has a primary. `waitMs` stops reports of changing blockers.
    const quiet = isHistoryCritical() && { waitMs: Number.MAX_SAFE_INTEGER };
    return actWhileBlocked('settlePrimary', summary, { ...input, ...quiet });
  }
  const schedule = (): Promise<ReconcileResult> => actPersistently('settlePrimary', summary, input);
  return startsSwitchover ? withBackupWorkers(run, input, schedule) : schedule();
}

/** Blocks the run and updates `request` for the next call. Fails the step if there is a primary or the run is ending. */
function reportBlocker(run: Run, request: ReconcileRequest, result: ReconcileResult, message: string): void {
  if (result.refused && !request.refused) {
    request.refused = result.refused;
    addEvent(run, 'switchover', `Reverting the failed switchover: ${result.refused.message}`);
  }
  if (result.primary !== undefined)
    failStep('NODE_UNHEALTHY', message, 'Fix the problem, then retry the step.');
  if (run.interrupt === 'abort' || request.waitMs !== undefined) failWithoutPrimary(request.group, message);
  request.reported = message;
  const remedy =
    'Fix the problem, and the run will continue automatically. Aborting the run can leave the cluster without a primary.';
  const failure: RunFailure = { code: 'NO_PRIMARY', message, remedy, at: now() };
  changeStatus(run.state, { ...runningStatus(run.state), kind: 'blocked', failure });
  addEvent(run, 'failure', `Group ${request.group} has no confirmed primary: ${message}`);
}

function failWithoutPrimary(group: GroupId, message = ''): never {
  failStep('NO_PRIMARY', message, `Restore a single writable primary in group ${group}.`);
}

/** Updates the displayed roles immediately, because a blocked switchover can delay the next observation. */
function recordRoles({ state, target }: Run, group: GroupId, primary: NodeId): void {
  for (const node of state.nodes.filter((n) => n.group === group)) {
    if (target.cluster.nodes.some(({ id }) => id === node.id))
      node.roleAfter = node.id === primary ? 'primary' : 'replica';
  }
}
