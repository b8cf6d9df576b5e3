import { type ClientBase, escapeIdentifier } from 'pg';
import { type EffectContext, type MigrationFacet, RollgateError } from '../../../../core/index.js';
import { dropTargetSlots } from '../cdc/inactive.js';
import { bypassDdlGuard } from '../server/objects.js';
import { primaryOrError, type Server } from '../server/primary.js';
import { queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, dropFacts, exclusiveTransaction, isUserSchema, readFact } from './bookkeeping.js';
import { dropCopyRoles } from './copy-role.js';
import { removeUpgradeObjects, requireClean } from './finalize.js';
import { setLogIn } from './cutover/clients.js';
import { endReadOnlySessions, unfenceDatabase } from './cutover/database-fence.js';
import { requireDiscardable } from './cutover/fence-audit.js';
import { compareWithReceiver, readSideState } from './cutover/side-state.js';
import { unfence } from './cutover/unfence.js';
import { isUserObject } from './definitions/definition.js';
import { longSession } from './long-session.js';
import { databaseFact } from './role-settings.js';
import { createdRoles, rolesFact } from './roles.js';
import { isSchemaCopied, postData, preData } from './schema.js';
import { detachSource, stopStream } from './stream/stream.js';
import { restoreTablespace } from './tablespace.js';
import { unlinkCopiedLargeObjects } from './unreplicated/large-objects.js';
import { sequentially } from './databases/each.js';
import { remainingDatabases } from './databases/record.js';
import { isAdditional } from './databases/scope.js';
import { dropCreatedDatabases } from './databases/target.js';

/*
 * The last step in rolling back a major upgrade, also run by `rollgate major discard`. The first matching
 * line applies.
 *
 *   source                    target (`destination`)   action
 *   fenced (rejects clients)  already finalized        remove only rollgate's objects from the source
 *   any                       accepts writes (`open`)  fail
 *   unreachable               any                      fail
 *   reachable                 unreachable              unfence and clean the source if safe, then fail
 *   reachable                 inactive                 unfence and clean the source, then empty the target
 */

/**
 * Implements discarding an upgrade, which returns both clusters to their original state. The source is
 * unfenced and cleaned first, and then the target is emptied. If the upgrade was finalized while the source
 * was lost, only rollgate's objects on the source are removed, and the source stays fenced.
 * @throws PRIMARY_MOVED if the target is accepting writes
 * @throws SYSTEM_UNREACHABLE before any change if the source is unreachable (the target may have the only
 * copy), or if it is fenced and the target's state is unknown. Otherwise, an unreachable target is reported
 * after the source is clean.
 */
