import { messageOf, type NodeId, type Observed, type Obstacle } from '../../../../core/index.js';
import type { DcsFacet, DcsMember } from '../../../../core/ports/dcs.js';
import type { ColocatedFacet } from '../../../../core/ports/colocated.js';
import { isAcknowledged } from '../../../../core/risks.js';
import { type HostFacts, hostRuns } from '../../../../core/ports/node/tasks.js';
import { orUnknown } from '../../failures.js';

const dcsNames = /etcd|consul|zookeeper/;

/** Patroni demotes the primary if its DCS loses the quorum, so a task must not stop a member that the quorum needs. */
export const protectDcs = (client: DcsFacet): ColocatedFacet => ({
  title: 'the DCS',
  packages: dcsNames,
  async inspect(cluster, node, host, ctx) {
    const dcs = await orUnknown(client.members(cluster, node, ctx), ctx);
    const { local, others } = locateMembers(dcs, host);
    return {
      obstacles: dcsObstacles(node, host, dcs),
      effects: local.map(
        ({ name }) =>
          `verifies that the DCS has a quorum without member ${name}, and moves its leadership to another host`,
      ),
      members: local.map(({ name }) => `DCS member ${name}`),
      async vacate() {
        const [leader, successor] = [local.find((m) => m.isLeader), others.find((m) => m.isHealthy)];
        if (!leader || !successor) return [];
        try {
          await client.transferLeadership(cluster, node, successor.name, ctx);
          return [`Transferred the DCS leadership from ${leader.name} to ${successor.name}`];
        } catch (error) {
          ctx.signal.throwIfAborted();
          return [`The DCS will choose a new leader when ${leader.name} stops, because ${messageOf(error)}`];
        }
      },
      whyUnhealthy(accept) {
        if (dcs.kind !== 'known' && !isAcknowledged('dcs-unverified', accept)) return dcs.reason;
        const unhealthy = local.find(({ isHealthy }) => !isHealthy);
        return unhealthy && `DCS member ${unhealthy.name} is unhealthy`;
      },
    };
  },
});

type DcsObservation = Observed<readonly DcsMember[] | 'unsupported'>;

function locateMembers(dcs: DcsObservation, host: HostFacts): Record<'local' | 'others', DcsMember[]> {
  const members = dcs.kind === 'known' && dcs.value !== 'unsupported' ? dcs.value : [];
  const local = members.filter(({ addresses }) => addresses.some((ip) => host.addresses.includes(ip)));
  return { local, others: members.filter((member) => !local.includes(member)) };
}

function whyDcsUnverified(dcs: DcsObservation, host: HostFacts): string | undefined {
  if (dcs.kind !== 'known') return dcs.reason;
  if (dcs.value === 'unsupported')
    return hostRuns(host, dcsNames) ? 'rollgate can inspect only etcd with configured endpoints' : undefined;
  return dcs.value.length > 0 && hostRuns(host, /^etcd$/) && locateMembers(dcs, host).local.length === 0
    ? 'etcd runs on the host, but no voting member advertises an address of the host'
    : undefined;
}

function dcsObstacles(node: NodeId, host: HostFacts, dcs: DcsObservation): Obstacle[] {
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
