import type { ClientBase } from 'pg';
import {
  type EffectContext,
  type MigrationFacet,
  type Pair,
  RollgateError,
} from '../../../../../core/index.js';
import { locatePrimary, type Server } from '../../server/primary.js';
import { queryValues } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, exclusiveTransaction, readFact } from '../bookkeeping.js';
import { analyzedFact } from '../copy-lane.js';
import { exportName, requireExport } from '../export.js';
import { longSession } from '../long-session.js';
import { createSchema, finishSchema, isSchemaCopied, preData } from '../schema.js';
import { pairPrimaries } from '../servers.js';
import { readSnapshot } from '../validation/row-hash.js';
import { createJournal } from './install.js';
import { journalIds, journalLength, replicatesPartitions } from './journal.js';
import { synchronizeDatabaseRoles } from './role-ids.js';
import { journalTable } from './routines.js';

/*
 * The target's schema must be the source's schema as of the exported snapshot, because replication delivers
 * exactly the journal entries after it.
 */

const maxExports = 5;

/**
 * `pg_dump` fails if a partition was dropped after its snapshot. The schema of a database with partitions is
 * therefore copied directly after the export, which is repeated if necessary.
 */
export const withSchemaCopy =
  (sessions: Sessions, exportAt: MigrationFacet['exportAt']): MigrationFacet['exportAt'] =>
  async (pair, ctx) => {
    const { source, destination } = await pairPrimaries(sessions, pair);
    if (!(await source.withClient(replicatesPartitions)) || (await destination.withClient(isSchemaCopied)))
      return exportAt(pair, ctx);
    for (let attempt = 1; ; attempt++) {
      const cut = await exportAt(pair, ctx);
      try {
        await createSchema(sessions, pair, ctx);
        return cut;
      } catch (error) {
        if (!(await forgetOutdatedExport(source, error, ctx)) || attempt === maxExports) throw error;
      }
    }
  };

/** Copies the schema or, if the copy has restarted, updates it to the new snapshot. Idempotent. */
export async function copySchemaAtExport(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  // Copying the roles again would create a renamed role a second time.
  await synchronizeDatabaseRoles(sessions, pair, ctx);
  await replayJournal(sessions, pair, ctx);
  await createSchema(sessions, pair, ctx).catch(async (error: unknown) => {
    await forgetOutdatedExport(await locatePrimary(sessions, pair.source), error, ctx);
    throw error;
  });
}

const atExport = async <T>(
  source: Server,
  ctx: EffectContext,
  body: (client: ClientBase) => Promise<T>,
): Promise<T> => readSnapshot(source, (await requireExport(source)).snapshot.id, ctx, body);

/** Makes the next export take a new snapshot if DDL since the current one may have caused `error`. */
async function forgetOutdatedExport(source: Server, error: unknown, ctx: EffectContext): Promise<boolean> {
  if (!(error instanceof RollgateError) || error.code !== 'SYSTEM_REFUSED') return false;
  if ((await atExport(source, ctx, journalLength)) === (await source.withClient(journalLength))) return false;
  await source.withClient((client) => dropFacts(client, [exportName]));
  return true;
}

/** Applies the entries that the target has received neither with its schema nor through replication. */
async function replayJournal(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  const { source, destination } = await pairPrimaries(sessions, pair);
  const copied = await destination.withClient((client) => readFact<{ journal?: string[] }>(client, preData));
  if (!copied || (await source.withClient(journalLength)) === 0) return;
  const applied = [...(copied.journal ?? []), ...(await destination.withClient(journalIds))];
  const missing = await atExport(source, ctx, (client) =>
    queryValues<string>(
      client,
      `SELECT j::text FROM ${journalTable} j WHERE id NOT IN (SELECT unnest($1::bigint[])) ORDER BY id`,
      [applied],
    ),
  );
  if (missing.length === 0) return;
  // The entries refer to indexes and constraints. The tables are empty at this point.
  await finishSchema(sessions, pair, ctx);
  await createJournal(destination);
  const session = { name: 'schema', settings: { session_replication_role: 'replica' } };
  await longSession(destination, ctx, session, async (client) => {
    await dropFacts(client, [analyzedFact]);
    const insert = `INSERT INTO ${journalTable} SELECT * FROM CAST($1 AS ${journalTable}) j WHERE id NOT IN (SELECT id FROM ${journalTable})`;
    for (const entry of missing) await exclusiveTransaction(client, () => client.query(insert, [entry]));
  });
}
