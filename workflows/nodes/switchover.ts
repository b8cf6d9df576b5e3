import { withoutDelayed, cascadingReplicas } from '../../core/special-replicas.js';
import type { Gate } from '../../core/gates/gate.js';
import { promotedGates, switchoverGates } from '../../core/gates/step-gates.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import { reconcilesPrimary } from '../../core/plan/capabilities.js';
import type { NotAfter, ReconcileResult, ReconcileInput } from '../../core/run/activities.js';
import type { SwitchoverRecord, UpgradeRunState } from '../../core/run/state.js';
import { currentFailure } from '../../core/run/status.js';
import type { Move } from '../../core/switchover/next-step.js';
import {
  type ClusterView,
  findNode,
  type GroupId,
  type NodeId,
  type NodeView,
  valueOf,
} from '../../core/view.js';
import { act, actPersistently, actUrgently } from '../engine/activities.js';
import { Deferred, failStep, Interrupted, now, StepObsolete } from '../engine/failure.js';
import { passGates, requirePass } from '../engine/gates.js';
import { addEvent, recordChanges } from '../engine/record.js';
import { type Run, shielded, unlessInterrupted, unlessStalled } from '../engine/run.js';
import { ensureProbe } from '../engine/safeguards.js';
import { overrideSettings, restoreSettings } from '../engine/saga.js';
import { changeStatus, runningStatus } from '../engine/status.js';
import { startChange } from '../engine/windows.js';
import { allowedVersions, plannedSpecialReplicas } from './upgrade-node.js';
import { withBackupWorkers } from './backup-workers.js';

/*
 * The workflow side of a switchover. It waits for the gates (health conditions), prepares, calls the
 * `settlePrimary` activity, and verifies the new primary. That activity fences, promotes and rejoins, or
 * transfers leadership in a consensus system. An epoch is a PostgreSQL timeline or a Raft term.
 *
 * A record in `state.switchovers` starts as `in-progress`, and becomes:
 * - `done` once the new primary is verified.
 * - `restored` if the switchover failed and `from` is still the primary.
 * - `failed` if the outcome is unknown or unverified. `confirmSwitchover` resolves it to one of the above.
 *
 * The record is removed if `startChange` throws `Deferred`, for example because the maintenance window
 * closed.
 *
 * The activity's result combines these fields, plus `refused` if the switchover had to be reverted:
 *
 *   primary  waiting  meaning
 *   any      unset    finished
 *   set      set      writable, but not fully reconciled: the step fails
 *   unset    set      no primary: the run shows as blocked and calls the activity again
 *
 * `reconcilesPrimary` is true if the database relies on rollgate to ensure a primary. `state.stall` is set
 * while writes are blocked, and has `relief` if a setting can unblock them. Special replicas (`asides`), such
 * as delayed ones, are never promoted.
 */

type Switchover = Extract<NextStep, { kind: 'switchover' }>;

/**
 * Switches over from `step.from` to one of the candidates and records the result. See R-ROLL 7 in
 * test/RULES.md.
 */
