import type { ClusterSpec, EffectContext, NodeId, Router } from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { errandName, refused, routerHost, unreachable, withoutErrands } from '../ask-router.js';
import { program } from '../../shell/load-script.js';
import type { Scripts } from '../../shell/scripts.js';
import type { Reach } from '../../shell/settings.js';
import { together } from '../together.js';
import { obstaclesIn, unnamedProcesses } from './obstacles.js';
import { type NodeServer, ofNodes } from './of-nodes.js';
import { askForServers, type Server, serversIn } from './servers.js';
import type { HaproxySettings } from './settings.js';

/** How long the checks of a node that is back are waited for, ms. One that no backend wants, such as a primary where only replicas are, never comes up. */
const upWithinMs = 20_000;
const lookEveryMs = 200;
/** After so long HAProxy's own checks say again who the primary is, ms. */
const toldForMs = 10_000;

const talk = program(import.meta.url, './talk.sh');
const talkMeanwhile = program(import.meta.url, './talk-meanwhile.sh');
const findAddresses = program(import.meta.url, './addresses.sh');

const nothing = (): Promise<void> => Promise.resolve();

/** A node is taken out by `state drain`: sessions that it has go on, and its checks as well, so that it comes back when they say so. */
export function createHaproxy(settings: HaproxySettings, scriptsOn: (at: Reach) => Scripts): Router {
  const scripts = scriptsOn(settings.machine);
  const run = settings.user === undefined ? scripts.asLogin() : scripts.as(settings.user);
  const { machine } = settings;
  const name = `HAProxy at ${settings.socket}${machine.kind === 'ssh' ? ` on ${machine.destination}` : ''}`;
  const host = routerHost(name, run);

  const say = (commands: readonly string[], ctx: EffectContext, undoneBy?: string): Promise<string> => {
    const script = undoneBy === undefined ? talk : talkMeanwhile;
    const words = [settings.socket, commands.join(';'), undoneBy ?? ''];
    return host.query(script, words, ctx);
  };
  const all = async ({ nodes }: ClusterSpec, ctx: EffectContext): Promise<readonly NodeServer[]> => {
    const said = await say(askForServers, ctx);
    try {
      return await ofNodes(serversIn(said), nodes, settings.servers, async (hosts) => {
        const lines = await host.query(findAddresses, hosts, ctx);
        return new Set(lines.split('\n'));
      });
    } catch (error) {
      throw unreachable(name, String(error), error);
    }
  };
  /** It says nothing where it has done it. */
  const change = async (
    commands: readonly string[],
    ctx: EffectContext,
    undoneBy?: string,
  ): Promise<void> => {
    if (commands.length === 0) return;
    const said = await say([...new Set(commands)], ctx, undoneBy);
    if (said !== '') throw refused(name, said);
  };
  const set = ({ backend, name: server }: Server, what: string): string =>
    `set server ${backend}/${server} ${what}`;
  const makeReady = (servers: readonly Server[]): string[] =>
    servers.filter((s) => s.admin !== 'ready').map((s) => set(s, 'state ready'));

  const prepareRelease: NonNullable<Router['prepareRelease']> = async (cluster, primary, ctx) => {
    if (settings.writes.length === 0) return nothing;
    const servers = await all(cluster, ctx);
    const found = servers.filter((s) => settings.writes.includes(s.backend));
    const wanted = found.filter((s) => s.node === primary.id);
    const others = found.filter((s) => s.node !== primary.id && s.up);
    const late = wanted.filter((s) => !s.up || s.admin !== 'ready');
    if (new Set(wanted.map((s) => s.backend)).size < settings.writes.length) {
      throw refused(
        name,
        `at least one write backend (${settings.writes.join(', ')}) has no server for ${primary.id}`,
      );
    }
    if (late.length === 0 && others.length === 0) return nothing;
    // Its checks may still see what was: they are off for a moment, and on again whatever becomes of us.
    const checksOn = new Set(found.map((s) => `enable health ${s.health}`));
    const errand = {
      name: errandName(cluster.name, settings),
      afterMs: toldForMs,
      script: talk,
      args: [settings.socket, [...checksOn].join(';')],
    };
    await host.armWatchdog(errand, ctx);
    return () =>
      change(
        [
          ...wanted.map((s) => `disable health ${s.health}`),
          ...wanted.flatMap((s) => [`set server ${s.health} state ready`, set(s, 'state ready')]),
          ...wanted.map((s) => `set server ${s.health} health up`),
          ...others.map((s) => `set server ${s.health} health down`),
          ...amongReplicas(settings, servers, primary.id).map(
            (s) => `set server ${s.health} health stopping`,
          ),
        ],
        ctx,
        errand.name,
      );
  };

  return {
    async drain(cluster, node, ctx) {
      const { of } = takenOut(settings, await all(cluster, ctx));
      await change(
        of(node.id)
          .filter((s) => s.admin === 'ready')
          .map((s) => set(s, 'state drain')),
        ctx,
      );
    },

    async restore(cluster, node, ctx) {
      const began = performance.now();
      let isExpected = false;
      const tryRestore = async (): Promise<boolean> => {
        const { of, left } = takenOut(settings, await all(cluster, ctx));
        const found = of(node.id);
        const isLate = performance.now() - began >= upWithinMs;
        // A node can be back before the checks have called it down. If the next one fails still, the sessions that it has got
        // meanwhile may be ended (`on-marked-down shutdown-sessions`).
        const falling = isLate ? [] : found.filter((s) => s.falling && s.admin !== 'ready');
        await change(makeReady([...found, ...left].filter((s) => !falling.includes(s))), ctx);
        // One that DNS has dropped comes back when DNS has it again.
        isExpected ||= found.length > 0 || left.length > 0;
        return isLate || !isExpected || (falling.length === 0 && found.some((s) => s.up));
      };
      await waitUntil(tryRestore, { pollMs: lookEveryMs }, { signal: ctx.signal });
    },

    async state(cluster, node, ctx) {
      const { of, left } = takenOut(settings, await all(cluster, ctx));
      const found = of(node.id);
      return together(
        (found.length > 0 ? found : left).map((s) => (s.admin === 'ready' ? 'routed' : 'drained')),
      );
    },

    obstacles: async (cluster, ctx) => {
      const servers = await all(cluster, ctx);
      const { all: out } = takenOut(settings, servers);
      const writing = servers.filter((s) => settings.writes.includes(s.backend));
      // It refuses who may not change a server first, and then that there is no such state: nothing is changed.
      const trials = [
        ...[...out, ...writing].map((s) => set(s, 'state unchanged')),
        ...writing.map((s) => `set server ${s.health} health unchanged`),
      ];
      const said = trials.length === 0 ? '' : await say([...new Set(trials)], ctx);
      const denied = said
        .split('\n')
        .filter((line) => line !== '' && !/^'set server .*' expects /.test(line));
      const found = [
        ...obstaclesIn(name, settings, cluster, servers, [...new Set(denied)]),
        ...unnamedProcesses(name, settings, cluster, await say(['show info'], ctx)),
      ];
      return writing.length === 0 ? found : [...found, ...(await withoutErrands(name, run, ctx))];
    },

    prepareRelease,
    release: async (cluster, primary, ctx) => (await prepareRelease(cluster, primary, ctx))(),
  };
}

