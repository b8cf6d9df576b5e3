import { counted, formatMs, listed } from '../../../core/format.js';
import type { TaskSpec } from '../../../core/spec-tasks.js';
import type { JobPart } from '../../../core/ports/node/tasks.js';
import type { MaintenanceRunState } from '../../../core/kinds/maintenance/types.js';
import type { TaskProgress } from '../../../core/kinds/maintenance/state.js';
import type { TaskReadingActivities, TaskTarget } from '../../../core/kinds/maintenance/activities.js';
import type { NodeId } from '../../../core/view.js';
import { act, actLong } from '../../engine/activities.js';
import { failInternal, now, toRunFailure } from '../../engine/failure.js';
import { addEvent, progressOf } from '../../engine/record.js';
import { interruptible, type Run } from '../../engine/run.js';

/*
 * Runs a task on the host of a drained node: the package update, the command, and then the reboot. The job ID or
 * boot ID is recorded before each part starts, so a retry waits for that part instead of repeating it. The
 * installed version is verified before the command, the reboot and the start of the node.
 */

type TaskRun = Run<MaintenanceRunState>;

const targetOf = (
  { target, state, settings }: TaskRun,
  node: NodeId,
  timeout: 'start' | 'stop' = 'start',
): TaskTarget => ({
  ...target,
  node,
  task: state.spec.maintenance.task ?? '',
  accept: settings.accept,
  timeoutMs: settings.timeouts[timeout],
});

const definitionOf = ({ state: { spec } }: TaskRun): TaskSpec =>
  spec.cluster.tasks?.[spec.maintenance.task ?? ''] ?? failInternal('the run has no task');

const taskProgress = (run: TaskRun, node: NodeId): TaskProgress =>
  progressOf(run, node).task ?? failInternal(`the task was not checked on ${node}`);

export async function beforeTask(run: TaskRun, node: NodeId): Promise<void> {
  const services = await act('preflightTask', `Check that the task can run on ${node}`, targetOf(run, node));
  progressOf(run, node).task ??= { services, done: [], failedJobs: [] };
}

export async function runTask(run: TaskRun, node: NodeId): Promise<void> {
  const task = definitionOf(run);
  const { done } = taskProgress(run, node);
  for (const part of ['update', 'command', 'reboot'] as const) {
    if (task[part] === undefined || task[part] === 'never' || done.includes(part)) continue;
    await (part === 'reboot' ? reboot(run, node) : runJob(run, node, part));
    done.push(part);
  }
  await requireStartable(run, node);
}

/** Verifies that the node can start after a finished or abandoned task, and that it is still drained. */
export async function requireStartable(run: TaskRun, node: NodeId): Promise<void> {
  const { rebootReasons } = await verifyHost(run, node, taskProgress(run, node).bootId);
  if (rebootReasons.length > 0 && definitionOf(run).update !== undefined)
    addEvent(run, 'step', `The host of ${node} still requires a reboot: ${listed(rebootReasons, 3)}`, node);
  await actLong('reclaimHost', `Renew the lock and the drain of ${node}`, targetOf(run, node));
}

/** Waits for the other services on the host, before the started node receives clients. */
export async function afterTask(run: TaskRun, node: NodeId): Promise<void> {
  const input = { ...targetOf(run, node), services: taskProgress(run, node).services };
  const states = await interruptible(run, () =>
    actLong('awaitHostServices', `Wait for the services on the host of ${node}`, input),
  );
  if (states.length > 0) addEvent(run, 'step', `Checked the host of ${node}: ${states.join(', ')}`, node);
}

function verifyHost(
  run: TaskRun,
  node: NodeId,
  bootId?: string,
): ReturnType<TaskReadingActivities['verifyTaskHost']> {
  const input = {
    ...targetOf(run, node),
    bootId,
    version: progressOf(run, node).to,
    job: taskProgress(run, node).job,
  };
  return interruptible(run, () =>
    actLong('verifyTaskHost', `Wait for the host of ${node} and verify the installed version`, input),
  );
}

async function vacate(run: TaskRun, node: NodeId): Promise<void> {
  const events = await actLong(
    'vacateHost',
    `Prepare the host of ${node} for the task`,
    targetOf(run, node, 'stop'),
  );
  for (const event of events) addEvent(run, 'step', event, node);
}

async function runJob(run: TaskRun, node: NodeId, part: JobPart): Promise<void> {
  const progress = taskProgress(run, node);
  if (progress.job === undefined) {
    // An update may have to repair the package database, in which the version is unreadable until then.
    if (part === 'command') await verifyHost(run, node);
    await vacate(run, node);
    progress.job = [now().replace(/[-:]/g, ''), run.target.runId.slice(-8), node, part].join('-');
    addEvent(
      run,
      'step',
      `${part === 'update' ? 'Updating packages' : 'Running the command'} on the host of ${node}`,
      node,
    );
  }
  const input = { ...targetOf(run, node, 'stop'), job: progress.job, part, failedJobs: progress.failedJobs };
  try {
    const {
      changes,
      keptBack = [],
      log,
      wasStarted,
    } = await interruptible(run, () =>
      actLong('runTaskJob', `Run the ${part} on the host of ${node}`, input),
    );
    progress.job = undefined;
    const outcome =
      part === 'command' ? `The command succeeded on the host of ${node}` : describeUpdate(node, changes);
    addEvent(run, 'step', `${outcome} (log: ${log})`, node);
    if (wasStarted)
      addEvent(
        run,
        'step',
        `${node} did not stay stopped: the ${part}, a package script or another service started it, but it stays drained`,
        node,
      );
    if (keptBack.length > 0)
      addEvent(
        run,
        'step',
        `Held back the available updates of ${listed(keptBack)} on the host of ${node}`,
        node,
      );
  } catch (error) {
    // After any other error, the job may still be running or may have succeeded.
    if (toRunFailure(error).code === 'TASK_FAILED') {
      progress.failedJobs.push(input.job);
      progress.job = undefined;
    }
    throw error;
  }
}

const describeUpdate = (node: NodeId, changes: readonly string[]): string =>
  changes.length === 0
    ? `No packages were updated on the host of ${node}`
    : `Updated ${counted(changes.length, 'package')} on the host of ${node}: ${listed(changes, 30)}`;

async function reboot(run: TaskRun, node: NodeId): Promise<void> {
  const progress = taskProgress(run, node);
  const { bootId = '', rebootReasons } = await verifyHost(run, node);
  const isConditional = definitionOf(run).reboot === 'if-required';
  if (progress.bootId === undefined && isConditional && rebootReasons.length === 0) {
    addEvent(run, 'step', `The host of ${node} does not require a reboot`, node);
    return;
  }
  progress.bootId ??= bootId;
  if (progress.bootId !== bootId) {
    progressOf(run, node).rebootedAt = now();
    addEvent(run, 'step', `The host of ${node} is back (new boot ID ${bootId})`, node);
    return;
  }
  await vacate(run, node);
  addEvent(
    run,
    'step',
    `Rebooting the host of ${node}${isConditional ? `: ${listed(rebootReasons, 3)}` : ''}`,
    node,
  );
  const startedAt = Date.now();
  const input = { ...targetOf(run, node, 'stop'), bootId };
  const newId = await interruptible(run, () => actLong('rebootHost', `Reboot the host of ${node}`, input));
  progressOf(run, node).rebootedAt = now();
  addEvent(
    run,
    'step',
    `The host of ${node} is back after ${formatMs(Date.now() - startedAt)} (new boot ID ${newId})`,
    node,
  );
}
