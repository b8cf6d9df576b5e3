import type { ClientBase } from 'pg';
import {
  type ClusterSpec,
  type EffectContext,
  listed,
  type NodeId,
  nodeSpec,
  type Obstacle,
  RollgateError,
} from '../../../../../core/index.js';
import type { FollowUp } from '../../../../../core/ports/consumers.js';
import { loadScript } from '../../../../shell/load-script.js';
import { DataDirectory } from '../../../data-directory.js';
import { runScript } from '../../server/job.js';
import { queryValues, scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { firstColumn, queryAllNodes, queryNodes } from '../preflight/query-nodes.js';
import type { ReplicaDependencies } from '../replica.js';

/*
 * With `archive_mode = on`, only the primary that wrote a WAL segment archives it, and a standby recycles unarchived segments. A
 * switchover cannot wait for a slow archive, so it would leave a permanent gap. The previous primary's remaining segments are therefore
 * copied before it restarts as a standby, and archived with its own `archive_command` before the run completes.
 * https://www.postgresql.org/docs/18/warm-standby.html#CONTINUOUS-ARCHIVING-IN-STANDBY
 */

export type ArchiveDependencies = Pick<ReplicaDependencies, 'sessions' | 'host'>;

const save = loadScript(import.meta.url, './save-unarchived.sh');
const archive = loadScript(import.meta.url, './archive-saved.sh');
const notSavedExitCode = 44;

const directory = 'pg_wal/rollgate-unarchived';
/** Limits the disk space and the time that the copies take. */
const maxSaved = 64;
export const archiveGap = 'archive-gap';

// This returns a row if the backlog exceeds half the limit or is a minute old, or if archiving is failing.
const backlog = `
  SELECT count(*)::int FROM pg_ls_archive_statusdir(), pg_stat_archiver
   WHERE name LIKE '%.ready' AND current_setting('archive_mode') = 'on' AND NOT pg_is_in_recovery()
  HAVING count(*) > ${maxSaved / 2}
      OR bool_or(modification < now() - interval '1 minute' OR last_failed_time > coalesce(last_archived_time, '-infinity'))`;

export async function backlogObstacles(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, firstColumn<number>(backlog));
  const obstacles = results.flatMap(([node, counts]) =>
    counts.map((count): Obstacle => ({
      code: 'PG_ARCHIVE_BACKLOG',
      node,
      message: `WAL archiving on ${node} is failing or behind (waiting files: ${count}), so a switchover could leave a permanent gap in the archive`,
      remedy: `Check pg_stat_archiver and the server log of ${node}, and wait until archiving has caught up. If you instead acknowledge the risk of a gap in the archive, take a new base backup after the run.`,
      acceptAs: archiveGap,
      blocksSwitchover: true,
    })),
  );
  return [...unreachable, ...obstacles];
}

/**
 * Copies the unarchived segments of the previous primary `node`. This is idempotent, and must precede the
 * node's first restartpoint.
 * @throws `HOST_UNKNOWN`.
 */
export async function saveUnarchived(
  { sessions, host }: ArchiveDependencies,
  cluster: ClusterSpec,
  { node, upstream }: { readonly node: NodeId; readonly upstream: NodeId },
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const data = DataDirectory.parse(spec.host);
  // The plan has compared this setting, and the stopped node cannot be queried.
  const mode = await sessions.withClient(cluster, upstream, (client) =>
    scalar<string>(client, 'SHOW archive_mode'),
  );
  // With `always`, the node continues to archive as a standby.
  if (mode !== 'on') return;
  if (data === undefined) {
    ctx.warn?.(`cannot save the unarchived WAL of ${node}: its data directory is unknown`);
    return;
  }
  const args = [data, directory, String(maxSaved)];
  const { code, stderr } = await runScript(host(spec), { script: save, args }, ctx);
  if (code !== 0)
    throw new RollgateError(
      'HOST_UNKNOWN',
      `could not save the unarchived WAL of ${node} in ${directory}: ${stderr}`,
      'rollgate retries the operation automatically.',
    );
}

const savedSegments = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT name FROM pg_ls_dir('${directory}', true, false) name WHERE name ~ '^[0-9A-F]{24}$' ORDER BY 1`,
  );

/** Archives the saved segments of all nodes. Returns why a segment remains, or `undefined` on success. */
export async function archiveSaved(
  { sessions, host }: ArchiveDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<string | undefined> {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, savedSegments);
  for (const [node, name] of results.flatMap(([id, names]) => names.map((file) => [id, file] as const))) {
    const spec = nodeSpec(cluster, node);
    const path = `${directory}/${name}`;
    const remains = (reason: string): string =>
      `the archive is missing WAL from the previous primary ${node} because ${reason}. Archive the files in ${directory} on ${node} or take a new base backup, then remove that directory`;
    const command = await sessions.withClient(cluster, node, (client) =>
      scalar<string>(client, 'SHOW archive_command'),
    );
    if (!command) return remains('archive_command is not set');
    const placeholders: Readonly<Record<string, string>> = { '%f': name, '%p': path, '%%': '%' };
    // The command and its error output may contain credentials, so neither appears in arguments or messages.
    const env = { ARCHIVE: command.replaceAll(/%./g, (match) => placeholders[match] ?? match) };
    const args = [DataDirectory.parse(spec.host) ?? '', path];
    const { code } = await runScript(host(spec), { script: archive, args, env }, ctx);
    if (code !== 0)
      return remains(
        code === notSavedExitCode ? `${name} could not be saved` : `archive_command failed for ${name}`,
      );
  }
  return unreachable[0]?.message;
}

export async function findUnarchived(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<FollowUp[]> {
  const { results, unreachable } = await queryNodes(sessions, cluster, nodes, savedSegments);
  const unchecked = unreachable.map(({ node = '' }) => ({
    what: `The previous primary ${node} was unreachable. Check it for unarchived WAL`,
    command: `SELECT pg_ls_dir('${directory}', true, false);`,
  }));
  const saved = results
    .filter(([, names]) => names.length > 0)
    .map(([node, names]) => ({
      what: `The previous primary ${node} has not archived ${listed(names)}`,
      command: `archive the files in ${directory} on ${node} or take a new base backup, then remove that directory`,
    }));
  // `saveUnarchived` could not copy the segments of these nodes.
  const withoutDirectory = nodes.filter(
    (id) => DataDirectory.parse(nodeSpec(cluster, id).host) === undefined,
  );
  const modes = await queryNodes(sessions, cluster, withoutDirectory, firstColumn('SHOW archive_mode'));
  const unsaved = modes.results
    .filter(([, [mode]]) => mode === 'on')
    .map(([node]) => ({
      what: `The archive may be missing WAL from the previous primary ${node}, whose host does not expose the data directory`,
      command: 'check the archive for a gap before the switchover, or take a new base backup',
    }));
  return [...saved, ...unsaved, ...unchecked];
}
