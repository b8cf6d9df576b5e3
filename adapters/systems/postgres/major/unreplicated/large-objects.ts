import { isDeepStrictEqual } from 'node:util';
import type { ClientBase } from 'pg';
import { listed } from '../../../../../core/index.js';
import { bookkeeping } from '../../server/objects.js';
import { queryRows, queryValues, relationExists, scalar, yieldsRows } from '../../server/query.js';
import { exclusiveTransaction } from '../bookkeeping.js';
import { readSideState } from '../cutover/side-state.js';
import { atSnapshot, replaceVerified, rowVersions, stage, staged, type Transfer } from './transfer.js';
import { grantDumpAccess } from '../dumps/access.js';

/*
 * Synchronizes large objects (see synchronize.ts) with their OIDs, owners, privileges and comments.
 *
 * Each cluster lists the large objects that take part in the upgrade in an inventory table. An unlisted object
 * on a fenced cluster has bypassed the fence. It may be the only copy, so it is never replaced or deleted.
 */

export const inventory = `${bookkeeping}.large_object`;

/** Inventories are compared by the sums of buckets, and only the differing buckets are read, a few at a time. */
const bucket = 'oid::bigint % 1024';
const bucketsPerQuery = 64;
/** The limits of one transaction. Each object takes an entry in the lock table. */
const batchObjects = 500;
const batchBytes = 64 * 2 ** 20;

const pageBytes = "(current_setting('block_size')::bigint / 4)";
const comment = "pg_description t WHERE t.objoid = m.oid AND t.classoid = 'pg_largeobject'::regclass";
const privileges = "aclexplode(coalesce(m.lomacl, acldefault('L', m.lomowner))) WITH ORDINALITY a";
const grantee = "CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(a.grantee)) END";

export const hasLargeObjects = (client: ClientBase): Promise<boolean> =>
  yieldsRows(client, 'SELECT FROM pg_largeobject_metadata LIMIT 1');

export async function synchronizeLargeObjects(transfer: Transfer): Promise<void> {
  const { sender, receiver } = transfer;
  const bucketSums = (client: ClientBase, isComplete: () => Promise<boolean>): Promise<Entry[]> =>
    exclusiveTransaction(client, async () => {
      if (!(await relationExists(client, inventory))) {
        await client.query(`CREATE TABLE IF NOT EXISTS ${inventory} (
        oid oid PRIMARY KEY, version text NOT NULL, checksum bigint NOT NULL, bytes bigint NOT NULL)`);
        await grantDumpAccess(client);
      }
      await updateInventory(
        client,
        (await isComplete()) ? 'true' : `m.oid IN (SELECT oid FROM ${inventory})`,
      );
      return queryRows(
        client,
        `SELECT (${bucket})::int AS id, sum(checksum) AS checksum, 0 AS bytes FROM ${inventory} GROUP BY 1`,
      );
    });
  const sums = await Promise.all([
    bucketSums(sender, () => Promise.resolve(true)),
    bucketSums(receiver, () => isNewTarget(transfer)),
  ]);
  for (const buckets of batches(differing(...sums), bucketsPerQuery)) {
    const condition = `${bucket} IN (${buckets.join(', ')})`;
    const entries = await Promise.all([readInventory(sender, condition), readInventory(receiver, condition)]);
    for (const oids of batches(differing(...entries), batchObjects)) await copyObjects(transfer, oids);
  }
}

/** A target that was cloned from a standby starts with unlisted copies of the source's large objects. */
const isNewTarget = async ({ receiver, direction }: Transfer): Promise<boolean> =>
  direction === 'forward' &&
  !(await yieldsRows(receiver, `SELECT FROM ${inventory} LIMIT 1`)) &&
  (await readSideState(receiver, 'destination')).opened === undefined;

/** A large object or a bucket. */
interface Entry {
  readonly id: number;
  readonly checksum: string;
  readonly bytes: number;
}

