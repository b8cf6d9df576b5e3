import type { GateVerdict } from '../../core/gates/gate.js';
import type { NodeChange } from '../../core/ports/data-system.js';
import type { NodeProgress, TimelineEvent, RunState } from '../../core/run/state.js';
import { changeText, verdictTexts } from '../../core/run/wording.js';
import { type ClusterView, type NodeId, nodesOf, valueOf } from '../../core/view.js';
import { failStep, toRunFailure, now } from './failure.js';
import { publish } from './publish.js';
import type { Run } from './run.js';
import { setWork } from './status.js';
import { isCheckStep } from '../../core/hooks/check-steps.js';
import { nodeCompletedBy, typeOf } from '../../core/plan/step-types.js';
import { currentFailure } from '../../core/run/status.js';

/* The lists in the run state are bounded, because the state must fit in a Temporal payload. */

const maxTimeline = 1500;

const maxRecords = 500;

const maxSamples = 900;

/** Pass `at` (ISO 8601) if an activity reports the event after it happened. */
export function addEvent(
  run: Run,
  kind: TimelineEvent['kind'],
  text: string,
  node?: NodeId,
  at?: string,
): void {
  recordEvent(run, { kind, node, text }, at);
}

/** Inserts an event in time order. A worker's clock may run ahead, so `happenedAt` is capped at workflow time. */
export function recordEvent(run: Run, event: Omit<TimelineEvent, 'at' | 'step'>, happenedAt?: string): void {
  const { timeline, step } = run.state;
  const isPast = happenedAt !== undefined && Date.parse(happenedAt) < Date.now();
  const at = isPast ? new Date(happenedAt).toISOString() : now();
  const index = isPast ? timeline.findLastIndex((earlier) => earlier.at <= at) + 1 : timeline.length;
  timeline.splice(index, 0, { at, step, ...event });
  // Drop an event from the middle, which preserves the start and the end of the run.
  if (timeline.length > maxTimeline) timeline.splice(maxTimeline / 2, 1);
  trimRecords(run.state);
  publish(run.state);
}

/** Every addition to these lists is accompanied by an event. */
function trimRecords({ decisions, steps, switchovers }: Run['state']): void {
  // Ignored requests are dropped first, so that they cannot displace the record of an accepted one.
  trim(decisions, (d) => !d.accepted);
  trim(decisions, (d) => d.action !== 'approve');
  // A skipped check must keep its record, or it would be due again.
  trim(steps, (s) => s.result === 'failed' || (s.result === 'skipped' && !isCheckStep(s.id)));
  trim(switchovers, (s) => s.result === 'restored');
}

function trim<T>(records: T[], isExpendable: (record: T) => boolean): void {
  while (records.length > maxRecords) {
    const index = records.slice(1, -1).findIndex(isExpendable);
    if (index < 0) return;
    records.splice(index + 1, 1);
  }
}

/**
 * Workers of earlier releases report no times.
 *
 * @param scheduledAt when the activity was scheduled. A worker's clock may run behind, so no event is placed
 * earlier.
 */
export function recordChanges(
  run: Run,
  kind: TimelineEvent['kind'],
  changes: readonly NodeChange[],
  scheduledAt: string,
): void {
  for (const change of changes)
    addEvent(run, kind, changeText(change), change.node, notBefore(scheduledAt, change.at));
}

export const notBefore = (earliest: string, at: string | undefined): string | undefined =>
  at !== undefined && Date.parse(at) < Date.parse(earliest) ? earliest : at;

export function progressOf(run: Run, node: NodeId): NodeProgress {
  const progress = run.state.nodes.find((n) => n.id === node);
  const remedy = 'This is a bug in rollgate. Report it, and include the worker log.';
  return progress ?? failStep('INTERNAL', `the run has no progress record for node ${node}`, remedy);
}

