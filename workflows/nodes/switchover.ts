import { prompt, staying } from '../../core/aside.js';
import type { Gate } from '../../core/gates/gate.js';
import { promotedGates, switchoverGates } from '../../core/gates/of-step.js';
import type { NextStep } from '../../core/kinds/rolling-upgrade/next-step.js';
import { seesToPrimary } from '../../core/plan/capabilities.js';
import type { NotAfter, SettledPrimary, Settling } from '../../core/run/activities.js';
import type { SwitchoverRecord, UpgradeRunState } from '../../core/run/state.js';
import { failedWith } from '../../core/run/status.js';
import type { Move } from '../../core/switchover/next-step.js';
import { type ClusterView, findNode, type GroupId, type NodeId, valueOf } from '../../core/view.js';
import { act, actPatiently, actUrgently } from '../engine/activities.js';
import { Deferred, failStep, Interrupted, now, Overtaken } from '../engine/failure.js';
import { passGates, requirePass } from '../engine/gates.js';
import { addEvent, recordChanges } from '../engine/record.js';
import { type Run, shielded, unlessAsked, unlessStalled } from '../engine/run.js';
import { runProbe } from '../engine/safeguards.js';
import { borrowSettings, giveBackSettings } from '../engine/saga.js';
import { changeStatus, openOf } from '../engine/status.js';
import { begin } from '../engine/windows.js';
import { allowedVersions, asidesIn } from './replace.js';
import { withStandBy } from './stand-by.js';

type Switchover = Extract<NextStep, { kind: 'switchover' }>;

