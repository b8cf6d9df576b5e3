import type { RealCluster } from './fixture.js';

/* Helpers that advance a server's WAL to an exact offset, for tests at page and segment boundaries. */

export const pageSize = 8192;
export const segmentSize = 16 * 1024 * 1024;
const perPage = pageSize - 24;
const perSegment = (segmentSize / pageSize) * perPage - 16;

/**
 * Returns how many record bytes fit before `offset`. A page header takes 24 bytes, or 40 on the first page of
 * a segment.
 */
function recordBytesBefore(offset: number): number {
  const segment = Math.floor(offset / segmentSize);
  const inSegment = offset % segmentSize;
  if (inSegment === 0) return segment * perSegment;
  const page = Math.floor(inSegment / pageSize);
  const inPage = inSegment % pageSize;
  if (inPage === 0) return segment * perSegment + page * perPage - 16;
  const first = page === 0 ? inPage - 40 : page * perPage - 16 + inPage - 24;
  return segment * perSegment + first;
}

export async function insertPosition(real: RealCluster, node: string): Promise<number> {
  const [row] = await real.sql<{ at: string }>(
    node,
    "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint::text AS at",
  );
  return Number(row?.at);
}

/**
 * Emits one logical message so that the next WAL record starts at `target`, a multiple of 8. Besides its
 * text, a message has a 24-byte record header, a 2-byte data header (5 bytes if the data is 256 bytes or
 * longer), a 24-byte message header and the NUL of its empty prefix, which totals 51 or 54 bytes.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-REPLICATION
 * @returns false if the gap is too small or another process wrote WAL in the meantime
 */
export async function fillTo(real: RealCluster, node: string, target: number): Promise<boolean> {
  const gap = recordBytesBefore(target) - recordBytesBefore(await insertPosition(real, node));
  const length = gap <= 280 ? gap - 51 : gap - 54;
  if (length < 0) return false;
  await real.sql(node, "SELECT pg_logical_emit_message(false, '', repeat('x', $1))", [length]);
  return (await insertPosition(real, node)) === target;
}
