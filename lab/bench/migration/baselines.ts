import { pipeline } from 'node:stream/promises';
import type { ClientConfig } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import { readColumns, rowHash } from '../../../adapters/systems/postgres/major/validation/row-hash.js';
import { benchTables, createTables } from './data.js';
import { session, type PairConnections } from './stage.js';

/*
 * Baselines for the major upgrade benchmark: a copy and a hash scan without checks, bookkeeping or
 * resumability.
 */

const schema = 'bench';

/**
 * Splits every table into `count` equal page ranges. Returns, for each session, one WHERE clause per table.
 */
async function splitTables(config: ClientConfig, count: number, signal: AbortSignal): Promise<string[][]> {
  const pages = await session(config, signal, async (client) => {
    const { rows } = await client.query<{ pages: number }>(
      `SELECT (pg_relation_size(('${schema}.' || name)::regclass) / 8192)::int AS pages
         FROM unnest($1::text[]) WITH ORDINALITY AS t (name, place) ORDER BY place`,
      [benchTables],
    );
    return rows.map((row) => row.pages);
  });
  return Array.from({ length: count }, (_, part) =>
    pages.map((all) => {
      const bound = (n: number): string => `'(${Math.round((all * n) / count)},0)'`;
      const below = part === count - 1 ? '' : ` AND t.ctid < ${bound(part + 1)}`;
      return `t.ctid >= ${bound(part)}${below}`;
    }),
  );
}

/**
 * Hashes every row of both clusters as a validation does, and returns the elapsed milliseconds.
 * @param sessions the number of sessions per cluster
 */
export async function plainHash(
  sides: PairConnections,
  sessions: number,
  signal: AbortSignal,
): Promise<number> {
  const work = await Promise.all(
    [sides.source, sides.destination].map(async (config) => ({
      config,
      parts: await splitTables(config, sessions, signal),
    })),
  );
  const startedAt = performance.now();
  await Promise.all(
    work.flatMap(({ config, parts }) =>
      parts.map((wheres) =>
        session(config, signal, async (client) => {
          await client.query('SET jit = off; SET max_parallel_workers_per_gather = 0');
          for (const [i, table] of benchTables.entries()) {
            const hash = rowHash(await readColumns(client, `${schema}.${table}`));
            await client.query(
              `SELECT count(*), sum(${hash}) FROM ${schema}.${table} AS t WHERE ${wheres[i] ?? ''}`,
            );
          }
        }),
      ),
    ),
  );
  return performance.now() - startedAt;
}

/**
 * Pipes `COPY TO` into `COPY FROM` on tables without keys, and returns the elapsed milliseconds.
 * @param streams the number of concurrent streams
 */
export async function plainCopy(
  sides: PairConnections,
  streams: number,
  signal: AbortSignal,
): Promise<number> {
  const into = 'plain';
  await session(sides.destination, signal, (client) => client.query(createTables(into)));
  try {
    return await session(sides.source, signal, async (holder) => {
      await holder.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
      const { rows } = await holder.query<{ id: string }>('SELECT pg_export_snapshot() AS id');
      const parts = await splitTables(sides.source, streams, signal);
      const startedAt = performance.now();
      await Promise.all(
        parts.map((wheres) =>
          session(sides.source, signal, (source) =>
            session(sides.destination, signal, async (destination) => {
              await source.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
              await source.query(`SET TRANSACTION SNAPSHOT '${rows[0]?.id ?? ''}'`);
              for (const [i, table] of benchTables.entries()) {
                const out = source.query(
                  copyTo(`COPY (SELECT * FROM ${schema}.${table} AS t WHERE ${wheres[i] ?? ''}) TO STDOUT`),
                );
                await pipeline(out, destination.query(copyFrom(`COPY ${into}.${table} FROM STDIN`)), {
                  signal,
                });
              }
            }),
          ),
        ),
      );
      return performance.now() - startedAt;
    });
  } finally {
    if (!signal.aborted) {
      await session(sides.destination, signal, (client) => client.query(`DROP SCHEMA ${into} CASCADE`));
    }
  }
}
