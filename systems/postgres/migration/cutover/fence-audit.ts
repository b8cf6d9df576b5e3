import type { ClientBase } from 'pg';
import { type EffectContext, listed, type Obstacle, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../wait.js';
import { lookPublication, lookSlot, streamName } from '../../server/objects.js';
import { parseLsn, type Server } from '../../server/primary.js';
import { columnOf, scalar, sqlState } from '../../server/query.js';
import { settingsOf } from '../../server/sessions.js';
import { factTable, hasBookkeeping, readFact, writeFact } from '../bookkeeping.js';
import { longSession } from '../long-session.js';
import { readSlot } from '../stream/publication.js';
import { readSubscription } from '../stream/subscription.js';
import { type FenceFact, readSideState } from './side-state.js';
import { flush, openWriters } from './stray-writes.js';

/*
 * The fence does not stop rollgate's own role or background workers, and a write on the fenced source is never replicated. To detect
 * such writes, the slot `rollgate_look` stays on the source from the cutover until finalization. An audit decodes the new WAL, records
 * the tables that were changed by anything but reverse replication, and only then advances the slot. A crash therefore repeats a
 * finding but cannot lose one.
 */

/** Prefix of one fact for each changed table, with the LSN of the latest commit that changed it. */
const findingFact = 'fenced-write/';
/** The LSN up to which an operator has dealt with the findings. It also covers the operator's own repairs. */
const resolvedFact = 'fenced-writes-resolved';
/** Lets a repeated finalization continue after its first attempt has dropped the slot. An operator sets it to waive the comparison. */
const verifiedFact = 'fence-verified';

/** Limits the temporary file in which the server buffers decoded changes. */
const batchBytes = 256 * 2 ** 20;
const objectInUse = '55006';
const session = { name: 'fence audit', settings: { synchronous_commit: 'local' } };

/** Whether the source is fenced after a cutover and still receives reverse replication. */
export async function isAudited(source: ClientBase): Promise<boolean> {
  const { fence } = await readSideState(source, 'source');
  return fence?.muted !== undefined && (await readSubscription(source, streamName('back'))) !== undefined;
}

/** Reports writes on the fenced source while the destination is observed, and releases the WAL that has been audited. */
export const fencedWriteObstacles = (source: Server, ctx: EffectContext): Promise<Obstacle[]> =>
  longSession(source, ctx, session, async (client) => {
    const { fence } = await readSideState(client, 'source');
    if (!fence) return [];
    const { tables, isComplete } = await audit(client, fence, ctx);
    const { node } = source;
    if (tables.length > 0) return [{ code: 'FENCE_BYPASSED', node, ...describeWrites(source, tables) }];
    const remedy = 'Finalization compares both clusters instead.';
    return isComplete ? [] : [{ code: 'FENCE_UNVERIFIED', node, message: cannotAudit(source), remedy }];
  });

/**
 * Verifies that the source has committed no row change of its own since the fence.
 * @param options.compared both clusters were just found equal, which verifies a repair and substitutes for unavailable WAL
 * @throws FENCE_BYPASSED, FENCE_UNVERIFIED
 */
export const requireNoFencedWrites = (
  source: Server,
  options: { readonly compared?: boolean | undefined },
  ctx: EffectContext,
): Promise<void> =>
  longSession(source, ctx, session, async (client) => {
    const { fence } = await readSideState(client, 'source');
    // An earlier attempt has passed this check and removed the bookkeeping schema.
    if (!(await hasBookkeeping(client))) return;
    // Check open transactions first: one that commits in between then appears in the WAL.
    const writers = await lingeringWriters(client, ctx);
    const { tables, isComplete } = await audit(client, fence, ctx);
    if (tables.length > 0) {
      const { message, remedy } = describeWrites(source, tables);
      throw new RollgateError('FENCE_BYPASSED', message, remedy);
    }
    if (writers.length > 0) {
      throw new RollgateError(
        'FENCE_BYPASSED',
        `the fenced source (${source.node}) has open write transactions: ${writers.join(', ')}`,
        `Terminate these sessions and point their clients at the destination. Then run: rollgate retry ${source.cluster.name}`,
      );
    }
    const wasRepaired = (await readFact(client, resolvedFact)) !== undefined;
    const isVerified = options.compared === true || (await readFact(client, verifiedFact)) !== undefined;
    if ((wasRepaired || !isComplete) && !isVerified) {
      throw new RollgateError(
        'FENCE_UNVERIFIED',
        isComplete
          ? `the repair of the writes on the fenced source (${source.node}) has not been verified`
          : cannotAudit(source),
        `${repairSteps(source)} Then run: rollgate retry ${source.cluster.name}. If the clusters can no longer be compared, as after a failover, see: rollgate explain FENCE_UNVERIFIED`,
      );
    }
    await writeFact(client, verifiedFact, true);
  });

const cannotAudit = ({ node }: Server): string =>
  `cannot check the source (${node}) for writes since the cutover: its fence or its replication slot ${lookSlot} is missing or unusable`;

const repairSteps = ({ cluster }: Server): string =>
  `Point every client at the destination. List the differing rows with "rollgate validate ${cluster.name}", save them, undo the changes on the source, and repeat them on the destination, until both clusters are equal. If validate times out, look for a key conflict in the source's server log.`;

const describeWrites = (source: Server, tables: readonly string[]): Pick<Obstacle, 'message' | 'remedy'> => ({
  message: `the fenced source (${source.node}) accepted writes after the cutover, which the destination does not have. Changed tables: ${listed(tables)}`,
  remedy: `${repairSteps(source)} Then run in the database ${settingsOf(source.cluster).database} on ${source.node}: UPDATE ${factTable} SET value = to_jsonb(pg_current_wal_insert_lsn()) WHERE name = '${resolvedFact}'; and, if the run is blocked: rollgate retry ${source.cluster.name}`,
});

/** Waits briefly, because a concurrent audit has short write transactions too. */
async function lingeringWriters(client: ClientBase, ctx: EffectContext): Promise<string[]> {
  let writers: string[] = [];
  await waitUntil(
    async () => (writers = await openWriters(client)).length === 0,
    { timeoutMs: 2000, pollMs: 50 },
    ctx,
  );
  return writers;
}

/** @returns the tables changed so far, and whether all WAL since the fence could be read */
async function audit(
  client: ClientBase,
  fence: FenceFact | undefined,
  ctx: EffectContext,
): Promise<{ tables: string[]; isComplete: boolean }> {
  // A failover to a lagging standby can lose the fence itself.
  if (!fence) return { tables: [], isComplete: false };
  const isComplete = (await isAudited(client)) && (await readSlot(client, lookSlot))?.lost === false;
  if (isComplete) {
    await flush(client);
    const end = await offsetOf(client, 'SELECT pg_current_wal_flush_lsn()::text');
    // The activity's timeout limits this loop. Progress is kept in the slot.
    await waitUntil(() => auditBatch(client, fence, end), { timeoutMs: Infinity, pollMs: 50 }, ctx);
  }
  const tables = await columnOf<string>(
    client,
    `SELECT substr(name, length($1) + 1) FROM ${factTable}
      WHERE CASE WHEN starts_with(name, $1) THEN ${lsnIn('value')} END
            > greatest($2::pg_lsn, (SELECT ${lsnIn('value')} FROM ${factTable} WHERE name = $3))
      ORDER BY 1`,
    [findingFact, fence.muted, resolvedFact],
  );
  return { tables, isComplete };
}

const lsnIn = (jsonb: string): string => `(${jsonb} #>> '{}')::pg_lsn`;

const offsetOf = async (client: ClientBase, query: string): Promise<number> =>
  parseLsn((await scalar<string>(client, query)) ?? '').offset;

/** @returns whether the slot has reached the WAL offset `end` */
async function auditBatch(client: ClientBase, fence: FenceFact, end: number): Promise<boolean> {
  const slot = `FROM pg_replication_slots WHERE slot_name = '${lookSlot}'`;
  const offset = Math.min(
    end,
    (await offsetOf(client, `SELECT confirmed_flush_lsn::text ${slot}`)) + batchBytes,
  );
  const lsn = `${Math.floor(offset / 2 ** 32).toString(16)}/${(offset % 2 ** 32).toString(16)}`;
  try {
    const { rows } = await client.query<{ name: string; lsn: string }>(locallyChangedTables, [
      fence.muted,
      lsn,
    ]);
    for (const row of rows) {
      await client.query(
        `INSERT INTO ${factTable} AS fact VALUES ($1, to_jsonb($2::text)), ($3, '"0/0"')
           ON CONFLICT (name) DO UPDATE SET value = excluded.value WHERE ${lsnIn('fact.value')} < ${lsnIn('excluded.value')}`,
        [`${findingFact}${row.name}`, row.lsn, resolvedFact],
      );
    }
    await client.query(
      `SELECT pg_replication_slot_advance(slot_name, $1) ${slot} AND confirmed_flush_lsn < $1`,
      [lsn],
    );
  } catch (error) {
    // Another audit is reading the slot.
    if (sqlState(error) === objectInUse) return false;
    throw error;
  }
  return offset === end;
}

const int32At = (index: string): string => `('x' || encode(substr(data, ${index}, 4), 'hex'))::bit(32)::int`;

/**
 * A transaction of reverse replication has an Origin message that names the subscription.
 * https://www.postgresql.org/docs/18/protocol-logicalrep-message-formats.html
 */
const locallyChangedTables = `
  WITH message AS (
    SELECT lsn, xid::text, chr(get_byte(data, 0)) AS kind,
           CASE WHEN chr(get_byte(data, 0)) IN ('O', 'T') THEN data ELSE substr(data, 1, 5) END AS data
      FROM pg_logical_slot_peek_binary_changes('${lookSlot}', $2, NULL,
             'proto_version', '1', 'publication_names', '${lookPublication('forward')}')
  ), change AS (
    SELECT *, bool_or(kind = 'O' AND substr(data, 10) IN (
             SELECT convert_to('pg_' || oid, 'UTF8') || decode('00', 'hex') FROM pg_subscription WHERE subname = '${streamName('back')}'
           )) OVER (PARTITION BY xid) AS replicated, max(lsn) OVER (PARTITION BY xid) AS committed
      FROM message
  )
  SELECT (${int32At("CASE kind WHEN 'T' THEN 3 + 4 * n ELSE 2 END")})::oid::regclass::text AS name, max(committed)::text AS lsn
    FROM change, generate_series(1, CASE kind WHEN 'T' THEN ${int32At('2')} ELSE 1 END) AS n
   WHERE kind IN ('I', 'U', 'D', 'T') AND NOT replicated AND committed > $1::pg_lsn
   GROUP BY 1`;
