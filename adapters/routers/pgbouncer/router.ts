import {
  type ClusterSpec,
  type EffectContext,
  type NodeSpec,
  RollgateError,
  type Router,
} from '../../../core/index.js';
import { taggedValues } from '../../shell/output.js';
import { hostPart, portPart } from '../../util/address.js';
import { expireWatchdog } from '../../shell/watchdog.js';
import { awaitAll } from '../../util/await-all.js';
import { routerWatchdogName, pauseFailed, refused, routerHost } from '../router-host.js';
import type { ScriptsForHost } from '../../shell/scripts.js';
import { missingInstanceObstacles, pgbouncerObstacles } from './obstacles.js';
import { scriptArguments, scripts } from './scripts.js';
import type { PgbouncerSettings } from './settings.js';

/** The exit code of `list-operator-pauses.sh` if an earlier attempt may have paused the clients. */
const ownPauseCode = 73;
/** The exit codes with which `pause.sh` confirms that it has paused no client. */
const notPausedCode = 74;
const timedOutCode = 75;
const cannotRedirectCode = 76;
/** The number of attempts, 0.1 seconds apart, that `release.sh` makes to reach the primary. */
const releaseAttempts = 100;
/** After a longer pause, `release.sh` queries PgBouncer again instead of using the state from `pause.sh`. */
const stateValidMs = 5000;

type Pauses =
  | { readonly kind: 'none' | 'own' }
  | { readonly kind: 'operator'; readonly entries: string }
  | { readonly kind: 'unknown'; readonly reason: string };

const consoleRemedy = 'Check that the admin console of every PgBouncer process responds, then retry.';

const pausedByOperator = (router: string, entries: string): RollgateError =>
  new RollgateError(
    'CLIENTS_NOT_HELD',
    `these database entries of ${router} were paused outside rollgate, and continuing would resume them: ${entries}`,
    'The primary has not changed. When the pause is no longer needed, run RESUME for each entry in the PgBouncer console, then retry.',
  );

/**
 * Creates a router that pauses PgBouncer's write clients (`hold`) and resumes them on the new primary
 * (`release`). A watchdog on the host resumes them if no worker does. Read entries point to a load balancer,
 * so a drain only replaces their server connections.
 *
 * If the instance serves a single node (`routing.beside`), its entries are never redirected. Its clients are
 * instead paused between transactions and then disconnected.
 */
