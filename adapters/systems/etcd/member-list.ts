import { z } from 'zod';
import type { ClusterSpec, Member, NodeId } from '../../../core/index.js';
import { settingsOf } from './client.js';
import { type EtcdConnection, post } from './context.js';

const Members = z.looseObject({
  members: z.array(
    z.looseObject({
      ID: z.string().regex(/^\d+$/),
      name: z.string().default(''),
      peerURLs: z.array(z.string()).default([]),
      clientURLs: z.array(z.string()).default([]),
      isLearner: z.boolean().default(false),
    }),
  ),
});

export interface ListedMember extends Member {
  /** The name is empty until the member's process has joined the cluster. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/**
 * `node` must be a voter. The read is linearizable, so the list is never stale. See
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-memberlistrequest-apietcdserverpbrpcproto.
 */
export async function readMembers(etcd: EtcdConnection, node: NodeId): Promise<readonly ListedMember[]> {
  const response = await post(etcd, node, '/v3/cluster/member/list', { linearizable: true }, Members);
  return response.members.map((m) => ({
    id: m.ID,
    node: nodeByPeer(etcd.cluster, m.peerURLs),
    role: m.isLearner ? 'learner' : 'voter',
    started: m.name !== '',
    name: m.name,
    peerUrls: m.peerURLs,
    clientUrls: m.clientURLs,
  }));
}

/** Unlike the member name, the peer address is unique. */
function nodeByPeer(
  cluster: ClusterSpec,

  urls: readonly string[],
): NodeId | undefined {
  const { peers } = settingsOf(cluster);
  const addresses = urls.map(withoutScheme);
  return cluster.nodes.find((n) => addresses.includes(peers[n.id] ?? ''))?.id;
}

export const withoutScheme = (url: string): string => url.replace(/^[a-z]+:\/\//, '').replace(/\/$/, '');

/** Converts a decimal ID from the gateway to the hexadecimal form that etcd's logs and etcdctl use. */
export const hex = (id: string): string => BigInt(id).toString(16);
