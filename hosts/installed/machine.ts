import { type EffectContext, type NodeSpec, RollgateError } from '../../core/index.js';
import { createScripts, type RunScript } from '../../shell/scripts.js';
import type { Answer } from '../../shell/shell.js';
import { asWrongHost, onPinnedHost } from './identity.js';
import { installerOf } from './package/registry.js';
import { type Package } from './package/package.js';
import { type Service, serviceOf } from './service/service.js';
import { InstalledHostSettings } from './settings.js';
import { ShellUnavailable } from './unknown.js';

/** One node on its machine: its settings, and scripts there. */
export interface Machine extends InstalledHostSettings {
  readonly node: string;
  readonly runs: Service;
  readonly installs: Package;
  /** As the user whom the data belongs to. @throws HOST_UNKNOWN when there was no answer */
  asOwner(script: string, args: readonly string[], ctx: EffectContext, timeoutMs?: number): Promise<Answer>;
  /**
   * As the user who logs in. `as_root` and `as_owner` run one command with the rights of another one.
   * @throws HOST_UNKNOWN when there was no answer
   */
  asLogin(script: string, args: readonly string[], ctx: EffectContext, timeoutMs?: number): Promise<Answer>;
}

export function createMachines(): (node: NodeSpec) => Machine {
  const scriptsOn = createScripts();
  return (node) => {
    const settings = settingsOf(node);
    const known =
      (run: RunScript): Machine['asOwner'] =>
      async (script, args, ctx, timeoutMs) => {
        try {
          return await run(onPinnedHost(node, script, ctx), args, ctx, timeoutMs);
        } catch (error) {
          ctx.signal.throwIfAborted();
          throw asWrongHost(node, error, ctx) ?? new ShellUnavailable(node.id, error);
        }
      };
    const { user } = settings;
    const scripts = scriptsOn(settings.machine);
    return {
      ...settings,
      node: node.id,
      runs: serviceOf(settings.service),
      installs: installerOf(settings.package),
      asOwner: known(scripts.as(user)),
      asLogin: known(scripts.asLogin(user)),
    };
  };
}

/** @throws SPEC_INVALID */
function settingsOf(node: NodeSpec): InstalledHostSettings {
  const parsed = InstalledHostSettings.safeParse(node.host);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw new RollgateError(
    'SPEC_INVALID',
    `invalid host setting "${issue?.path.join('.') ?? ''}" for node ${node.id} (${issue?.message ?? 'validation failed'})`,
    "Correct the node's host settings in the cluster file.",
  );
}
