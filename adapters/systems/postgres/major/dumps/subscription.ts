import { escapeLiteral } from 'pg';
import { currentDatabaseOid } from '../../server/query.js';

/*
 * A dumped subscription contains rollgate's password. Dropping its restored copy would also try to drop the slot of the
 * running upgrade. `pg_dump` omits the members of extensions, so the subscription is recorded as a member of `plpgsql`.
 *
 * ALTER EXTENSION does not accept subscriptions, and DROP SUBSCRIPTION ignores the dependency. Do not hide any other
 * object in this way: a cascading drop would continue to `plpgsql` and to all functions in that language.
 */

const selectOid = (name: string): string =>
  `SELECT oid FROM pg_subscription WHERE subname = ${escapeLiteral(name)} AND subdbid = ${currentDatabaseOid}`;

export const hideSubscriptionSql = (name: string): string => `
  INSERT INTO pg_catalog.pg_depend (classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype)
  SELECT 'pg_subscription'::regclass, (${selectOid(name)}), 0, tableoid, oid, 0, 'e' FROM pg_extension WHERE extname = 'plpgsql'`;

/** Run this statement in the transaction that drops the subscription. */
export const showSubscriptionSql = (name: string): string => `
  DELETE FROM pg_catalog.pg_depend WHERE classid = 'pg_subscription'::regclass AND objid = (${selectOid(name)}) AND deptype = 'e'`;
