import { whyUnreachable } from '../../../core/gates/checks.js';
import type { NodeWork } from '../../../core/kinds/maintenance/next-step.js';
import type { MaintenanceRunState } from '../../../core/kinds/maintenance/types.js';
import { type ClusterView, findNode } from '../../../core/view.js';
import { now } from '../../engine/failure.js';
import { progressOf, setNodeStatus } from '../../engine/record.js';
import type { Run } from '../../engine/run.js';
import { preflightRestart, sameVersionStep } from '../../nodes/restarts.js';
import { rejoin, startReplica, stopNode, takeOutOfService } from '../../nodes/upgrade-node.js';
import { requireNoNewRisks } from './new-risks.js';
import { afterTask, beforeTask, requireStartable, runTask } from './task.js';

export type MaintenanceRun = Run<MaintenanceRunState>;

export async function maintainNode(run: MaintenanceRun, work: NodeWork, view: ClusterView): Promise<void> {
  const { kind, node } = work;
  run.state.current = { ...work, stage: 'draining' };
  await takeOutOfService(run, sameVersionStep(run, node), view, async () => {
    await preflightRestart(run, node);
    if (kind === 'maintain') await beforeTask(run, node);
  });
  await resumeNode(run, run.state.current, view);
}

/**
 * Continues the work on a drained node from its recorded stage, so that a retry does not repeat a finished task.
 * A rollback omits the remaining work and only returns the node to service.
 */
export async function resumeNode(
  run: MaintenanceRun,
  work: NonNullable<MaintenanceRunState['current']>,
  view: ClusterView,
): Promise<void> {
  const { kind, node } = work;
  const step = sameVersionStep(run, node);
  const isForward = run.state.direction === 'forward';
  const observed = findNode(view, node);
  // A process that does not respond must stop before it can start with a corrected configuration.
  const isUnresponsive = work.stage === 'starting' && (!observed || whyUnreachable(observed) !== undefined);
  if (isForward && work.stage === 'draining') {
    await stopNode(run, node, 'restarting');
    work.stage = kind === 'maintain' ? 'task' : 'starting';
  } else if (isUnresponsive) await stopNode(run, node, 'restarting');
  else setNodeStatus(run, node, 'restarting');

  if (isForward && work.stage === 'task') {
    await runTask(run, node);
    work.stage = 'starting';
  }
  // A rollback must not start a version that the unfinished task installed.
  if (work.stage === 'task') await requireStartable(run, node);
  await startReplica(run, step);
  if (kind === 'maintain') await afterTask(run, node);
  if (isForward) await requireNoNewRisks(run, node);
  if (work.stage === 'starting') recordWork(run, work);
  await rejoin(run, step);
  if (run.state.remaining.includes(node)) setNodeStatus(run, node, 'pending');
}

export function recordWork(run: MaintenanceRun, { kind, node }: NodeWork): void {
  const { state } = run;
  progressOf(run, node).restartedAt = now();
  if (kind === 'restart-first') state.restartedFirst.push(node);
  else state.remaining = state.remaining.filter((id) => id !== node);
}
