import { type ClientBase, escapeIdentifier } from 'pg';
import { type EffectContext, type MigrationFacet, RollgateError } from '../../../core/index.js';
import { passGuard } from '../server/objects.js';
import { primaryIfThere, type Server } from '../server/primary.js';
import { columnOf } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, dropFacts, inTurn, isUserSchema, readFact } from './bookkeeping.js';
import { removeOurs, requireClean } from './closing-down.js';
import { setLogIn } from './cutover/clients.js';
import { endReadOnlySessions, unfenceDatabase } from './cutover/database-fence.js';
import { requireDiscardable } from './cutover/fence-audit.js';
import { fenceStateOf, readSideState } from './cutover/side-state.js';
import { unfence } from './cutover/unfence.js';
import { isUserObject } from './definitions/definition.js';
import { longSession } from './long-session.js';
import { databaseFact } from './role-settings.js';
import { rolesFact } from './roles.js';
import { isMade, postData, preData } from './schema.js';
import { leaveStreams, stopStream } from './stream/stream.js';

/**
 * As if there had been no migration: A has nothing of ours and lets in whom it let in before, B has nothing but what
 * it had. A comes first. Where B was accepted without an A that has come back since, only what is of ours on A is removed:
 * it stays closed.
 *
 * @throws PRIMARY_MOVED when B takes the writes; SYSTEM_UNREACHABLE when B does not answer, after A is clean; before
 *   anything is changed when A does not answer, because B may hold the only copy, or when it is closed and B cannot
 *   be asked whether it is open
 */
export const createDiscard =
  (sessions: Sessions): MigrationFacet['discard'] =>
  async (pair, ctx) => {
    const source = await primaryIfThere(sessions, pair.source);
    const destination = await primaryIfThere(sessions, pair.destination);
    if (!(destination instanceof RollgateError)) {
      if (!(source instanceof RollgateError) && (await isLeftBehind(source, destination))) {
        await leaveStreams(sessions, source, ctx);
        await removeOurs(sessions, source, ctx);
        return requireClean(sessions, [pair.source], undefined);
      }
      const { open } = await destination.on((client) => readSideState(client, 'destination'));
      if (open) {
        throw new RollgateError(
          'PRIMARY_MOVED',
          `cannot discard the upgrade: target node ${destination.node} is accepting writes, and discarding its data would lose them`,
          'Nothing was changed. Roll back to the source first, or finalize the upgrade.',
        );
      }
    }
    if (source instanceof RollgateError) {
      throw new RollgateError(
        'SYSTEM_UNREACHABLE',
        `cannot discard the upgrade: ${pair.source.name} is unreachable (${source.message}), so ${pair.destination.name} may have the only copy of the data`,
        `Nothing was removed. Bring ${pair.source.name} back online, then retry. If it is permanently lost, end the run with rollgate abort. The data on ${pair.destination.name} is then kept, and you must remove rollgate's objects from that cluster manually.`,
        { cause: source },
      );
    }
    await unfence(sessions, pair, 'forward', ctx);
    // Check while replication still runs, because the repair needs a comparison.
    if (!(destination instanceof RollgateError)) await requireDiscardable(destination, pair, ctx);
    await stopStream(sessions, pair, 'forward', ctx);
    await stopStream(sessions, pair, 'back', ctx);
    await removeOurs(sessions, source, ctx);
    if (destination instanceof RollgateError) return requireClean(sessions, [pair.source], destination);
    await emptyDestination(destination, ctx);
    await destination.on(endReadOnlySessions);
    await removeOurs(sessions, destination, ctx);
    await requireClean(sessions, [pair.source, pair.destination], undefined);
  };

/** The writes have gone to B for good, and A knows nothing of it. */
async function isLeftBehind(source: Server, destination: Server): Promise<boolean> {
  const { fence } = await source.on((client) => readSideState(client, 'source'));
  // Without a position nobody was ever opened by it.
  return (
    fence?.position !== undefined &&
    (await destination.on((client) => fenceStateOf(client, fence))) === 'ended'
  );
}

/** Made by the schema steps. */
const madeFacts = [rolesFact, databaseFact, preData, postData];