export async function switchOver(
  run: Run,
  step: Switchover,
  view: ClusterView,
  gates: readonly Gate[],
): Promise<void> {
  const { state } = run;
  const { group: id, from, candidates } = step;
  const what = `the cluster is ready for a switchover from ${from}`;
  const latest = (await passGates(run, { what, node: from, gates })) ?? view;
  const group = latest.groups.find((g) => g.id === id);
  if (group && group.primaries[0] !== from) {
    throw new StepObsolete(
      `${from} is no longer the primary (current primary: ${group.primaries.join(', ') || 'none'})`,
    );
  }
  const epoch = group && valueOf(group.epoch);
  if (!group || epoch === undefined) {
    failStep(
      'STUCK',
      `could not determine the epoch (timeline or term) of group ${id}`,
      'Make sure that the primary is reachable, then retry the step.',
    );
  }
  const record: SwitchoverRecord = {
    group: id,
    from,
    epochBefore: epoch,
    startedAt: now(),
    result: 'in-progress',
  };
  state.switchovers.push(record);
  addEvent(run, 'switchover', `Preparing the switchover from ${from} to ${candidates.join(' or ')}`);
  // This result is recorded if the step throws. `restored` means that `from` is still the primary.
  let result: SwitchoverRecord['result'] = 'restored';
  try {
    await prepareSwitchover(run, step, latest);
    // Operator requests are deferred from here on. The switchover completes or reverts within its own
    // timeout.
    await startChange(run, from, (limit) =>
      shielded(run, async () => {
        result = 'failed';
        addEvent(run, 'switchover', `Switching over from ${from}`);
        const outcome = await reconcilePrimary(run, id, { from, candidates, epoch }, [], limit);
        recordResult(record, outcome);
        // The switchover failed, and the activity has reverted it.
        if (outcome.refused) {
          result = 'restored';
          const { code, message, remedy } = outcome.refused;
          failStep(code, message, remedy, from);
        }
        await verify(run, record, group.nodes);
      }),
    );
  } catch (error) {
    if (error instanceof Deferred) state.switchovers.pop();
    record.endedAt = now();
    // `failed` means that the outcome is unknown. `confirmSwitchover` resolves it in the next loop iteration.
    record.result = result;
    throw error;
  }
}

function recordResult(
  record: SwitchoverRecord,
  { primary, epoch, fenced, promotedAt, clientsWaitedMs, takeover }: ReconcileResult,
): void {
  if (clientsWaitedMs !== undefined) record.clientsWaitedMs = clientsWaitedMs;
  if (takeover) record.takeover = takeover;
  if (fenced) {
    record.fencedAt = fenced.at;
    record.fencePosition = fenced.position;
  }
  if (primary === record.from || primary === undefined) return;
  // A candidate is promoted only after it has applied exactly the fenced primary's last position.
  record.candidatePosition = fenced?.position;
  record.to = primary;
  record.epochAfter = epoch;
  if (promotedAt !== undefined) record.promotedAt = promotedAt;
}

/** Returns the gates for a switchover during an in-place upgrade. */
export function upgradeSwitchoverGates(run: Run<UpgradeRunState>, step: Switchover): Gate[] {
  const first = run.state.nodes.find((n) => n.id === step.candidates[0]);
  const version = (run.state.direction === 'forward' ? first?.to : first?.from) ?? run.state.spec.upgrade.to;
  return switchoverGates({ ...step, version, versions: allowedVersions(run) }, run.settings);
}

/** Does all the work that is possible while the current primary still accepts writes. */
async function prepareSwitchover(
  run: Run,
  { from, candidates }: Switchover,
  view: ClusterView,
): Promise<void> {
  const { settings, target } = run;
  // `window` is a period of risk while the node is down, and `borrow` lists the overrides that it requires.
  const stopCheck = findNode(view, from)?.stop;
  if (stopCheck?.verdict === 'hold' && stopCheck.window) await overrideSettings(run, stopCheck.window.borrow);
  // Without the probe the switchover would not be measured.
  if (settings.probe.enabled) await ensureProbe(run, 'Ensure that the write probe is running');
  if (reconcilesPrimary(run.state.plan?.means)) {
    const prepared = await act('prepareSwitchover', `Prepare the switchover from ${from}`, {
      ...target,
      from,
      candidates,
      staying: cascadingReplicas(plannedSpecialReplicas(run)),
      // A rollback must remain possible, and a running workflow cannot acknowledge a new risk.
      ...(run.state.direction === 'forward' && { accept: settings.accept }),
    });
    // Remember the WAL archiving and subscribers that worked before the first switchover, for the final
    // checks.
    if (prepared?.consumers) run.state.consumers ??= prepared.consumers;
    // Settings are restored in reverse order. These may take seconds, so they must not delay the return of synchronous commits.
    const earlier = run.state.borrowed.length;
    await overrideSettings(run, prepared?.overrides ?? [], true);
    run.state.borrowed.unshift(...run.state.borrowed.splice(earlier));
  }
  await verifyReplication(run, `switchover/${from}`, from, candidates);
}

