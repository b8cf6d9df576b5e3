import { duration } from '../../../core/format.js';
import { type EffectContext, type NodeHost, nodeSpec, RollgateError } from '../../../core/index.js';
import { relatedServices, runsService } from './shared-host.js';
import type { HostFacts } from '../../../core/ports/node/tasks.js';
import type { TaskTarget } from '../../../core/kinds/maintenance/activities.js';
import { lockData } from '../../data-lock.js';
import { type ActivityDependencies, changing, pollInActivity, reading } from '../../effect.js';
import { awaitSafeToStop } from '../../node-safety.js';
import { requireNoBlockers } from '../../preflight.js';
import { inspectTask, taskOf, interruptedService } from './task-plan.js';
import { awaitHost, awaitJob, describeOutput, NotYet, retryUntil } from './task-waits.js';
import { enforceRisks } from '../../../core/plan/enforce-risks.js';
import { stopSingleServer } from '../../single-server.js';

/** `workflows/kinds/maintenance/task.ts` has the order of these activities. */
export const createTaskActivities = (deps: ActivityDependencies) => ({
  ...reading(deps, {
    async preflightTask(input, ctx) {
      const { cluster, task, node } = input;
      await requireNoBlockers(
        async () =>
          enforceRisks((await inspectTask(deps, cluster, task, [node], ctx)).obstacles, input.accept),
        ctx,
      );
      return relatedServices(await hostOf(deps, input).tasks.inspect?.(ctx));
    },

    async verifyTaskHost(input, ctx) {
      const { node, version, job, timeoutMs } = input;
      const host = hostOf(deps, input);
      // A rollback can arrive while systemd delays the requested shutdown.
      const deadline = performance.now() + Math.min(timeoutMs, taskOf(input).timeouts.reboot / 2);
      const requireNoPendingReboot = (facts: HostFacts): void => {
        if (facts.bootId === input.bootId && performance.now() < deadline)
          throw new NotYet('a reboot was requested');
      };
      const { bootId, rebootReasons = [] } =
        (await awaitHost(host, taskOf(input).timeouts.reboot, ctx, requireNoPendingReboot)) ?? {};
      if (job !== undefined) await awaitJob(host, job, 'task', timeoutMs, ctx);
      const installed = await host.software.installedVersion(ctx);
      if (installed === version) return { bootId, rebootReasons };
      throw new RollgateError(
        'TASK_CHANGED_VERSION',
        `the installed version of ${node} is now ${installed ?? 'unknown'} instead of ${version}`,
        `Reinstall version ${version} on the host, then retry the step or roll back. Use \`rollgate upgrade FILE --to VERSION\` to change the version.`,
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
      return facts ? vacateColocated(deps, input, facts, ctx) : [];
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
      if (state?.exitCode === 0) {
        const earlier = await Promise.all(input.failedJobs.map((id) => host.tasks.jobState(id, ctx)));
        const changes = [...earlier, state].flatMap((attempt) =>
          attempt.kind === 'absent' ? [] : attempt.changes,
        );
        const status = await host.lifecycle.status(
          deps.system(input.cluster).launch(input.cluster, node),
          ctx,
        );
        return {
          changes,
          keptBack: state.keptBack ?? [],
          log: state.log,
          ...(status.kind === 'running' && { wasStarted: true }),
        };
      }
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
          await deps.system(input.cluster).expectReturn?.(input.cluster, input.node, ctx);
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
      // A single server is not drained, because its clients have no other node.
      if (cluster.nodes.length === 1) return;
      await deps.system(cluster).expectReturn?.(cluster, node, ctx);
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

/** A package script or a boot may have started the node, or a supervisor that is about to start it. */
async function ensureStopped(
  deps: ActivityDependencies,
  input: TaskTarget,
  ctx: EffectContext,
): Promise<void> {
  const { cluster, node, timeoutMs } = input;
  if (cluster.nodes.length === 1) return stopSingleServer(deps, { ...input, stopMs: timeoutMs }, ctx);
  const system = deps.system(cluster);
  const { lifecycle } = hostOf(deps, input);
  const launch = system.launch(cluster, node);
  const limits = { timeoutMs, pollMs: 200 };
  if ((await lifecycle.status(launch, ctx)).kind !== 'stopped')
    await awaitSafeToStop(system, { ...input, ...limits }, ctx);
  await lifecycle.stop(launch, { ...limits, wholly: true }, ctx);
}

async function vacateColocated(
  deps: ActivityDependencies,
  input: TaskTarget,
  host: HostFacts,
  ctx: EffectContext,
): Promise<string[]> {
  const { cluster, node, timeoutMs } = input;
  const colocated = interruptedService(deps, input);
  if (!colocated) return [];
  const observe = async () => {
    const service = await colocated.inspect(cluster, node, host, ctx);
    return { service, blocker: enforceRisks(service.obstacles, input.accept)[0] };
  };
  const { service, blocker } = await pollInActivity(
    observe,
    (last) => !last.blocker,
    { timeoutMs, pollMs: 1000 },
    ctx,
  );
  if (blocker)
    throw new RollgateError('GATE_HELD', blocker.message, `Repair ${colocated.title}, then retry the step.`);
  return (await service.vacate()).map((event) => deps.secrets.redact(event));
}

async function requireServices(
  deps: ActivityDependencies,
  input: TaskTarget & { services: readonly string[] },
  ctx: EffectContext,
): Promise<string[]> {
  const host = await hostOf(deps, input).tasks.inspect?.(ctx);
  if (!host) return [];
  const stopped = input.services.find((name) => !runsService(host, name));
  if (stopped !== undefined) throw new NotYet(`${stopped} is not running`);
  const colocated = await interruptedService(deps, input)?.inspect(input.cluster, input.node, host, ctx);
  const reason = colocated?.whyUnhealthy(input.accept);
  if (reason !== undefined) throw new NotYet(reason);
  return [
    ...input.services.map((name) => `${name} is running`),
    ...(colocated?.members ?? []).map((name) => `${name} is healthy`),
  ];
}