/**
 * Take away from B what the migration has made there, rows among it: B was empty when the definitions came, so everything
 * of the user's is of ours; without them it is somebody else's, and stays. Then the database is set as it was, and the
 * roles that we have made go. One transaction.
 */
async function emptyDestination(destination: Server, ctx: EffectContext): Promise<void> {
  const session = { name: 'discard', settings: { event_triggers: 'off', lock_timeout: '30s' } };
  await longSession(destination, ctx, session, (client) =>
    inTurn(client, async () => {
      const roles = await readFact<readonly string[]>(client, rolesFact);
      const made = await isMade(client);
      if (roles === undefined && !made) return;
      await client.query(passGuard);
      if (made) await dropObjects(client);
      await unfenceDatabase(client);
      for (const statement of (await readFact<readonly string[]>(client, databaseFact)) ?? []) {
        await client.query(statement);
      }
      await dropRoles(client, roles ?? []);
      // After a cut-back it is closed, to its own roles as well.
      const { fence } = await readSideState(client, 'destination');
      await setLogIn(client, fence?.logins ?? [], 'LOGIN');
      await dropFacts(client, madeFacts);
    }),
  );
}

/**
 * Extensions first, whose objects cannot be dropped by themselves; schemas take with them what is in them and what
 * depends on that. The rest is in no schema.
 */
async function dropObjects(client: ClientBase): Promise<void> {
  const ofUser = (name: string, catalog: string): string =>
    `SELECT ${name} FROM ${catalog} o WHERE ${isUserObject(catalog, 'o.oid')}`;
  const kinds = {
    'EVENT TRIGGER': `SELECT evtname FROM pg_event_trigger WHERE NOT starts_with(evtname, '${ddlGuard}')`,
    PUBLICATION: "SELECT pubname FROM pg_publication WHERE NOT starts_with(pubname, 'rollgate_')",
    EXTENSION: "SELECT extname FROM pg_extension WHERE extname <> 'plpgsql'",
    'FOREIGN DATA WRAPPER': ofUser('fdwname', 'pg_foreign_data_wrapper'),
    SCHEMA: `SELECT nspname FROM pg_namespace n WHERE ${isUserSchema('n.nspname')}`,
    LANGUAGE: ofUser('lanname', 'pg_language'),
    'ACCESS METHOD': ofUser('amname', 'pg_am'),
  };
  for (const [kind, names] of Object.entries(kinds)) {
    for (const name of await columnOf<string>(client, `${names} ORDER BY 1`)) {
      await client.query(`DROP ${kind} IF EXISTS ${escapeIdentifier(name)} CASCADE`);
    }
  }
  // As initdb makes it: https://www.postgresql.org/docs/18/ddl-schemas.html#DDL-SCHEMAS-PUBLIC
  await client.query(`
    CREATE SCHEMA public AUTHORIZATION pg_database_owner;
    GRANT USAGE ON SCHEMA public TO PUBLIC;
    COMMENT ON SCHEMA public IS 'standard public schema'`);
}

/**
 * With every right that they have been given in this database. A database that one of them owns goes back to the
 * superuser that the server was made with, to whom nobody has to be named.
 * https://www.postgresql.org/docs/18/role-removal.html
 */
async function dropRoles(client: ClientBase, roles: readonly string[]): Promise<void> {
  const there = await columnOf<string>(client, 'SELECT rolname FROM pg_roles WHERE rolname = ANY ($1)', [
    roles,
  ]);
  if (there.length === 0) return;
  const list = there.map((name) => escapeIdentifier(name)).join(', ');
  const { rows: owned } = await client.query<{ database: string; first: string }>(
    `SELECT d.datname AS database, pg_get_userbyid(10) AS first FROM pg_database d JOIN pg_roles r ON r.oid = d.datdba
      WHERE d.datname = current_database() AND r.rolname = ANY ($1)`,
    [roles],
  );
  for (const { database, first } of owned) {
    await client.query(`ALTER DATABASE ${escapeIdentifier(database)} OWNER TO ${escapeIdentifier(first)}`);
  }
  await client.query(`DROP OWNED BY ${list} CASCADE`);
  await client.query(`DROP ROLE ${list}`);
}
