import type { ClientBase } from 'pg';
import {
  type EffectContext,
  type Pair,
  RollgateError,
  type SourceRecovery,
} from '../../../../../core/index.js';
import { restoreSourceSlots } from '../../cdc/inactive.js';
import { locatePrimary } from '../../server/primary.js';
import { queryRows, scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { hasBookkeeping, isUserSchema } from '../bookkeeping.js';
import { readResidue, removeUpgradeObjects, requireLost } from '../finalize.js';
import { unmute } from '../stream/muting.js';
import { stopStream } from '../stream/stream.js';
import {
  withHeadroom,
  readSequences,
  type SequenceBounds,
  type SequenceValue,
  writeSequences,
} from './sequences.js';
import { endReadOnlySessions } from './database-fence.js';
import { readSideState } from './side-state.js';
import { liftFence } from './unfence.js';
import { describeUnreplicated } from '../unreplicated/estimate.js';
import { sequentially, withDatabaseName } from '../databases/each.js';
import { remainingDatabases } from '../databases/record.js';
import { qualifiedTable } from '../databases/findings.js';

/**
 * Enables writes on the source again after the target was permanently lost, and removes rollgate's objects.
 *
 * Reverse replication is stopped first. If it was synchronous, the source has every acknowledged write, and a
 * target that is still running behind a network partition can acknowledge no more. With asynchronous reverse
 * replication, neither is guaranteed.
 *
 * Sequences are not replicated, so each continues after the furthest value in the column that owns it.
 * Sequences without such a column are reported as `uncertain`.
 * @throws SYSTEM_REFUSED if a target node is reachable, because a regular failback loses no data
 * @throws SYSTEM_UNREACHABLE
 */
export async function openSurvivor(
  sessions: Sessions,
  pair: Pair,
  ctx: EffectContext,
): Promise<SourceRecovery> {
  await requireLost(
    sessions,
    pair.destination,
    'Then retry the rollback, which replicates all remaining changes to the source.',
  );
  const source = await locatePrimary(sessions, pair.source);
  const databases = await sequentially(await remainingDatabases(sessions, source), async (server) => {
    const owned = await server.withClient(readOwnedSequences);
    const sequences = await server.withClient(readSequences);
    const ownedNames = new Set(owned.map((entry) => entry.sequence));
    const unreplicated = await server.withClient(describeUnreplicated);
    return {
      ...server,
      owned,
      sequences,
      uncertain: sequences
        .filter(({ name }) => !ownedNames.has(name))
        .map(({ name }) => qualifiedTable({ source: server.cluster }, name)),
      unreplicated: unreplicated === undefined ? [] : [withDatabaseName(server, unreplicated)],
    };
  });
  const unreplicated = databases.flatMap((database) => database.unreplicated);
  const survival = {
    node: source.node,
    uncertain: databases.flatMap((database) => database.uncertain),
    unreplicated: unreplicated.length === 0 ? undefined : unreplicated.join('; '),
    at: new Date().toISOString(),
  };
  // rollgate's bookkeeping schema is dropped last, so its absence means that an earlier attempt has finished.
  if (await source.withClient(hasBookkeeping)) {
    await stopStream(sessions, pair, 'back', ctx);
    await sequentially(databases, (database) => restoreSourceSlots(database, ctx));
    // The main database is last, because it restores `LOGIN`.
    await sequentially([...databases].reverse(), ({ withClient, owned, sequences }) =>
      withClient((client) => reopen(client, owned, sequences), { statementTimeoutMs: 600_000 }),
    );
    await stopStream(sessions, pair, 'forward', ctx);
    await removeUpgradeObjects(sessions, source, ctx);
  }
  const residue = await readResidue(sessions, pair.source);
  if (residue.length === 0) return survival;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not remove all objects created for the major upgrade from ${pair.source.name}: ${residue.join(', ')}`,
    'Retry the cleanup. If any objects remain, remove them manually.',
  );
}

/** Advances the sequences and lifts the fence in one transaction, unless the fence is already lifted. */
async function reopen(
  client: ClientBase,
  owned: readonly OwnedSequence[],
  sequences: readonly SequenceValue[],
): Promise<void> {
  await transaction(client, async () => {
    const { fence } = await readSideState(client, 'source');
    if (!fence) return;
    const values = new Map(sequences.map((entry) => [entry.name, entry]));
    for (const entry of owned) {
      const lastUsed = await readLastUsed(client, entry);
      if (lastUsed !== undefined)
        values.set(entry.sequence, advancePast(entry, lastUsed, values.get(entry.sequence)));
    }
    await writeSequences(client, [...values.values()]);
    await liftFence(client, 'source', fence);
    await unmute(client, 'forward');
  });
  // Sessions that logged in while the database was fenced would stay read-only.
  await endReadOnlySessions(client);
}

interface OwnedSequence extends SequenceBounds {
  /** The quoted, qualified name. */
  readonly sequence: string;
  readonly table: string;
  readonly column: string;
}

/**
 * Returns the sequences of serial columns (dependency type `a`) and identity columns (`i`).
 * https://www.postgresql.org/docs/17/catalog-pg-depend.html
 */
const readOwnedSequences = (client: ClientBase): Promise<OwnedSequence[]> =>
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

async function readLastUsed(client: ClientBase, entry: OwnedSequence): Promise<bigint | undefined> {
  const aggregate = BigInt(entry.increment) > 0n ? 'max' : 'min';
  const value = await scalar<string | null>(
    client,
    `SELECT ${aggregate}(${entry.column})::text FROM ${entry.table}`,
  );
  return value == null ? undefined : BigInt(value);
}

function advancePast(
  entry: OwnedSequence,
  lastUsed: bigint,
  current: SequenceValue | undefined,
): SequenceValue {
  const advanced = { name: entry.sequence, value: withHeadroom(entry, lastUsed), called: true };
  if (!current?.called) return advanced;
  const isFurther =
    BigInt(entry.increment) > 0n
      ? BigInt(current.value) > BigInt(advanced.value)
      : BigInt(current.value) < BigInt(advanced.value);
  return isFurther ? current : advanced;
}
