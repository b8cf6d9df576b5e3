import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { ClientConfig } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import { messageOf } from '../../../core/index.js';
import { columnsOf, rowHash } from '../../../systems/postgres/major/validation/row-hash.js';
import { benchTables, createTables, keysOf, rowsOf, session, type Sides } from './stage.js';

const schema = 'bench';

/** Every table in as many equal parts as there are sessions, so that all of them end at the same time. */
async function partsOf(config: ClientConfig, count: number, signal: AbortSignal): Promise<string[][]> {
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

/** A scan of both sides that hashes every row as a comparison does. @param sessions of each side */
export async function plainHash(sides: Sides, sessions: number, signal: AbortSignal): Promise<number> {
  const work = await Promise.all(
    [sides.source, sides.destination].map(async (config) => ({
      config,
      parts: await partsOf(config, sessions, signal),
    })),
  );
  const began = performance.now();
  await Promise.all(
    work.flatMap(({ config, parts }) =>
      parts.map((wheres) =>
        session(config, signal, async (client) => {
          await client.query('SET jit = off; SET max_parallel_workers_per_gather = 0');
          for (const [i, table] of benchTables.entries()) {
            const hash = rowHash(await columnsOf(client, `${schema}.${table}`));
            await client.query(
              `SELECT count(*), sum(${hash}) FROM ${schema}.${table} AS t WHERE ${wheres[i] ?? ''}`,
            );
          }
        }),
      ),
    ),
  );
  return performance.now() - began;
}

/** `COPY … TO STDOUT` into `COPY … FROM STDIN`, into tables without keys. @param streams at once */
export async function plainCopy(sides: Sides, streams: number, signal: AbortSignal): Promise<number> {
  const into = 'plain';
  await session(sides.destination, signal, (client) => client.query(createTables(into)));
  try {
    return await session(sides.source, signal, async (holder) => {
      await holder.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
      const { rows } = await holder.query<{ id: string }>('SELECT pg_export_snapshot() AS id');
      const parts = await partsOf(sides.source, streams, signal);
      const began = performance.now();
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
      return performance.now() - began;
    });
  } finally {
    if (!signal.aborted) {
      await session(sides.destination, signal, (client) => client.query(`DROP SCHEMA ${into} CASCADE`));
    }
  }
}

/** Its newest release takes versions of what it needs that it does not run with: these are older ones of the same. */
const packages = ['data-diff==0.11.2', 'psycopg2-binary', 'dbt-core<1.9', 'pydantic<2'];

/** It compares no table without a key. */
const compared = benchTables.filter((table) => keysOf[table].length > 0);

export interface DataDiff {
  /** Both sides, table by table. @param threads for each database @returns ms, without the start of its process */
  compare(sides: Sides, threads: number, signal: AbortSignal): Promise<number>;
  /** How many rows of each side it compares, of so many in all. */
  rows(all: number): number;
}

/** In a virtual environment below `directory`, from PyPI; or why it cannot be had. */
export async function installDataDiff(
  directory: string,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<DataDiff | { readonly leftOut: string }> {
  const environment = join(directory, 'data-diff');
  say(`Installing ${packages.join(', ')} from PyPI into ${environment}`);
  const program = (name: string): string => join(environment, 'bin', name);
  try {
    await output('python3', ['-m', 'venv', environment], signal);
    const quietly = ['install', '--quiet', '--disable-pip-version-check', '--no-input'];
    await output(program('pip'), [...quietly, ...packages], signal);
    await output(program('data-diff'), ['--version'], signal);
  } catch (error) {
    signal.throwIfAborted();
    return { leftOut: `data-diff could not be installed: ${messageOf(error)}` };
  }
  const timed = async (args: readonly string[], signal: AbortSignal) => {
    const began = performance.now();
    const said = await output(program('data-diff'), args, signal);
    return { said, ms: performance.now() - began };
  };
  return {
    rows: (all) => compared.reduce((sum, table) => sum + rowsOf(table, all), 0),
    async compare(sides, threads, signal) {
      let ms = 0;
      for (const table of compared) {
        const start = await timed(['--version'], signal);
        const found = await timed(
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
        // It tells rows as `+ …` and `- …`, and warnings beside them.
        const rows = found.said.split('\n').filter((line) => /^[+-] /.test(line));
        if (rows.length > 0) {
          throw new Error(`data-diff reported ${rows.length} false mismatches in ${table}: ${rows[0] ?? ''}`);
        }
        ms += found.ms - start.ms;
      }
      return ms;
    },
  };
}

const urlOf = ({ user, password, host, port, database }: ClientConfig): string =>
  `postgresql://${user ?? ''}:${encodeURIComponent(String(password))}@${host ?? ''}:${port ?? ''}/${database ?? ''}`;

/** What a program writes to stdout. @throws Error with the end of its stderr when it fails */
async function output(program: string, args: readonly string[], signal: AbortSignal): Promise<string> {
  const child = spawn(program, [...args], { stdio: ['ignore', 'pipe', 'pipe'], signal });
  const [said, complained] = [text(child.stdout), text(child.stderr)];
  const [code] = (await once(child, 'close')) as [number | null];
  if (code === 0) return said;
  const why = (await complained).trim().split('\n').slice(-3).join(' ');
  throw new Error(`${program} exited with ${code ?? 'a signal'}: ${why}`);
}
