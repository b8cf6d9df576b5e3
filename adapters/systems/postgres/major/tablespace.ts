import { type ClientBase, escapeIdentifier } from 'pg';
import { type EffectContext, messageOf, RollgateError } from '../../../../core/index.js';
import { terminateBackends } from '../server/end-sessions.js';
import { type Server, serverOf } from '../server/primary.js';
import { hasSqlState, scalar, yieldsRows } from '../server/query.js';
import { applicationName, inDatabase, type Sessions, settingsOf } from '../server/sessions.js';
import { readFact, writeFact } from './bookkeeping.js';
import { longSession } from './long-session.js';
import type { Servers } from './servers.js';

/*
 * A dump does not name the tablespace of tables that are in their database's default. Before a row copy, the
 * empty target database is therefore moved to the tablespace of the source database.
 */

/** The fact on the target that records the move, so that a rollback reverts it. */
const movedFact = 'tablespace';

export const readDatabaseTablespace = (client: ClientBase): Promise<string | undefined> =>
  scalar(
    client,
    `SELECT t.spcname FROM pg_database d JOIN pg_tablespace t ON t.oid = d.dattablespace
      WHERE d.datname = current_database() AND t.spcname <> 'pg_default'`,
  );

export const hasTablespace = (client: ClientBase, name: string): Promise<boolean> =>
  yieldsRows(client, 'SELECT FROM pg_tablespace WHERE spcname = $1', [name]);

/** Idempotent. */
export async function moveToSourceTablespace(
  sessions: Sessions,
  { source, destination }: Servers,
  ctx: EffectContext,
): Promise<void> {
  const name = await source.withClient(readDatabaseTablespace);
  if (name === undefined || (await destination.withClient(readDatabaseTablespace)) !== undefined) return;
  if (!(await destination.withClient((client) => hasTablespace(client, name)))) return;
  await destination.withClient((client) => writeFact(client, movedFact, name));
  await moveDatabase(sessions, destination, name, ctx);
}

/** Moves the emptied target database back to `pg_default`. Idempotent. */
export async function restoreTablespace(
  sessions: Sessions,
  destination: Server,
  ctx: EffectContext,
): Promise<void> {
  const name = await destination.withClient((client) => readFact<string>(client, movedFact));
  if (name !== undefined && name === (await destination.withClient(readDatabaseTablespace)))
    await moveDatabase(sessions, destination, 'pg_default', ctx);
}

/**
 * The command blocks new sessions and waits five seconds for the others to exit. rollgate's pooled sessions
 * close within that time. https://www.postgresql.org/docs/18/sql-alterdatabase.html
 */
async function moveDatabase(
  sessions: Sessions,
  { cluster, node }: Server,
  tablespace: string,
  ctx: EffectContext,
): Promise<void> {
  const { database } = settingsOf(cluster);
  const other = serverOf(
    sessions,
    inDatabase(cluster, database === 'postgres' ? 'template1' : 'postgres'),
    node,
  );
  await longSession(other, ctx, { name: 'tablespace' }, async (client) => {
    const isUnpooled = `datname = $1 AND application_name !~ '^${applicationName}( [0-9]+)?$'`;
    await terminateBackends(client, isUnpooled, [database], 5000);
    await client.query(
      `ALTER DATABASE ${escapeIdentifier(database)} SET TABLESPACE ${escapeIdentifier(tablespace)}`,
    );
  }).catch((error: unknown) => {
    if (!hasSqlState(error, 'object_in_use')) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not move database ${database} on ${node} to tablespace ${tablespace}: ${messageOf(error)}`,
      'Stop the clients that connect to the target database, such as monitoring agents, then retry.',
      { cause: error },
    );
  });
}
