import type { ClientBase } from 'pg';
import { type EffectContext, type Pair, RollgateError, type Survival } from '../../../../core/index.js';
import { primaryOf } from '../../server/primary.js';
import { queryRows, scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { hasBookkeeping, isUserSchema } from '../bookkeeping.js';
import { readResidue, removeOurs, requireLost } from '../closing-down.js';
import { unmute } from '../stream/muting.js';
import { stopStream } from '../stream/stream.js';
import {
  ahead,
  readSequences,
  type SequenceBounds,
  type SequenceValue,
  writeSequences,
} from './sequences.js';
import { endReadOnlySessions } from './database-fence.js';
import { readSideState } from './side-state.js';
import { liftFence } from './unfence.js';

/**
 * The destination is lost for good: the source takes the writes again without it, and keeps nothing of ours. First it
 * stops to confirm what the destination sends: where that still runs, unseen by us, and its commits wait for the
 * source, none of them is confirmed from here on. Every write that it has confirmed under that rule is on the source.
 * Where they do not wait (asynchronous reverse replication) neither holds. Sequences go on after the highest value
 * that their column holds; those without a column cannot be known.
 *
 * @throws SYSTEM_REFUSED while any node of the destination answers: the cut-back loses nothing; SYSTEM_UNREACHABLE
 */
export async function openSurvivor(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<Survival> {
  await requireLost(
    sessions,
    pair.destination,
    'Then retry the rollback, which replicates all remaining changes to the source.',
  );
  const source = await primaryOf(sessions, pair.source);
  const owned = await source.on(readOwned);
  const sequences = await source.on(readSequences);
  const isOwned = new Set(owned.map((one) => one.sequence));
  const survival = {
    node: source.node,
    uncertain: sequences.map((one) => one.name).filter((name) => !isOwned.has(name)),
    at: new Date().toISOString(),
  };
  if (await source.on(hasBookkeeping)) {
    await stopStream(sessions, pair, 'back', ctx);
    await source.on((client) => reopen(client, owned, sequences), { statementTimeoutMs: 600_000 });
    await stopStream(sessions, pair, 'forward', ctx);
    await removeOurs(sessions, source, ctx);
  }
  const left = await readResidue(sessions, pair.source);
  if (left.length === 0) return survival;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not remove all objects created for the major upgrade from ${pair.source.name}: ${left.join(', ')}`,
    'Retry the cleanup. If any objects remain, remove them manually.',
  );
}

/** Log-ins and sequences in one commit; a side that is open already is left alone. */
async function reopen(
  client: ClientBase,
  owned: readonly OwnedSequence[],
  sequences: readonly SequenceValue[],
): Promise<void> {
  await transaction(client, async () => {
    const { fence } = await readSideState(client, 'source');
    if (!fence) return;
    const values = new Map(sequences.map((one) => [one.name, one]));
    for (const one of owned) {
      const found = await highest(client, one);
      if (found !== undefined) values.set(one.sequence, beyond(one, found, values.get(one.sequence)));
    }
    await writeSequences(client, [...values.values()]);
    await liftFence(client, 'source', fence);
    await unmute(client, 'forward');
  });
  await endReadOnlySessions(client);
}

interface OwnedSequence extends SequenceBounds {
  /** Quoted. */
  readonly sequence: string;
  readonly table: string;
  readonly column: string;
}

/** https://www.postgresql.org/docs/17/catalog-pg-depend.html: `a` of serial columns, `i` of identity columns. */
const readOwned = (client: ClientBase): Promise<OwnedSequence[]> =>
  queryRows(
    client,
    `SELECT format('%I.%I', sn.nspname, c.relname) AS sequence, format('%I.%I', tn.nspname, t.relname) AS table,
            quote_ident(a.attname) AS column, s.seqincrement::text AS increment, s.seqmin::text AS min, s.seqmax::text AS max
       FROM pg_sequence s
       JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_namespace sn ON sn.oid = c.relnamespace
       JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.refclassid = 'pg_class'::regclass
                       AND d.refobjsubid > 0 AND d.deptype IN ('a', 'i')
       JOIN pg_class t ON t.oid = d.refobjid AND t.relkind IN ('r', 'p') JOIN pg_namespace tn ON tn.oid = t.relnamespace
       JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = d.refobjsubid
      WHERE ${isUserSchema('sn.nspname')} AND a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype)`,
  );

/** The value of the column that lies furthest along the way of the sequence. */
async function highest(client: ClientBase, one: OwnedSequence): Promise<bigint | undefined> {
  const end = BigInt(one.increment) > 0n ? 'max' : 'min';
  const value = await scalar<string | null>(client, `SELECT ${end}(${one.column})::text FROM ${one.table}`);
  return value == null ? undefined : BigInt(value);
}

function beyond(one: OwnedSequence, found: bigint, own: SequenceValue | undefined): SequenceValue {
  const reached = { name: one.sequence, value: ahead(one, found), called: true };
  if (!own?.called) return reached;
  const further =
    BigInt(one.increment) > 0n
      ? BigInt(own.value) > BigInt(reached.value)
      : BigInt(own.value) < BigInt(reached.value);
  return further ? own : reached;
}
