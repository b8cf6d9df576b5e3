import { RollgateError } from '../../core/index.js';
import { createApi } from '../hosts/kubernetes/api.js';
import { parseImage, versionOfImage } from '../hosts/kubernetes/images.js';
import { templateCommand } from '../hosts/kubernetes/lifecycle.js';
import { readSet, setName, type StatefulSet } from '../hosts/kubernetes/objects.js';
import { setObstacles } from '../hosts/kubernetes/set-checks.js';
import { ObjectName } from '../hosts/kubernetes/settings.js';
import type { Discovered, DiscoverOptions } from './types.js';
import { builtInSystems } from '../registry/systems.js';
import type { SystemName } from '../registry/settings.js';
import { type PodSet, unresolvedName } from '../systems/discovery.js';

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
  const { name: product = '', system = 'program' } = productOf(set.image) ?? {};
  const { describePods } = builtInSystems[system].discovery;
  if (!describePods) {
    throw new RollgateError(
      'USAGE',
      `${setName(reference)} runs ${product} (${set.image}), which rollgate does not support on Kubernetes`,
      'Use the operator or chart of that system. For the supported systems, see docs/kubernetes.md.',
    );
  }
  const { settings, addresses, todos } = describePods(podsOf(set), options.tls);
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

function productOf(image = ''): { readonly name: string; readonly system: SystemName } | undefined {
  const name = parseImage(image).repository.replace(/^.*\/|(-enterprise|-cluster|-repmgr|-\d+)$/g, '');
  const names = Object.keys(builtInSystems) as SystemName[];
  const system = names.find((candidate) => builtInSystems[candidate].discovery.images.includes(name));
  return system && { name, system };
}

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

const podsOf = (set: StatefulSet): PodSet => ({
  pods: set.pods,
  image: set.image,
  container: set.container.name,
  firstPort: set.container.ports?.[0]?.containerPort,
  hostOf: (pod) => `${pod}.${set.object.spec?.serviceName ?? ''}.${set.object.metadata?.namespace ?? ''}.svc`,
  readUrl: (...query) => readUrl(set, ...query),
});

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
    text.replace(/\$[({]?(\w+)[)}]?/g, (_, name: string) => env.get(name) ?? unresolvedName);
  for (const { name, value, valueFrom } of set.container.env ?? [])
    env.set(name, value === undefined ? fields[valueFrom?.fieldRef?.fieldPath ?? ''] : expand(value));
  const given = flag && new RegExp(`--${flag}[= ](\\S+)`).exec(templateCommand(set).command.join(' '))?.[1];
  const [text = ''] = expand(given ?? env.get(variable) ?? '').split(',');
  return URL.canParse(text) ? new URL(text) : undefined;
}
