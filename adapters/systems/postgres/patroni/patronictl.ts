import type { EffectContext, NodeHost, NodeSpec } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { loadScript } from '../../../shell/load-script.js';

/** A script that succeeds if the watchdog would be able to use `patronictl`. */
export const checkPatronictlScript = loadScript(import.meta.url, './check-patronictl.sh');

export const dataDirOf = (node: NodeSpec): string => DataDirectory.parse(node.host) ?? '';

/**
 * Verifies that `patronictl` works on the host, where the watchdog needs it to end maintenance mode.
 * @returns The lines of the Patroni configuration that define callbacks.
 * @throws `SYSTEM_REFUSED` or `HOST_UNKNOWN`.
 */
export async function requirePatronictl(host: NodeHost, scope: string, ctx: EffectContext): Promise<string> {
  const { code, stdout, stderr } = await host.exec.run(
    {
      artifact: '',
      executable: '/bin/sh',
      timeoutMs: 20_000,
      args: ['-c', checkPatronictlScript, 'rollgate', dataDirOf(host.node), scope, host.node.id],
    },
    ctx,
  );
  if (code === 0) return stdout.trim();
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not run patronictl on ${host.node.id}, where it is needed to end maintenance mode after a worker crash: ${stderr.trim().split('\n').at(-1) ?? ''}`,
    `Check the ctl section of the Patroni configuration file. This command must succeed on ${host.node.id} as the PostgreSQL system user: patronictl -c FILE version ${scope} ${host.node.id}`,
  );
}

/** The script receives the data directory as its first argument. */
export async function runScript(
  host: NodeHost,
  script: string,
  extraArgs: readonly string[],
  ctx: EffectContext,
): Promise<string> {
  const args = ['-uc', script, 'rollgate', dataDirOf(host.node), ...extraArgs];
  const tool = { artifact: '', executable: '/bin/sh', args, timeoutMs: 20_000 };
  const { code, stdout, stderr } = await host.exec.run(tool, ctx);
  if (code === 0) return stdout;
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not read or run the Patroni callbacks on ${host.node.id} (exit code ${code}): ${stderr}`,
    `Check that Patroni is running on ${host.node.id} and that postgresql.callbacks is correct.`,
  );
}
