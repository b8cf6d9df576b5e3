import {
  type ClusterSpec,
  messageOf,
  nodeSpec,
  RollgateError,
  type SecretResolver,
} from '../../../core/index.js';
import type {
  DiscoveredCluster,
  DiscoveredNode,
  DiscoveredProcess,
  DiscoveryLogin,
} from '../../../core/ports/discovery.js';
import { NodeName, NodeSpec } from '../../../core/spec.js';
import { createEtcdClient, settingsOf } from './client.js';
import { certificateFault } from './certificates.js';
import type { EtcdConnection } from './context.js';
import { gatewayFault } from './gateway.js';
import { type ListedMember, readMembers, withoutScheme } from './member-list.js';
import { asRollgateError, isAuthError } from './errors.js';
import type { EtcdSettings } from './settings.js';
import { readStatus } from './status.js';
import { skipsVerification, certifiedAddress } from '../locate-server.js';
import { nodeIdsOf } from '../node-ids.js';
import { hostPart } from '../../util/address.js';
import {
  type PodSet,
  type DiscoveryRequest,
  type PodDescription,
  unresolvedName,
  podTlsTodo,
  type SystemDiscovery,
} from '../discovery.js';

/**
 * @param url The client URL of any member, such as `https://db-1:2379`.
 * @throws SYSTEM_UNREACHABLE or SYSTEM_REFUSED.
 */
export async function discoverEtcd(
  url: URL,
  tls: { readonly ca?: string; readonly cert?: string; readonly key?: string },
  secrets: SecretResolver,
  login: DiscoveryLogin = {},
): Promise<DiscoveredCluster> {
  const client = createEtcdClient(secrets);
  const connection = {
    ...(url.protocol === 'https:' && { tls: withEtcdctlSettings(tls) }),
    ...(url.username !== '' && { user: decodeURIComponent(url.username), password: 'env:ETCD_PASSWORD' }),
    ...login,
  };
  // The client addresses nodes through a cluster specification, so wrap the URL in a provisional one.
  const first = NodeSpec.parse({
    id: 'first',
    address: `${url.hostname}:${url.port || '2379'}`,
    host: { kind: 'unknown' },
  });
  const provisional: ClusterSpec = {
    name: 'discovered',
    system: 'etcd',
    nodes: [first],
    artifacts: {},
    routing: { kind: 'none' },
    settings: { ...connection, peers: {} },
  };
  const etcd = { client, cluster: provisional };
  try {
    const members = await listMembers(etcd, first.id);
    const described = await Promise.all(members.map((member) => describeMember(etcd, member)));
    const hostIds = nodeIdsOf(
      'etcd',
      described.map(({ address }) => address),
    );
    const nodes = described.map((node, i) => (isValidId(node.id) ? node : { ...node, id: hostIds[i] ?? '' }));
    const peers = nodes.map(({ id }, i) => [id, withoutScheme(members[i]?.peerUrls[0] ?? '')] as const);
    const peerTls = members.some((m) => m.peerUrls.some((u) => u.startsWith('https:')));
    return {
      name: 'etcd',
      system: 'etcd',
      settings: { ...connection, peers: Object.fromEntries(peers), ...(peerTls && { peerTls }) },
      nodes,
    };
  } finally {
    await client.close();
  }
}

/**
 * @throws SYSTEM_UNREACHABLE or SYSTEM_REFUSED, with a specific remedy for authentication, TLS and gateway
 * problems.
 */
async function listMembers(etcd: EtcdConnection, node: string): Promise<readonly ListedMember[]> {
  const { address } = nodeSpec(etcd.cluster, node);
  try {
    return await readMembers(etcd, node);
  } catch (error) {
    const remedy =
      'Include the user name in the URL, as in http://root@host:2379, and set the password in ETCD_PASSWORD.';
    if (isAuthError(error)) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not authenticate to ${address}: ${messageOf(error)}`,
        remedy,
        { cause: error },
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

const etcdProcess: DiscoveredProcess = {
  program: 'etcd',
  isSelfContained: true,
  file: 'member/snap/db',
  dataDirBy: ['data-dir', 'ETCD_DATA_DIR'],
  // See https://etcd.io/docs/v3.6/install/.
  releases:
    'https://github.com/etcd-io/etcd/releases/download/v{version}/etcd-v{version}-linux-{arch}.tar.gz',
};

const isValidId = (name: string): boolean => NodeName.safeParse(name).success;

async function describeMember(etcd: EtcdConnection, member: ListedMember): Promise<DiscoveredNode> {
  const decide: string[] = [];
  if (member.role === 'learner') decide.push('this member is a learner: promote or remove it');
  if (!isValidId(member.name))
    decide.push(
      `the member name "${member.name}" is not a valid node ID, so the node is named after its host`,
    );
  const { address, version, failure } = await findAddress(etcd, member);
  if (failure !== undefined) decide.push(`could not reach this member at its client address: ${failure}`);
  const remotePeer = member.peerUrls.map(withoutScheme).find((peer) => !isLoopback(peer));
  if (version !== undefined && isLoopback(address) && remotePeer !== undefined) {
    decide.push(
      `this loopback address is reachable only from the local host (the member's peer address is ${remotePeer})`,
    );
  }
  const node = { id: member.name, address, decide, process: etcdProcess };
  return version === undefined ? node : { ...node, version };
}

