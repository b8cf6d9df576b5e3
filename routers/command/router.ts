import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeSpec,
  type Router,
  type RoutingState,
} from '../../core/index.js';
import { errandName, notHeld, refused, routerHost, withoutErrands } from '../ask-router.js';
import { program } from '../../shell/load-script.js';
import type { RunScript, Scripts } from '../../shell/scripts.js';
import type { Reach } from '../../shell/settings.js';
import type { CommandRoutingSettings } from './settings.js';

const states: readonly string[] = ['routed', 'drained', 'not-managed'] satisfies RoutingState[];

/** Until it succeeds: whoever waits has nobody else. */
const untilDone = 'until "$@"; do sleep 0.5; done';

/** Those of `$@` that cannot be run. */
const findMissing =
  'for p; do { command -v "$p" && { [ "${p#/}" = "$p" ] || [ -x "$p" ]; }; } >/dev/null || echo "$p"; done';

const holdMeanwhile = program(import.meta.url, './hold.sh');

const commandHost = (command: readonly string[], run: RunScript) =>
  routerHost(`routing command "${command.join(' ')}"`, run);

/** The user's own programs. They are asked for the state after each change. */
export function createCommandRouter(
  settings: CommandRoutingSettings,
  scriptsOn: (at: Reach) => Scripts,
): Router {
  const run = scriptsOn(settings.machine).asLogin();
  const call = (command: readonly string[], { id, address }: NodeSpec, ctx: EffectContext) =>
    commandHost(command, run).query('"$@"', [...command, id, address], ctx, settings.timeout);
  const state = async (node: NodeSpec, ctx: EffectContext): Promise<RoutingState> => {
    const said = await call(settings.state, node, ctx);
    if (states.includes(said)) return said as RoutingState;
    throw refused(
      settings.state.join(' '),
      `unexpected output "${said}" (expected one of: ${states.join(', ')})`,
    );
  };
  return {
    async drain(_cluster, node, ctx) {
      await call(settings.drain, node, ctx);
    },
    async restore(_cluster, node, ctx) {
      await call(settings.restore, node, ctx);
    },
    state: (_cluster, node, ctx) => state(node, ctx),
    async obstacles(cluster, ctx) {
      const { drain, restore, hold, release, check } = settings;
      const programs = [drain, restore, settings.state, hold, release, check].flatMap(
        (c) => c?.slice(0, 1) ?? [],
      );
      const name = 'the host that runs the routing commands';
      const missing = await routerHost(name, run).query(findMissing, [...new Set(programs)], ctx);
      if (missing !== '')
        throw refused(name, `command not found or not executable: ${missing.replaceAll('\n', ', ')}`);
      for (const node of cluster.nodes) {
        await state(node, ctx);
        if (check) await call(check, node, ctx);
      }
      return hold ? withoutErrands(name, run, ctx) : [];
    },
    ...holding(settings, run, call),
  };
}

function holding(
  settings: CommandRoutingSettings,
  run: RunScript,
  call: (command: readonly string[], node: NodeSpec, ctx: EffectContext) => Promise<string>,
): Pick<Router, 'hold' | 'prolong' | 'release'> {
  const { hold, release, limit } = settings;
  if (!release) return {};
  const host = commandHost(release, run);
  const sendTo: Router['release'] = async ({ name: cluster }, primary, ctx) => {
    await call(release, primary, ctx);
    if (hold) await host.cancelWatchdog(errandName(cluster, settings), ctx);
  };
  if (!hold) return { release: sendTo };
  const setOff = (cluster: ClusterSpec, ctx: EffectContext): Promise<boolean> => {
    const name = errandName(cluster.name, settings);
    return host.armWatchdog({ name, afterMs: limit, script: untilDone, args: release }, ctx);
  };
  return {
    release: sendTo,
    async prolong(cluster, ctx) {
      await setOff(cluster, ctx);
    },
    async hold(cluster, primary, ctx) {
      if (!(await setOff(cluster, ctx))) {
        throw notHeld(
          'the routing.hold command',
          'the watchdog is currently resuming clients after an earlier pause',
          'rollgate retries automatically.',
        );
      }
      try {
        const args = [errandName(cluster.name, settings), ...hold, primary.id, primary.address];
        await commandHost(hold, run).query(holdMeanwhile, args, ctx, settings.timeout);
      } catch (error) {
        ctx.signal.throwIfAborted();
        await sendTo(cluster, primary, ctx);
        throw notHeld(
          'the routing.hold command',
          messageOf(error),
          'Fix the routing.hold command, then retry.',
        );
      }
    },
  };
}
