import { type ClientBase, escapeLiteral } from 'pg';
import { RollgateError } from '../../../../../core/index.js';
import { scalar, yieldsRows } from '../../server/query.js';
import { factTable, readFact, writeFact } from '../bookkeeping.js';
import { readColumns, rowHash } from '../validation/row-hash.js';
import { runAsOwner } from './as-owner.js';
import type { UnreplicatedRelation } from './catalog.js';
import { atSnapshot, replaceVerified, rowVersions, stage, staged, type Transfer } from './transfer.js';
import { guardBypassSetting } from '../../server/objects.js';

/*
 * Synchronizes a materialized view, unlogged table or extension table (see synchronize.ts). A relation that
 * differs is copied in full. Its rows are staged as text, because converting and storing them can run
 * user-defined functions, which must have only the privileges of the relation's owner.
 */

/** A relation on one cluster. */
interface Copy extends UnreplicatedRelation {
  readonly client: ClientBase;
  /** A FROM item for the rows that are migrated. */
  readonly rows: string;
}

/** The checksums of a materialized view WITH NO DATA and of a relation without rows. */
const unpopulated = 'unpopulated';
const empty = '0/0';

/** @returns whether the relation was copied */
export async function synchronizeRelation(
  transfer: Transfer,
  onSender: UnreplicatedRelation,
  onReceiver: UnreplicatedRelation | undefined,
): Promise<boolean> {
  const rows = migratedRows(onSender, onReceiver ?? onSender);
  const from: Copy = { ...onSender, client: transfer.sender, rows };
  const to = onReceiver && { ...onReceiver, client: transfer.receiver, rows };
  if (await wasLeftOnSource(transfer, from)) return false;
  const [wanted, actual] = await Promise.all([currentChecksum(from), to ? currentChecksum(to) : empty]);
  if (wanted === actual) return false;
  if (to?.columns.toSorted().join() !== from.columns.toSorted().join()) {
    reportIncompatible(transfer, from);
    return false;
  }
  await replaceVerified(transfer, `${from.kind} ${from.name}`, async () => {
    const expected = await atSnapshot(from.client, async () => {
      // A saved checksum would not do, because the rows of a new REFRESH are visible to older snapshots.
      const sum = await checksum(from);
      const query = `SELECT concat(ROW(${to.columns.map((column) => `t.${column}`).join(', ')})) FROM ${rows} t`;
      if (sum !== unpopulated) await stage(transfer, 'line text', query);
      return sum;
    });
    if (expected === unpopulated) await to.client.query(`REFRESH MATERIALIZED VIEW ${to.name} WITH NO DATA`);
    else await (to.kind === 'materialized view' ? loadView(to) : loadTable(to));
    return (await checksum(to)) === expected;
  });
  return true;
}

/**
 * Whether a table has other rows than at its last synchronization. An empty table has nothing to lose, and
 * a crash empties unlogged tables. The caller must roll back its transaction, which would replace the saved checksum.
 */
export async function hasChangedRows(client: ClientBase, table: UnreplicatedRelation): Promise<boolean> {
  const saved = await readFact<{ rows?: string; checksum?: string }>(client, checksumFact(table));
  if (saved?.rows === undefined) return false;
  // The rows that the checksum covers depend on the other cluster's version of the extension.
  const copy: Copy = { ...table, client, rows: saved.rows };
  return ![saved.checksum, empty].includes((await savedChecksum(copy)) ?? (await checksum(copy)));
}

/**
 * Returns SQL that exempts a table from {@link hasChangedRows} until the next pass. Deleting the fact would also
 * exclude the table from a failback (see {@link wasLeftOnSource}).
 */
export const forgetChecksumSql = (table: UnreplicatedRelation): string =>
  `UPDATE ${factTable} SET value = '{}' WHERE name = ${escapeLiteral(checksumFact(table))};`;

/** A cutover by an earlier release did not copy extension tables, so the source has the only copy of its rows. */
const wasLeftOnSource = async ({ direction, receiver }: Transfer, copy: Copy): Promise<boolean> =>
  direction === 'back' &&
  copy.kind === 'extension table' &&
  (await readFact(receiver, checksumFact(copy))) === undefined;

/** If the clusters have different versions of an extension, each keeps the rows that either version installs. */
function migratedRows(a: UnreplicatedRelation, b: UnreplicatedRelation): string {
  const filters = a.extensionVersion === b.extensionVersion ? [] : [a.userRows, b.userRows].sort();
  const columns = (index: number): string => (index === 0 ? 'ctid, *' : '*');
  return filters.reduce(
    (from, filter, i) => `(SELECT ${columns(i)} FROM ${from} ${filter}\n)`,
    `ONLY ${a.name}`,
  );
}