const readInventory = (client: ClientBase, condition: string): Promise<Entry[]> =>
  queryRows(
    client,
    `SELECT oid AS id, checksum, bytes::float8 FROM ${inventory} m WHERE ${condition} ORDER BY 1`,
  );

function differing(wanted: readonly Entry[], actual: readonly Entry[]): Entry[] {
  const result = new Map(actual.map((entry) => [entry.id, entry]));
  for (const entry of wanted) {
    if (result.get(entry.id)?.checksum === entry.checksum) result.delete(entry.id);
    else result.set(entry.id, entry);
  }
  return [...result.values()];
}

function* batches(entries: readonly Entry[], maxLength: number): Generator<number[]> {
  let ids: number[] = [];
  let bytes = 0;
  for (const entry of entries) {
    ids.push(entry.id);
    bytes += entry.bytes;
    if (ids.length < maxLength && bytes < batchBytes) continue;
    yield ids;
    [ids, bytes] = [[], 0];
  }
  if (ids.length > 0) yield ids;
}

/**
 * Updates the entries of the objects (`m`) that match `condition`, and computes checksums only for those with a
 * new version. An empty page, which `lo_truncate` can leave, counts only toward the length.
 */
async function updateInventory(client: ClientBase, condition: string): Promise<void> {
  await client.query(`
    DELETE FROM ${inventory} m WHERE ${condition} AND NOT EXISTS (SELECT FROM pg_largeobject_metadata l WHERE l.oid = m.oid);
    WITH versioned AS MATERIALIZED (
      SELECT m.*, concat_ws(' ', m.xmin, m.ctid, (SELECT ${rowVersions} FROM pg_largeobject t WHERE t.loid = m.oid),
                            (SELECT t.xmin FROM ${comment})) AS version
        FROM pg_largeobject_metadata m WHERE ${condition}
    ), changed AS MATERIALIZED (
      SELECT * FROM versioned m WHERE m.version IS DISTINCT FROM (SELECT i.version FROM ${inventory} i WHERE i.oid = m.oid)
    )
    INSERT INTO ${inventory}
    SELECT m.oid, m.version,
           hashtextextended(concat(ROW(m.oid, pages.bytes, pages.sum, pg_get_userbyid(m.lomowner), (SELECT t.description FROM ${comment}),
             (SELECT sum(hashtextextended(concat(ROW(pg_get_userbyid(a.grantor), pg_get_userbyid(nullif(a.grantee, 0)), a.privilege_type, a.is_grantable)), 0))
                FROM ${privileges}))), 0), pages.bytes
      FROM changed m, LATERAL (
        SELECT coalesce(max(t.pageno * ${pageBytes} + length(t.data)), 0) AS bytes,
               sum(hash_array_extended(ARRAY[t.data], t.pageno)) FILTER (WHERE length(t.data) > 0) AS sum
          FROM pg_largeobject t WHERE t.loid = m.oid) pages
        ON CONFLICT (oid) DO UPDATE SET version = excluded.version, checksum = excluded.checksum, bytes = excluded.bytes`);
}

/** An SQL expression for the statements that give a new object the owner, comment and privileges of `m`. */
const metadataStatements = `concat(
  format('ALTER LARGE OBJECT %s OWNER TO %s;', m.oid, m.lomowner::regrole),
  (SELECT format('COMMENT ON LARGE OBJECT %s IS %L;', m.oid, t.description) FROM ${comment}),
  CASE WHEN m.lomacl IS NOT NULL THEN format('REVOKE ALL ON LARGE OBJECT %s FROM %s; %s', m.oid, m.lomowner::regrole, (
    SELECT string_agg(format('SET LOCAL ROLE %s; GRANT %s ON LARGE OBJECT %s TO %s %s; RESET ROLE;', a.grantor::regrole, a.privilege_type,
                             m.oid, ${grantee}, CASE WHEN a.is_grantable THEN 'WITH GRANT OPTION' END),
                      ' ' ORDER BY a.grantor <> m.lomowner, a.ordinality) FROM ${privileges})) END)`;

/** The `INV_WRITE` mode of `lo_open`. */
const writeMode = 0x20000;

