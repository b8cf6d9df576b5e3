import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Client, type ClientBase, escapeIdentifier } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import type { EffectContext, ExportCut, MigrationFacet, TableRange } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { yieldsRows, queryRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { copiedTable, quotedName } from './bookkeeping.js';
import { unprivilegedOwner } from './copy-role.js';
import { type CopyLanes, type CopySessions, createCopyLanes, lockCopySnapshot } from './copy-lane.js';
import { requireExport, exportLostError } from './export.js';
import { importSnapshot } from './held-snapshot.js';
import { rangeScanSql, wasRewritten } from './pages.js';
import { pairPrimaries } from './servers.js';
import { lockAtSnapshot } from './ddl/snapshot.js';

/**
 * These settings make both clusters use the same text format, whatever the role, database or server has set.
 */
const textSettings = {
  bytea_output: 'hex',
  datestyle: 'ISO, YMD',
  default_transaction_deferrable: 'off',
  extra_float_digits: '1',
  intervalstyle: 'postgres',
  lc_monetary: 'C',
  row_security: 'off',
  search_path: 'pg_catalog',
  standard_conforming_strings: 'on',
  synchronize_seqscans: 'off',
  xmlbinary: 'base64',
  xmloption: 'content',
};
/**
 * Timestamps are sent with their UTC offset. The target keeps its own time zone, so that check constraints
 * evaluate as they do for its clients.
 */
const settings = {
  source: { ...textSettings, timezone: 'UTC' },
  // The progress table has a policy. Row security cannot silently filter the copy, because COPY FROM fails
  // instead.
  destination: { ...textSettings, row_security: 'on' },
};

export const createLanes = (): CopyLanes => createCopyLanes(settings);

/**
 * A range is copied and recorded in the same transaction, so that a retry is safe.
 *
 * TRUNCATE, VACUUM FULL and CLUSTER replace a table's file, after which page ranges would miss or repeat
 * rows. Such a table is copied again in one piece. A truncated table is copied empty, and replication then
 * delivers the changes since the snapshot. https://www.postgresql.org/docs/17/mvcc-caveats.html
 */
export function createCopyRange(sessions: Sessions, inLane = createLanes()): MigrationFacet['copyRange'] {
  return async (pair, cut, range, ctx) => {
    if (![range.from, range.below ?? 0].every((page) => Number.isSafeInteger(page) && page >= 0)) {
      throw new RollgateError(
        'INTERNAL',
        `invalid page range: ${JSON.stringify(range)}`,
        'Report this as a bug in rollgate.',
      );
    }
    const servers = await pairPrimaries(sessions, pair);
    const { node } = servers.source;
    await requireExport(servers.source, cut);
    const moved = { rows: 0, bytes: 0 };
    const progress = () => ({ table: range.table, from: range.from, ...moved });
    const owner = await servers.destination.withClient((client) => unprivilegedOwner(client, range.table));
    return inLane(servers, owner, ctx, progress, async ({ source, destination }) => {
      await beginLoad(destination, cut);
      const targetTable = await requireTable(destination, range.table, servers.destination.node);
      // Lock the target table before reading the source, so that a concurrent `copyWhole` waits for this
      // range.
      await destination.query(`LOCK TABLE ONLY ${targetTable.name} IN ROW EXCLUSIVE MODE`);
      const copied = await findCopiedRange(destination, range);
      if (copied) {
        await destination.query('ROLLBACK');
        return copied;
      }

      await beginRead(source, node, cut);
      const sourceTable = await lockSourceTable(source, range.table, node);
      const copy: TableCopy = { source, destination, targetTable, moved, ctx };
      const sent =
        sourceTable && (await wasRewritten(source, sourceTable.name))
          ? await copyWhole(copy, node, cut)
          : await transfer(copy, sourceTable, range);
      await destination.query('COMMIT');
      await source.query('ROLLBACK');
      return sent;
    });
  };
}

/** `moved` is updated as the copy proceeds. */
interface TableCopy extends CopySessions {
  readonly targetTable: CopiedTable;
  readonly moved: { rows: number; bytes: number };
  readonly ctx: EffectContext;
}

/** Starts the transaction that loads rows from the snapshot `cut`, with the user's triggers disabled. */
export async function beginLoad(destination: Client, cut: ExportCut): Promise<void> {
  await destination.query('BEGIN READ WRITE');
  await destination.query("SET LOCAL session_replication_role = 'replica'");
  await lockCopySnapshot(destination, cut);
}

/** Copies all of a table that was rewritten after the snapshot, replacing any ranges copied so far. */
async function copyWhole(copy: TableCopy, node: string, cut: ExportCut): Promise<CopySize> {
  const { source, destination, targetTable } = copy;
  // Release the locks first. Two sessions that upgrade their locks would deadlock, possibly across the
  // clusters.
  await source.query('ROLLBACK');
  await destination.query('ROLLBACK');
  await beginLoad(destination, cut);
  await destination.query(`LOCK TABLE ONLY ${targetTable.name} IN ACCESS EXCLUSIVE MODE`);
  // Every range of the table detects the rewrite, but only the first to get the lock copies it.
  if (await wasCopiedWhole(destination, targetTable.name)) return { rows: 0, bytes: 0 };
  await destination.query(`TRUNCATE ONLY ${targetTable.name}`);
  await destination.query(`DELETE FROM ${copiedTable} WHERE "table" = $1`, [targetTable.name]);
  await beginRead(source, node, cut);
  const table = targetTable.name;
  return transfer(copy, await lockSourceTable(source, table, node), { table, from: wholeTable });
}

/** Returns the table under its current name, or `undefined` for a partition that was dropped after the snapshot. */
async function lockSourceTable(
  source: Client,
  table: string,
  node: string,
): Promise<CopiedTable | undefined> {
  const found = await lockAtSnapshot(source, table);
  if (found.kind === 'dropped') return undefined;
  const name = found.kind === 'locked' ? found.name : table;
  return { ...(await requireTable(source, table, node, name)), name };
}

async function transfer(
  copy: TableCopy,
  sourceTable: CopiedTable | undefined,
  range: TableRange,
): Promise<CopySize> {
  // Replication drops the partition on the target too.
  if (!sourceTable) return { rows: 0, bytes: 0 };
  const size = await streamRows(copy, sourceTable, range);
  await recordCopied(copy.destination, [{ ...range, ...size }]);
  return size;
}

export async function recordCopied(
  destination: Client,
  ranges: readonly (TableRange & CopySize)[],
): Promise<void> {
  await destination.query(
    `INSERT INTO ${copiedTable} ("table", from_page, below_page, rows, bytes)
     SELECT * FROM json_to_recordset($1) r ("table" text, "from" bigint, below bigint, rows bigint, bytes bigint)`,
    [JSON.stringify(ranges)],
  );
}

export async function streamRows(
  copy: TableCopy,
  sourceTable: CopiedTable,
  range: TableRange,
): Promise<CopySize> {
  const { source, destination, targetTable, moved, ctx } = copy;
  const rows = await rangeScanSql(source, { ...range, table: sourceTable.name });
  // Both databases have the same encoding, so no conversion is needed.
  const options = `(FORMAT text, ENCODING ${source.escapeLiteral(sourceTable.encoding)})`;
  const columns = sourceTable.columns.join(', ');
  const selectList = sourceTable.columns.map((column) => `t.${column}`).join(', ');
  const out = source.query(copyTo(`COPY (SELECT ${selectList} FROM ${rows}) TO STDOUT ${options}`));
  const list = sourceTable.columns.length === 0 ? '' : ` (${columns})`;
  const sink = destination.query(copyFrom(`COPY ${targetTable.name}${list} FROM STDIN ${options}`));
  const meter = new Transform({
    transform(chunk: Buffer, _encoding, next) {
      moved.bytes += chunk.length;
      next(null, chunk);
    },
  });
  await pipeline(out, meter, sink, { signal: ctx.signal });
  moved.rows = sink.rowCount;
  if (out.rowCount !== sink.rowCount) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not copy table ${sourceTable.name}: the target stored ${sink.rowCount} of ${counted(out.rowCount, 'row')}`,
      'Check the target table for a trigger or rule that discards rows.',
    );
  }
  return { ...moved };
}

export const beginRead = (source: Client, node: string, cut: ExportCut): Promise<void> =>
  importSnapshot(source, cut.snapshot.id, (cause) => exportLostError(node, cut, cause));

export interface CopySize {
  readonly rows: number;
  readonly bytes: number;
}

/** The `from_page` value that records a table as copied in one piece. */
const wholeTable = -1;

/**
 * Returns the recorded size of a range, or `undefined` if it has not been copied. The size is zero if the
 * table was copied in one piece.
 * @throws SYSTEM_REFUSED if a different, overlapping range was copied
 */
async function findCopiedRange(destination: ClientBase, range: TableRange): Promise<CopySize | undefined> {
  const [row] = await queryRows<{ from: string; below: string | null; rows: string; bytes: string }>(
    destination,
    `SELECT from_page AS from, below_page AS below, rows, bytes FROM ${copiedTable}
      WHERE "table" = $1 AND (from_page = ${wholeTable} OR int8range(from_page, below_page) && int8range($2, $3))
      ORDER BY from_page LIMIT 1`,
    [range.table, range.from, range.below ?? null],
  );
  if (!row) return undefined;
  const size = { rows: Number(row.rows), bytes: Number(row.bytes) };
  if (Number(row.from) === wholeTable) return { rows: 0, bytes: 0 };
  if (Number(row.from) === range.from && (row.below ?? undefined) === range.below?.toString()) return size;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot copy table ${range.table} from page ${range.from} to ${range.below ?? 'the end'}: an overlapping chunk from page ${row.from} to ${row.below ?? 'the end'} was already copied`,
    'Resume the copy with its original settings, or roll back and start the upgrade again.',
  );
}