/**
 * Servers by which nodes are taken out. Not where the primary alone gets in, nor those whose health is that of such a server: whoever
 * becomes the primary while a node is out must get the writers.
 */
function takenOut({ writes, backends }: HaproxySettings, servers: readonly NodeServer[]) {
  const writing = new Set(servers.filter((s) => writes.includes(s.backend)).map((s) => s.health));
  const all = servers.filter(
    ({ backend, name }) =>
      !writes.includes(backend) &&
      !writing.has(`${backend}/${name}`) &&
      (backends?.includes(backend) ?? true),
  );
  return {
    writing,
    all: all.filter((s) => s.node !== undefined),
    of: (node: NodeId): readonly NodeServer[] => all.filter((s) => s.node === node),
    left: all.filter((s) => s.left),
  };
}

/**
 * Where it was a replica its checks will fail soon, and end the sessions that it has then: it gets no new ones, if there is
 * another server. Where it is wanted all the same the next check says so.
 */
function amongReplicas(
  settings: HaproxySettings,
  servers: readonly NodeServer[],
  primary: NodeId,
): readonly NodeServer[] {
  const { of, writing } = takenOut(settings, servers);
  return of(primary).filter(
    ({ backend, health, up, checked }) =>
      up &&
      checked &&
      !writing.has(health) &&
      servers.some((s) => s.backend === backend && s.node !== primary && s.up),
  );
}
