import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Client, type ClientBase, escapeIdentifier } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import type { EffectContext, ExportCut, MigrationFacet, TableRange } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { counted } from '../../../core/format.js';
import { finds, queryRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { copiedTable, quotedName } from './bookkeeping.js';
import { lesserOwner } from './copier.js';
import { type CopySessions, createCopyLanes, keepReceived } from './copy-lane.js';
import { requireExport, restart } from './export.js';
import { importSnapshot } from './held-snapshot.js';
import { rowsIn, wasRewritten } from './pages.js';
import { pairPrimaries } from './servers.js';

/** Text in and text out must mean the same on both sides, whatever is set for role, database or server. */
const asText = {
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
/** Times are sent with their offset; what the destination computes of them, such as checks, has the time zone of its clients. */
const settings = {
  source: { ...asText, timezone: 'UTC' },
  // Rows are never hidden from a COPY into a table: it would be refused. The record of it has a policy.
  destination: { ...asText, row_security: 'on' },
};

/**
 * One range of pages under the held snapshot, and the record of it, in one transaction of the destination.
 *
 * Pages are those of the table's file. When it has got another one since the export (TRUNCATE, VACUUM FULL, CLUSTER)
 * rows are elsewhere, so that ranges would miss some or have some twice: such a table is copied anew as a whole. After
 * a TRUNCATE it is copied empty, and the stream brings what was there before and since.
 * https://www.postgresql.org/docs/17/mvcc-caveats.html
 */
export function createCopyRange(sessions: Sessions): MigrationFacet['copyRange'] {
  const inLane = createCopyLanes(settings);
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
    const owner = await servers.destination.on((client) => lesserOwner(client, range.table));
    return inLane(servers, owner, ctx, progress, async ({ source, destination }) => {
      await beginLoad(destination, cut);
      const into = await requireTable(destination, range.table, servers.destination.node);
      // Before the source is looked at: who copies the whole table waits for us by this lock.
      await destination.query(`LOCK TABLE ONLY ${into.name} IN ROW EXCLUSIVE MODE`);
      const done = await recorded(destination, range);
      if (done) {
        await destination.query('ROLLBACK');
        return done;
      }

      await readAt(source, node, cut);
      const of = await requireTable(source, range.table, node);
      await source.query(`LOCK TABLE ONLY ${of.name} IN ACCESS SHARE MODE`);
      const copy: TableCopy = { source, destination, of, into, moved, ctx };
      const sent = (await wasRewritten(source, of.name))
        ? await copyWhole(copy, node, cut)
        : await transfer(copy, range);
      await destination.query('COMMIT');
      await source.query('ROLLBACK');
      return sent;
    });
  };
}

/** The sessions and tables of one copy operation. `moved` is updated as the copy proceeds. */
interface TableCopy extends CopySessions {
  readonly of: CopiedTable;
  readonly into: CopiedTable;
  readonly moved: { rows: number; bytes: number };
  readonly ctx: EffectContext;
}

/** Starts the transaction that loads rows from the snapshot `cut`, with the user's triggers disabled. */
async function beginLoad(destination: Client, cut: ExportCut): Promise<void> {
  await destination.query('BEGIN READ WRITE');
  await destination.query("SET LOCAL session_replication_role = 'replica'");
  await keepReceived(destination, cut);
}

/** All of a table whose rows are elsewhere now; at the snapshot they are the same ones. */
async function copyWhole(copy: TableCopy, node: string, cut: ExportCut): Promise<Amount> {
  const { source, destination, of, into } = copy;
  // Two of us would wait for each other with the locks that they have, also with one on each side.
  await source.query('ROLLBACK');
  await destination.query('ROLLBACK');
  await beginLoad(destination, cut);
  await destination.query(`LOCK TABLE ONLY ${into.name} IN ACCESS EXCLUSIVE MODE`);
  if (await isWhole(destination, of.name)) return { rows: 0, bytes: 0 };
  await destination.query(`TRUNCATE ONLY ${into.name}`);
  await destination.query(`DELETE FROM ${copiedTable} WHERE "table" = $1`, [of.name]);
  await readAt(source, node, cut);
  await source.query(`LOCK TABLE ONLY ${of.name} IN ACCESS SHARE MODE`);
  return transfer(copy, { table: of.name, from: whole });
}

async function transfer(copy: TableCopy, range: TableRange): Promise<Amount> {
  const { source, destination, of, into, moved, ctx } = copy;
  const rows = await rowsIn(source, { ...range, table: of.name });
  // Without conversion: both databases have the same encoding.
  const options = `(FORMAT text, ENCODING ${source.escapeLiteral(of.encoding)})`;
  const columns = of.columns.join(', ');
  const out = source.query(
    copyTo(`COPY (SELECT ${of.columns.map((c) => `t.${c}`).join(', ')} FROM ${rows}) TO STDOUT ${options}`),
  );
  const list = of.columns.length === 0 ? '' : ` (${columns})`;
  const sink = destination.query(copyFrom(`COPY ${into.name}${list} FROM STDIN ${options}`));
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
      `could not copy table ${of.name}: the target stored ${sink.rowCount} of ${counted(out.rowCount, 'row')}`,
      'Check the target table for a trigger or rule that discards rows.',
    );
  }
  await destination.query(
    `INSERT INTO ${copiedTable} ("table", from_page, below_page, rows, bytes) VALUES ($1, $2, $3, $4, $5)`,
    [of.name, range.from, range.below ?? null, moved.rows, moved.bytes],
  );
  return { ...moved };
}

