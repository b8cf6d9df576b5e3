import { randomUUID } from 'node:crypto';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeId,
  type NodeSpec,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../../../../core/index.js';
import { hostUnreadable } from '../../../../../core/plan/refusals.js';
import { loadScript } from '../../../../shell/load-script.js';
import { DataDirectory } from '../../../data-directory.js';
import { runScript } from '../../server/job.js';
import { timelineSql } from '../../server/primary.js';
import { scalar } from '../../server/query.js';
import type { ReplicaDependencies } from '../replica.js';
import { queryAllNodes, queryNodes } from './query-nodes.js';

const fetchHistory = loadScript(import.meta.url, './fetch-history.sh');

type Dependencies = Pick<ReplicaDependencies, 'sessions' | 'host'>;

/**
 * Reports timelines in the WAL archive that another server created. A starting standby asks `restore_command`
 * for the next timeline's history file, and follows that timeline if the file exists. A restored copy that
 * was promoted with archiving enabled leaves such a file.
 * https://www.postgresql.org/docs/18/continuous-archiving.html#BACKUP-TIMELINES
 */
export async function foreignTimelines(
  deps: Dependencies,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const commands = await queryNodes(deps.sessions, cluster, nodes, (client) =>
    scalar<string>(client, 'SHOW restore_command'),
  );
  const restoring = commands.results.filter(([, command]) => command);
  if (restoring.length === 0) return [...commands.unreachable];
  const timelines = await queryAllNodes(deps.sessions, cluster, (client) =>
    scalar<number>(client, `SELECT ${timelineSql} WHERE NOT pg_is_in_recovery()`),
  );
  const current = timelines.results.find(([, timeline]) => timeline !== undefined)?.[1];
  // A cluster without a primary is rejected by another check.
  if (current === undefined) return [...commands.unreachable, ...timelines.unreachable];
  const obstacles = restoring.map(([id, command = '']) =>
    checkArchive(deps, nodeSpec(cluster, id), { command, current }, ctx).catch((error: unknown) => {
      ctx.signal.throwIfAborted();
      if (error instanceof RollgateError) return [{ ...unchecked(id, error.message), cause: hostUnreadable }];
      throw error;
    }),
  );
  return [...commands.unreachable, ...(await Promise.all(obstacles)).flat()];
}

async function checkArchive(
  { host }: Dependencies,
  spec: NodeSpec,
  { command, current }: { readonly command: string; readonly current: number },
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const directory = DataDirectory.parse(spec.host);
  if (directory === undefined) return [unchecked(spec.id, 'its data directory is unknown')];
  // The switchover creates the next timeline, after which a starting node requests the one beyond it.
  for (const timeline of [current + 1, current + 2]) {
    const file = `${timeline.toString(16).toUpperCase().padStart(8, '0')}.history`;
    const path = `pg_wal/rollgate-${randomUUID()}`;
    const placeholders: Readonly<Record<string, string>> = {
      '%f': file,
      '%p': path,
      // The command may delete segments older than `%r`, so pass the lowest possible name.
      '%r': '0'.repeat(24),
      '%%': '%',
    };
    // The command and its error output may contain credentials, so neither appears in arguments or messages.
    const env = { RESTORE: command.replaceAll(/%./g, (match) => placeholders[match] ?? match) };
    const { code, stdout } = await runScript(
      host(spec),
      { script: fetchHistory, args: [directory, path], env },
      ctx,
    );
    if (code !== 0)
      return [unchecked(spec.id, `restore_command failed for ${file} with exit status ${code}`)];
    if (stdout === '') continue;
    return [
      {
        code: 'PG_FOREIGN_TIMELINE',
        node: spec.id,
        message: `the WAL archive of ${spec.id} contains ${file}, but the primary is on timeline ${current}. After a restart, ${spec.id} would try to follow timeline ${timeline} instead of the primary`,
        remedy: `Turn archiving off on the server that created timeline ${timeline}, which is usually a server restored to test a backup. Then move ${file} and that timeline's WAL segments out of the archive.`,
      },
    ];
  }
  return [];
}

const unchecked = (node: NodeId, reason: string): Obstacle => ({
  code: 'PG_START_UNTRIED',
  node,
  message: `could not check the WAL archive of ${node} for timelines created by other servers: ${reason}`,
  remedy: `Run restore_command as the PostgreSQL system user in the data directory of ${node}, and fix the error that it reports.`,
  acceptAs: 'start-untried',
});
