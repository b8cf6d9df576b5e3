import { z } from 'zod';
import type { ClusterSpec, Member, NodeId } from '../../core/index.js';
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
  /** Empty until its process has joined. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/**
 * The member list, asked of one voter and confirmed by a quorum (`linearizable`), so that it is never an old one:
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-memberlistrequest-apietcdserverpbrpcproto
 */
export async function readMembers(etcd: EtcdConnection, node: NodeId): Promise<readonly ListedMember[]> {
  const said = await post(etcd, node, '/v3/cluster/member/list', { linearizable: true }, Members);
  const { peers } = settingsOf(etcd.cluster);
  return said.members.map((m) => ({
    id: m.ID,
    node: nodeByPeer(etcd.cluster, peers, m.peerURLs),
    role: m.isLearner ? 'learner' : 'voter',
    started: m.name !== '',
    name: m.name,
    peerUrls: m.peerURLs,
    clientUrls: m.clientURLs,
  }));
}

/** A name can be given twice, a peer address cannot. */
function nodeByPeer(
  cluster: ClusterSpec,
  peers: Readonly<Record<NodeId, string>>,
  urls: readonly string[],
): NodeId | undefined {
  const addresses = urls.map(withoutScheme);
  return cluster.nodes.find((n) => addresses.includes(peers[n.id] ?? ''))?.id;
}

export const withoutScheme = (url: string): string => url.replace(/^[a-z]+:\/\//, '').replace(/\/$/, '');

/** Converts a decimal ID from the gateway to the hexadecimal form that etcd's logs and etcdctl use. */
export const hex = (id: string): string => BigInt(id).toString(16);
