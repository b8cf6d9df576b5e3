import type {
  ClusterSpec,
  DataSystem,
  HostLookup,
  NodeSpec,
  Router,
  SecretResolver,
  SystemDependencies,
} from '../core/index.js';
import { fromReleasedHost, type Host, toReleasedHost } from '../compat/host.js';
import { bindHost } from '../core/ports/node/host.js';
import { createInstalledHost } from '../hosts/installed/host.js';
import { createHosts } from './hosts.js';
import { createRouters } from './routers.js';
import { createSystems } from './systems.js';
import { noPlugins, type Plugins } from './plugins.js';

interface AdapterOptions {
  readonly secrets: SecretResolver;
  readonly plugins?: Plugins;
  /** Directory of the worker for copies of data that lies on other machines. */
  readonly scratch?: string;
  readonly effect?: SystemDependencies['effect'];
  readonly onSlow?: SystemDependencies['onSlow'];
}

interface Adapters {
  readonly system: (name: string) => DataSystem;
  readonly host: HostLookup;
  readonly router: (cluster: ClusterSpec) => Router;
}

/** Every system, host and router that a process can use: those of rollgate and those of plugins. */
export function createAdapters({
  secrets,
  plugins = noPlugins,
  scratch,
  effect,
  onSlow,
}: AdapterOptions): Adapters {
  const releasedHosts = new Map<string, Host>();
  const host = createHosts(
    { scratch },
    {
      ...mapped(plugins.hostKinds ?? {}, (part) => ({
        ...part,
        create(): HostLookup {
          const portsOf = part.create({ secrets, installed: createInstalledHost({ scratch }) });
          return (node) => bindHost(node, portsOf(node));
        },
      })),
      ...mapped(plugins.hosts, (part, kind) => ({
        ...part,
        create(): HostLookup {
          const released = part.create({
            secrets,
            installed: toReleasedHost(createInstalledHost({ scratch })),
          });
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
  const ownSystem = createSystems(deps);
  return {
    host,
    system: createSystems(
      deps,
      mapped(
        plugins.systems,
        (part) => () => part.create({ ...deps, host: releasedHost, nodeHost: host, system: ownSystem }),
      ),
    ),
    router: createRouters(
      mapped(plugins.routers, (part) => ({
        ...part,
        create: () => (settings: unknown) =>
          part.create({ secrets, settings: part.settings.parse(settings) }),
      })),
    ),
  };
}

const mapped = <A, B>(
  parts: Readonly<Record<string, A>>,
  change: (part: A, name: string) => B,
): Record<string, B> =>
  Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, change(part, name)]));
