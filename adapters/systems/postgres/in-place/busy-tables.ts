import { messageOf } from '../../../../core/errors.js';
import { databaseOn, listDatabases } from '../scratch/schema-size.js';
import type { Server } from '../server/primary.js';
import { queryRows } from '../server/query.js';
import { inDatabase, type Sessions } from '../server/sessions.js';
import { executeAll, type WithClient } from './execute-all.js';
import { withUngatedClient } from './login-gate.js';
import { type BusyTables, hostOf, readState, type Upgrade } from './state.js';

/*
 * Before version 18, `pg_upgrade` discards the planner's statistics. A query that starts without them can run for
 * minutes, even after they are back, so the most scanned tables are analyzed before clients resume.
 */

/** Every host stores the list, and prints it with each read of its state. */
const maxTables = 200;
/** A table with fewer scans than this share of the busiest table's is not worth extending the pause for. */
const minShare = 1e-4;
/** The longest time for which statistics extend the write pause. */
export const maxAnalysisMs = 3000;
export const defaultAnalysisJobs = 4;

export const keepsStatistics = (to: string): boolean => Number.parseInt(to, 10) >= 18;

/** A small sample gives the planner usable statistics quickly. */
export const roughSettings = { default_statistics_target: '1', vacuum_cost_delay: '0', lock_timeout: '2s' };

/** Adds up the scans on all servers, because some tables are read only on replicas. `pg_upgrade` preserves the OIDs. */
export async function findBusyTables(
  sessions: Sessions,
  servers: readonly [primary: Server, ...replicas: Server[]],
  to: string,
): Promise<BusyTables | undefined> {
  if (keepsStatistics(to)) return undefined;
  const tables = new Map<string, { readonly database: string; readonly oid: number; scans: number }>();
  const query = `SELECT relid AS oid, (seq_scan + coalesce(idx_scan, 0))::float8 AS scans
    FROM pg_stat_user_tables JOIN pg_class c ON c.oid = relid WHERE relkind IN ('r', 'm') AND relpersistence <> 't'
    ORDER BY 2 DESC, relpages DESC LIMIT ${maxTables}`;
  for (const database of await listDatabases(servers[0]))
    for (const server of servers) {
      const rows = await databaseOn(sessions, server, database).withClient(
        (client) => queryRows<{ oid: number; scans: number }>(client, query),
        { fresh: true, statementTimeoutMs: 60_000 },
      );
      for (const { oid, scans } of rows) {
        const key = `${oid}/${database}`;
        tables.set(key, { database, oid, scans: scans + (tables.get(key)?.scans ?? 0) });
      }
    }
  const sorted = [...tables.values()].sort((a, b) => b.scans - a.scans).slice(0, maxTables);
  const busiest = sorted.filter(({ scans }) => scans >= Math.floor(minShare * (sorted[0]?.scans ?? 0)));
  return [...new Set(busiest.map(({ database }) => database))].map((database) => [
    database,
    busiest.flatMap((table) => (table.database === database ? table.oid : [])),
  ]);
}

/** A table that fails or exceeds the time is left to the later passes, which report errors. */
export async function analyzeBusyTables(
  tables: BusyTables,
  { limitMs, jobs = defaultAnalysisJobs }: { readonly limitMs: number; readonly jobs?: number | undefined },
  inSessionOn: (database: string) => WithClient,
): Promise<void> {
  const deadline = performance.now() + Math.min(limitMs, maxAnalysisMs);
  // The synchronous standbys may not be running yet.
  const settings = Object.entries({ ...roughSettings, synchronous_commit: 'local' })
    .map(([name, value]) => `SET LOCAL ${name} = '${value}'`)
    .join('; ');
  const withLimit = (statement: string): string | undefined => {
    const timeoutMs = Math.floor(deadline - performance.now());
    return timeoutMs > 0
      ? `${settings}; SET LOCAL statement_timeout = ${timeoutMs}; ${statement}`
      : undefined;
  };
  for (const [database, oids] of tables) {
    const query = `SELECT 'ANALYZE ' || oid::regclass FROM unnest('{${oids.join()}}'::oid[]) WITH ORDINALITY t (oid, position)
      JOIN pg_class USING (oid) WHERE NOT EXISTS (SELECT FROM pg_statistic WHERE starelid = t.oid) ORDER BY position`;
    if (performance.now() < deadline) await executeAll(inSessionOn(database), query, jobs, withLimit);
  }
}

/** Runs behind the login gate, unless the supervisor starts the server only when it is opened. */
export async function analyzeWhilePaused(upgrade: Upgrade, limitMs: number, isOpen: boolean): Promise<void> {
  const { deps, job, supervisor, ctx } = upgrade;
  if (keepsStatistics(job.to) || isOpen !== supervisor.logsInAtStart) return;
  try {
    const state = await readState(hostOf(upgrade, job.layout.primary));
    if (!state?.record.busyTables) return;
    const server = { id: state.id, systemId: state.converted ?? '' };
    await analyzeBusyTables(
      state.record.busyTables,
      { limitMs, jobs: job.jobs },
      (database) => (body) =>
        withUngatedClient(
          { deps, job: { ...job, cluster: inDatabase(job.cluster, database) } },
          server,
          body,
        ),
    );
  } catch (error) {
    ctx.signal.throwIfAborted();
    ctx.warn?.(`The remaining tables are analyzed after clients resume: ${messageOf(error)}`);
  }
}
