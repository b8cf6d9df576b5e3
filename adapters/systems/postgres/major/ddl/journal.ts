import { type ClientBase, escapeLiteral } from 'pg';
import { type EffectContext, RollgateError } from '../../../../../core/index.js';
import { bookkeeping, bypassDdlGuard, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import {
  currentDatabaseOid,
  hasSqlState,
  queryValues,
  relationExists,
  scalar,
  transaction,
  yieldsRows,
} from '../../server/query.js';
import { factTable, isExtensionMember, userTables, writeFact } from '../bookkeeping.js';
import { baselineTable, journalFact, journalTable } from './routines.js';
import { sleep } from '../../../../util/poll.js';

/*
 * Coordinates the worker with replicated DDL. A transaction writes to the journal before it can commit such
 * DDL, so a SHARE lock on the journal keeps the set of tables from changing.
 */

/** The name prefix of the facts that record the entries that the receiver could not apply. */
export const failureFact = 'ddl-failure/';

/** The session options for describing every object in the database. */
export const catalogScan = { statementTimeoutMs: 300_000 };

/** An upgrade that an earlier release started has no journal, and replicates no DDL. */
export const hasJournal = (client: ClientBase): Promise<boolean> => relationExists(client, journalTable);

/** Whether tables can appear and vanish in this database. */
export const replicatesPartitions = (client: ClientBase): Promise<boolean> =>
  yieldsRows(client, 'SELECT FROM pg_partitioned_table WHERE to_regclass($1) IS NOT NULL LIMIT 1', [
    journalTable,
  ]);

/** The number of entries, which changes with every commit of replicated DDL. */
export const journalLength = async (client: ClientBase): Promise<number> =>
  (await hasJournal(client)) ? Number(await scalar(client, `SELECT count(*) FROM ${journalTable}`)) : 0;

export const journalIds = async (client: ClientBase): Promise<string[]> =>
  (await hasJournal(client)) ? queryValues(client, `SELECT id FROM ${journalTable}`) : [];

/** Describes the latest entries that this cluster could not apply. */
export const journalFailures = async (client: ClientBase): Promise<string[]> =>
  (await hasJournal(client))
    ? queryValues(
        client,
        `SELECT value FROM ${factTable} WHERE starts_with(name, $1) ORDER BY name DESC LIMIT 3`,
        [failureFact],
      )
    : [];

const lockRetryMs = 5000;

/**
 * Runs `body` past the DDL guard, in a transaction during which no replicated DDL is in progress. Clients queue
 * behind its lock requests and could lose a deadlock against them, so each attempt waits only briefly.
 * @param action completes "could not …" in the error
 * @throws CUT_REFUSED if a lock is not granted
 */
export async function whileDdlPaused(
  client: ClientBase,
  action: string,
  body: () => Promise<unknown>,
): Promise<void> {
  const deadline = Date.now() + lockRetryMs;
  for (;;) {
    try {
      await transaction(client, async () => {
        await client.query(
          `SET LOCAL lock_timeout = '500ms'; SET LOCAL deadlock_timeout = '50ms'; ${bypassDdlGuard}`,
        );
        if (await replicatesPartitions(client))
          await client.query(
            `LOCK TABLE ${journalTable} IN SHARE ROW EXCLUSIVE MODE; UPDATE ${factTable} SET value = value WHERE name = '${journalFact}'`,
          );
        await body();
      });
      return;
    } catch (error) {
      if (!hasSqlState(error, 'lock_not_available', 'deadlock_detected')) throw error;
      if (Date.now() >= deadline) {
        throw new RollgateError(
          'CUT_REFUSED',
          `could not ${action}: timed out after ${lockRetryMs / 1000} s waiting for a table lock`,
          'Wait for maintenance commands such as VACUUM or ANALYZE, and for transactions that have run DDL, to finish. rollgate retries automatically.',
          { cause: error },
        );
      }
    }
    await sleep(100);
  }
}

/**
 * Stops giving temporary replica identities to new partitions, so that the cleanup can restore all of them. Also
 * deletes the rows that {@link subscribeTo} wrote while their subscription was being dropped.
 */
export const closeJournal = ({ withClient }: Server): Promise<void> =>
  withClient(async (client) => {
    if (!(await replicatesPartitions(client))) return;
    await whileDdlPaused(client, 'stop replicating DDL', async () => {
      await writeFact(client, journalFact, 'closed');
      await client.query(
        'DELETE FROM pg_catalog.pg_subscription_rel WHERE srsubid NOT IN (SELECT oid FROM pg_subscription)',
      );
    });
  });

/** Updates the baseline with the changes that the DDL guard has not seen, such as the schema restore. */
export async function refreshBaseline(client: ClientBase, ctx: EffectContext): Promise<void> {
  if (!(await relationExists(client, baselineTable))) return;
  const heartbeat = setInterval(() => ctx.heartbeat(), 1000);
  await client
    .query(`SELECT ${bookkeeping}.refresh_baseline(), ${bookkeeping}.record_privileges(false)`)
    .finally(() => clearInterval(heartbeat));
}

export const replicatedOids = `SELECT c.oid FROM ${userTables} AND c.relpersistence = 'p' AND NOT ${isExtensionMember('pg_class', 'c.oid')}`;

/** Adds the journal to the tables that a write pause locks, if partitions can change until then. */
export const withJournal = async (client: ClientBase, tables: readonly string[]): Promise<string[]> => [
  ...((await replicatesPartitions(client)) ? [journalTable] : []),
  ...tables,
];

/**
 * Returns SQL that blocks writes to `tables`. If they include the journal, the server locks it first, and then
 * the tables that exist at that point.
 */
export function shareLockSql(tables: readonly string[]): string {
  if (tables.length === 0) return '';
  if (!tables.includes(journalTable))
    return `LOCK TABLE ${tables.map((table) => `ONLY ${table}`).join(', ')} IN SHARE MODE`;
  const block = `BEGIN EXECUTE (
    SELECT 'LOCK TABLE ' || string_agg('ONLY ' || oid::regclass::text, ', ') || ' IN SHARE MODE'
      FROM (${replicatedOids} UNION SELECT to_regclass(name)::oid FROM json_array_elements_text(${escapeLiteral(JSON.stringify(tables))}) name) t); END`;
  return `LOCK TABLE ${journalTable} IN SHARE MODE; DO ${escapeLiteral(block)}`;
}

/**
 * Returns SQL that makes this database's subscription apply the changes to the tables whose OIDs `tables`
 * selects. It writes the rows that REFRESH PUBLICATION WITH (copy_data = false) would write. That command cannot
 * run in a transaction, and until it has run, the apply worker silently skips the changes to a new table.
 * https://www.postgresql.org/docs/18/catalog-pg-subscription-rel.html
 */
export const subscribeTo = (tables: string): string => `
  INSERT INTO pg_catalog.pg_subscription_rel (srsubid, srrelid, srsubstate)
  SELECT s.oid, t.oid, 'r' FROM pg_subscription s, (${tables}) t (oid)
   WHERE s.subname IN ('${streamName('forward')}', '${streamName('back')}') AND s.subdbid = ${currentDatabaseOid}`;
