import type { ClusterSpec, Router } from '../core/index.js';
import { InstalledHostSettings } from '../hosts/installed/settings.js';
import { createScripts } from '../shell/scripts.js';
import { createPgbouncer } from '../routers/pgbouncer/router.js';
import { adaptersByKind, type AddedKinds } from './by-kind.js';
import { routingSettings } from './settings.js';
import { createCommandRouter } from '../routers/command/router.js';
import { createHaproxy } from '../routers/haproxy/router.js';
import { inARow } from '../routers/in-a-row.js';
import { createNoRouter } from '../routers/none.js';
import { unnamedRouters } from '../routers/unnamed.js';

/** A router as one entry of `routing` has it. */
export type FromSettings = (settings: unknown) => Router;

/** Every way of routing. A new one is one line here and one in registry/settings.ts. */
const routers = (
  scriptsOn: ReturnType<typeof createScripts>,
): Readonly<Record<keyof typeof routingSettings, () => FromSettings>> => ({
  none: () => () => ({
    ...createNoRouter(),
    obstacles: (cluster, ctx) =>
      unnamedRouters(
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

/** @returns the router of a cluster; it throws SPEC_INVALID for an unknown kind or settings that are not valid for it */
export function createRouters(added: AddedKinds<FromSettings> = {}): (cluster: ClusterSpec) => Router {
  const routerOf = adaptersByKind(routingSettings, routers(createScripts()), added);
  return ({ name, routing }) => {
    const [first = createNoRouter(), ...more] = [routing]
      .flat()
      .map((settings) => routerOf(settings, `the routing settings of cluster ${name}`)(settings));
    return more.length === 0 ? first : inARow([first, ...more]);
  };
}
