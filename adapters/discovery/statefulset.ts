import { RollgateError } from '../../core/index.js';
import { createApi } from '../hosts/kubernetes/api.js';
import { parseImage, versionOfImage } from '../hosts/kubernetes/images.js';
import { templateCommand } from '../hosts/kubernetes/lifecycle.js';
import { readSet, setName, type StatefulSet } from '../hosts/kubernetes/objects.js';
import { setObstacles } from '../hosts/kubernetes/set-checks.js';
import { ObjectName } from '../hosts/kubernetes/settings.js';
import type { Discovered, DiscoverOptions } from './types.js';

/*
 * Implements `rollgate discover k8s://NAMESPACE/NAME`. It reads only the StatefulSet, so that it also works outside
 * the cluster. The plan verifies the result against the servers.
 */

export async function discoverStatefulSet(url: URL, options: DiscoverOptions): Promise<Discovered> {
  const [namespace, statefulSet] = [url.host, url.pathname.slice(1).replace(/\/$/, '')];
  if (![namespace, statefulSet].every((name) => ObjectName.safeParse(name).success))
    throw new RollgateError(
      'USAGE',
      `invalid address "${url.href}"`,
      'Specify a StatefulSet as k8s://NAMESPACE/NAME.',
    );
  const reference = { api: createApi()(options.signal), settings: { namespace, statefulSet } };
  const set = withServerContainer(await readSet(reference));
  if (set.pods.length === 0)
    throw new RollgateError(
      'USAGE',
      `${setName(reference)} has 0 replicas`,
      'Scale it up, then run the command again.',
    );
  const product = productOf(set.image);
  if (product !== undefined && product !== 'etcd' && product !== 'vault') {
    throw new RollgateError(
      'USAGE',
      `${setName(reference)} runs ${product} (${set.image}), which rollgate does not support on Kubernetes`,
      'Use the operator or chart of that system. For the supported systems, see docs/kubernetes.md.',
    );
  }
  const { system, settings, addresses, todos } = describers[product ?? 'program'](set, options.tls);
  const review = [
    ...setObstacles(reference, set).map(({ code, message, remedy }) => `${code}: ${message}. ${remedy}`),
    ...(versionOfImage({}, set.image) === undefined
      ? [`The tag of ${set.image} has no version. List the image of each version in host.images.`]
      : []),
    ...todos,
  ];
  // The nodes share this object, so the file has one copy to edit.
  const host = { kind: 'kubernetes', namespace, statefulSet, container: set.container.name };
  const nodes = set.pods.map((id, i) => ({ id, address: addresses[i] ?? '', host }));
  return {
    name: options.name ?? statefulSet,
    spec: { system, settings, nodes, artifacts: {} },
    decide: nodes.map((_, i) => (i === 0 ? review : [])),
    between: { clients: [], routers: [] },
  };
}

const productOf = (image = ''): string | undefined =>
  /(?:^|\/)(etcd|vault|postgres|postgresql|spilo|patroni|redis|valkey)(-enterprise|-cluster|-repmgr|-\d+)?$/.exec(
    parseImage(image).repository,
  )?.[1];

/** A sidecar can precede the server, and Vault Agent is a sidecar with the image of Vault. */
function withServerContainer(set: StatefulSet): StatefulSet {
  const container =
    set.template.containers.find(
      (candidate) =>
        productOf(candidate.image) !== undefined &&
        !templateCommand({ container: candidate }).command.includes('agent'),
    ) ?? set.container;
  return { ...set, container, image: container.image ?? '' };
}

const podHost = ({ object }: StatefulSet, pod: string): string =>
  `${pod}.${object.spec?.serviceName ?? ''}.${object.metadata?.namespace ?? ''}.svc`;

