import {
  type ClusterSpec,
  messageOf,
  nodeSpec,
  RollgateError,
  type SecretResolver,
} from '../../core/index.js';
import type { FoundCluster, FoundNode, FoundProcess } from '../../core/ports/discovery.js';
import { NodeName, NodeSpec } from '../../core/spec.js';
import { createEtcdClient, settingsOf } from './client.js';
import { certificateFault } from './certificates.js';
import type { EtcdConnection } from './context.js';
import { gatewayFault } from './gateway.js';
import { type ListedMember, readMembers, withoutScheme } from './member-list.js';
import { asRollgateError, isAuthRefusal } from './refusal.js';
import { readStatus } from './status.js';

/**
 * The cluster that a member belongs to.
 * @param url its client URL, `https://db-1:2379`
 * @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED
 */
export async function discoverEtcd(
  url: URL,
  tls: { readonly ca?: string; readonly cert?: string; readonly key?: string },
  secrets: SecretResolver,
): Promise<FoundCluster> {
  const client = createEtcdClient(secrets);
  const own = {
    ...(url.protocol === 'https:' && { tls }),
    ...(url.username !== '' && { user: decodeURIComponent(url.username), password: 'env:ETCD_PASSWORD' }),
  };
  const first = NodeSpec.parse({
    id: 'first',
    address: `${url.hostname}:${url.port || '2379'}`,
    host: { kind: 'unknown' },
  });
  const asked: ClusterSpec = {
    name: 'discovered',
    system: 'etcd',
    nodes: [first],
    artifacts: {},
    routing: { kind: 'none' },
    settings: { ...own, peers: {} },
  };
  const etcd = { client, cluster: asked };
  try {
    const members = await membersAt(etcd, first.id);
    const nodes = await Promise.all(members.map((member, i) => nodeOf(etcd, member, i)));
    const peers = nodes.map(({ id }, i) => [id, withoutScheme(members[i]?.peerUrls[0] ?? '')] as const);
    const peerTls = members.some((m) => m.peerUrls.some((u) => u.startsWith('https:')));
    return {
      name: 'etcd',
      system: 'etcd',
      settings: { ...own, peers: Object.fromEntries(peers), ...(peerTls && { peerTls }) },
      nodes,
    };
  } finally {
    await client.close();
  }
}

/** @throws SYSTEM_UNREACHABLE, SYSTEM_REFUSED naming the cause where it is known */
async function membersAt(etcd: EtcdConnection, node: string): Promise<readonly ListedMember[]> {
  const { address } = nodeSpec(etcd.cluster, node);
  try {
    return await readMembers(etcd, node);
  } catch (error) {
    const login =
      'Include the user name in the URL, as in http://root@host:2379, and set the password in ETCD_PASSWORD.';
    if (isAuthRefusal(error)) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not authenticate to ${address}: ${messageOf(error)}`,
        login,
      );
    }
    throw (
      certificateFault(address, error, settingsOf(etcd.cluster).tls) ??
      gatewayFault(address, error) ??
      asRollgateError(
        error,
        address,
        'list the cluster members',
        'Check that the address is the client URL of an etcd member.',
      )
    );
  }
}

const etcdProcess: FoundProcess = {
  program: 'etcd',
  file: 'member/snap/db',
  dataDirBy: ['data-dir', 'ETCD_DATA_DIR'],
  // https://etcd.io/docs/v3.6/install/
  releases:
    'https://github.com/etcd-io/etcd/releases/download/v{version}/etcd-v{version}-linux-{arch}.tar.gz',
};

async function nodeOf(etcd: EtcdConnection, member: ListedMember, index: number): Promise<FoundNode> {
  const decide: string[] = [];
  if (member.role === 'learner') decide.push('this member is a learner: promote or remove it');
  const id = NodeName.safeParse(member.name).success ? member.name : `etcd-${index + 1}`;
  if (id !== member.name)
    decide.push(`the member name "${member.name}" is not a valid node ID, so an ID was generated`);
  const { address, version, failure } = await findAddress(etcd, member);
  if (failure !== undefined) decide.push(`could not reach this member at its client address: ${failure}`);
  const elsewhere = member.peerUrls.map(withoutScheme).find((peer) => !isLoopback(peer));
  if (version !== undefined && isLoopback(address) && elsewhere !== undefined) {
    decide.push(
      `this loopback address is reachable only from the local host (the member's peer address is ${elsewhere})`,
    );
  }
  const node = { id, address, decide, process: etcdProcess };
  return version === undefined ? node : { ...node, version };
}

/** Where this very member answers: who is asked at a loopback address depends on who asks. */
async function findAddress(
  etcd: EtcdConnection,
  member: ListedMember,
): Promise<{ readonly address: string; readonly version?: string; readonly failure?: string }> {
  const places = addressesOf(member, nodeSpec(etcd.cluster, 'first').address);
  const failures: string[] = [];
  for (const address of places) {
    try {
      const { memberId, version } = await readStatus(etcd, 'first', { address });
      if (memberId === member.id) return { address, version };
      failures.push(`${address} belongs to a different member`);
    } catch (error) {
      failures.push(messageOf(error));
    }
  }
  return {
    address: places[0] ?? 'unknown:2379',
    failure: failures.join('; ') || 'the member advertises no client URL',
  };
}

/** What it tells its clients, then its machine at the port that was asked; loopback addresses last. */
function addressesOf({ clientUrls, peerUrls }: ListedMember, asked: string): readonly string[] {
  const told = clientUrls.map(withoutScheme);
  const port = asked.slice(asked.lastIndexOf(':'));
  const machines = [...told, ...peerUrls.map(withoutScheme)].map((a) => a.slice(0, a.lastIndexOf(':')));
  // A single member may tell nothing but localhost, and listen elsewhere as well.
  const last = told.length > 0 && machines.every(isLoopback) ? [asked] : [];
  const all = [...new Set([...told, ...machines.map((machine) => `${machine}${port}`), ...last])];
  return [...all.filter((a) => !isLoopback(a)), ...all.filter(isLoopback)];
}

export const isLoopback = (address: string): boolean => /^(localhost|127\.|\[::1\])/.test(address);
