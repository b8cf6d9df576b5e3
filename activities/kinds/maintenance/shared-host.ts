import type { DcsMember } from '../../../core/ports/dcs.js';
import type { HostFacts } from '../../../core/ports/node/tasks.js';
import type { ClusterSpec } from '../../../core/spec.js';
import type { NodeId, Observed, Obstacle } from '../../../core/view.js';
import type { TaskSpec } from '../../../core/spec-tasks.js';

/* Determines how a task affects the proxies, DCS members and other nodes that share a host with a node. */

export const dcsNames = /etcd|consul|zookeeper/;
const proxies = {
  pgbouncer: 'PgBouncer',
  haproxy: 'HAProxy',
  pgpool: 'Pgpool-II',
  odyssey: 'Odyssey',
  pgcat: 'PgCat',
};
const relatedNames = new RegExp(
  [dcsNames.source, ...Object.keys(proxies), 'keepalived|vip-manager|confd|repmgr|sentinel(?!one)'].join('|'),
);

/** Returns whether the task may stop a program whose package name matches. The effects of a command are unknown. */
export const mayInterrupt = ({ reboot, update = [], exclude = [] }: TaskSpec, names: RegExp): boolean =>
  reboot !== 'never' ||
  (update === 'all' ? !exclude.some((name) => names.test(name)) : update.some((name) => names.test(name)));

/** Returns the services that must be running again before the run continues. */
export const relatedServices = (host: HostFacts | undefined): HostFacts['services'] =>
  host?.services.filter(({ name }) => relatedNames.test(name)) ?? [];

const runs = ({ processes, services }: HostFacts, names: RegExp): boolean =>
  [...processes, ...services.map(({ name }) => name)].some((name) => names.test(name));

export type DcsObservation = Observed<readonly DcsMember[] | 'unsupported'>;

export function locateMembers(dcs: DcsObservation, host: HostFacts): Record<'local' | 'others', DcsMember[]> {
  const members = dcs.kind === 'known' && dcs.value !== 'unsupported' ? dcs.value : [];
  const local = members.filter(({ addresses }) => addresses.some((ip) => host.addresses.includes(ip)));
  return { local, others: members.filter((member) => !local.includes(member)) };
}

function whyDcsUnverified(dcs: DcsObservation, host: HostFacts): string | undefined {
  if (dcs.kind !== 'known') return dcs.reason;
  if (dcs.value === 'unsupported')
    return runs(host, dcsNames) ? 'rollgate can inspect only etcd with configured endpoints' : undefined;
  return dcs.value.length > 0 && runs(host, /^etcd$/) && locateMembers(dcs, host).local.length === 0
    ? 'etcd runs on the host, but no voting member advertises an address of the host'
    : undefined;
}

export function dcsObstacles(node: NodeId, host: HostFacts, dcs: DcsObservation): Obstacle[] {
  const reason = whyDcsUnverified(dcs, host);
  if (reason !== undefined)
    return [
      {
        code: 'DCS_UNVERIFIED',
        node,
        message: `could not verify that the DCS keeps its quorum without the host of ${node}: ${reason}`,
        remedy: 'Make the DCS reachable, or verify its health with a custom check before each node.',
        acceptAs: 'dcs-unverified',
      },
    ];
  const { local, others } = locateMembers(dcs, host);
  const total = local.length + others.length;
  const unhealthy = others.filter(({ isHealthy }) => !isHealthy).map(({ name }) => name);
  const remaining = others.length - unhealthy.length;
  if (local.length === 0 || remaining > total / 2) return [];
  return [
    {
      code: 'DCS_QUORUM',
      node,
      message: `the DCS would lose its quorum without the host of ${node}: ${remaining} of ${total} members would remain${unhealthy.length > 0 ? ` (unhealthy: ${unhealthy.join(', ')})` : ''}, and the primary could be demoted`,
      remedy: "Repair or add DCS members. Acknowledge this risk only if Patroni's failsafe_mode is enabled.",
      acceptAs: 'dcs-quorum',
    },
  ];
}

/** Returns the blockers and the effects on clients, except those that concern the DCS. */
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
  const manual = relatedServices(host)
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
  for (const [kind, title] of Object.entries(proxies)) {
    // This excludes companions such as `pgbouncer_exporter`.
    const program = new RegExp(`^${kind}\\d?(@|$)`);
    const entries = [routing].flat().filter((entry) => entry.kind === kind);
    // A pooler that serves only this node has no clients after the drain.
    if (
      !runs(host, program) ||
      !mayInterrupt(task, program) ||
      entries.some((entry) => entry['beside'] === node)
    )
      continue;
    if (
      entries.length > 1 ||
      [...hosts.values()].some((other) => other.bootId !== host.bootId && runs(other, program))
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
