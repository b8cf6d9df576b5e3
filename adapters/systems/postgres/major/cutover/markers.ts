import { randomUUID } from 'node:crypto';
import type { ClientBase } from 'pg';
import type { EffectContext, Position } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { queryLsn } from '../../server/primary.js';
import { yieldsRows } from '../../server/query.js';

/** Returns a unique marker name, so that an earlier marker cannot be mistaken for the new one. */
export const newMarker = (prefix: string): string => `${prefix}/${randomUUID()}`;

/** @returns an LSN after the marker */
export async function writeMarker(client: ClientBase, table: string, name: string): Promise<Position> {
  // Flushing this commit also flushes all earlier asynchronous commits.
  await client.query(
    `BEGIN; SET LOCAL synchronous_commit = local;
     INSERT INTO ${table} (name) VALUES (${client.escapeLiteral(name)}); COMMIT`,
  );
  return queryLsn(client, 'SELECT pg_current_wal_lsn()::text');
}

export const hasMarker = (client: ClientBase, table: string, name: string): Promise<boolean> =>
  yieldsRows(client, `SELECT FROM ${table} WHERE name = $1`, [name]);

/** Returns false on timeout. */
export function waitForMarker(
  client: ClientBase,
  table: string,
  name: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<boolean> {
  return waitUntil(() => hasMarker(client, table, name), { timeoutMs, pollMs: 1 }, ctx);
}
