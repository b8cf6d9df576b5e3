import type { ArtifactReport, EffectContext, LaunchSpec } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { doesNotRun } from '../local/runnable.js';
import type { Machine } from './machine.js';

const run = program(import.meta.url, './try-program.sh');

/** As the user of the node. `undefined`: it says its version, or cannot be asked. */
export async function notRunnable(
  machine: Machine,
  path: string,
  { executable, versionArgs }: LaunchSpec,
  ctx: EffectContext,
): Promise<ArtifactReport['state'] | undefined> {
  if (versionArgs === undefined) return undefined;
  const { code, stderr } = await machine.asOwner(run, [path, executable, ...versionArgs], ctx);
  if (code === 0) return undefined;
  return doesNotRun(`${path}/${executable} ${versionArgs.join(' ')}`, `exit code ${code}: ${stderr}`);
}
