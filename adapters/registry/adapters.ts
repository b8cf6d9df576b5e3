import type {
  ClusterSpec,
  DataSystem,
  HostLookup,
  NodeSpec,
  Router,
  SecretResolver,
  SystemDependencies,
} from '../../core/index.js';
import { fromReleasedHost, type Host, toReleasedHost } from './released-host.js';
import { createInstalledHost } from '../hosts/installed/host.js';
import { createHosts } from './hosts.js';
import { createRouters } from './routers.js';
import { createSystems } from './systems.js';
import { noPlugins, type Plugins } from './plugins.js';
import { checkedHostKind, invalidHostKind } from './plugin-hosts.js';
import { protectDcs } from '../systems/postgres/patroni/dcs-quorum.js';

interface AdapterOptions {
  readonly secrets: SecretResolver;
  readonly plugins?: Plugins;
  /** A directory on the worker host for temporary copies of data from remote hosts. */
  readonly scratch?: string;
  readonly effect?: SystemDependencies['effect'];
  readonly onSlow?: SystemDependencies['onSlow'];
}

interface Adapters {
  readonly system: (name: string) => DataSystem;
  readonly host: HostLookup;
  readonly router: (cluster: ClusterSpec) => Router;
}

/**
 * Plugins that use the `Host` interface of release 0.1.0, the "released" interface, are converted to and from
 * the current interfaces here.
 */
export function createAdapters(options: AdapterOptions): Adapters {
  const { secrets, plugins = noPlugins, scratch, effect, onSlow } = options;
  const releasedHosts = new Map<string, Host>();
  const host = createHosts(
    { scratch },
    {
      ...mapValues(plugins.hostKinds ?? {}, (part, kind) => ({
        ...part,
        create(): HostLookup {
          const portsOf = part.create({ secrets, installed: createInstalledHost({ scratch }) });
          return checkedHostKind(kind, portsOf);
        },
      })),
      ...mapValues(plugins.hosts, (part, kind) => ({
        ...part,
        create(): HostLookup {
          const installed = toReleasedHost(createInstalledHost({ scratch }));
          const released = part.create({ secrets, installed });
          // A function without the methods of `Host` is the result of a `hostKinds` factory.
          if (typeof released === 'function' && !('status' in released))
            throw invalidHostKind(kind, 'must export it under "hostKinds" instead of "hosts"');
          releasedHosts.set(kind, released);
          return (node) => fromReleasedHost(released, node);
        },
      })),
    },
  );
  // A plugin's system receives the plugin's own `Host` object, which may have additional methods.
  const releasedHost = (node: NodeSpec): Host => {
    const bound = host(node);
    return releasedHosts.get(node.host.kind) ?? toReleasedHost(host, bound);
  };
  const deps = { host, secrets, effect, onSlow };
  const builtInSystem = createSystems(deps);
  return {
    host,
    system: createSystems(
      deps,
      mapValues(
        plugins.systems,
        (part) => () =>
          withDcsProtection(
            part.create({ ...deps, host: releasedHost, nodeHost: host, system: builtInSystem }),
          ),
      ),
    ),
    router: createRouters(
      mapValues(plugins.routers, (part) => ({
        ...part,
        create: () => (settings: unknown) =>
          part.create({ secrets, settings: part.settings.parse(settings) }),
      })),
    ),
  };
}

/** The system is changed in place if possible, because a copy of a class instance would lose its methods. */
function withDcsProtection(system: DataSystem): DataSystem {
  if (!system.dcs) return system;
  const target = Object.isExtensible(system) ? system : (Object.create(system) as DataSystem);
  return Object.defineProperty(target, 'colocated', { value: protectDcs(system.dcs), configurable: true });
}

const mapValues = <A, B>(
  parts: Readonly<Record<string, A>>,
  transform: (part: A, name: string) => B,
): Record<string, B> =>
  Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, transform(part, name)]));
