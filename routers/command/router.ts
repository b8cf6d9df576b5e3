import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeSpec,
  type Router,
  type RoutingState,
} from '../../core/index.js';
import { ask, errandName, must, notHeld, refused, withoutErrands } from '../ask-router.js';
import { callOffErrand, setErrand } from '../../shell/watchdog.js';
import { program } from '../../shell/load-script.js';
import type { Scripts } from '../../shell/scripts.js';
import type { Reach } from '../../shell/settings.js';
import type { CommandRoutingSettings } from './settings.js';

const states: readonly string[] = ['routed', 'drained', 'not-managed'] satisfies RoutingState[];

/** Until it succeeds: whoever waits has nobody else. */
const untilDone = 'until "$@"; do sleep 0.5; done';

/** Those of `$@` that cannot be run. */
const findMissing =
  'for p; do { command -v "$p" && { [ "${p#/}" = "$p" ] || [ -x "$p" ]; }; } >/dev/null || echo "$p"; done';

const holdMeanwhile = program(import.meta.url, './hold.sh');

/** The user's own programs. They are asked for the state after each change. */
export function createCommandRouter(
  settings: CommandRoutingSettings,
  scriptsOn: (at: Reach) => Scripts,
): Router {
  const run = scriptsOn(settings.machine).asLogin();
  const call = async (command: readonly string[], { id, address }: NodeSpec, ctx: EffectContext) => {
    const name = `routing command "${command.join(' ')}"`;
    const question = () => run('"$@"', [...command, id, address], ctx, settings.timeout);
    return must(name, await ask(name, question, ctx));
  };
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
      const missing = must(name, await ask(name, () => run(findMissing, [...new Set(programs)], ctx), ctx));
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
  run: ReturnType<Scripts['asLogin']>,
  call: (command: readonly string[], node: NodeSpec, ctx: EffectContext) => Promise<string>,
): Pick<Router, 'hold' | 'prolong' | 'release'> {
  const { hold, release, limit } = settings;
  if (!release) return {};
  const name = `routing command "${release.join(' ')}"`;
  const sendTo: Router['release'] = async ({ name: cluster }, primary, ctx) => {
    await call(release, primary, ctx);
    if (hold) await ask(name, () => callOffErrand(run, errandName(cluster, settings), ctx), ctx);
  };
  if (!hold) return { release: sendTo };
  const setOff = (cluster: ClusterSpec, ctx: EffectContext): Promise<boolean> => {
    const left = { afterMs: limit, script: untilDone, args: release };
    const question = () => setErrand(run, { name: errandName(cluster.name, settings), ...left }, ctx);
    return ask(name, question, ctx);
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
        const question = () =>
          run(
            holdMeanwhile,
            [errandName(cluster.name, settings), ...hold, primary.id, primary.address],
            ctx,
            settings.timeout,
          );
        const asked = `routing command "${hold.join(' ')}"`;
        must(asked, await ask(asked, question, ctx));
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
