import { relative, resolve } from 'node:path/posix';
import { listed, type Obstacle } from '../../../../core/index.js';
import { filterFailing, type HostContext } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { queryValues } from '../server/query.js';
import { isUserSlot } from '../cdc/slots.js';

/**
 * Checks that an installation without a running server has the output plugins of the primary's slots. A plugin outside
 * `$libdir` is tested only when the run loads it, before the write pause.
 */
export async function pluginFileObstacles(
  primary: Member,
  hostCtx: HostContext,
  bin: string,
): Promise<Obstacle[]> {
  const files = await primary.withClient((client) =>
    queryValues<string>(
      client,
      `SELECT DISTINCT file FROM pg_replication_slots s, concat(s.plugin, '.so') file
        WHERE ${isUserSlot} AND (pg_stat_file($1 || '/' || file, true)).size > 0 ORDER BY 1`,
      [primary.libraries],
    ),
  );
  const paths = files.map((file) => resolve(bin, relative(primary.bin, primary.libraries), file));
  // Without the built-in plugin, the version is not installed yet or has another layout.
  const missing = await filterFailing(hostCtx, '[ ! -r "${item%/*}/pgoutput.so" ] || [ -r "$item" ]', paths);
  if (missing.length === 0) return [];
  return [
    {
      code: 'PG_OUTPUT_PLUGIN',
      node: hostCtx.id,
      message: `output plugins of the replication slots on ${primary.node} are missing on ${hostCtx.id}: ${listed(missing)}`,
      remedy: `Install each plugin for the new version on ${hostCtx.id}.`,
    },
  ];
}
