import type { EffectContext, NodeSpec } from '../../../core/index.js';
import { createScripts, type RunScript } from '../../shell/scripts.js';
import type { ScriptResult } from '../../shell/shell.js';
import { parseHostSettings } from '../parse-settings.js';
import { asWrongHost, onPinnedHost } from './identity.js';
import { type Service, serviceOf } from './service/service.js';
import { InstalledHostSettings } from './settings.js';
import { requireSuccess, ShellUnavailable } from './errors.js';

/** @throws HOST_UNKNOWN if the host returns no result. */
type Run = (script: string, args: readonly string[], timeoutMs?: number) => Promise<ScriptResult>;

/**
 * Runs a script that must succeed, and returns its standard output.
 * @param action Completes the error message "could not ...".
 */
type Query = (action: string, ...script: Parameters<Run>) => Promise<string>;

/** A node on an installed host, bound to the operation that works on it. */
export interface InstalledNode extends InstalledHostSettings {
  readonly node: string;
  readonly ctx: EffectContext;
  readonly manager: Service;
  /** Runs as the SSH user. The script can call `as_root` and `as_owner` to run one command as another user. */
  readonly asLogin: Run;
  /** Runs as the owner of the data directory. */
  readonly asOwner: Run;
  /** Runs as the SSH user. */
  readonly query: Query;
  readonly queryAsOwner: Query;
}

/** Bound nodes share one pool of shells for each host. */
export function createNodeBinder(
  scriptsOn = createScripts(),
): (node: NodeSpec, ctx: EffectContext) => InstalledNode {
  return (node, ctx) => {
    const settings = parseHostSettings(InstalledHostSettings, node);
    const bind =
      (run: RunScript): Run =>
      async (script, args, timeoutMs) => {
        try {
          return await run(onPinnedHost(node, script, ctx), args, ctx, timeoutMs);
        } catch (error) {
          ctx.signal.throwIfAborted();
          throw asWrongHost(node, error, ctx) ?? new ShellUnavailable(node.id, error);
        }
      };
    const scripts = scriptsOn(settings.machine);
    const host: InstalledNode = {
      ...settings,
      node: node.id,
      ctx,
      manager: serviceOf(settings.service),
      asLogin: bind(scripts.asLogin(settings.user)),
      asOwner: bind(scripts.as(settings.user)),
      query: async (action, ...script) =>
        requireSuccess(host, action, await host.asLogin(...script)).stdout.toString(),
      queryAsOwner: async (action, ...script) =>
        requireSuccess(host, action, await host.asOwner(...script)).stdout.toString(),
    };
    return host;
  };
}
