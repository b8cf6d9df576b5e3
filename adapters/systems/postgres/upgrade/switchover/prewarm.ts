import type { ClientBase } from 'pg';
import { formatBytes, formatMs } from '../../../../../core/format.js';
import type { FencedSwitchover } from '../../../../../core/index.js';
import { sleep } from '../../../../util/poll.js';
import { queryRows, scalar } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';

/*
 * Reads the pages in the primary's shared buffers into the candidate's operating system cache. A physical replica has
 * the same files. Filling its shared buffers would need the extension pg_prewarm in every database.
 */

const defaults = { for: 30_000, maxRate: 250 * 2 ** 20 };

/** Cloud disks count a read of this size as one operation. */
const chunkBytes = 128 * 1024;
const chunksPerStatement = 64;
/** A statement that reads faster than this has found its chunks in the cache, and does not count toward the rate. */
const cachedBytesPerMs = 2 ** 20;

/** The function is rolled back, so no extension is needed. https://www.postgresql.org/docs/18/pgbuffercache.html */
const createFunction = `BEGIN; SET LOCAL session_replication_role = replica;
  CREATE FUNCTION pg_temp.buffers() RETURNS SETOF record LANGUAGE c AS '$libdir/pg_buffercache', 'pg_buffercache_pages'`;

/** Selects the most used chunks, and lists them by file. Only the main fork has enough pages to matter. */
const chunksSql = `
  WITH sizes AS (SELECT current_setting('block_size')::int AS block, setting::int AS segment FROM pg_settings WHERE name = 'segment_size'),
       chunks AS (
         SELECT space, db, file, page / segment AS part, (page % segment * block / ${chunkBytes})::int AS chunk, sum(usage + 1) AS uses
           FROM sizes, pg_temp.buffers() b (id int, file oid, space oid, db oid, fork int2, page int8, dirty bool, usage int2, pins int)
          WHERE fork = 0 AND db <> 0 AND file >= 16384 GROUP BY 1, 2, 3, 4, 5 ORDER BY uses DESC LIMIT $1)
  SELECT concat(CASE space WHEN 1663 THEN 'base' ELSE format('pg_tblspc/%s/PG_%s_%s', space,
                  current_setting('server_version_num')::int / 10000, (SELECT catalog_version_no FROM pg_control_system())) END,
                '/', db, '/', file, '.' || nullif(part, 0)) AS path, array_agg(chunk ORDER BY chunk) AS chunks
    FROM chunks GROUP BY space, db, file, part ORDER BY avg(uses) DESC`;

interface CachedFile {
  readonly path: string;
  readonly chunks: readonly number[];
}

async function listCached(client: ClientBase, maxBytes: number): Promise<CachedFile[]> {
  await client.query(createFunction);
  const files = await queryRows<CachedFile>(client, chunksSql, [Math.ceil(maxBytes / chunkBytes)]);
  await client.query('ROLLBACK');
  return files;
}

/** The files of temporary and unlogged tables are missing on a replica. */
const readSql = `SELECT coalesce(sum(length(pg_read_binary_file(path, chunk * ${chunkBytes}, ${chunkBytes}, true))), 0)::float8
  FROM unnest($1::text[], $2::int8[]) t (path, chunk)`;

export const prewarm =
  (sessions: Sessions): NonNullable<FencedSwitchover['warm']> =>
  async (cluster, from, candidate, ctx) => {
    const { for: limitMs = defaults.for, maxRate = defaults.maxRate } = settingsOf(cluster).prewarm ?? {};
    if (limitMs === 0) return undefined;
    const startedAt = performance.now();
    const elapsedMs = (): number => performance.now() - startedAt;
    const limits = { fresh: true, statementTimeoutMs: limitMs };
    const files = await sessions.withClient(
      cluster,
      from,
      (client) => listCached(client, (maxRate * limitMs) / 1000),
      limits,
    );
    const pending = files.flatMap(({ path, chunks }) => chunks.map((chunk) => ({ path, chunk })));
    const read = async (client: ClientBase): Promise<{ bytes: number; isComplete: boolean }> => {
      let [bytes, at] = [0, 0];
      for (; at < pending.length && elapsedMs() < limitMs; at += chunksPerStatement) {
        const batch = pending.slice(at, at + chunksPerStatement);
        const before = elapsedMs();
        const count =
          (await scalar<number>(client, readSql, [batch.map((c) => c.path), batch.map((c) => c.chunk)])) ?? 0;
        bytes += count;
        const tookMs = elapsedMs() - before;
        const pauseMs = count / tookMs > cachedBytesPerMs ? 0 : (1000 * count) / maxRate - tookMs;
        await sleep(Math.max(0, Math.min(pauseMs, limitMs - elapsedMs())), ctx.signal);
      }
      return { bytes, isComplete: at >= pending.length };
    };
    const { bytes, isComplete } = await sessions.withClient(cluster, candidate, read, limits);
    if (bytes < 2 ** 20 && isComplete) return undefined;
    const ending = isComplete ? '' : ', and stopped at the time limit';
    return `Warmed ${candidate} with ${formatBytes(bytes)} that ${from} has cached, in ${formatMs(elapsedMs())}${ending}`;
  };
