import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { ClientConfig } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import { messageOf } from '../../../core/index.js';
import { readColumns, rowHash } from '../../../adapters/systems/postgres/major/validation/row-hash.js';
import { benchTables, createTables, keysOf, rowsOf } from './data.js';
import { session, type PairConnections } from './stage.js';

/*
 * Baselines for the major upgrade benchmark: a copy and a hash scan without checks, bookkeeping or
 * resumability, and the third-party tool data-diff.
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

/** data-diff does not run with the latest versions of its dependencies, so older ones are pinned. */
const packages = ['data-diff==0.11.2', 'psycopg2-binary', 'dbt-core<1.9', 'pydantic<2'];

/** data-diff cannot compare a table without a key. */
const compared = benchTables.filter((table) => keysOf[table].length > 0);

export interface DataDiff {
  /**
   * Compares the clusters table by table.
   * @param threads the number of threads per database
   * @returns the elapsed milliseconds, excluding process startup
   */
  compare(sides: PairConnections, threads: number, signal: AbortSignal): Promise<number>;
  /** Returns how many rows data-diff compares, given the total row count. */
  rows(all: number): number;
}

/** Installs data-diff from PyPI into a virtual environment. On failure, returns the reason as `skipReason`. */
export async function installDataDiff(
  directory: string,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<DataDiff | { readonly skipReason: string }> {
  const environment = join(directory, 'data-diff');
  say(`Installing ${packages.join(', ')} from PyPI into ${environment}`);
  const binary = (name: string): string => join(environment, 'bin', name);
  try {
    await captureOutput('python3', ['-m', 'venv', environment], signal);
    const installArgs = ['install', '--quiet', '--disable-pip-version-check', '--no-input'];
    await captureOutput(binary('pip'), [...installArgs, ...packages], signal);
    await captureOutput(binary('data-diff'), ['--version'], signal);
  } catch (error) {
    signal.throwIfAborted();
    return { skipReason: `data-diff could not be installed: ${messageOf(error)}` };
  }
  const timed = async (args: readonly string[], signal: AbortSignal) => {
    const startedAt = performance.now();
    const stdout = await captureOutput(binary('data-diff'), args, signal);
    return { stdout, ms: performance.now() - startedAt };
  };
  return {
    rows: (all) => compared.reduce((sum, table) => sum + rowsOf(table, all), 0),
    async compare(sides, threads, signal) {
      let ms = 0;
      for (const table of compared) {
        const start = await timed(['--version'], signal);
        const result = await timed(
          [
            urlOf(sides.source),
            `bench.${table}`,
            urlOf(sides.destination),
            `bench.${table}`,
            ...keysOf[table].flatMap((key) => ['-k', key]),
            '-c',
            '%',
            '-j',
            String(threads),
            '--algorithm',
            'hashdiff',
            '--no-tracking',
          ],
          signal,
        );
        // data-diff prefixes mismatched rows with `+` or `-`. Other lines are warnings.
        const rows = result.stdout.split('\n').filter((line) => /^[+-] /.test(line));
        if (rows.length > 0) {
          throw new Error(`data-diff reported ${rows.length} false mismatches in ${table}: ${rows[0] ?? ''}`);
        }
        ms += result.ms - start.ms;
      }
      return ms;
    },
  };
}

const urlOf = ({ user, password, host, port, database }: ClientConfig): string =>
  `postgresql://${user ?? ''}:${encodeURIComponent(String(password))}@${host ?? ''}:${port ?? ''}/${database ?? ''}`;

/**
 * Runs a binary and returns its standard output.
 * @throws Error with the last lines of its standard error if it fails
 */
async function captureOutput(binary: string, args: readonly string[], signal: AbortSignal): Promise<string> {
  const child = spawn(binary, [...args], { stdio: ['ignore', 'pipe', 'pipe'], signal });
  const [stdout, stderr] = [text(child.stdout), text(child.stderr)];
  const [code] = (await once(child, 'close')) as [number | null];
  if (code === 0) return stdout;
  const reason = (await stderr).trim().split('\n').slice(-3).join(' ');
  throw new Error(`${binary} exited with ${code ?? 'a signal'}: ${reason}`);
}