/** Returns the first URL in a flag or variable as the pod sees it, or undefined if that is known only at run time. */
function readUrl(set: StatefulSet, pod: string, variable: string, flag?: string): URL | undefined {
  const fields: Record<string, string | undefined> = {
    'metadata.name': pod,
    'metadata.namespace': set.object.metadata?.namespace,
  };
  const env = new Map<string, string | undefined>([
    ['HOSTNAME', pod],
    ['hostname', pod],
  ]);
  const expand = (text: string): string =>
    text.replace(/\$[({]?(\w+)[)}]?/g, (_, name: string) => env.get(name) ?? unresolved);
  for (const { name, value, valueFrom } of set.container.env ?? [])
    env.set(name, value === undefined ? fields[valueFrom?.fieldRef?.fieldPath ?? ''] : expand(value));
  const given = flag && new RegExp(`--${flag}[= ](\\S+)`).exec(templateCommand(set).command.join(' '))?.[1];
  const [text = ''] = expand(given ?? env.get(variable) ?? '').split(',');
  return URL.canParse(text) ? new URL(text) : undefined;
}

const unresolved = 'unresolved.invalid';

interface Description {
  readonly system: string;
  readonly settings: Record<string, unknown>;
  readonly addresses: readonly string[];
  readonly todos: readonly string[];
}

const tlsTodo =
  "Mount the TLS files in the worker's pod, and set their paths in settings.tls. The server certificates must be valid for the node addresses.";

function describeEtcd(set: StatefulSet, tls: DiscoverOptions['tls']): Description {
  const clients = set.pods.map((pod) =>
    readUrl(set, pod, 'ETCD_ADVERTISE_CLIENT_URLS', 'advertise-client-urls'),
  );
  const peers = set.pods.map((pod) =>
    readUrl(set, pod, 'ETCD_INITIAL_ADVERTISE_PEER_URLS', 'initial-advertise-peer-urls'),
  );
  const arePeersKnown = peers.every((url) => url && !url.host.includes(unresolved));
  const usesTls = clients[0]?.protocol === 'https:';
  return {
    system: 'etcd',
    settings: {
      peers: Object.fromEntries(
        set.pods.map((pod, i) => [pod, arePeersKnown ? peers[i]?.host : `${podHost(set, pod)}:2380`]),
      ),
      ...(peers[0]?.protocol === 'https:' && { peerTls: true }),
      ...(usesTls && { tls }),
    },
    // A fully qualified advertised name is the one that a certificate most likely contains.
    addresses: set.pods.map((pod, i) => {
      const { hostname = '', port = '' } = clients[i] ?? {};
      const isQualified = hostname.startsWith(podHost(set, pod)) && !hostname.includes(unresolved);
      return `${isQualified ? hostname : podHost(set, pod)}:${port || '2379'}`;
    }),
    todos: [
      ...(arePeersKnown
        ? []
        : [
            'The template does not show the peer URLs. Compare settings.peers with the output of "etcdctl member list".',
          ]),
      ...(usesTls ? [tlsTodo] : []),
    ],
  };
}

function describeVault(set: StatefulSet, tls: DiscoverOptions['tls']): Description {
  const { protocol, port = '' } =
    readUrl(set, 'pod', 'VAULT_API_ADDR') ?? readUrl(set, 'pod', 'VAULT_ADDR') ?? {};
  const usesTls = protocol !== 'http:';
  return {
    system: 'vault',
    settings: { token: 'env:VAULT_TOKEN', ...(usesTls && { tls }) },
    addresses: set.pods.map((pod) => `${podHost(set, pod)}:${port || '8200'}`),
    todos: [
      'Provide VAULT_TOKEN to the worker. Without auto-unseal, also set settings.unsealKeys or unseal each pod manually. See docs/systems/vault.md.',
      ...(usesTls ? [tlsTodo] : []),
    ],
  };
}

const describeService = (set: StatefulSet): Description => ({
  system: 'program',
  settings: { adapter: ['/usr/local/bin/adapter'], process: set.container.name },
  addresses: set.pods.map((pod) => `${podHost(set, pod)}:${set.container.ports?.[0]?.containerPort ?? 80}`),
  todos: [
    `rollgate has no built-in support for ${set.image}. Set settings.adapter to the path of an adapter in the worker's pod, and check the port in each address. See docs/your-own-service.md.`,
  ],
});

const describers = { etcd: describeEtcd, vault: describeVault, program: describeService };
