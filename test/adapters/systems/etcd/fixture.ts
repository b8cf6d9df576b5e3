import {
  type ClusterView,
  type DataSystem,
  findNode,
  type NodeId,
  type NodeView,
  RollgateError,
  type SecretResolver,
} from '../../../../core/index.js';
import { type EtcdSampleCluster, etcdSampleContext } from '../../../../lab/etcd/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';

/* Shared helpers for the tests that run the etcd adapter against a real sample cluster. */

/** Rejects every lookup, because the sample clusters do not use authentication. */
export const noSecrets: SecretResolver = {
  resolve: (ref) => Promise.reject(new Error(`nobody should ask for ${ref}`)),
  redact: (text) => text,
};

export const etcdSystem = (): DataSystem => {
  const host = createLocalHost();
  return createEtcdSystem({ host, secrets: noSecrets });
};

export const ctx = etcdSampleContext;

export function nodeIn(view: ClusterView, id: NodeId): NodeView {
  const node = findNode(view, id);
  if (!node) throw new Error(`${id} is not in the view`);
  return node;
}

export function groupIn(view: ClusterView): ClusterView['groups'][number] {
  const [group, ...more] = view.groups;
  if (!group || more.length > 0) throw new Error(`there are ${view.groups.length} groups`);
  return group;
}

/** Returns the first two nodes other than the leader, in cluster file order. */
export const followersOf = (sample: EtcdSampleCluster, leader: NodeId): readonly [NodeId, NodeId] => {
  const [a, b] = sample.cluster.nodes.map((n) => n.id).filter((id) => id !== leader);
  if (a === undefined || b === undefined) throw new Error('three nodes are needed');
  return [a, b];
};

/** Returns the code of the `RollgateError` that `call` rejects with, and throws on any other outcome. */
export async function codeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    if (error instanceof RollgateError) return error.code;
    throw error;
  }
  throw new Error('no error came');
}
