import type { ClientBase } from 'pg';
import type { Side } from '../../../../../core/index.js';
import { queryAll, queryValues, transaction } from '../../server/query.js';
import { readSequences, type SequenceState, writeSequences } from './sequences.js';
import { lockInactive } from './side-state.js';
import type { FenceSessions } from './fence-sessions.js';

/*
 * Keeps the write pause short in a database with thousands of sequences. Most of the time for reading or setting
 * a sequence goes into a session's first access to it. The sessions of the fence therefore copy all sequences
 * before the pause. During the pause, they read every sequence again, but copy only those that have changed.
 */

/** Limits the locks that a transaction holds, and the planning time of a UNION. */
const batchSize = 100;
/** Reading is bound by CPU time, so several sessions share a large number of sequences. */
const sequencesPerSession = 2000;
const maxSessions = 4;

export interface SequenceCopy {
  /** Returns the sequences that have changed since they were copied. Call it after all clients are gone. */
  readChanges(): Promise<SequenceState[]>;
  write(sequences: readonly SequenceState[]): Promise<void>;
  /** The number of sequences that have been read. */
  count(): number;
}

/** Copies all sequences to the inactive cluster `side` while the sender still accepts writes. */
export async function startSequenceCopy(
  { onSender: sender, onReceiver: receiver, openReader }: FenceSessions,
  side: Side,
): Promise<SequenceCopy> {
  const write = async (sequences: readonly SequenceState[]): Promise<void> => {
    if (sequences.length === 0) return;
    await transaction(receiver, async () => {
      // Check first, because a rollback does not undo `setval`.
      await lockInactive(receiver, side);
      // The later commit that activates the receiver makes this one durable.
      await receiver.query('SET LOCAL synchronous_commit = off');
      await writeSequences(receiver, sequences);
    });
  };
  const oids = await queryValues<number>(sender, 'SELECT seqrelid FROM pg_sequence ORDER BY 1');
  const copied = new Set<number>();
  const copy = async (sequences: readonly SequenceState[]): Promise<void> => {
    for (const { oid } of sequences) copied.add(oid);
    await write(sequences);
  };
  // A superuser can create a sequence by bypassing the DDL guard.
  const created = `SELECT seqrelid AS oid FROM pg_sequence EXCEPT SELECT unnest('{${oids.join(',')}}'::oid[])`;
  const share = Math.max(sequencesPerSession, Math.ceil(oids.length / maxSessions));
  const readers = [
    { client: sender, checks: [created, ...(await prepareChecks(sender, oids.slice(0, share), copy))] },
  ];
  for (let from = share; from < oids.length; from += share) {
    const client = await openReader();
    readers.push({ client, checks: await prepareChecks(client, oids.slice(from, from + share), copy) });
  }
  return {
    async readChanges() {
      const results = await Promise.all(
        readers.map(({ client, checks }) =>
          queryAll<{ oid: number }>(client, checks.map((check) => `BEGIN; ${check}; COMMIT`).join('; ')),
        ),
      );
      const changed = results.flat().flatMap(({ rows }) => rows.map(({ oid }) => oid));
      const sequences = changed.length === 0 ? [] : await readSequences(sender, changed);
      for (const { oid } of sequences) copied.add(oid);
      return sequences;
    },
    write,
    count: () => copied.size,
  };
}

/** Passes the sequences to `copy`, and returns the statements with which `client` can find later changes. */
async function prepareChecks(
  client: ClientBase,
  oids: readonly number[],
  copy: SequenceCopy['write'],
): Promise<string[]> {
  await client.query('SET jit = off; SET max_parallel_workers_per_gather = 0');
  const checks: string[] = [];
  for (let from = 0; from < oids.length; from += batchSize) {
    const batch = await readSequences(client, oids.slice(from, from + batchSize));
    const name = `sequences_${from}`;
    // The first execution plans the statement.
    await Promise.all([
      copy(batch),
      client.query(`PREPARE ${name} AS ${changedAmong(batch)}; EXECUTE ${name}`),
    ]);
    checks.push(`EXECUTE ${name}`);
  }
  return checks;
}

/** Selects the sequences that no longer have the given state. Only a scan shows the value of an uncalled one. */
function changedAmong(sequences: readonly SequenceState[]): string {
  const called = sequences.filter((s) => s.called);
  return [
    `SELECT oid FROM unnest('{${called.map((s) => s.oid).join(',')}}'::oid[], '{${called.map((s) => s.last).join(',')}}'::bigint[]) AS s (oid, last)
      WHERE pg_sequence_last_value(oid) IS DISTINCT FROM last`,
    ...sequences
      .filter((s) => !s.called)
      .map((s) => `SELECT tableoid FROM ${s.name} WHERE is_called OR last_value <> '${s.value}'`),
  ].join(' UNION ALL ');
}
