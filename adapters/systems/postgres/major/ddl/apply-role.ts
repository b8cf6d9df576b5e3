import type { ClientBase } from 'pg';
import type { ClusterSpec, Direction } from '../../../../../core/index.js';
import { applyRole, bypassDdlGuard, streamName } from '../../server/objects.js';
import { currentDatabaseOid, queryRow, transaction, yieldsRows } from '../../server/query.js';
import { ownerComment } from '../bookkeeping.js';
import { chooseFenceMethod, recordedFenceMethod } from '../cutover/database-fence.js';
import { databaseSettings } from '../cutover/fence-triggers.js';
import { readSettings, settingStatements } from '../role-settings.js';
import { hasJournal } from './journal.js';

/*
 * The fence method `triggers` sets `default_transaction_read_only`. An apply worker ignores that for rows, but
 * cannot run the journal's DDL. Exempting rollgate's role would also exempt the applications that share it, so
 * the subscription gets an owner of its own. The role has no password, but PostgreSQL requires `LOGIN`.
 */

const ownRole = `SELECT FROM pg_roles r
  WHERE rolname = '${applyRole}' AND rolsuper AND shobj_description(oid, 'pg_authid') = '${ownerComment}'`;

/** @param peerVersion `server_version_num` of the other cluster */
export const needsApplyRole = async (
  client: ClientBase,
  cluster: ClusterSpec,
  peerVersion: number,
): Promise<boolean> =>
  (await hasJournal(client)) &&
  (((await recordedFenceMethod(client)) ?? (await chooseFenceMethod(client, cluster, peerVersion))) ===
    'triggers' ||
    yieldsRows(
      client,
      `SELECT FROM ${databaseSettings} entry WHERE starts_with(entry, 'default_transaction_read_only=')`,
    ));

/** Transfers a subscription to the role, which gets the settings of the current one. Runs in the caller's transaction. */
export async function transferToApplyRole(client: ClientBase, subscription: string): Promise<void> {
  if (!(await yieldsRows(client, ownRole)))
    await client.query(
      `CREATE ROLE ${applyRole} SUPERUSER LOGIN; COMMENT ON ROLE ${applyRole} IS '${ownerComment}'`,
    );
  const { user, database } = await queryRow<{ user: string; database: string }>(
    client,
    'SELECT current_user AS user, current_database() AS database',
  );
  const settings = [
    ...(await readSettings(client)).filter(({ role }) => role === user),
    { inDatabase: true, settings: ['default_transaction_read_only=off'] },
  ].map((scoped) => ({ ...scoped, role: applyRole }));
  await client.query(settingStatements(settings, database, [applyRole]).join('; '));
  await client.query(`ALTER SUBSCRIPTION ${subscription} OWNER TO ${applyRole}`);
}

/** Transfers a subscription that was created before its database came to need the method `triggers`. Idempotent. */
export async function ensureApplyRole(client: ClientBase, direction: Direction): Promise<void> {
  const name = streamName(direction);
  const hasOtherOwner = `SELECT FROM pg_subscription
    WHERE subname = $1 AND subdbid = ${currentDatabaseOid} AND pg_get_userbyid(subowner) <> '${applyRole}'`;
  if (!(await yieldsRows(client, hasOtherOwner, [name])) || !(await hasJournal(client))) return;
  await transaction(client, async () => {
    // All databases share the role, and prepare their fences concurrently.
    await client.query(
      `${bypassDdlGuard}; LOCK TABLE pg_catalog.pg_db_role_setting IN SHARE ROW EXCLUSIVE MODE`,
    );
    await transferToApplyRole(client, name);
  });
}

/** Idempotent. */
export async function dropApplyRole(client: ClientBase): Promise<void> {
  if (
    await yieldsRows(client, `${ownRole} AND NOT EXISTS (SELECT FROM pg_subscription WHERE subowner = r.oid)`)
  )
    await client.query(`DROP ROLE ${applyRole}`);
}