export function createPgbouncer(settings: PgbouncerSettings, scriptsForHost: ScriptsForHost): Router {
  const { beside: colocatedNodeId } = settings;
  const { within: pauseTimeoutMs, limit: maxPauseMs } = settings.hold;
  const location = settings.machine.kind === 'ssh' ? ` on ${settings.machine.destination}` : '';
  const name = `PgBouncer at ${settings.sockets.join(', ')}${location}`;
  const host = routerHost(name, scriptsForHost(settings.machine).as(settings.user));
  const addressOf = ({ id, address }: NodeSpec): string => settings.nodes[id] ?? address;
  const colocatedAddress = (cluster: ClusterSpec): string | undefined =>
    cluster.nodes.filter((node) => node.id === colocatedNodeId).map(addressOf)[0];
  const commonArgs = (cluster: ClusterSpec): string[] =>
    // `cluster` can be a subset without the colocated node. Its ID then stands in, and matches no address.
    scriptArguments(settings, cluster.nodes.map(addressOf), colocatedAddress(cluster) ?? colocatedNodeId);
  const watchdogName = (cluster: ClusterSpec): string => routerWatchdogName(cluster.name, settings);
  const readsWatchdogName = (cluster: ClusterSpec): string => `${watchdogName(cluster)}-reads`;

  const query = (script: string, cluster: ClusterSpec, args: readonly string[], ctx: EffectContext) =>
    host.query(script, [...commonArgs(cluster), ...args], ctx);
  /** Starts the watchdog timer, or resets its deadline. Returns false if it is already resuming clients. */
  const armWatchdog = (cluster: ClusterSpec, ctx: EffectContext): Promise<boolean> => {
    const action = { script: scripts.watchdog, args: commonArgs(cluster) };
    return host.armWatchdog({ name: watchdogName(cluster), afterMs: maxPauseMs, ...action }, ctx);
  };
  /** A watchdog that has already fired resumes the clients too, so callers ignore the result. */
  const cancelWatchdog = (cluster: ClusterSpec, ctx: EffectContext) =>
    host.cancelWatchdog(watchdogName(cluster), ctx);

  /** Replaces each server connection of the read entries when its transaction finishes. */
  const reconnect = async (cluster: ClusterSpec, ctx: EffectContext): Promise<void> => {
    if (settings.reads.length === 0) return;
    await query(scripts.reconnect, cluster, [settings.reads.join(' ')], ctx);
  };

  /** Returns who has paused write entries. `unknown` means that a console did not respond. */
  const readPauses = async (cluster: ClusterSpec, ctx: EffectContext): Promise<Pauses> => {
    const args = [...commonArgs(cluster), watchdogName(cluster)];
    const { code, stdout, stderr } = await host.run(scripts.listOperatorPauses, args, ctx);
    const entries = stdout.toString().trim();
    if (code === ownPauseCode) return { kind: 'own' };
    if (code !== 0) return { kind: 'unknown', reason: stderr || `exit code ${code}` };
    return entries === '' ? { kind: 'none' } : { kind: 'operator', entries };
  };

  /** The output of the latest pause, which only the next release may use. */
  let lastPause: { readonly state: readonly string[]; readonly at: number } | undefined;

  const pauseClients = async (cluster: ClusterSpec, ctx: EffectContext): Promise<void> => {
    // Renewals and monitoring run concurrently with the release. Open their shells now, because an SSH login can
    // take longer than the whole switchover.
    const openShell = () => host.run(':', [], ctx);
    const [earlier] = await Promise.all([readPauses(cluster, ctx), openShell(), openShell()]);
    if (earlier.kind === 'operator') throw pausedByOperator(name, earlier.entries);
    if (earlier.kind === 'unknown') throw pauseFailed(name, earlier.reason, consoleRemedy);
    if (!(await armWatchdog(cluster, ctx))) {
      const reason =
        "rollgate's watchdog on the PgBouncer host is resuming clients because an earlier pause exceeded routing.hold.limit";
      throw pauseFailed(name, reason, 'Retry when the clients have resumed.');
    }
    const args = [String(pauseTimeoutMs / 1000), watchdogName(cluster)];
    const { code, stdout, stderr } = await host.run(scripts.pause, [...commonArgs(cluster), ...args], ctx);
    if (code === 0) {
      lastPause = { state: stdout.toString().split('\0').slice(0, -1), at: performance.now() };
      return;
    }
    // The script undoes a failed pause itself. The watchdog stays if that failed, or if an earlier pause may remain.
    const isUndone =
      code === timedOutCode ||
      (earlier.kind === 'none' && (code === notPausedCode || code === cannotRedirectCode));
    if (isUndone) await cancelWatchdog(cluster, ctx);
    if (code === cannotRedirectCode) {
      throw refused(
        name,
        `clients were not paused because PgBouncer would be unable to redirect them to a new primary: ${stderr}`,
      );
    }
    if (code === timedOutCode) {
      throw pauseFailed(
        name,
        `a client transaction did not finish within ${pauseTimeoutMs} ms`,
        'Terminate any long-running transaction, then retry. To wait longer, raise routing.hold.within and start a new run.',
      );
    }
    // SHOW DATABASES does not reveal a global pause.
    const remedy = stderr.includes('already suspended/paused')
      ? 'PgBouncer was paused as a whole outside rollgate. When that pause is no longer needed, run RESUME in its console, then retry.'
      : consoleRemedy;
    const warning = isUndone ? '' : 'Clients may remain paused until routing.hold.limit expires. ';
    throw pauseFailed(name, `PAUSE failed: ${stderr || `exit code ${code}`}`, warning + remedy);
  };

  return {
    async drain(cluster, node, ctx) {
      if (colocatedNodeId === undefined) return reconnect(cluster, ctx);
      if (colocatedNodeId !== node.id) return;
      try {
        await pauseClients(cluster, ctx);
      } catch (error) {
        // A transaction that outlasts the pause timeout ends when the node stops, as with any other proxy.
        if (error instanceof RollgateError && error.code === 'CLIENTS_NOT_HELD') return;
        throw error;
      }
      // Disconnect the paused clients, so that they reconnect to another node.
      await query(scripts.disconnect, cluster, [], ctx);
      await cancelWatchdog(cluster, ctx);
    },
    // A drain leaves no state in PgBouncer, so there is nothing to restore or report.
    restore: () => Promise.resolve(),
    state: () => Promise.resolve('not-managed'),

    async obstacles(cluster, ctx, isMajorUpgrade, outageMs, redirectedPorts = []) {
      // A target that is not running yet is absent from `cluster`, so a placeholder tests the edits for its nodes.
      const args = [
        settings.reads.join(' '),
        watchdogName(cluster),
        isMajorUpgrade ? 'target.invalid:5432' : '',
      ];
      const output = await query(scripts.inspect, cluster, args, ctx);
      // A write entry needs no redirect if its load balancer follows the cutover, so its address counts as a node's.
      const balancers = taggedValues(output, 'entry').flatMap((row) => {
        const [entry = '', address = ''] = row.split(' ');
        return settings.writes.includes(entry) && redirectedPorts.includes(portPart(address)) ? address : [];
      });
      const nodes = [...cluster.nodes.map(addressOf), ...balancers];
      const options = { isMajorUpgrade, outageMs, colocatedAddress: colocatedAddress(cluster) };
      const obstacles = pgbouncerObstacles(name, settings, nodes, output, options);
      // Neither kind of major upgrade switches over. The first colocated instance reports for all of them.
      const first = [cluster.routing].flat().find((entry) => entry['beside'] !== undefined)?.['beside'];
      const reports =
        colocatedNodeId !== undefined &&
        colocatedNodeId === first &&
        !isMajorUpgrade &&
        outageMs === undefined;
      return [
        ...obstacles,
        ...(reports ? missingInstanceObstacles(cluster) : []),
        ...(await host.checkWatchdogSupport(ctx)),
      ];
    },

    async logins(nodes, ctx) {
      const hostOf = (node: NodeSpec): string => hostPart(addressOf(node)).replace(/^\[|\]$/g, '');
      const output = await host.query(scripts.clientAddresses, nodes.map(hostOf), ctx);
      return nodes.flatMap((node) => {
        const [from] = taggedValues(output, `from ${hostOf(node)}`);
        return from === undefined ? [] : { ...settings.login, node: node.id, from };
      });
    },

    async hold(cluster, primary, ctx) {
      if (colocatedNodeId === undefined || colocatedNodeId === primary.id) await pauseClients(cluster, ctx);
    },

    async holdReads(cluster, ctx) {
      if (settings.reads.length === 0) return;
      const entries = settings.reads.join(' ');
      const watchdog = {
        name: readsWatchdogName(cluster),
        afterMs: pauseTimeoutMs + maxPauseMs,
        script: scripts.resumeReads,
        args: [...commonArgs(cluster), entries],
      };
      // A watchdog that has fired is still managing the pause of an earlier attempt.
      if (await host.armWatchdog(watchdog, ctx))
        await query(
          scripts.pauseReads,
          cluster,
          [entries, String(pauseTimeoutMs / 1000), watchdog.name],
          ctx,
        );
    },
    async waiting(cluster, ctx) {
      const paused = await query(scripts.listPaused, cluster, [], ctx);
      if (paused === '') return [];
      const description = `clients of ${paused.replaceAll(' ', ', ')} are paused by ${name}`;
      return [{ key: `${name} ${paused}`, what: description }];
    },

    async prolong(cluster, ctx) {
      // A rollback renews without knowing whether there is a pause, and must not take over an operator's.
      const kind = lastPause ? 'own' : (await readPauses(cluster, ctx)).kind;
      if (kind === 'own' || kind === 'none') await armWatchdog(cluster, ctx);
    },

    async release(cluster, primary, ctx, options) {
      const state = lastPause && performance.now() - lastPause.at < stateValidMs ? lastPause.state : [];
      lastPause = undefined;
      const args = [addressOf(primary), String(releaseAttempts), watchdogName(cluster), ...state];
      // The output is empty if there was no pause to end.
      const endedPause = await query(scripts.release, cluster, args, ctx);
      // With `routing.beside`, `prolong` also arms the watchdogs of instances that paused no clients.
      if (endedPause === '' && colocatedNodeId === undefined) return;
      // The load balancer is about to terminate the read sessions that the new primary served as a replica. A
      // retry skips the reconnect once the watchdog is canceled, so both requests are sent together.
      const reconnects = options?.keepsRoles ? [] : [reconnect(cluster, ctx)];
      // Readers that `holdReads` has paused resume through their watchdog.
      const resumesReads =
        settings.reads.length === 0 ? [] : [expireWatchdog(host.run, readsWatchdogName(cluster), ctx)];
      await awaitAll([...reconnects, ...resumesReads, cancelWatchdog(cluster, ctx)]);
    },
  };
}
