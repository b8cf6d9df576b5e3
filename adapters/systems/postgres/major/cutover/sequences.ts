import type { ClientBase } from 'pg';
import { RollgateError } from '../../../../../core/index.js';
import { isExtensionMember, isUserSchema } from '../bookkeeping.js';
import { isExtensionConfig } from '../unreplicated/catalog.js';

/*
 * Logical replication does not replicate sequences, so the cutover copies their values while writes are
 * blocked.
 */

/** The value at which a sequence continues on the other cluster. */
export interface SequenceValue {
  /** The quoted, qualified name. */
  readonly name: string;
  readonly value: string;
  /** The `is_called` argument of `setval`. If it is false, `value` has not been issued yet. */
  readonly called: boolean;
}

export interface SequenceState extends SequenceValue {
  readonly oid: number;
  /** The last value issued, without headroom, or `null` if `called` is false. */
  readonly last: string | null;
}

/** The number of values to skip, so that none is issued twice even if the fenced cluster loses its most recent WAL. */
const headroom = 32n;

export interface SequenceBounds {
  readonly increment: string;
  readonly min: string;
  readonly max: string;
}

/**
 * The current value of every user sequence, or of those among `oids`, with headroom. The values are final only after
 * all client sessions have ended, because table locks do not block `nextval`.
 * https://www.postgresql.org/docs/17/logical-replication-restrictions.html
 */
export async function readSequences(client: ClientBase, oids?: readonly number[]): Promise<SequenceState[]> {
  const { rows } = await client.query<SequenceBounds & Pick<SequenceState, 'oid' | 'name' | 'last'>>(
    `SELECT format('%I.%I', n.nspname, c.relname) AS name, c.oid, s.seqincrement::text AS increment,
            s.seqmin::text AS min, s.seqmax::text AS max, pg_sequence_last_value(c.oid)::text AS last
       FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE c.relpersistence <> 't' AND ${isUserSchema('n.nspname')} AND ($1::oid[] IS NULL OR c.oid = ANY ($1) AND s.seqrelid = ANY ($1))
        AND (${isExtensionConfig} OR NOT ${isExtensionMember('pg_class', 'c.oid')})
      ORDER BY 1`,
    [oids ?? null],
  );
  // `pg_sequence_last_value` returns NULL while `is_called` is false.
  const uncalledNames = rows.filter((row) => row.last === null).map((row) => row.name);
  const uncalled = await readUncalled(client, uncalledNames);
  return rows.map((row) =>
    row.last === null
      ? { ...row, value: uncalled.get(row.name) ?? row.min, called: false }
      : { ...row, value: withHeadroom(row, BigInt(row.last)), called: true },
  );
}

const batchSize = 200;

/** The next value of an uncalled sequence is stored only in the sequence itself. */
async function readUncalled(client: ClientBase, names: readonly string[]): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  // A UNION of thousands of queries exceeds `max_stack_depth`.
  for (let from = 0; from < names.length; from += batchSize) {
    const { rows } = await client.query<{ name: string; value: string }>(
      names
        .slice(from, from + batchSize)
        .map((name) => `SELECT ${client.escapeLiteral(name)} AS name, last_value::text AS value FROM ${name}`)
        .join(' UNION ALL '),
    );
    for (const { name, value } of rows) values.set(name, value);
  }
  return values;
}

/** Adds the headroom, unless the result would be outside the range of the sequence. */
export function withHeadroom({ increment, min, max }: SequenceBounds, last: bigint): string {
  const value = last + BigInt(increment) * headroom;
  return (value >= BigInt(min) && value <= BigInt(max) ? value : last).toString();
}

/** @throws SYSTEM_REFUSED if a sequence is missing */
export async function writeSequences(client: ClientBase, values: readonly SequenceValue[]): Promise<void> {
  const names = values.map((entry) => entry.name);
  const { rows } = await client.query<{ name: string; missing: boolean }>(
    `SELECT name, setval(to_regclass(name), value, called) IS NULL AS missing
       FROM unnest($1::text[], $2::bigint[], $3::boolean[]) AS wanted (name, value, called)`,
    [names, values.map((entry) => entry.value), values.map((entry) => entry.called)],
  );
  const missing = rows.filter((row) => row.missing).map((row) => row.name);
  if (missing.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `sequences are missing on the cluster that is about to accept writes: ${missing.join(', ')}`,
    'Clients were not switched to the other cluster. Create the missing sequences with the same definitions as on the active cluster, then retry.',
  );
}
