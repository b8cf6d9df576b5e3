import { listed, messageOf } from '../../../../core/index.js';
import type { FollowUp } from '../../../../core/ports/consumers.js';
import { isAcknowledged } from '../../../../core/risks.js';
import { reindexTask } from './checks/collations.js';
import { minBytesToSettle, settleMs } from '../../../../core/settling.js';
import { sleep } from '../../../util/poll.js';
import { runForValue } from '../clone/host-context.js';
import { queryPrimary, type Member } from '../clone/members.js';
import { longSession } from '../major/long-session.js';
import { databaseOn, listDatabases } from '../scratch/schema-size.js';
import { queryValues } from '../server/query.js';
import { isPgBackRest } from '../backup/pgbackrest/archive-command.js';
import { outdatedJobs } from './host/jobs.js';
import { keepingPrivileges, restoringGrants } from './keep-privileges.js';
import { replicationTasks } from './replication-tasks.js';
import { defaultAnalysisJobs, keepsStatistics, roughSettings } from './busy-tables.js';
import { executeAll, type WithClient } from './execute-all.js';
import { allFinished, type BusyTables, type Upgrade, hostOf, isHostUnreachable, readState } from './state.js';
import { testArchiving } from '../server/test-archiving.js';
import { archiverOf } from '../server/archiver.js';
import { concurrentRebuilds, recordedIndexes } from './indexes.js';
import { changeTasks, versionOf } from '../compatibility/detect.js';
import { settingsOf } from '../server/sessions.js';

/** Work in every database. `query` returns the statements to run, and `goal` completes "Could not …". */
interface Pass {
  /** Set if {@link remainingTasks} checks the work again. */
  readonly code?: FollowUp['code'];
  readonly goal: string;
  readonly query: string;
  readonly wrap?: (statement: string) => string;
  readonly settings: Readonly<Record<string, string>>;
  /** The number of sessions, unless `jobs` is set. Without it, the statements run in order. */
  readonly defaultJobs?: number;
}

/** Analyzing a partitioned table includes its partitions. Autovacuum analyzes the catalogs. */
export const analyzeTables = `SELECT format('ANALYZE %s', oid::regclass) FROM pg_class c
  WHERE oid >= 16384 AND relkind IN ('r', 'm', 'p') AND relpersistence <> 't' AND NOT relispartition`;

const busiestFirst = (busy: BusyTables = []): string =>
  `ORDER BY array_position('{${busy.flatMap(([, oids]) => oids).join()}}', c.oid)`;

/** Clients have resumed, so three quarters of the processors are left to them. */
async function analysisJobs(upgrade: Upgrade): Promise<number> {
  const cores = await runForValue(
    hostOf(upgrade, upgrade.job.layout.primary),
    'count the processors',
    'nproc',
  );
  return Math.min(defaultAnalysisJobs, Math.ceil(Number(cores) / 4));
}

const roughStatistics = async (upgrade: Upgrade): Promise<Pass> => ({
  goal: 'collect initial statistics',
  query: `${analyzeTables} AND NOT EXISTS (SELECT FROM pg_statistic WHERE starelid = c.oid) ${busiestFirst(await readBusyTables(upgrade))}`,
  settings: roughSettings,
  defaultJobs: await analysisJobs(upgrade),
});

/** An update can lock objects that clients use, so it gives up quickly. */
export const extensions: Pass = {
  code: 'PG_EXTENSION_VERSION',
  goal: 'update extensions',
  query: `SELECT format('ALTER EXTENSION %I UPDATE', name) FROM pg_available_extensions
           WHERE installed_version <> default_version ORDER BY name`,
  wrap: keepingPrivileges,
  settings: { lock_timeout: '1s' },
};