export function setNodeStatus(run: Run, node: NodeId, status: NodeProgress['status'], reason?: string): void {
  const progress = progressOf(run, node);
  if (progress.status === status && progress.reason === reason) return;
  progress.status = status;
  progress.reason = reason;
  progress.startedAt ??= now();
  if (status === 'upgrading') progress.swappedAt ??= now();
  if (status === 'complete' || status === 'failed') progress.endedAt = now();
  const text = statusText(run, node, status);
  // The failure event already contains any log lines that follow the message.
  const cause = reason?.replace(/\n.*/s, ' (see above)');
  recordEvent(run, { kind: 'node', node, text: cause === undefined ? text : `${text}: ${cause}`, status });
}

const statusText = (run: Run, node: NodeId, status: NodeProgress['status']): string =>
  ({
    pending: `Reset the status of ${node} to pending`,
    draining: `Draining ${node}`,
    drained: `Drained ${node}`,
    upgrading: `Setting up ${node}`,
    joining: `Adding ${node} to the cluster`,
    copying: `Copying the data on ${node} to the new storage`,
    restarting: `Restarting ${node}`,
    rejoining: `Waiting for ${node} to catch up`,
    complete: `${node} is done`,
    failed: `The step failed on ${node}`,
    ...run.procedure.nodeEvents?.(run, node),
  })[status];

export function recordView(run: Run, view: ClusterView): void {
  const { state } = run;
  for (const node of nodesOf(view)) {
    const progress = state.nodes.find((n) => n.id === node.id);
    const lag = valueOf(node.lag);
    if (progress) {
      progress.version = valueOf(node.version) ?? progress.version;
      progress.roleAfter = valueOf(node.role) ?? progress.roleAfter;
      progress.lag = lag;
      if (node.featureLevel) progress.level = valueOf(node.featureLevel) ?? progress.level;
    }
    if (lag !== undefined) state.samples.push({ at: view.observedAt, node: node.id, lag });
  }
  if (state.samples.length > maxSamples) {
    // Drop every second observation, so that the samples still cover the whole run and all nodes share the
    // same times.
    const times = [...new Set(state.samples.map((s) => s.at))].filter((_, i) => i % 2 === 1);
    state.samples = state.samples.filter((s) => !times.includes(s.at));
  }
}

/**
 * Stores the latest verdict per gate and node, and adds an event when a verdict changes to anything but a
 * pass.
 */
export function recordVerdicts(run: Run, verdicts: readonly GateVerdict[], isWaiting = false): void {
  for (const verdict of verdicts) {
    const index = run.state.gates.findIndex((g) => g.name === verdict.name && g.node === verdict.node);
    const previous = index < 0 ? undefined : run.state.gates[index];
    if (index < 0) run.state.gates.push(verdict);
    else run.state.gates[index] = verdict;
    // The soak gate is expected to block until its period is over.
    if (verdict.verdict !== 'pass' && previous?.verdict !== verdict.verdict && verdict.name !== 'soak-held') {
      const gate = isWaiting
        ? `Waiting for gate ${verdict.name}`
        : `Gate ${verdict.name} ${verdictTexts[verdict.verdict]}`;
      addEvent(run, 'gate', `${gate}: ${verdict.observed}`, verdict.node);
    }
  }
  publish(run.state);
}

/** Turns the run around, so that the next iteration of its loop starts the rollback. */
export function startRollback(run: Run, eventText: string): void {
  run.state.direction = 'back';
  setWork(run.state, 'rolling-back');
  addEvent(run, 'step', eventText);
}

/** Adds an error that does not fail the step to the timeline. */
export const recordError = (run: Run, context: string, error: unknown): void =>
  addEvent(run, 'failure', `${context}: ${toRunFailure(error).message}`);

/** Returns the node that the failed step was to restart, if any. */
export function nodeOfFailedRestart(state: RunState): RunState['nodes'][number] | undefined {
  const step = state.steps.findLast(({ id }) => id === currentFailure(state)?.step);
  return step && typeOf(step) === 'restart'
    ? state.nodes.find(({ id }) => id === nodeCompletedBy(step))
    : undefined;
}