/**
 * Finds an address at which the member responds with its own ID. The ID must be checked, because an
 * advertised loopback address may reach a different member from this host.
 */
async function findAddress(
  etcd: EtcdConnection,
  member: ListedMember,
): Promise<{ readonly address: string; readonly version?: string; readonly failure?: string }> {
  const candidates = candidateAddresses(member, nodeSpec(etcd.cluster, 'first').address);
  const failures: string[] = [];
  for (const candidate of candidates) {
    const address = await certifiedAddress(candidate, settingsOf(etcd.cluster).tls);
    try {
      const { memberId, version } = await readStatus(etcd, 'first', { address });
      if (memberId === member.id) return { address, version };
      failures.push(`${address} belongs to a different member`);
    } catch (error) {
      failures.push(messageOf(error));
    }
  }
  return {
    address: candidates[0] ?? 'unknown:2379',
    failure: failures.join('; ') || 'the member advertises no client URL',
  };
}

/**
 * Returns the addresses to try: the advertised client addresses, then the member's hosts with the port of
 * `entryAddress`. Loopback addresses come last.
 */
function candidateAddresses({ clientUrls, peerUrls }: ListedMember, entryAddress: string): readonly string[] {
  const advertised = clientUrls.map(withoutScheme);
  const port = entryAddress.slice(entryAddress.lastIndexOf(':'));
  const hosts = [...advertised, ...peerUrls.map(withoutScheme)].map(hostPart);
  // A standalone member may advertise only localhost although it also listens on other interfaces.
  const fallback = advertised.length > 0 && hosts.every(isLoopback) ? [entryAddress] : [];
  const all = [...new Set([...advertised, ...hosts.map((host) => `${host}${port}`), ...fallback])];
  return [...all.filter((a) => !isLoopback(a)), ...all.filter(isLoopback)];
}

/** A certificate from `--auto-tls` cannot be verified, so etcdctl needs this variable too. */
const withEtcdctlSettings = (tls: DiscoveryRequest['tls']): EtcdSettings['tls'] =>
  tls.ca === undefined && skipsVerification('etcd') ? { ...tls, rejectUnauthorized: false } : tls;

export const isLoopback = (address: string): boolean => /^(localhost|127\.|\[::1\])/.test(address);

function describePods(set: PodSet, tls: DiscoveryRequest['tls']): PodDescription {
  const clients = set.pods.map((pod) =>
    set.readUrl(pod, 'ETCD_ADVERTISE_CLIENT_URLS', 'advertise-client-urls'),
  );
  const peers = set.pods.map((pod) =>
    set.readUrl(pod, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'initial-advertise-peer-urls'),
  );
  const arePeersKnown = peers.every((url) => url && !url.host.includes(unresolvedName));
  const usesTls = clients[0]?.protocol === 'https:';
  return {
    settings: {
      peers: Object.fromEntries(
        set.pods.map((pod, i) => [pod, arePeersKnown ? peers[i]?.host : `${set.hostOf(pod)}:2380`]),
      ),
      ...(peers[0]?.protocol === 'https:' && { peerTls: true }),
      ...(usesTls && { tls: withEtcdctlSettings(tls) }),
    },
    // A fully qualified advertised name is the one that a certificate most likely contains.
    addresses: set.pods.map((pod, i) => {
      const { hostname = '', port = '' } = clients[i] ?? {};
      const isQualified = hostname.startsWith(set.hostOf(pod)) && !hostname.includes(unresolvedName);
      return `${isQualified ? hostname : set.hostOf(pod)}:${port || '2379'}`;
    }),
    todos: [
      ...(arePeersKnown
        ? []
        : [
            'The template does not show the peer URLs. Compare settings.peers with the output of "etcdctl member list".',
          ]),
      ...(usesTls ? [podTlsTodo] : []),
    ],
  };
}

export const etcdDiscovery: SystemDiscovery = {
  images: ['etcd'],
  describePods,
  byAddress: {
    forms: ['an etcd client URL (https://host:2379)'],
    passwordVariable: 'ETCD_PASSWORD',
    skipsVerification: () => skipsVerification('etcd'),
    recognizes: ({ url }) => typeof url !== 'string' && /^https?:$/.test(url.protocol),
    discover: ({ url, tls, secrets, login }) => discoverEtcd(new URL(url), tls, secrets, login),
    init: {
      askUser: (questions) => questions.text('etcd user', '--user NAME', 'root'),
      isLoginRejected: (error) => error instanceof Error && isAuthError(error.cause),
    },
  },
};