/** The server's uptime is the time since clients resumed, or slightly more. */
async function letClientsSettle({ deps, clusters, ctx }: Upgrade): Promise<void> {
  const primary = await queryPrimary(deps.sessions, clusters.new);
  const query = `SELECT ${settleMs} - 1000 * extract(epoch FROM now() - pg_postmaster_start_time())::float8
    WHERE (SELECT sum(pg_database_size(oid)) FROM pg_database) >= ${minBytesToSettle}`;
  await longSession(primary, ctx, { name: 'refresh' }, async (client) => {
    const [remainingMs = 0] = await queryValues<number>(client, query);
    if (remainingMs > 0) await sleep(Math.min(remainingMs, settleMs), ctx.signal);
  });
}

/**
 * The planner already has usable statistics, so this pass waits for clients to catch up, and is throttled like
 * autovacuum. The server's counter shows which tables an earlier attempt has finished.
 */
async function updateStatistics(upgrade: Upgrade): Promise<FollowUp[]> {
  await letClientsSettle(upgrade);
  const roughPasses = keepsStatistics(upgrade.job.to) ? 0 : 1;
  const busy = await readBusyTables(upgrade);
  return runPass(upgrade, {
    goal: 'update statistics',
    query: `${analyzeTables} AND pg_stat_get_analyze_count(c.oid) <= ${roughPasses} ${busiestFirst(busy)}`,
    settings: { lock_timeout: '10s', vacuum_cost_delay: '2ms' },
    defaultJobs: await analysisJobs(upgrade),
  });
}

const readBusyTables = async (upgrade: Upgrade): Promise<BusyTables | undefined> =>
  (await readState(hostOf(upgrade, upgrade.job.layout.primary)))?.record.busyTables;

async function indexPasses(upgrade: Upgrade): Promise<Pass[]> {
  const indexes = await recordedIndexes(upgrade);
  return indexes
    ? [
        {
          code: 'PG_REINDEX_PAUSE',
          goal: 'rebuild indexes',
          query: concurrentRebuilds(indexes),
          settings: {},
        },
      ]
    : [];
}

/**
 * Rebuilds indexes and collects statistics concurrently with `work`, such as a replica rebuild that takes hours. The full pass ends with
 * `work`, because {@link refresh} completes it and reports the statements that fail.
 */
export async function analyzeDuring(upgrade: Upgrade, work: () => Promise<void>): Promise<void> {
  const finished = new AbortController();
  // The heartbeat details must remain those of `work`.
  const ctx = { ...upgrade.ctx, heartbeat: () => undefined };
  const signal = AbortSignal.any([ctx.signal, finished.signal]);
  const analyze = async (): Promise<void> => {
    try {
      if (!keepsStatistics(upgrade.job.to))
        await runPass({ ...upgrade, ctx }, await roughStatistics(upgrade));
      for (const pass of await indexPasses(upgrade)) await runPass({ ...upgrade, ctx }, pass);
      await updateStatistics({ ...upgrade, ctx: { ...ctx, signal } });
    } catch (error) {
      if (error !== signal.reason) ctx.warn?.(`Could not collect statistics yet: ${messageOf(error)}`);
    }
  };
  await allFinished([analyze(), work().finally(() => finished.abort())]);
}

async function runPass(
  { deps: { sessions }, job, clusters, ctx }: Upgrade,
  { code, goal, query, wrap, settings, defaultJobs }: Pass,
): Promise<FollowUp[]> {
  const primary = await queryPrimary(sessions, clusters.new);
  const followUps: FollowUp[] = [];
  for (const database of await listDatabases(primary)) {
    // The synchronous standbys may not have been rebuilt yet.
    const session = {
      name: 'refresh',
      settings: { ...settings, synchronous_commit: 'local' },
      progress: () => ({ goal, database }),
    };
    const withClient: WithClient = (body) =>
      longSession(databaseOn(sessions, primary, database), ctx, session, body);
    const failed = await executeAll(
      withClient,
      query,
      defaultJobs === undefined ? 1 : (job.jobs ?? defaultJobs),
      wrap,
    );
    if (failed.size > 0)
      followUps.push({
        code,
        what: `Could not ${goal} in database ${database}: ${listed([...new Set(failed.values())], 3)}`,
        command: [...failed.keys()].map((statement) => `${statement};`).join(' '),
      });
  }
  return followUps;
}

