import { type HostFacts, hostRuns } from '../../../core/ports/node/tasks.js';
import type { ClusterSpec } from '../../../core/spec.js';
import type { NodeId, Obstacle } from '../../../core/view.js';
import type { TaskSpec } from '../../../core/spec-tasks.js';

const proxies = {
  pgbouncer: 'PgBouncer',
  haproxy: 'HAProxy',
  pgpool: 'Pgpool-II',
  odyssey: 'Odyssey',
  pgcat: 'PgCat',
};
const relatedNames = new RegExp(
  [...Object.keys(proxies), 'etcd|consul|zookeeper|keepalived|vip-manager|confd|repmgr|sentinel(?!one)'].join(
    '|',
  ),
);

/** Returns whether the task may stop a program whose package name matches. The effects of a command are unknown. */
export const mayInterrupt = ({ reboot, update = [], exclude = [] }: TaskSpec, names: RegExp): boolean =>
  reboot !== 'never' ||
  (update === 'all' ? !exclude.some((name) => names.test(name)) : update.some((name) => names.test(name)));

/** The names are exact, because sessions also run client tools. etcd is omitted, because it can be the node itself. */
const daemons = [
  ...Object.keys(proxies),
  'keepalived',
  'vip-manager',
  'confd',
  'repmgrd',
  'redis-sentinel',
  'valkey-sentinel',
];
const asService = (process: string): string => `process ${process}`;

const relatedUnits = (host: HostFacts | undefined): HostFacts['services'] =>
  host?.services.filter(({ name }) => relatedNames.test(name)) ?? [];

const unmanagedDaemons = (host: HostFacts | undefined): string[] =>
  daemons.filter((name) => host?.sessionProcesses?.includes(name));

/** Returns the names of the services that must be running again before the run continues. */
export const relatedServices = (host: HostFacts | undefined): string[] => [
  ...relatedUnits(host).map(({ name }) => name),
  ...unmanagedDaemons(host).map(asService),
];

export const runsService = ({ services, processes }: HostFacts, service: string): boolean =>
  services.some(({ name }) => name === service) || processes.map(asService).includes(service);

export function assessSharedHost(
  { routing }: ClusterSpec,
  task: TaskSpec,
  node: NodeId,
  hosts: ReadonlyMap<NodeId, HostFacts>,
): { readonly obstacles: Obstacle[]; readonly notes: string[] } {
  const obstacles: Obstacle[] = [];
  const notes: string[] = [];
  const host = hosts.get(node);
  if (!host) return { obstacles, notes };
  const reboots = task.reboot !== 'never';
  const neighbors = [...hosts]
    .filter(([id, { bootId }]) => id !== node && bootId === host.bootId)
    .map(([id]) => id);
  if (neighbors.length > 0 && (reboots || task.update !== undefined))
    obstacles.push({
      code: 'HOST_SHARED',
      node,
      message: `${node} shares its host with ${neighbors.join(', ')}, which ${reboots ? 'a reboot would stop' : 'a package update could restart'} without a drain`,
      remedy: 'Move the nodes to separate hosts, or maintain this host manually.',
      ...(!reboots && { acceptAs: 'host-shared' }),
    });
  const manual = relatedUnits(host)
    .filter(({ startsAtBoot }) => !startsAtBoot)
    .map(({ name }) => name);
  if (reboots && manual.length > 0)
    obstacles.push({
      code: 'SERVICE_DISABLED',
      node,
      message: `${manual.join(', ')} would not start after a reboot of the host of ${node}`,
      remedy: `Run "systemctl enable ${manual.join(' ')}" as root on the host.`,
      acceptAs: 'service-disabled',
    });
  if (reboots)
    for (const name of unmanagedDaemons(host))
      obstacles.push({
        code: 'SERVICE_DISABLED',
        node,
        message: `${name} was started from a login session, so it may not start after a reboot of the host of ${node}`,
        remedy: `Run ${name} as an enabled systemd service, and enable the services that it needs, such as the database. Otherwise, start it yourself after each reboot, and retry the step if it has timed out.`,
        acceptAs: 'service-disabled',
      });
  // Any other service may be one that the operator starts after each boot.
  const others = host.services.filter(({ name, startsAtBoot }) => !startsAtBoot && !manual.includes(name));
  if (reboots)
    for (const { name } of others)
      notes.push(`${name} is running but not enabled, so it stays stopped after a reboot`);
  for (const [kind, title] of Object.entries(proxies)) {
    // This excludes companions such as `pgbouncer_exporter`.
    const program = new RegExp(`^${kind}\\d?(@|$)`);
    const entries = [routing].flat().filter((entry) => entry.kind === kind);
    // A pooler that serves only this node has no clients after the drain.
    if (
      !hostRuns(host, program) ||
      !mayInterrupt(task, program) ||
      entries.some((entry) => entry['beside'] === node)
    )
      continue;
    if (
      entries.length > 1 ||
      [...hosts.values()].some((other) => other.bootId !== host.bootId && hostRuns(other, program))
    )
      notes.push(
        `${title} runs on a database host, so the task can disconnect its clients, which must then reconnect to another instance`,
      );
    else
      obstacles.push({
        code: 'PROXY_OUTAGE',
        node,
        message: `the only known ${title} instance runs on the host of ${node}, so its clients cannot reach the cluster while ${reboots ? 'the host reboots' : 'an update restarts it'}`,
        remedy: `Run a second ${title} instance on another host, and add it to the cluster file.`,
        acceptAs: 'proxy-outage',
      });
  }
  return { obstacles, notes };
}
