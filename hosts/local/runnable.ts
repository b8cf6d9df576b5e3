import { type ArtifactReport, type EffectContext, type LaunchSpec, messageOf } from '../../core/index.js';
import type { Layout } from './layout.js';
import { runTool } from './tool.js';

/** A program that cannot even say which version it is would leave its node down. `undefined`: it can, or is not asked. */
export async function notRunnable(
  layout: Layout,
  artifact: string,
  { executable, versionArgs, env }: LaunchSpec,
  ctx: EffectContext,
): Promise<Extract<ArtifactReport['state'], { kind: 'missing' }> | undefined> {
  if (versionArgs === undefined) return undefined;
  const said = await runTool(
    layout,
    { artifact, executable, args: versionArgs, timeoutMs: 10_000, env },
    ctx,
  ).then(
    ({ code, stderr }) => (code === 0 ? undefined : `exit code ${code}: ${stderr.trim().slice(-1000)}`),
    (error: unknown) => {
      ctx.signal.throwIfAborted();
      return messageOf(error);
    },
  );
  return said === undefined
    ? undefined
    : doesNotRun(`${artifact}/${executable} ${versionArgs.join(' ')}`, said);
}

export const doesNotRun = (command: string, said: string) => ({
  kind: 'missing' as const,
  seen: `the binary failed to run on the host (${command}): ${said}`,
  remedy:
    "Provide a binary built for the host's platform, with execute permission and all required libraries",
});