/** Recreates the objects on the receiver, or deletes those that the sender no longer has. */
function copyObjects(transfer: Transfer, oids: readonly number[]): Promise<void> {
  const { sender, receiver } = transfer;
  const list = `ANY ('{${oids.join(',')}}'::oid[])`;
  const condition = `m.oid = ${list}`;
  const objects = `pg_largeobject_metadata m WHERE ${condition}`;
  const entries = async (client: ClientBase): Promise<Entry[]> => {
    await updateInventory(client, condition);
    return readInventory(client, condition);
  };
  return replaceVerified(transfer, `large objects ${listed(oids.map(String))}`, async () => {
    const { expected, metadata } = await atSnapshot(sender, async () => {
      // Copying pages preserves the holes of a sparse object.
      const pages = `SELECT loid, pageno * ${pageBytes}, data FROM pg_largeobject WHERE loid = ${list}`;
      await stage(transfer, 'loid oid, start bigint, data bytea', pages);
      await sender.query('SET LOCAL quote_all_identifiers = on');
      return {
        expected: await entries(sender),
        metadata: await queryValues<string>(sender, `SELECT ${metadataStatements} FROM ${objects}`),
      };
    });
    await receiver.query(`
      SELECT count(lo_unlink(oid)) FROM ${inventory} m WHERE ${condition};
      SELECT count(lo_create(oid)) FROM unnest('{${expected.map(({ id }) => id).join(',')}}'::oid[]) oid;
      SELECT lo_truncate64(lo_open(loid, ${writeMode}), max(start)) FROM ${staged} WHERE length(data) = 0 GROUP BY loid;
      SELECT count(lo_put(loid, start, data)) FROM ${staged}`);
    // PostgreSQL 18 applies the default privileges of rollgate's role to new objects.
    const revocations = await queryValues<string>(
      receiver,
      `SELECT format('REVOKE ALL ON LARGE OBJECT %s FROM %s;', m.oid, ${grantee})
         FROM pg_largeobject_metadata m, ${privileges} WHERE ${condition} AND a.grantee <> m.lomowner`,
    );
    await receiver.query([...revocations, ...metadata].join(' '));
    return isDeepStrictEqual(await entries(receiver), expected);
  });
}

/** Counts the large objects that were created on a fenced cluster after its last synchronization. */
export async function countUnlistedLargeObjects(client: ClientBase): Promise<number> {
  if (!(await hasLargeObjects(client))) return 0;
  const filter = (await relationExists(client, inventory))
    ? `WHERE NOT EXISTS (SELECT FROM ${inventory} i WHERE i.oid = m.oid)`
    : '';
  return (await scalar<number>(client, `SELECT count(*)::int FROM pg_largeobject_metadata m ${filter}`)) ?? 0;
}

/** Lists the objects that changed after their last synchronization. The caller must roll back its transaction. */
export async function changedLargeObjects(client: ClientBase): Promise<number[]> {
  if (!(await relationExists(client, inventory))) return [];
  await client.query(`CREATE TABLE ${staged} AS SELECT oid, checksum FROM ${inventory}`);
  await updateInventory(client, 'true');
  return queryValues(
    client,
    `SELECT oid FROM ${inventory} i JOIN ${staged} s USING (oid) WHERE i.checksum <> s.checksum ORDER BY 1`,
  );
}

/** Deletes the copies from a target that is being discarded. Call it outside a transaction. Idempotent. */
export async function unlinkCopiedLargeObjects(client: ClientBase): Promise<void> {
  const unlinkBatch = `
    WITH batch AS (DELETE FROM ${inventory} WHERE oid = ANY (ARRAY(SELECT oid FROM ${inventory} ORDER BY 1 LIMIT ${batchObjects})) RETURNING oid)
    SELECT lo_unlink(m.oid) FROM batch LEFT JOIN pg_largeobject_metadata m USING (oid)`;
  let hasMore = await relationExists(client, inventory);
  while (hasMore) hasMore = await yieldsRows(client, unlinkBatch);
}
