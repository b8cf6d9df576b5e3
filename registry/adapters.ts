import type {
  ClusterSpec,
  DataSystem,
  Host,
  NodeSpec,
  Router,
  SecretResolver,
  SystemDependencies,
} from '../core/index.js';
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
  readonly host: (node: NodeSpec) => Host;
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
  const host = createHosts(
    { scratch },
    mapped(plugins.hosts, (part) => ({
      ...part,
      create: () => part.create({ secrets, installed: createInstalledHost({ scratch }) }),
    })),
  );
  const deps = { host, secrets, effect, onSlow };
  const ownSystem = createSystems(deps);
  return {
    host,
    system: createSystems(
      deps,
      mapped(plugins.systems, (part) => () => part.create({ ...deps, system: ownSystem })),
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

const mapped = <A, B>(parts: Readonly<Record<string, A>>, change: (part: A) => B): Record<string, B> =>
  Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, change(part)]));