/** A failback continues if the schema comparison will report the relation, which stays intact on the target. */
function reportIncompatible({ direction, receiverNode, ctx }: Transfer, { kind, name }: Copy): void {
  const message = `could not copy ${kind} ${name}, which is missing or has different columns on ${receiverNode}`;
  if (direction === 'back' && kind !== 'extension table') return ctx.warn?.(message);
  throw new RollgateError(
    'SYSTEM_REFUSED',
    message,
    kind === 'extension table'
      ? `Update the extension on the source to the target's version, then retry. As a superuser, run: SET ${guardBypassSetting} = on; ALTER EXTENSION … UPDATE;`
      : 'Make the schema identical on both clusters, then retry.',
  );
}

const catalogRow = ({ name }: Copy): string => `pg_class t WHERE t.oid = ${escapeLiteral(name)}::regclass`;

/** Every REFRESH, even a concurrent one, updates the view's row in `pg_class`, so a view need not be read. */
const versionQuery = (copy: Copy): string =>
  `SELECT ${rowVersions} FROM ${copy.kind === 'materialized view' ? catalogRow(copy) : `ONLY ${copy.name} t`}`;

const checksumFact = ({ name }: UnreplicatedRelation): string => `checksum/${name}`;

/** Returns `undefined` if the relation has changed since its checksum was saved. */
const savedChecksum = (copy: Copy): Promise<string | undefined> =>
  scalar(
    copy.client,
    `SELECT value ->> 'checksum' FROM ${factTable} WHERE name = $1 AND value ->> 'rows' = $2 AND value ->> 'version' = (${versionQuery(copy)})`,
    [checksumFact(copy), copy.rows],
  );

const currentChecksum = async (copy: Copy): Promise<string> =>
  (await savedChecksum(copy)) ?? atSnapshot(copy.client, () => checksum(copy));

/** Computes the checksum of the relation in the caller's transaction, and saves it with the current version. */
async function checksum(copy: Copy): Promise<string> {
  const { client, name, rows } = copy;
  const version = await scalar<string>(client, versionQuery(copy));
  let sum = unpopulated;
  if (await yieldsRows(client, `SELECT FROM ${catalogRow(copy)} AND relispopulated`)) {
    const query = `SELECT count(*) || '/' || coalesce(sum(${rowHash(await readColumns(client, name))}), 0) FROM ${rows} t`;
    sum = (await scalar<string>(client, query)) ?? '';
  }
  await writeFact(client, checksumFact(copy), { rows, version, checksum: sum });
  return sum;
}

/** OFFSET 0 keeps each line from being parsed once for every column. */
const stagedRows = ({ name, writableColumns }: Copy): string =>
  `SELECT ${writableColumns.map((column) => `(s.parsed).${column}`).join(', ')}
     FROM (SELECT line::${name} AS parsed FROM ${staged} OFFSET 0) s`;

/** Uses DELETE, because a foreign key would prevent TRUNCATE. The session fires no triggers or rules. */
async function loadTable(copy: Copy): Promise<void> {
  const { client, name, owner, rows, writableColumns } = copy;
  const filter = rows === `ONLY ${name}` ? '' : `WHERE ctid = ANY (ARRAY(SELECT t.ctid FROM ${rows} t))`;
  const columns = writableColumns.length === 0 ? '' : `(${writableColumns.join(', ')})`;
  await client.query(`GRANT SELECT ON ${staged} TO ${owner}`);
  await runAsOwner(
    client,
    owner,
    `DELETE FROM ONLY ${name} ${filter}; INSERT INTO ${name} ${columns} OVERRIDING SYSTEM VALUE ${stagedRows(copy)}`,
  );
}

/**
 * Only REFRESH can fill a materialized view. The view's own query would not reproduce the sender's rows, which
 * date from its last refresh, and can run for any length of time. The stored query is therefore exchanged for
 * one that reads the staged rows, and restored in the same transaction. No other session can see the
 * exchange, and any error reverts it.
 */
async function loadView(copy: Copy): Promise<void> {
  const { client, name, owner } = copy;
  const [view, loader] = [`${escapeLiteral(name)}::regclass`, "'pg_temp.loader'::regclass"];
  // Resetting an option that is not set makes the session reload the view's definition.
  const exchangeQueries = `
    UPDATE pg_rewrite r SET ev_action = other.ev_action FROM pg_rewrite other
     WHERE (r.ev_class, other.ev_class) IN ((${view}, ${loader}), (${loader}, ${view}));
    ALTER MATERIALIZED VIEW ${name} RESET (rollgate)`;
  await client.query(`
    GRANT SELECT ON ${staged} TO ${owner};
    CREATE TEMP VIEW loader AS ${stagedRows(copy)};
    ${exchangeQueries};
    REFRESH MATERIALIZED VIEW ${name};
    ${exchangeQueries};
    DROP VIEW pg_temp.loader`);
}
