import { asObstacle } from '../../../core/as-obstacle.js';
import { duration } from '../../../core/format.js';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeId,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../../core/index.js';
import type { TaskPreflight } from '../../../core/kinds/maintenance/plan.js';
import { unknownTask } from '../../../core/kinds/maintenance/state.js';
import { experimentalNote } from '../../../core/plan/experimental.js';
import { assessSharedHost, mayInterrupt, relatedServices } from './shared-host.js';
import type { TaskSpec } from '../../../core/spec-tasks.js';
import type { HostFacts } from '../../../core/ports/node/tasks.js';
import type { TaskTarget } from '../../../core/kinds/maintenance/activities.js';
import type { ActivityDependencies } from '../../effect.js';
import type { ColocatedFacet } from '../../../core/ports/colocated.js';

type Target = Pick<TaskTarget, 'cluster' | 'task'>;

export function taskOf({ cluster, task: name }: Target): TaskSpec {
  const task = new Map(Object.entries(cluster.tasks ?? {})).get(name);
  if (task) return task;
  const { message, remedy } = unknownTask(cluster, name);
  throw new RollgateError('SPEC_INVALID', message, remedy);
}

/** Returns the system's colocated service if the task may interrupt it. */
export function interruptedService(deps: ActivityDependencies, target: Target): ColocatedFacet | undefined {
  const { colocated } = deps.system(target.cluster);
  // An excluded package with a similar name, such as `etcd-client`, does not protect the service.
  const task = { ...taskOf(target), exclude: [] };
  return colocated && mayInterrupt(task, colocated.packages) ? colocated : undefined;
}

export async function inspectTask(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  name: string,
  nodes: readonly NodeId[],
  ctx: EffectContext,
): Promise<TaskPreflight> {
  const task = taskOf({ cluster, task: name });
  const hosts = new Map<NodeId, HostFacts>();
  const failures = await Promise.all(
    cluster.nodes.map(async (spec): Promise<readonly Obstacle[]> => {
      const host = deps.host(spec);
      try {
        const facts = host.has('tasks') ? await host.tasks.inspect?.(ctx) : undefined;
        if (facts) hosts.set(spec.id, facts);
        if (!nodes.includes(spec.id)) return [];
        const isCommandOnly = task.update === undefined && task.reboot === 'never';
        return facts || isCommandOnly
          ? await host.tasks.preflight(task, ctx)
          : [commandsOnly(cluster, spec.id)];
      } catch (error) {
        return [asObstacle(error, spec.id)];
      }
    }),
  );
  const results = await Promise.all(
    nodes.map(async (node) => {
      const host = hosts.get(node);
      const { obstacles, notes } = assessSharedHost(cluster, task, node, hosts);
      if (!host) return { node, obstacles, notes, effects: describeTask(task) };
      const colocated = await interruptedService(deps, { cluster, task: name })?.inspect(
        cluster,
        node,
        host,
        ctx,
      );
      const services = relatedServices(host);
      const effects = [
        ...(colocated?.effects ?? []),
        ...describeTask(task),
        ...(services.length > 0 ? [`waits for ${services.join(', ')} on the same host`] : []),
      ];
      return { node, obstacles: [...obstacles, ...(colocated?.obstacles ?? [])], notes, effects };
    }),
  );
  return {
    obstacles: [...failures.flat(), ...results.flatMap(({ obstacles }) => obstacles)],
    notes: [
      `on each host, task ${name} ${describeTask(task).join('; ')}`,
      experimentalNote('tasks'),
      ...new Set(results.flatMap(({ notes }) => notes)),
    ],
    effects: Object.fromEntries(results.map(({ node, effects }) => [node, effects])),
  };
}

const commandsOnly = (cluster: ClusterSpec, node: NodeId): Obstacle => ({
  code: 'TASK_UNSUPPORTED',
  node,
  message: `host kind "${nodeSpec(cluster, node).host.kind}" of ${node} supports neither package updates nor reboots`,
  remedy: 'Remove `update` and `reboot` from the task, or use host kind "installed".',
});

function describeTask({ update, exclude = [], command, runAs, reboot, timeouts }: TaskSpec): string[] {
  const user = { login: '', owner: ' as the owner of the data', root: ' as root' }[runAs];
  return [
    update &&
      `updates ${update === 'all' ? 'all packages' : update.join(', ')}, holding back ${['the database server', ...(update === 'all' ? ['etcd'] : []), ...exclude].join(', ')}`,
    command &&
      `runs \`${command.map((word) => (/\s/.test(word) ? JSON.stringify(word) : word)).join(' ')}\`${user}`,
    reboot !== 'never' &&
      `reboots the host${reboot === 'always' ? '' : ' if required'}, and waits up to ${duration(timeouts.reboot)} for a new boot ID`,
  ].filter((effect) => typeof effect === 'string');
}
