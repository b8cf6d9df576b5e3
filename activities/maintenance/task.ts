import { duration } from '../../core/format.js';
import {
  type EffectContext,
  messageOf,
  type NodeHost,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../core/index.js';
import { dcsObstacles, locateMembers, relatedServices } from '../../core/kinds/maintenance/shared-host.js';
import type { HostFacts, JobState } from '../../core/ports/node/tasks.js';
import type {
  TaskChangingActivities,
  TaskReadingActivities,
  TaskTarget,
} from '../../core/run/task-activities.js';
import { lockData } from '../data-lock.js';
import { type ActivityDependencies, changing, pollInActivity, reading } from '../effect.js';
import { awaitSafeToStop } from '../node-safety.js';
import { requireNoBlockers } from '../preflight.js';
import { inspectTask, observeDcs, taskOf } from './task-plan.js';

/** A unit that hangs keeps systemd in its startup phase indefinitely, so that phase is awaited only for this long. */
const bootPhaseMs = 120_000;

/** Creates the activities that run a maintenance task on one host. `workflows/maintenance/task.ts` has their order. */
export const createTaskActivities = (
  deps: ActivityDependencies,
): TaskReadingActivities & TaskChangingActivities => ({
  ...reading(deps, {
    async preflightTask(input, ctx) {
      const { cluster, task, node } = input;
      await requireNoBlockers(
        async () => unacknowledged(input, (await inspectTask(deps, cluster, task, [node], ctx)).obstacles),
        ctx,
      );
      return relatedServices(await hostOf(deps, input).tasks.inspect?.(ctx)).map(({ name }) => name);
    },

    async verifyTaskHost(input, ctx) {
      const { node, version, job, timeoutMs } = input;
      const host = hostOf(deps, input);
      const { bootId, rebootReasons = [] } =
        (await awaitHost(host, taskOf(input).timeouts.reboot, ctx)) ?? {};
      if (job !== undefined) await awaitJob(host, job, 'task', timeoutMs, ctx);
      const installed = await host.software.installedVersion(ctx);
      if (installed === version) return { bootId, rebootReasons };
      throw new RollgateError(
        'TASK_CHANGED_VERSION',
        `the installed version of ${node} is now ${installed ?? 'unknown'} instead of ${version}`,
        `Reinstall version ${version} on the host, then retry the step or roll back. Use \`rollgate upgrade\` to change the version.`,
      );
    },

    awaitHostServices: (input, ctx) =>
      retryUntil(
        input.timeoutMs,
        ctx,
        () => requireServices(deps, input, ctx),
        (reason) =>
          new RollgateError(
            'HOST_NOT_READY',
            `the services on the host of ${input.node} did not recover within ${duration(input.timeoutMs)}: ${reason}`,
            'Start or repair the service on the host, then retry the step.',
          ),
      ),
  }),

  ...changing(deps, {
    async vacateHost(input, ctx) {
      await ensureStopped(deps, input, ctx);
      const facts = await hostOf(deps, input).tasks.inspect?.(ctx);
      return facts ? vacateDcs(deps, input, facts, ctx) : [];
    },

    async runTaskJob(input, ctx) {
      const { node, job, part } = input;
      const [host, task] = [hostOf(deps, input), taskOf(input)];
      if (task[part] === undefined) throw notInTask(input, part);
      const name = part === 'update' ? 'package update' : 'command';
      const state = await awaitJob(host, job, name, task.timeouts[part], ctx, async () => {
        await ensureStopped(deps, input, ctx);
        await host.tasks.startJob(job, task, part, ctx);
      });
      if (state?.exitCode === 0) return { changes: state.changes, log: state.log };
      const outcome =
        state?.exitCode === undefined ? 'was interrupted' : `failed with exit code ${state.exitCode}`;
      throw new RollgateError(
        'TASK_FAILED',
        `the ${name} on the host of ${node} ${outcome}${describeOutput(state)}`,
        `Fix the problem and retry the step, which runs the ${name} again. To return ${node} to service without it, roll back.`,
      );
    },

    async rebootHost(input, ctx) {
      const [host, task] = [hostOf(deps, input), taskOf(input)];
      if (task.reboot === 'never') throw notInTask(input, 'reboot');
      let isRequested = false;
      const facts = await awaitHost(host, task.timeouts.reboot, ctx, async ({ bootId }) => {
        if (bootId !== input.bootId) return;
        if (!isRequested) {
          await ensureStopped(deps, input, ctx);
          await host.tasks.reboot?.(bootId, ctx);
          isRequested = true;
        }
        throw new NotYet(`the boot ID is still ${bootId}`);
      });
      return facts?.bootId ?? '';
    },

    async reclaimHost(input, ctx) {
      const { cluster, node, runId, timeoutMs } = input;
      const spec = nodeSpec(cluster, node);
      await lockData(deps, { cluster: { ...cluster, nodes: [spec] }, runId }, ctx);
      await retryUntil(
        timeoutMs,
        ctx,
        () => deps.router(cluster).drain(cluster, spec, ctx),
        (reason) =>
          new RollgateError(
            'HOST_NOT_READY',
            `could not drain ${node} again after the task: ${reason}`,
            'Start or repair the proxy, then retry the step.',
          ),
      );
    },
  }),
});

const hostOf = (deps: ActivityDependencies, { cluster, node }: TaskTarget): NodeHost =>
  deps.host(nodeSpec(cluster, node));

const notInTask = ({ task }: TaskTarget, part: string): RollgateError =>
  new RollgateError('SPEC_INVALID', `task ${task} has no ${part}`, 'Start the run with `rollgate maintain`.');

/** A risk that appears after the plan blocks the task too. */
const unacknowledged = ({ accept }: TaskTarget, obstacles: readonly Obstacle[]): Obstacle[] =>
  obstacles.flatMap(({ acceptAs, ...obstacle }) =>
    acceptAs !== undefined && accept.includes(acceptAs) ? [] : obstacle,
  );

/** The reason why {@link retryUntil} must keep waiting. */
class NotYet extends Error {}

/** Repeats `attempt` while it throws `NotYet` or a transient error. The timeout includes earlier activity attempts. */
async function retryUntil<T>(
  timeoutMs: number,
  ctx: EffectContext,
  attempt: () => Promise<T>,
  timedOut: (reason: string) => RollgateError,
): Promise<T> {
  const tryOnce = async (): Promise<{ value: T } | { waitingFor: string }> => {
    try {
      return { value: await attempt() };
    } catch (error) {
      const isTransient =
        error instanceof RollgateError && error.retryable && error.code !== 'EFFECT_OVERTAKEN';
      if (error instanceof NotYet || isTransient) return { waitingFor: messageOf(error) };
      throw error;
    }
  };
  const options = { timeoutMs: timeoutMs - (ctx.spentMs ?? 0), pollMs: 500 };
  const result = await pollInActivity(tryOnce, (last) => 'value' in last, options, ctx);
  if ('value' in result) return result.value;
  throw timedOut(result.waitingFor);
}

/** Waits until the host has booted and passes `check`. Returns `undefined` if it supports only commands. */
function awaitHost(
  { node, tasks }: NodeHost,
  timeoutMs: number,
  ctx: EffectContext,
  check?: (facts: HostFacts) => Promise<void>,
): Promise<HostFacts | undefined> {
  let bootingSince: number | undefined;
  const attempt = async (): Promise<HostFacts | undefined> => {
    const facts = await tasks.inspect?.(ctx);
    if (!facts) return undefined;
    if (facts.phase === 'stopping') throw new NotYet('the host is shutting down');
    await check?.(facts);
    bootingSince ??= performance.now();
    if (facts.phase === 'booting' && performance.now() - bootingSince < Math.min(bootPhaseMs, timeoutMs / 2))
      throw new NotYet('the host is still booting');
    return facts;
  };
  return retryUntil(
    timeoutMs,
    ctx,
    attempt,
    (reason) =>
      new RollgateError(
        'HOST_NOT_READY',
        `the host of ${node.id} did not come back within ${duration(timeoutMs)}: ${reason}`,
        'Check the console of the host, and retry the step when the host is up. The run changes no other host until then.',
      ),
  );
}

type StartedJob = Exclude<JobState, { kind: 'absent' }>;

const describeOutput = (job: StartedJob | undefined): string =>
  job?.output ? `. Last lines of ${job.log}:\n${job.output}` : '';

/** Waits for a job to end. If the job does not exist, calls `start` or else returns `undefined`. */
function awaitJob(
  { node, tasks }: NodeHost,
  id: string,
  name: string,
  timeoutMs: number,
  ctx: EffectContext,
  start?: () => Promise<void>,
): Promise<StartedJob | undefined> {
  const attempt = async (): Promise<StartedJob | undefined> => {
    let state = await tasks.jobState(id, ctx);
    if (state.kind === 'absent' && start) {
      await start();
      state = await tasks.jobState(id, ctx);
    }
    if (state.kind === 'running') throw new NotYet(`it is still running${describeOutput(state)}`);
    return state.kind === 'absent' ? undefined : state;
  };
  return retryUntil(
    timeoutMs,
    ctx,
    attempt,
    (reason) =>
      new RollgateError(
        'TASK_TIMED_OUT',
        `the ${name} on the host of ${node.id} did not finish within ${duration(timeoutMs)}: ${reason}`,
        `Retry the step to keep waiting. rollgate does not terminate the ${name}; if it hangs, terminate it on the host first.`,
      ),
  );
}

/** A package script or a boot may have started the node, or a supervisor that is about to start it. */
async function ensureStopped(
  deps: ActivityDependencies,
  input: TaskTarget,
  ctx: EffectContext,
): Promise<void> {
  const { cluster, node, timeoutMs } = input;
  const system = deps.system(cluster);
  const { lifecycle } = hostOf(deps, input);
  const launch = system.launch(cluster, node);
  const limits = { timeoutMs, pollMs: 200 };
  if ((await lifecycle.status(launch, ctx)).kind !== 'stopped')
    await awaitSafeToStop(system, { ...input, ...limits }, ctx);
  await lifecycle.stop(launch, { ...limits, wholly: true }, ctx);
}

async function vacateDcs(
  deps: ActivityDependencies,
  input: TaskTarget,
  host: HostFacts,
  ctx: EffectContext,
): Promise<string[]> {
  const { cluster, node, timeoutMs } = input;
  const observe = async () => {
    const dcs = await observeDcs(deps, input, ctx);
    return { ...locateMembers(dcs, host), blocker: unacknowledged(input, dcsObstacles(node, host, dcs))[0] };
  };
  const { local, others, blocker } = await pollInActivity(
    observe,
    (last) => !last.blocker,
    { timeoutMs, pollMs: 1000 },
    ctx,
  );
  if (blocker) throw new RollgateError('GATE_HELD', blocker.message, 'Repair the DCS, then retry the step.');
  const [leader, successor] = [local.find((m) => m.isLeader), others.find((m) => m.isHealthy)];
  if (!leader || !successor) return [];
  try {
    await deps.system(cluster).dcs?.transferLeadership(cluster, node, successor.name, ctx);
    return [`Transferred the DCS leadership from ${leader.name} to ${successor.name}`];
  } catch (error) {
    ctx.signal.throwIfAborted();
    return [
      `The DCS will choose a new leader when ${leader.name} stops, because ${deps.secrets.redact(messageOf(error))}`,
    ];
  }
}

async function requireServices(
  deps: ActivityDependencies,
  input: TaskTarget & { services: readonly string[] },
  ctx: EffectContext,
): Promise<string[]> {
  const host = await hostOf(deps, input).tasks.inspect?.(ctx);
  if (!host) return [];
  const stopped = input.services.find((name) => !host.services.some((service) => service.name === name));
  if (stopped !== undefined) throw new NotYet(`${stopped} is not running`);
  const dcs = await observeDcs(deps, input, ctx);
  if (dcs.kind !== 'known' && !input.accept.includes('dcs-unverified')) throw new NotYet(dcs.reason);
  const { local } = locateMembers(dcs, host);
  const unhealthy = local.find(({ isHealthy }) => !isHealthy);
  if (unhealthy) throw new NotYet(`DCS member ${unhealthy.name} is unhealthy`);
  return [
    ...input.services.map((name) => `${name} is running`),
    ...local.map(({ name }) => `DCS member ${name} is healthy`),
  ];
}