const readAt = (source: Client, node: string, cut: ExportCut): Promise<void> =>
  importSnapshot(source, cut.snapshot.id, (cause) => restart(node, cut, cause));

interface Amount {
  readonly rows: number;
  readonly bytes: number;
}

/** In place of its first page: the table has been copied as a whole. */
const whole = -1;

/**
 * What is recorded of this range; a range of a table that was copied as a whole has nothing left to copy.
 * @throws SYSTEM_REFUSED when a part of it has been copied as a part of another range
 */
async function recorded(destination: ClientBase, range: TableRange): Promise<Amount | undefined> {
  const [row] = await queryRows<{ from: string; below: string | null; rows: string; bytes: string }>(
    destination,
    `SELECT from_page AS from, below_page AS below, rows, bytes FROM ${copiedTable}
      WHERE "table" = $1 AND (from_page = ${whole} OR int8range(from_page, below_page) && int8range($2, $3))
      ORDER BY from_page LIMIT 1`,
    [range.table, range.from, range.below ?? null],
  );
  if (!row) return undefined;
  const amount = { rows: Number(row.rows), bytes: Number(row.bytes) };
  if (Number(row.from) === whole) return { rows: 0, bytes: 0 };
  if (Number(row.from) === range.from && (row.below ?? undefined) === range.below?.toString()) return amount;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot copy table ${range.table} from page ${range.from} to ${range.below ?? 'the end'}: an overlapping chunk from page ${row.from} to ${row.below ?? 'the end'} was already copied`,
    'Resume the copy with its original settings, or roll back and start the upgrade again.',
  );
}

const isWhole = (destination: ClientBase, table: string): Promise<boolean> =>
  finds(destination, `SELECT FROM ${copiedTable} WHERE "table" = $1 AND from_page = ${whole}`, [table]);

interface CopiedTable {
  /** Schema and name, always quoted. */
  readonly name: string;
  /** Quoted, in order, without generated ones: the receiver computes these itself. */
  readonly columns: readonly string[];
  /** Of the database. */
  readonly encoding: string;
}

/**
 * A table by the name that the export gives it: anything else does not get into a statement.
 * https://www.postgresql.org/docs/17/catalog-pg-attribute.html
 * @throws SYSTEM_REFUSED when there is no such table
 */
async function requireTable(client: ClientBase, name: string, node: string): Promise<CopiedTable> {
  const [row] = await queryRows<CopiedTable>(
    client,
    `SELECT ${quotedName()} AS name, current_setting('server_encoding') AS encoding,
            ARRAY(SELECT a.attname::text FROM pg_attribute a
                   WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
                   ORDER BY a.attnum) AS columns
       FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE c.oid = to_regclass($1) AND c.relkind = 'r'`,
    [name],
  );
  if (row?.name === name) return { ...row, columns: row.columns.map(escapeIdentifier) };
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `table ${name} does not exist on ${node}`,
    'The schema changed after the copy started. Roll back and start the upgrade again.',
  );
}