/** fence → promote → rejoin → verify, or a transfer that is all of it: R-ROLL 7. */
export async function switchOver(
  run: Run,
  step: Switchover,
  view: ClusterView,
  gates: readonly Gate[],
): Promise<void> {
  const { state, settings } = run;
  const { group: id, from, candidates } = step;
  const seen =
    (await passGates(run, {
      what: `the cluster is ready for a switchover from ${from}`,
      timeoutMs: settings.timeouts.gate,
      node: from,
      gates,
    })) ?? view;
  const group = seen.groups.find((g) => g.id === id);
  if (group && group.primaries[0] !== from) {
    throw new Overtaken(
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
  let result: SwitchoverRecord['result'] = 'restored';
  try {
    await makeReady(run, step, seen);
    // No operator's request interrupts from here on: the switchover ends within its own time, done or taken back.
    await begin(run, from, (limit) =>
      shielded(run, async () => {
        result = 'failed';
        addEvent(run, 'switchover', `Switching over from ${from}`);
        const settled = await settlePrimary(run, id, { from, candidates, epoch }, [], limit);
        take(record, settled);
        if (settled.refused) {
          result = 'restored';
          const { code, message, remedy } = settled.refused;
          failStep(code, message, remedy, from);
        }
        await verify(
          run,
          record,
          group.nodes.map((n) => n.id),
        );
      }),
    );
  } catch (error) {
    if (error instanceof Deferred) state.switchovers.pop();
    record.endedAt = now();
    // The next turn looks first what has become of a switchover that was asked for and failed.
    record.result = result;
    throw error;
  }
}

function take(
  record: SwitchoverRecord,
  { primary, epoch, fenced, promotedAt, clientsWaitedMs, takeover }: SettledPrimary,
): void {
  if (clientsWaitedMs !== undefined) record.clientsWaitedMs = clientsWaitedMs;
  if (takeover) record.takeover = takeover;
  if (fenced) {
    record.fencedAt = fenced.at;
    record.fencePosition = fenced.position;
  }
  if (primary === record.from || primary === undefined) return;
  // Only a candidate that has applied exactly the position of the fence is promoted.
  record.candidatePosition = fenced?.position;
  record.to = primary;
  record.epochAfter = epoch;
  if (promotedAt !== undefined) record.promotedAt = promotedAt;
}

/** The gates of a switchover from a primary that is replaced in place. */
export function gatesBefore(run: Run<UpgradeRunState>, step: Switchover): Gate[] {
  const first = run.state.nodes.find((n) => n.id === step.candidates[0]);
  const version = (run.state.direction === 'forward' ? first?.to : first?.from) ?? run.state.spec.upgrade.to;
  return switchoverGates({ ...step, version, versions: allowedVersions(run) }, run.settings);
}

/** Preparations that can be done while the old primary still serves. */
async function makeReady(run: Run, { from, candidates }: Switchover, view: ClusterView): Promise<void> {
  const { settings, target } = run;
  const stop = findNode(view, from)?.stop;
  if (stop?.verdict === 'hold' && stop.window) await borrowSettings(run, stop.window.borrow);
  // Without the probe the switchover would not be measured.
  if (settings.probe.enabled) await runProbe(run, 'Ensure that the write probe is running');
  if (seesToPrimary(run.state.plan?.means)) {
    const prepared = await act('prepareSwitchover', `Prepare the switchover from ${from}`, {
      ...target,
      from,
      candidates,
      staying: staying(asidesIn(run)),
      // A rollback must remain possible, and a running workflow cannot acknowledge a new risk.
      ...(run.state.direction === 'forward' && { accept: settings.accept }),
    });
    if (prepared?.consumers) run.state.consumers ??= prepared.consumers;
    // Settings are restored in reverse order. These may take seconds, so they must not delay the return of synchronous commits.
    const earlier = run.state.borrowed.length;
    await borrowSettings(run, prepared?.overrides ?? [], true);
    run.state.borrowed.unshift(...run.state.borrowed.splice(earlier));
  }
  await prove(run, `switchover/${from}`, from, candidates);
}

/**
 * Bring a group to one primary that everything follows; with `move`, to another one. As long as no node takes writes it
 * is not given up, unless an operator aborts the run.
 *
 * @param leave nodes that the step after this one brings back
 */
export async function settlePrimary(
  run: Run,
  group: GroupId,
  move?: Move & { readonly epoch: number },
  leave: readonly NodeId[] = [],
  limit: NotAfter = {},
): Promise<SettledPrimary> {
  const { state, settings } = run;
  // A run that is ending waits for a primary as long as for a server to start. An aborted run does not wait.
  const waitMs =
    run.ending === undefined ? undefined : run.ending === 'aborted' ? 0 : settings.timeouts.start;
  const previousFailure = failedWith(state);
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
    const isBlocked = request.reported !== undefined;
    const result = await (isBlocked ? unlessAsked : unlessStalled)(run, () =>
      scheduleReconcile(run, summary, request, limit),
    );
    if (!result) {
      // The primary is up, but its commits are blocked. The run unblocks them at its next safe point.
      if (state.stall?.relief) throw new Interrupted(run.interrupt ?? '');
      if (run.interrupt === 'abort') failWithoutPrimary(group, request.reported ?? state.stall?.what);
      // Dropping the switchover lets the next call restore the previous primary immediately.
      if (state.stall) request.move = undefined;
      continue;
    }
    recordChanges(run, 'switchover', result.did, scheduledAt);
    if (result.primary !== undefined) takeRoles(run, group, result.primary);
    if (result.waiting === undefined) {
      if (isBlocked) changeStatus(state, { ...openOf(state), failure: previousFailure });
      if (move && !request.move) throw new Interrupted(run.interrupt ?? '');
      return result;
    }
    reportBlocker(run, request, result, result.waiting);
  }
}

/** The activity arguments that {@link settlePrimary} carries from one call to the next. */
type ReconcileRequest = Pick<Settling, 'group' | 'leave' | 'waitMs' | 'move' | 'reported' | 'refused'>;

function scheduleReconcile(
  run: Run,
  summary: string,
  request: ReconcileRequest,
  limit: NotAfter,
): Promise<SettledPrimary> {
  const { timeouts, poll } = run.settings;
  // Once a switchover has left the group without a primary, the maintenance window no longer applies.
  const startsSwitchover = request.move !== undefined && request.reported === undefined;
  const input = {
    ...run.target,
    ...request,
    ...(startsSwitchover && limit),
    asides: asidesIn(run),
    stopMs: timeouts.stop,
    startMs: timeouts.start,
    pollMs: Math.min(poll, 20),
  };
  // A failed leadership transfer still leaves a primary, so only fencing needs persistent retries.
  if (!seesToPrimary(run.state.plan?.means)) return actUrgently('settlePrimary', summary, input);
  const schedule = (): Promise<SettledPrimary> => actPatiently('settlePrimary', summary, input);
  return startsSwitchover ? withStandBy(run, input, schedule) : schedule();
}

/** Blocks the run and updates `request` for the next call. Fails the step if there is a primary or the run is ending. */
function reportBlocker(run: Run, request: ReconcileRequest, result: SettledPrimary, message: string): void {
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
  changeStatus(run.state, { ...openOf(run.state), kind: 'blocked', failure });
  addEvent(run, 'failure', `Group ${request.group} has no primary: ${message}`);
}

function failWithoutPrimary(group: GroupId, message = ''): never {
  failStep('NO_PRIMARY', message, `Restore a single writable primary in group ${group}.`);
}

/**
 * Settle a switchover whose end was not seen, by who is the primary now; one that has happened is verified
 * like any other. Returns true if the view from before is old.
 */
export async function confirmSwitchover(run: Run): Promise<boolean> {
  const record = run.state.switchovers.at(-1);
  if (record?.result !== 'failed') return false;
  const { group, from } = record;
  const view = await passGates(run, {
    what: `there is exactly one primary after the switchover from ${from}`,
    timeoutMs: run.settings.timeouts.gate,
    node: from,
    gates: [{ gate: 'one-primary', group }],
  });
  const seen = view?.groups.find((g) => g.id === group);
  const [primary, epoch] = [seen?.primaries[0], seen && valueOf(seen.epoch)];
  if (!seen || primary === undefined || epoch === undefined) return false;
  if (primary === from) {
    record.result = 'restored';
    addEvent(run, 'switchover', `${from} is still the primary`, from);
    return true;
  }
  take(record, { primary, epoch, did: [], ...(record.promotedAt !== undefined && record) });
  await shielded(run, () =>
    verify(
      run,
      record,
      seen.nodes.map((n) => n.id),
    ),
  );
  return true;
}

/** Roles are shown at once: the next observation may be far off, when something keeps the switchover from its end. */
function takeRoles({ state }: Run, group: GroupId, primary: NodeId): void {
  for (const node of state.nodes.filter((n) => n.group === group)) {
    node.roleAfter = node.id === primary ? 'primary' : 'replica';
  }
}

/** The new primary alone takes writes, on a later epoch; the others follow it and receive what it writes. */
async function verify(run: Run, record: SwitchoverRecord, members: readonly NodeId[]): Promise<void> {
  const { group, to: primary = '', epochBefore: above = 0, epochAfter } = record;
  const replicas = members.filter((n) => n !== primary);
  await passGates(run, {
    what: `${primary} is the only primary and its replicas are replicating`,
    timeoutMs: run.settings.timeouts.switchover,
    node: primary,
    urgent: true,
    gates: promotedGates({ group, primary, replicas, above }).verified,
  });
  await prove(run, `promoted/${primary}`, primary, replicas);
  // The old primary is back: what commits had to do without while it was down is there again.
  await giveBackSettings(run);
  record.result = 'done';
  record.endedAt = now();
  addEvent(
    run,
    'switchover',
    `Switchover complete: ${primary} is the primary of group ${group} (epoch ${above} → ${epochAfter ?? ''})`,
    primary,
  );
}

/** Replication is proven, not believed: a canary written on one node is read on the others. */
async function prove(run: Run, token: string, from: NodeId, nodes: readonly NodeId[]): Promise<void> {
  const { timeouts, poll } = run.settings;
  const on = prompt(nodes, asidesIn(run));
  const canary = await actUrgently(
    'proveReplication',
    `Verify replication from ${from} to ${on.join(', ')}`,
    {
      ...run.target,
      token: `${token}/${now()}`,
      from,
      on,
      timeoutMs: timeouts.switchover,
      pollMs: Math.min(poll, 20),
    },
  );
  requirePass(
    run,
    { ...canary, node: from },
    'CANARY_MISSING',
    `Find out why writes on ${from} are not replicated to ${on.join(', ')}, then retry the step.`,
  );
}