/**
 * Ensures that a group has one primary from which all replicas replicate, and performs a switchover if `move`
 * is given. While the group has no primary, keeps trying until the run is aborted or ends. A pending rollback
 * or abort request is in `run.interrupt`.
 *
 * @param leave The stopped nodes that a later step restarts.
 */
export async function reconcilePrimary(
  run: Run,
  group: GroupId,
  move?: Move & { readonly epoch: number },
  leave: readonly NodeId[] = [],
  limit: NotAfter = {},
): Promise<ReconcileResult> {
  const { state, settings } = run;
  // A run that is ending waits for a primary as long as for a server to start. An aborted run does not wait.
  const waitMs =
    run.ending === undefined ? undefined : run.ending === 'aborted' ? 0 : settings.timeouts.start;
  const previousFailure = currentFailure(state);
  const summary = move
    ? `Switch over from ${move.from} in group ${group}`
    : `Ensure that group ${group} has a primary`;
  const request: ReconcileRequest = {
    group,
    leave,
    waitMs,
    move: move && { ...move, timeoutMs: settings.timeouts.switchover },
  };
  for (;;) {
    const scheduledAt = now();
    // `reported` is the last reason that the group had no primary. Once it is set, any rollback or abort
    // request cancels the call. Before that, a request cancels it only while writes are stalled.
    const isBlocked = request.reported !== undefined;
    const result = await (isBlocked ? unlessInterrupted : unlessStalled)(run, () =>
      scheduleReconcile(run, summary, request, limit),
    );
    // A rollback or abort request canceled the activity.
    if (!result) {
      // The primary is up, but its commits are blocked. The run unblocks them at its next safe point.
      if (state.stall?.relief) throw new Interrupted(run.interrupt ?? '');
      if (run.interrupt === 'abort') failWithoutPrimary(group, request.reported ?? state.stall?.what);
      // Dropping the switchover lets the next call restore the previous primary immediately.
      if (state.stall) request.move = undefined;
      continue;
    }
    recordChanges(run, 'switchover', result.did, scheduledAt);
    if (result.primary !== undefined) recordRoles(run, group, result.primary);
    // `waiting` is the reason that the activity could not finish.
    if (result.waiting === undefined) {
      if (isBlocked) changeStatus(state, { ...runningStatus(state), failure: previousFailure });
      // The switchover was dropped above. The group has a primary again, so the request can be applied.
      if (move && !request.move) throw new Interrupted(run.interrupt ?? '');
      return result;
    }
    reportBlocker(run, request, result, result.waiting);
  }
}

/** The activity arguments that {@link reconcilePrimary} carries from one call to the next. */
type ReconcileRequest = Pick<ReconcileInput, 'group' | 'leave' | 'waitMs' | 'move' | 'reported' | 'refused'>;

function scheduleReconcile(
  run: Run,
  summary: string,
  request: ReconcileRequest,
  limit: NotAfter,
): Promise<ReconcileResult> {
  const { timeouts, poll } = run.settings;
  // Once a switchover has left the group without a primary, the maintenance window no longer applies.
  const startsSwitchover = request.move !== undefined && request.reported === undefined;
  const input = {
    ...run.target,
    ...request,
    ...(startsSwitchover && limit),
    asides: plannedSpecialReplicas(run),
    stopMs: timeouts.stop,
    startMs: timeouts.start,
    pollMs: Math.min(poll, 20),
  };
  // A failed leadership transfer still leaves a primary, so only fencing needs persistent retries.
  if (!reconcilesPrimary(run.state.plan?.means)) return actUrgently('settlePrimary', summary, input);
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
    'Fix the problem, and the run will continue automatically. Aborting the run leaves the cluster without a primary.';
  const failure = { code: 'NO_PRIMARY', message, remedy, at: now() };
  changeStatus(run.state, { ...runningStatus(run.state), kind: 'blocked', failure });
  addEvent(run, 'failure', `Group ${request.group} has no primary: ${message}`);
}

