import { type ClusterSpec, messageOf, type NodeId, RollgateError } from '../../../../core/index.js';
import { addressOf, type PatroniClient } from './client.js';
import { findMemberName, withStreamingState } from './older-versions.js';
import { ClusterStatus, isLeader, NodeStatus, DynamicConfig } from './status.js';

/** Patroni's view of a cluster. A string in place of a value is the reason why it could not be read. */
export interface PatroniFacts {
  readonly nodes: readonly {
    readonly id: NodeId;
    readonly status: NodeStatus | string;
    /** How to fix the error if `status` could not be read. */
    readonly remedy?: string;
  }[];
  /** The member list and the dynamic configuration, as one node read them from the DCS. */
  readonly shared: { readonly cluster: ClusterStatus; readonly settings: DynamicConfig } | string;
}

/** Queries the REST API of every node. Errors are returned in the result instead of thrown. */
export async function readPatroni(client: PatroniClient, cluster: ClusterSpec): Promise<PatroniFacts> {
  const ids = cluster.nodes.map((n) => n.id);
  const nodes = await Promise.all(
    ids.map(async (id) => {
      try {
        return { id, status: await client.get(cluster, id, '/patroni', NodeStatus) };
      } catch (error) {
        const remedy = error instanceof RollgateError ? error.remedy : undefined;
        return { id, status: messageOf(error), ...(remedy !== undefined && { remedy }) };
      }
    }),
  );
  const reachable = nodes.flatMap(({ id, status }) => (typeof status === 'string' ? [] : [{ id, status }]));
  // Prefer the leader, because it writes the state that the other members read.
  const [first] = [...reachable.filter(({ status }) => isLeader(status)), ...reachable];
  if (!first) return { nodes, shared: 'Patroni is unreachable on all nodes' };
  try {
    const [status, settings] = await Promise.all([
      client.get(cluster, first.id, '/cluster', ClusterStatus),
      client.get(cluster, first.id, '/config', DynamicConfig),
    ]);
    const statuses = reachable.map((n) => n.status);
    return {
      nodes: nodes.map((node) => ({
        ...node,
        status: withName(node.status, addressOf(cluster, node.id), status),
      })),
      shared: { cluster: withStreamingState(status, statuses), settings },
    };
  } catch (error) {
    return { nodes, shared: messageOf(error) };
  }
}

const withName = (
  status: NodeStatus | string,
  address: string,
  cluster: ClusterStatus,
): NodeStatus | string =>
  typeof status === 'string' || status.patroni.name !== undefined
    ? status
    : { ...status, patroni: { ...status.patroni, name: findMemberName(address, cluster) } };
