import { readFile, rm } from 'node:fs/promises';
import { z } from 'zod';
import { type ClusterSpec, type NodeId, nodeSpec } from '../../../core/index.js';
import { post } from '../../../lab/etcd/inspect.js';
import { etcdSampleContext as ctx, type EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { launch, launchAmong } from '../../../adapters/systems/etcd/launch.js';
import { EtcdSettings } from '../../../adapters/systems/etcd/settings.js';

/*
 * Manual operations on the members of a sample cluster, as an administrator performs them outside a run.
 * Membership changes call the etcd API directly.
 */

const host = createLocalHost();

/**
 * etcd rejects membership changes for several seconds after a member starts, so they are retried this long.
 */
const timeoutMs = 240_000;

const Any = z.looseObject({});

function call(sample: EtcdSampleCluster, node: NodeId, path: string, body: object): Promise<unknown> {
  return post(nodeSpec(sample.cluster, node).address, path, body, Any, 10_000);
}

/** Finds a member by its peer URL, because an unstarted member has no name. */
async function findMember(sample: EtcdSampleCluster, via: NodeId, node: NodeId) {
  const url = `http://${EtcdSettings.parse(sample.cluster.settings).peers[node] ?? ''}`;
  return (await sample.members(via)).find((m) => m.peerUrls.includes(url));
}

/** Adds `node` to the cluster through the member `via`. */
export async function addMember(
  sample: EtcdSampleCluster,
  via: NodeId,
  node: NodeId,
  { learner = false } = {},
): Promise<void> {
  const url = `http://${EtcdSettings.parse(sample.cluster.settings).peers[node] ?? ''}`;
  const body = { peerURLs: [url], isLearner: learner };
  await until(
    `${node} is added`,
    async () => {
      if (await findMember(sample, via, node)) return true;
      await call(sample, via, '/v3/cluster/member/add', body);
      return true;
    },
    timeoutMs,
  );
}

export async function promote(sample: EtcdSampleCluster, via: NodeId, node: NodeId): Promise<void> {
  await until(
    `${node} is promoted`,
    async () => {
      const member = await findMember(sample, via, node);
      if (member?.isLearner === false) return true;
      await call(sample, via, '/v3/cluster/member/promote', { ID: member?.id });
      return true;
    },
    timeoutMs,
  );
}

export async function removeMember(sample: EtcdSampleCluster, via: NodeId, node: NodeId): Promise<void> {
  await until(
    `${node} is removed`,
    async () => {
      const member = await findMember(sample, via, node);
      if (!member) return true;
      await call(sample, via, '/v3/cluster/member/remove', { ID: member.id });
      return true;
    },
    timeoutMs,
  );
}

/** Transfers leadership to `to` and waits until every member agrees. */
export async function transferLeadership(sample: EtcdSampleCluster, to: NodeId): Promise<void> {
  await until(
    `${to} leads`,
    async () => {
      const from = await sample.leader();
      if (from === to) return true;
      const { memberId } = await sample.status(to);
      await call(sample, from, '/v3/maintenance/transfer-leadership', { targetID: memberId });
      return false;
    },
    timeoutMs,
  );
}

/** Raises or disarms the `NOSPACE` alarm. */
export async function alarm(
  sample: EtcdSampleCluster,
  node: NodeId,
  action: 'ACTIVATE' | 'DEACTIVATE',
): Promise<void> {
  const { memberId } = await sample.status(node);
  await call(sample, node, '/v3/maintenance/alarm', { action, memberID: memberId, alarm: 'NOSPACE' });
}

/** Deletes the data directory of a stopped node. */
export const emptyData = (sample: EtcdSampleCluster, node: NodeId): Promise<void> =>
  rm(layoutOf(nodeSpec(sample.cluster, node)).dataDir, { recursive: true });

/** Starts an added member without data. `members` must be the exact member list, including `node`. */
export async function join(
  sample: EtcdSampleCluster,
  node: NodeId,
  members: readonly NodeId[],
): Promise<void> {
  const spec = nodeSpec(sample.cluster, node);
  await host(spec).data.create(ctx);
  await host(spec).lifecycle.start(launchAmong(sample.cluster, node, members), ctx);
}

/** Returns the node's server log. */
export const readServerLog = (sample: EtcdSampleCluster, node: NodeId): Promise<string> =>
  readFile(layoutOf(nodeSpec(sample.cluster, node)).log, 'utf8');

/** Starts a member on its existing data with the settings of `cluster`. */
export const startOn = (cluster: ClusterSpec, node: NodeId): Promise<void> =>
  host(nodeSpec(cluster, node)).lifecycle.start(launch(cluster, node), ctx);

/** Installs a version on a stopped node without checking the upgrade path. */
export async function install(sample: EtcdSampleCluster, node: NodeId, version: string): Promise<void> {
  const artifact = sample.cluster.artifacts[version];
  if (!artifact) throw new Error(`the sample has no artifact of ${version}`);
  const spec = nodeSpec(sample.cluster, node);
  await host(spec).software.install(version, artifact, launch(sample.cluster, node), ctx);
}

/** Writes a key on `from` and waits until each of `nodes` has it locally. */
export async function expectReplication(
  sample: EtcdSampleCluster,
  from: NodeId,
  nodes: readonly NodeId[],
): Promise<void> {
  const key = `canary/${Math.random().toString(36).slice(2)}`;
  await sample.put(from, key, from);
  for (const node of nodes) {
    await until(
      `what ${from} writes is on ${node}`,
      async () => (await sample.get(node, key, { local: true })) === from,
      timeoutMs,
    );
  }
}