export const createDiscard =
  (sessions: Sessions): MigrationFacet['discard'] =>
  async (pair, ctx) => {
    const source = await primaryOrError(sessions, pair.source);
    const destination = await primaryOrError(sessions, pair.destination);
    if (!(destination instanceof RollgateError)) {
      if (!(source instanceof RollgateError) && (await wasFinalizedWithout(source, destination))) {
        await detachSource(sessions, source, ctx);
        await removeUpgradeObjects(sessions, source, ctx);
        return requireClean(sessions, [pair.source], undefined);
      }
      const { open } = await destination.withClient((client) => readSideState(client, 'destination'));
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
    // Fail if a client has written to the fenced target. Check while replication still runs, because
    // repairing such writes needs a comparison of the clusters.
    if (!(destination instanceof RollgateError)) await requireDiscardable(sessions, destination, pair, ctx);
    await stopStream(sessions, pair, 'forward', ctx);
    await stopStream(sessions, pair, 'back', ctx);
    await removeUpgradeObjects(sessions, source, ctx);
    if (destination instanceof RollgateError) return requireClean(sessions, [pair.source], destination);
    await sequentially(await remainingDatabases(sessions, destination), (database) =>
      dropTargetSlots(database, ctx),
    );
    await dropCreatedDatabases(sessions, destination, ctx);
    const roles = await destination.withClient(createdRoles);
    // The main database is last, because roles can be dropped only when no database refers to them.
    await sequentially([...(await remainingDatabases(sessions, destination))].reverse(), async (database) => {
      await longSession(database, ctx, { name: 'discard' }, unlinkCopiedLargeObjects);
      await emptyDestination(database, roles, ctx);
      await database.withClient(endReadOnlySessions);
      await restoreTablespace(sessions, database, ctx);
    });
    await removeUpgradeObjects(sessions, destination, ctx);
    await requireClean(sessions, [pair.source, pair.destination], undefined);
  };

async function wasFinalizedWithout(source: Server, destination: Server): Promise<boolean> {
  const { fence } = await source.withClient((client) => readSideState(client, 'source'));
  // A fence without a recorded LSN never permitted the target to accept writes.
  if (fence?.position === undefined) return false;
  return (await destination.withClient((client) => compareWithReceiver(client, fence))) === 'ended';
}

/** The facts that the copy of the roles and the schema records. */
const schemaFacts = [rolesFact, databaseFact, preData, postData];

/**
 * Removes everything that the upgrade created on the target, in one transaction. The target was verified to
 * be empty when the schema was copied, so all user objects are dropped if that step completed, and none
 * otherwise. The database's settings are then restored, and the copied roles are dropped.
 */
async function emptyDestination(
  destination: Server,
  roles: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  const session = { name: 'discard', settings: { event_triggers: 'off', lock_timeout: '30s' } };
  await longSession(destination, ctx, session, async (client) => {
    // An interrupted copy can leave its temporary login roles behind.
    await dropCopyRoles(client);
    await exclusiveTransaction(client, async () => {
      const undo = await readFact<readonly string[]>(client, databaseFact);
      const hasSchema = await isSchemaCopied(client);
      if (undo === undefined && (await readFact(client, rolesFact)) === undefined && !hasSchema) return;
      await client.query(bypassDdlGuard);
      if (hasSchema) await dropObjects(client);
      await unfenceDatabase(client);
      for (const statement of undo ?? []) {
        await client.query(statement);
      }
      await dropRoles(client, destination, roles);
      // After a failback, the fence has also disabled the target's preexisting roles.
      const { fence } = await readSideState(client, 'destination');
      await setLogIn(client, fence?.logins ?? [], 'LOGIN');
      await dropFacts(client, schemaFacts);
    });
  });
}

/**
 * Drops all user objects. Extensions precede schemas, because their members cannot be dropped individually.
 * Dropping a schema cascades to its contents, and the other object types belong to no schema.
 */
async function dropObjects(client: ClientBase): Promise<void> {
  const userObjects = (name: string, catalog: string): string =>
    `SELECT ${name} FROM ${catalog} o WHERE ${isUserObject(catalog, 'o.oid')}`;
  const kinds = {
    'EVENT TRIGGER': `SELECT evtname FROM pg_event_trigger WHERE NOT starts_with(evtname, '${ddlGuard}')`,
    PUBLICATION:
      "SELECT pubname FROM pg_publication WHERE puballtables OR NOT starts_with(pubname, 'rollgate_')",
    EXTENSION: "SELECT extname FROM pg_extension WHERE extname <> 'plpgsql'",
    'FOREIGN DATA WRAPPER': userObjects('fdwname', 'pg_foreign_data_wrapper'),
    SCHEMA: `SELECT nspname FROM pg_namespace n WHERE ${isUserSchema('n.nspname')}`,
    LANGUAGE: userObjects('lanname', 'pg_language'),
    'ACCESS METHOD': userObjects('amname', 'pg_am'),
  };
  for (const [kind, names] of Object.entries(kinds)) {
    for (const name of await queryValues<string>(client, `${names} ORDER BY 1`)) {
      await client.query(`DROP ${kind} IF EXISTS ${escapeIdentifier(name)} CASCADE`);
    }
  }
  // Recreate `public` as `initdb` does.
  // https://www.postgresql.org/docs/18/ddl-schemas.html#DDL-SCHEMAS-PUBLIC
  await client.query(`
    CREATE SCHEMA public AUTHORIZATION pg_database_owner;
    GRANT USAGE ON SCHEMA public TO PUBLIC;
    COMMENT ON SCHEMA public IS 'standard public schema'`);
}

/**
 * Drops the privileges of roles in this database and, in the main database, the roles. If one of them owns the database, ownership passes to
 * the bootstrap superuser (OID 10). https://www.postgresql.org/docs/18/role-removal.html
 */
async function dropRoles(client: ClientBase, { cluster }: Server, roles: readonly string[]): Promise<void> {
  const roleQuery = 'SELECT rolname FROM pg_roles WHERE rolname = ANY ($1)';
  const existing = await queryValues<string>(client, roleQuery, [roles]);
  if (existing.length === 0) return;
  const list = existing.map((name) => escapeIdentifier(name)).join(', ');
  const { rows: owned } = await client.query<{ database: string; first: string }>(
    `SELECT d.datname AS database, pg_get_userbyid(10) AS first FROM pg_database d JOIN pg_roles r ON r.oid = d.datdba
      WHERE d.datname = current_database() AND r.rolname = ANY ($1)`,
    [roles],
  );
  for (const { database, first: superuser } of owned) {
    await client.query(
      `ALTER DATABASE ${escapeIdentifier(database)} OWNER TO ${escapeIdentifier(superuser)}`,
    );
  }
  await client.query(`DROP OWNED BY ${list} CASCADE`);
  if (!isAdditional(cluster)) await client.query(`DROP ROLE ${list}`);
}