function failWithoutPrimary(group: GroupId, message = ''): never {
  failStep('NO_PRIMARY', message, `Restore a single writable primary in group ${group}.`);
}

/**
 * Resolves a switchover with an unknown outcome by observing the current primary, and verifies it if it took
 * place. Returns true if the caller's observation is now stale.
 */
export async function confirmSwitchover(run: Run): Promise<boolean> {
  const record = run.state.switchovers.at(-1);
  if (record?.result !== 'failed') return false;
  const { group, from } = record;
  const view = await passGates(run, {
    what: `there is exactly one primary after the switchover from ${from}`,
    node: from,
    gates: [{ gate: 'one-primary', group }],
  });
  const groupView = view?.groups.find((g) => g.id === group);
  const [primary, epoch] = [groupView?.primaries[0], groupView && valueOf(groupView.epoch)];
  if (!groupView || primary === undefined || epoch === undefined) return false;
  if (primary === from) {
    record.result = 'restored';
    addEvent(run, 'switchover', `${from} is still the primary`, from);
    return true;
  }
  // If only the verification failed, preserve the recorded promotion time.
  recordResult(record, { primary, epoch, did: [], ...(record.promotedAt !== undefined && record) });
  await shielded(run, () => verify(run, record, groupView.nodes));
  return true;
}

/** Updates the displayed roles immediately, because a blocked switchover can delay the next observation. */
function recordRoles({ state }: Run, group: GroupId, primary: NodeId): void {
  for (const node of state.nodes.filter((n) => n.group === group)) {
    node.roleAfter = node.id === primary ? 'primary' : 'replica';
  }
}

/** Verifies that the new primary is the only one, has a later epoch, and replicates to the other members. */
async function verify(run: Run, record: SwitchoverRecord, members: readonly NodeView[]): Promise<void> {
  const { group, to: primary = '', epochBefore: above = 0, epochAfter } = record;
  const replicas = members.map((n) => n.id).filter((id) => id !== primary);
  await passGates(run, {
    what: `${primary} is the only primary and its replicas are replicating`,
    timeoutMs: run.settings.timeouts.switchover,
    node: primary,
    urgent: true,
    gates: promotedGates({ group, primary, replicas, above }).verified,
  });
  await verifyReplication(run, `promoted/${primary}`, primary, replicas);
  // The previous primary has rejoined, so the settings that were relaxed for its downtime can be restored.
  await restoreSettings(run);
  record.result = 'done';
  record.endedAt = now();
  addEvent(
    run,
    'switchover',
    `Switchover complete: ${primary} is the primary of group ${group} (epoch ${above} → ${epochAfter ?? ''})`,
    primary,
  );
}

/**
 * Writes a test value (canary) on `from` and requires it to appear on all given nodes except delayed
 * replicas.
 */
async function verifyReplication(
  run: Run,
  token: string,
  from: NodeId,
  nodes: readonly NodeId[],
): Promise<void> {
  const { timeouts, poll } = run.settings;
  const replicas = withoutDelayed(nodes, plannedSpecialReplicas(run));
  const canary = await actUrgently(
    'proveReplication',
    `Verify replication from ${from} to ${replicas.join(', ')}`,
    {
      ...run.target,
      token: `${token}/${now()}`,
      from,
      on: replicas,
      timeoutMs: timeouts.switchover,
      pollMs: Math.min(poll, 20),
    },
  );
  requirePass(
    run,
    { ...canary, node: from },
    'CANARY_MISSING',
    `Find out why writes on ${from} are not replicated to ${replicas.join(', ')}, then retry the step.`,
  );
}
