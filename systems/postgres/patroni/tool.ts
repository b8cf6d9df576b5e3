import type { EffectContext, NodeHost, NodeSpec } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { program } from '../../../shell/load-script.js';

/** Ends well where the errand could do its work. */
export const tryTool = program(import.meta.url, './try-tool.sh');

export const dataDirOf = (node: NodeSpec): string => DataDirectory.parse(node.host) ?? '';

/**
 * The machine needs patronictl: without it nobody would end the maintenance mode there.
 * @returns the lines that name callbacks in the configuration of its Patroni
 * @throws SYSTEM_REFUSED, HOST_UNKNOWN
 */
export async function requireTool(host: NodeHost, scope: string, ctx: EffectContext): Promise<string> {
  const { code, stdout, stderr } = await host.exec.run(
    {
      artifact: '',
      executable: '/bin/sh',
      timeoutMs: 20_000,
      args: ['-c', tryTool, 'rollgate', dataDirOf(host.node), scope, host.node.id],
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
