import { expect } from 'vitest';
import { z } from 'zod';
import { type ClusterSpec, type NodeId, nodeSpec } from '../../../core/index.js';
import { Int, post } from '../../../lab/etcd/inspect.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';

/* Writes initial data to a sample etcd cluster and verifies that it survives a run. */

const keys = 30;

/**
 * Writes the initial keys.
 * @returns the revision of the last write
 */
async function writeInitialData(sample: EtcdSampleCluster, node: NodeId): Promise<number> {
  let revision = 0;
  for (let i = 0; i < keys; i++) revision = await sample.put(node, `before/${i}`, `value ${i}`);
  return revision;
}

/** Writes the initial keys through etcd-1. Use it as the `before` step of a scenario. */
export async function withData(sample: EtcdSampleCluster): Promise<ClusterSpec> {
  await writeInitialData(sample, 'etcd-1');
  return sample.cluster;
}

/** Expects each node to have the initial keys locally. */
export async function expectInitialData(sample: EtcdSampleCluster, nodes: readonly NodeId[]): Promise<void> {
  for (const node of nodes) {
    for (let i = 0; i < keys; i++) {
      expect(await sample.get(node, `before/${i}`, { local: true }), `before/${i} on ${node}`).toBe(
        `value ${i}`,
      );
    }
  }
}

const Hash = z.looseObject({ hash: Int, compact_revision: Int, hash_revision: Int });

/**
 * Returns the hash of a node's keys at a revision. See HashKV in
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/
 */
export const hashAt = (sample: EtcdSampleCluster, node: NodeId, revision: number) =>
  post(nodeSpec(sample.cluster, node).address, '/v3/maintenance/hashkv', { revision }, Hash).then(
    ({ hash, compact_revision, hash_revision }) => ({ hash, compact_revision, hash_revision }),
  );

/** Returns the sample restricted to the given nodes. */
export const only = (sample: EtcdSampleCluster, ids: readonly NodeId[]): EtcdSampleCluster => ({
  ...sample,
  cluster: { ...sample.cluster, nodes: sample.cluster.nodes.filter((n) => ids.includes(n.id)) },
});