const wasCopiedWhole = (destination: ClientBase, table: string): Promise<boolean> =>
  yieldsRows(destination, `SELECT FROM ${copiedTable} WHERE "table" = $1 AND from_page = ${wholeTable}`, [
    table,
  ]);

interface CopiedTable {
  /** The qualified name, always quoted. */
  readonly name: string;
  /** The quoted column names in order. Generated columns are omitted, because the target computes them. */
  readonly columns: readonly string[];
  /** The database encoding. */
  readonly encoding: string;
}

export async function describeTables(client: ClientBase, names: readonly string[]): Promise<CopiedTable[]> {
  const rows = await queryRows<CopiedTable>(
    client,
    `SELECT ${quotedName()} AS name, current_setting('server_encoding') AS encoding,
            ARRAY(SELECT a.attname::text FROM pg_attribute a
                   WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
                   ORDER BY a.attnum) AS columns
       FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE c.oid = ANY (ARRAY(SELECT to_regclass(unnest($1::text[]))::oid)) AND c.relkind = 'r' ORDER BY c.oid`,
    [names],
  );
  return rows.map((row) => ({ ...row, columns: row.columns.map(escapeIdentifier) }));
}

/**
 * The name must equal the catalog's quoted name, which makes it safe to use in a statement.
 * https://www.postgresql.org/docs/17/catalog-pg-attribute.html
 * @throws SYSTEM_REFUSED if the table does not exist
 */
async function requireTable(
  client: ClientBase,
  name: string,
  node: string,
  currentName = name,
): Promise<CopiedTable> {
  const [row] = await describeTables(client, [currentName]);
  if (row?.name === name) return row;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `table ${name} does not exist on ${node}`,
    'The schema changed after the copy started. Roll back and start the upgrade again.',
  );
}
