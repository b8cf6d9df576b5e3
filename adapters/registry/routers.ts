import type { ClusterSpec, Router } from '../../core/index.js';
import { InstalledHostSettings } from '../hosts/installed/settings.js';
import { createScripts } from '../shell/scripts.js';
import { createPgbouncer } from '../routers/pgbouncer/router.js';
import { adaptersByKind, type PluginKinds } from './by-kind.js';
import { routingSettings } from './settings.js';
import { createCommandRouter } from '../routers/command/router.js';
import { createHaproxy } from '../routers/haproxy/router.js';
import { chainRouters } from '../routers/chain.js';
import { createNoRouter } from '../routers/none.js';
import { checkUndeclaredRouters } from '../routers/undeclared.js';

export type RouterFactory = (settings: unknown) => Router;

/** To add a kind, register it here and its schema in settings.ts. */
const builtInRouters = (
  scriptsOn: ReturnType<typeof createScripts>,
): Readonly<Record<keyof typeof routingSettings, () => RouterFactory>> => ({
  none: () => () => ({
    ...createNoRouter(),
    obstacles: (cluster, ctx) =>
      checkUndeclaredRouters(
        scriptsOn,
        ({ host }) => InstalledHostSettings.safeParse(host).data?.machine,
        cluster,
        ctx,
      ),
  }),
  haproxy: () => (settings) => createHaproxy(routingSettings.haproxy.parse(settings), scriptsOn),
  pgbouncer: () => (settings) => createPgbouncer(routingSettings.pgbouncer.parse(settings), scriptsOn),
  command: () => (settings) => createCommandRouter(routingSettings.command.parse(settings), scriptsOn),
});

/** The lookup throws SPEC_INVALID for an unknown kind or invalid settings. */
export function createRouters(
  pluginKinds: PluginKinds<RouterFactory> = {},
): (cluster: ClusterSpec) => Router {
  const routerOf = adaptersByKind(routingSettings, builtInRouters(createScripts()), pluginKinds);
  return ({ name, routing }) => {
    const [first = createNoRouter(), ...rest] = [routing]
      .flat()
      .map((settings) => routerOf(settings, `the routing settings of cluster ${name}`)(settings));
    return rest.length === 0 ? first : chainRouters([first, ...rest]);
  };
}
