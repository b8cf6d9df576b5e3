import {
  type ClusterSpec,
  type EffectContext,
  type NodeSpec,
  RollgateError,
  type Router,
} from '../../core/index.js';
import { errandName, notHeld, refused, routerHost, withoutErrands } from '../ask-router.js';
import type { Scripts } from '../../shell/scripts.js';
import type { Reach } from '../../shell/settings.js';
import { obstaclesIn } from './obstacles.js';
import { scriptArguments, scripts } from './scripts.js';
import type { PgbouncerSettings } from './settings.js';

const tooLong = 75;
const leadsNowhere = 76;
/** How long a way to the primary is waited for in one call, in tenths of a second. */
const tries = 100;

/**
 * It holds everybody who writes through it, and sends them to the primary. It takes no node out: entries that lead to
 * replicas lead to another router, and their connections are made anew when a node is taken out there.
 *
 * Beside a node (`beside`) it sends nobody on: clients of that node are held, and leave between two of their transactions.
 */
export function createPgbouncer(settings: PgbouncerSettings, scriptsOn: (at: Reach) => Scripts): Router {
  const run = scriptsOn(settings.machine).as(settings.user);
  const location = settings.machine.kind === 'ssh' ? ` on ${settings.machine.destination}` : '';
  const name = `PgBouncer at ${settings.sockets.join(', ')}${location}`;
  const host = routerHost(name, run);
  const addressOf = ({ id, address }: NodeSpec): string => settings.nodes[id] ?? address;
  /** The address of the node whose clients alone it serves. */
  const hereIn = (cluster: ClusterSpec): string | undefined =>
    cluster.nodes.filter((node) => node.id === settings.beside).map(addressOf)[0];
  const before = (cluster: ClusterSpec): string[] =>
    scriptArguments(settings, cluster.nodes.map(addressOf), hereIn(cluster));
  const errand = (cluster: ClusterSpec): string => errandName(cluster.name, settings);
  const { within, limit } = settings.hold;

  const query = (script: string, cluster: ClusterSpec, more: readonly string[], ctx: EffectContext) =>
    host.query(script, [...before(cluster), ...more], ctx);
  const setOff = (cluster: ClusterSpec, ctx: EffectContext): Promise<boolean> => {
    const left = { name: errand(cluster), afterMs: limit, script: scripts.errand, args: before(cluster) };
    return host.armWatchdog(left, ctx);
  };
  /** One that is being done ends by itself, with the same outcome. */
  const callOff = (cluster: ClusterSpec, ctx: EffectContext) => host.cancelWatchdog(errand(cluster), ctx);

  /** Each connection of `reads` is made anew as soon as its transaction has ended. */
  const reconnect = async (cluster: ClusterSpec, ctx: EffectContext): Promise<void> => {
    if (settings.reads.length === 0) return;
    await query(scripts.reconnect, cluster, [settings.reads.join(' ')], ctx);
  };

  const hold = async (cluster: ClusterSpec, ctx: EffectContext): Promise<void> => {
    if (!(await setOff(cluster, ctx))) {
      const why =
        "rollgate's watchdog on the PgBouncer host is resuming clients because an earlier pause exceeded routing.hold.limit";
      throw notHeld(name, why, 'rollgate retries the pause automatically.');
    }
    const more = [String(within / 1000), errand(cluster)];
    const { code, stderr } = await host.run(scripts.hold, [...before(cluster), ...more], ctx);
    if (code === 0) return;
    await callOff(cluster, ctx);
    if (code === leadsNowhere) {
      throw refused(
        name,
        `clients were not paused because PgBouncer would be unable to redirect them to a new primary: ${stderr}`,
      );
    }
    const why =
      code === tooLong
        ? `a client transaction did not finish within ${within} ms`
        : `PAUSE failed: ${stderr || `exit code ${code}`}`;
    throw notHeld(
      name,
      why,
      'Terminate any long-running transaction or raise routing.hold.within, then retry.',
    );
  };

  return {
    async drain(cluster, node, ctx) {
      if (settings.beside === undefined) return reconnect(cluster, ctx);
      if (settings.beside !== node.id) return;
      try {
        await hold(cluster, ctx);
      } catch (error) {
        // Whoever is there for longer ends with the node, as at any other router.
        if (error instanceof RollgateError && error.code === 'CLIENTS_NOT_HELD') return;
        throw error;
      }
      await query(scripts.leave, cluster, [], ctx);
      await callOff(cluster, ctx);
    },
    restore: () => Promise.resolve(),
    state: () => Promise.resolve('not-managed'),

    async obstacles(cluster, ctx, migrates) {
      const said = await query(scripts.inspect, cluster, [settings.reads.join(' '), errand(cluster)], ctx);
      const nodes = cluster.nodes.map(addressOf);
      const found = obstaclesIn(name, settings, nodes, said, { migrates, here: hereIn(cluster) });
      return [...found, ...(await withoutErrands(name, run, ctx))];
    },

    async hold(cluster, primary, ctx) {
      if (settings.beside === undefined || settings.beside === primary.id) await hold(cluster, ctx);
    },

    async waiting(cluster, ctx) {
      const held = await query(scripts.held, cluster, [], ctx);
      if (held === '') return [];
      return [
        { key: `${name} ${held}`, what: `clients of ${held.replaceAll(' ', ', ')} are paused by ${name}` },
      ];
    },

    async prolong(cluster, ctx) {
      await setOff(cluster, ctx);
    },

    async release(cluster, primary, ctx) {
      const args = [addressOf(primary), String(tries), errand(cluster)];
      const resumed = await query(scripts.release, cluster, args, ctx);
      // Also where nobody was held, beside another node: `prolong` has set it there, too.
      if (resumed === '' && settings.beside === undefined) return;
      await callOff(cluster, ctx);
      // The new primary was a replica just now, and the next router will end the sessions that it has as such.
      await reconnect(cluster, ctx);
    },
  };
}
