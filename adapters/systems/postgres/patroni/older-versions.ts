import type { ClusterStatus, NodeStatus } from './status.js';
import { isLeader } from './status.js';

/*
 * Fills in status fields that older Patroni versions do not report.
 * https://patroni.readthedocs.io/en/latest/releases.html
 */

/**
 * Returns the name of the member whose REST API is at `address` (`host:port`), or `undefined` unless exactly
 * one matches. Before Patroni 3.2.0, a member does not report its own name.
 */
export function findMemberName(address: string, { members }: ClusterStatus): string | undefined {
  const endpoints = members.flatMap(({ name, host, api_url: api }) => {
    if (api === undefined || !URL.canParse(api)) return [];
    const { hostname, port, protocol } = new URL(api);
    const apiPort = port || (protocol === 'https:' ? '443' : '80');
    // A member's API address and PostgreSQL address may use different names for the same host.
    return [hostname, host ?? hostname].map((alias) => ({ name, address: `${alias}:${apiPort}` }));
  });
  const names = new Set(
    endpoints.filter((endpoint) => endpoint.address === address).map((endpoint) => endpoint.name),
  );
  return names.size === 1 ? [...names][0] : undefined;
}

/**
 * Marks replicas as `streaming` based on the leader's status. Before Patroni 3.0.4, they are listed only as
 * `running`.
 */
export function withStreamingState(cluster: ClusterStatus, statuses: readonly NodeStatus[]): ClusterStatus {
  const senders = statuses.find((status) => isLeader(status))?.replication ?? [];
  const streams = (name: string): boolean =>
    senders.some((r) => r.application_name === name && r.state === 'streaming');
  return {
    ...cluster,
    members: cluster.members.map((member) =>
      member.state === 'running' && !isLeader(member) && streams(member.name)
        ? { ...member, state: 'streaming' }
        : member,
    ),
  };
}
