import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type ClientBase, escapeLiteral } from 'pg';
import { to as copyTo } from 'pg-copy-streams';
import type { EffectContext, TableRange, TableSize } from '../../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { transaction } from '../../server/query.js';
import { splitTable } from '../databases/findings.js';
import { rangeScanSql } from '../pages.js';
import { readColumns, readSettings, rowHash } from '../validation/row-hash.js';
import { awaitAll } from '../../../../util/await-all.js';

/*
 * Times read-only operations on random chunks of the source's tables, and extrapolates them to all data. A table
 * is chosen in proportion to its size, so the mean time per byte is an unbiased estimate. Random chunks are
 * as likely to be cached as the rest of the data.
 */

/** Prepares an operation on a chunk, and returns the part to be timed. */
type Operation = (client: ClientBase, range: Required<TableRange>) => Promise<() => Promise<unknown>>;

const discardCopy = (client: ClientBase, statement: string): Promise<void> =>
  pipeline(client.query(copyTo(statement)), new Writable({ write: (_chunk, _encoding, next) => next() }));

/** Sends rows to the worker, as the initial copy does. */
export const copyRows: Operation = async (client, range) => {
  const rows = await rangeScanSql(client, range);
  return () => discardCopy(client, `COPY (SELECT t.* FROM ${rows}) TO STDOUT`);
};

/** Computes a checksum, as a validation does. */
export const hashRows: Operation = async (client, range) => {
  const hash = rowHash(await readColumns(client, range.table));
  const rows = await rangeScanSql(client, range);
  return () => client.query(`SELECT count(*), sum(${hash}) FROM ${rows}`);
};

/** Sends part of a table's file to the worker, which resembles a base backup. */
export const copyFile: Operation = (client, { table, from, below }) =>
  Promise.resolve(() =>
    discardCopy(
      client,
      `COPY (SELECT pg_read_binary_file(
                      pg_relation_filepath(${escapeLiteral(table)}) || coalesce('.' || nullif(${from} / segment, 0), ''),
                      ${from} % segment * page, ${below - from} * page)
               FROM CAST(current_setting('block_size') AS bigint) page,
                    LATERAL (SELECT pg_size_bytes(current_setting('segment_size')) / page AS segment) s)
       TO STDOUT (FORMAT binary)`,
    ),
  );

const defaultPageBytes = 8192;
const chunkBytes = 4 * 2 ** 20;
/** No further chunk starts after this time. A shorter sample would miss the stalls of a busy disk or host. */
const samplingMs = 4000;
/** The sample covers at most this share of the data, so that the plan for a small database stays quick. */
const maxShare = 1 / 4;
const statementTimeoutMs = 5000;

const settingsSql = Object.entries({ ...readSettings, transaction_read_only: 'on', lock_timeout: '1s' })
  .map(([name, value]) => `SET LOCAL ${name} = ${escapeLiteral(value)}`)
  .join('; ');

export interface SampledSource {
  /** Returns the source's primary in a database. The default is the main database. */
  readonly serverIn: (database: string | undefined) => Server;
  readonly tables: readonly TableSize[];
  readonly ctx: EffectContext;
}

/**
 * Returns the milliseconds per byte of table data that `streams` concurrent sessions need together.
 * @param options.readsToast Is false if the operation reads only the main file of a table.
 */
export async function timePerByte(
  { serverIn, tables, ctx }: SampledSource,
  operation: Operation,
  { streams, readsToast = true }: { readonly streams: number; readonly readsToast?: boolean },
): Promise<number> {
  const filled = tables.filter(({ pages }) => pages > 0);
  const total = filled.reduce((sum, { bytes }) => sum + bytes, 0);
  let remaining = Math.ceil((total * maxShare) / chunkBytes);
  const deadline = performance.now() + samplingMs;
  const samples: number[] = [];
  const sampleOnce = async (): Promise<void> => {
    let offset = Math.random() * total;
    const chosen = filled.find(({ bytes }) => (offset -= bytes) < 0);
    if (!chosen) return;
    const pageBytes = readsToast ? chosen.bytes / chosen.pages : defaultPageBytes;
    const pages = Math.min(chosen.pages, Math.ceil(chunkBytes / pageBytes));
    const from = Math.floor(Math.random() * (chosen.pages - pages + 1));
    const { database, table } = splitTable(chosen.table);
    const measure = async (client: ClientBase): Promise<void> => {
      await client.query(settingsSql);
      const run = await operation(client, { table, from, below: from + pages });
      const startedAt = performance.now();
      await run();
      samples.push((performance.now() - startedAt) / (pages * pageBytes));
    };
    await serverIn(database).withClient((client) => transaction(client, () => measure(client)), {
      statementTimeoutMs,
    });
  };
  await awaitAll(
    Array.from({ length: streams }, async () => {
      while (remaining-- > 0 && performance.now() < deadline) {
        ctx.signal.throwIfAborted();
        await sampleOnce();
      }
    }),
  );
  if (samples.length === 0) return 0;
  return samples.reduce((sum, ms) => sum + ms, 0) / samples.length / Math.min(streams, samples.length);
}
