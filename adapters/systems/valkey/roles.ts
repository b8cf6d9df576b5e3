import { posix } from 'node:path';
import type { NodeId, Obstacle } from '../../../core/index.js';
import { restoreConfigFile, saveValue, withAlias } from './config-file.js';
import { splitAddress } from '../../util/address.js';
import { announcedAddress, type Valkey } from './context.js';
import { hostOf, readDirective, runOnHost } from './host-files.js';
import { isStreaming, readServer, type Server } from './server.js';

/* Outside cluster mode, a node starts in the role that `replicaof` in its configuration file gives it. */

export const saveRole = (v: Valkey, server: Server): Promise<void> =>
  saveValue(v, server, 'replicaof', server.upstream ? splitAddress(server.upstream.address).join(' ') : '');

/** Makes the file ready for the node's next start, even if a switchover was interrupted. */
export async function reconcileConfigFile(v: Valkey, server: Server): Promise<void> {
  await saveRole(v, server);
  await restoreConfigFile(v, server);
}

export async function replicateFrom(
  v: Valkey,
  node: NodeId,
  primary: Server,
  group: readonly Server[],
): Promise<void> {
  const address =
    group.find((s) => isStreaming(s, primary))?.upstream?.address ?? announcedAddress(v, primary.id);
  await v.onNode(node, (call) => call('REPLICAOF', ...splitAddress(address)));
  await saveRole(v, await readServer(v, node));
}

export async function roleObstacles(v: Valkey, { id: node, info }: Server): Promise<Obstacle[]> {
  const reason = await whyRoleNotSaved(v, node, info['config_file'] ?? '');
  if (reason === undefined) return [];
  return [
    {
      code: 'ROLE_NOT_SAVED',
      node,
      message: `${node} would restart in its previous role after a switchover, because ${reason}`,
      remedy:
        'Start the server with a configuration file that it can rewrite, and set replicaof only in that file.',
    },
  ];
}

async function whyRoleNotSaved(v: Valkey, node: NodeId, file: string): Promise<string | undefined> {
  if (file === '') return 'it runs without a configuration file';
  // The file is replaced by renaming a temporary file.
  const directory = posix.dirname(file);
  if ((await runOnHost(v, node, 'test', '-r', file, '-a', '-w', directory)) === undefined)
    return `it cannot rewrite ${file}, which requires write permission on ${directory}`;
  const start = await hostOf(v, node).lifecycle.nextStart?.(v.ctx);
  if (start?.command.some((word) => /^--(replicaof|slaveof)\b/.test(word)))
    return 'its command line sets replicaof';
  for (const included of await readDirective(v, node, file, 'include')) {
    if ((await readDirective(v, node, included, withAlias('replicaof'))).length > 0)
      return `the included file ${included} sets replicaof`;
  }
  return undefined;
}