/**
 * Updates the statistics and extensions of an upgraded cluster, and verifies WAL archiving. Clients already use the
 * new version, so a statement that fails becomes a task for the operator instead of failing the run.
 */
export async function refresh(upgrade: Upgrade): Promise<FollowUp[]> {
  const { deps, clusters } = upgrade;
  const primary = await queryPrimary(deps.sessions, clusters.new);
  const tasks: FollowUp[] = [];
  for (const pass of [...(await indexPasses(upgrade)), extensions])
    tasks.push(...(await runPass(upgrade, pass)));
  tasks.push(
    ...(await updateStatistics(upgrade)),
    ...(await releaseTasks(upgrade, primary)),
    ...(isAcknowledged('collation-version', upgrade.job.accept) ? [reindexTask] : []),
    ...(await verifyArchiving(upgrade)),
    ...(await replicationTasks(upgrade)),
    ...(await jobTasks(upgrade, primary)),
  );
  if (settingsOf(clusters.new).backup) return tasks;
  return [
    ...tasks,
    {
      what: `Backups from before the upgrade cannot recover later writes, because ${clusters.new.name} has a new system identifier (${primary.identity})`,
      command: 'take a new full base backup',
    },
  ];
}

async function jobTasks(upgrade: Upgrade, primary: Member): Promise<FollowUp[]> {
  const state = await readState(hostOf(upgrade, primary.node));
  if (!state) return [];
  const tasks = upgrade.job.cluster.nodes.map(({ id }) =>
    outdatedJobs(hostOf(upgrade, id), state.record.from).catch((error: unknown): FollowUp => {
      if (!isHostUnreachable(error)) throw error;
      return {
        what: `Could not check the scheduled jobs on ${id}: ${messageOf(error)}`,
        command: 'adapt those that refer to the old version',
      };
    }),
  );
  return (await Promise.all(tasks)).flat();
}

async function releaseTasks(upgrade: Upgrade, primary: Member): Promise<FollowUp[]> {
  const state = await readState(hostOf(upgrade, primary.node));
  if (!state) return [];
  return changeTasks(upgrade.deps.sessions, primary, {
    method: 'in-place',
    from: state.record.from,
    to: await versionOf(primary),
  });
}

/** Returns the tasks of {@link refresh} that an operator has not completed. Read-only. */
export async function remainingTasks(upgrade: Upgrade): Promise<FollowUp[]> {
  const { sessions } = upgrade.deps;
  const primary = await queryPrimary(sessions, upgrade.clusters.new);
  const tasks = [...(await replicationTasks(upgrade)), ...(await releaseTasks(upgrade, primary))];
  for (const pass of [...(await indexPasses(upgrade)), extensions])
    for (const database of await listDatabases(primary)) {
      const statements = await databaseOn(sessions, primary, database).withClient(
        async (client) => [
          ...(await queryValues<string>(client, pass.query)),
          ...(pass === extensions ? await queryValues<string>(client, restoringGrants) : []),
        ],
        { fresh: true },
      );
      if (statements.length > 0)
        tasks.push({
          code: pass.code,
          what: `Database ${database} has outdated ${pass === extensions ? 'extensions' : 'indexes'}`,
          command: `${statements.join('; ')};`,
        });
    }
  return tasks;
}

export async function verifyArchiving({ deps, clusters, ctx }: Upgrade): Promise<FollowUp[]> {
  const primary = await queryPrimary(deps.sessions, clusters.new);
  const archiver = archiverOf(primary);
  if (archiver === '') return [];
  const { segment, isArchived } = await testArchiving(primary, ctx);
  if (isArchived) return [];
  return [
    {
      code: 'ARCHIVING_FAILED',
      what: `${primary.node} has not archived WAL segment ${segment} of the new version. WAL accumulates on its disk until archiving works`,
      command: isPgBackRest(archiver)
        ? `set pg1-path to ${primary.settings['data_directory'] ?? ''}, then run pgbackrest stanza-upgrade and pgbackrest check`
        : `fix the archive error in the server log on ${primary.node}, and do not use the archive of the old version`,
    },
  ];
}
