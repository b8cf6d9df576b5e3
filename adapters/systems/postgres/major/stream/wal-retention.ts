import { type ClientBase, escapeLiteral } from 'pg';
import { formatBytes } from '../../../../../core/format.js';
import type { Direction, EffectContext } from '../../../../../core/index.js';
import { auditSlot, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { scalar, yieldsRows } from '../../server/query.js';
import { dropFacts, factTable, holdPrefix, readFact } from '../bookkeeping.js';
import { openHolder, releaseSnapshot } from '../held-snapshot.js';
import { slotName } from '../databases/scope.js';

/** Returns how many bytes of WAL a server may retain for one of rollgate's slots. */
export type WalLimit = (sender: Server, ctx: EffectContext) => Promise<number>;

/** The bookkeeping fact that records that the watchdog has dropped the slot `rollgate_<name>`. */
const droppedFact = (name: string): string => `dropped/${name}`;

interface DroppedSlot {
  /** The retained WAL, in bytes. */
  readonly kept: number;
  /** The retention limit, in bytes. */
  readonly most: number;
  /** An ISO 8601 timestamp. */
  readonly at: string;
}

const pollSeconds = 2;

/**
 * Starts a watchdog session that drops the slot `rollgate_<name>` or the fence's audit slot if it retains
 * more than `maxBytes` of WAL, so that the disk cannot fill up. The session outlives the worker and exits
 * when the slots are gone. It must be started again after a server restart. Idempotent.
 *
 * The slot of a synchronous standby is never dropped, because commits would then wait forever, and waiting
 * commits produce little WAL. The watchdog reads `synchronous_standby_names` from the files, because a busy
 * session does not process reloads.
 * https://www.postgresql.org/docs/18/logicaldecoding-explanation.html#LOGICALDECODING-REPLICATION-SLOTS
 */
export async function limitRetainedWal(
  sender: Server,
  name: Direction | `standby_${number}`,
  maxBytes: number,
): Promise<void> {
  const slot = escapeLiteral(slotName(sender.cluster, `rollgate_${name}`));
  const audit = escapeLiteral(slotName(sender.cluster, auditSlot));
  const holder = `wal-${name}`;
  // The watchdog holds no snapshot, but uses the same kind of named session that survives a disconnect. This
  // call terminates the previous watchdog.
  await releaseSnapshot(sender, holder);
  await sender.withClient((client) => dropFacts(client, [droppedFact(name)]));
  const { client, end } = await openHolder(sender, holder);
  // An active slot cannot be dropped, so the loop terminates its WAL sender and waits up to 5 s for it to
  // exit. If the slot is in use again, the next iteration retries.
  const text = `DO $watch$ -- limit ${Math.floor(maxBytes)}
    DECLARE seen record;
    BEGIN
      LOOP
        SELECT s.active_pid, pg_wal_lsn_diff(pg_current_wal_lsn(), s.restart_lsn) AS kept INTO seen
          FROM pg_replication_slots s WHERE s.slot_name = ${slot};
        EXIT WHEN NOT FOUND AND NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.slot_name = ${audit});
        BEGIN
          PERFORM pg_drop_replication_slot(s.slot_name) FROM pg_replication_slots s
            WHERE s.slot_name = ${audit} AND pg_wal_lsn_diff(pg_current_wal_lsn(), s.restart_lsn) > ${Math.floor(maxBytes)};
        EXCEPTION WHEN object_in_use OR undefined_object THEN NULL;
        END;
        IF seen.kept > ${Math.floor(maxBytes)} AND strpos(coalesce((SELECT f.setting FROM pg_file_settings f
             WHERE f.name = 'synchronous_standby_names' AND f.applied ORDER BY f.seqno DESC LIMIT 1), ''), ${slot}) = 0 THEN
          BEGIN
            PERFORM pg_terminate_backend(seen.active_pid);
            FOR look IN 1..500 LOOP
              EXIT WHEN NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.active_pid = seen.active_pid);
              PERFORM pg_sleep(0.01);
            END LOOP;
            PERFORM pg_drop_replication_slot(${slot});
            INSERT INTO ${factTable} (name, value) VALUES (${escapeLiteral(droppedFact(name))},
              jsonb_build_object('kept', seen.kept, 'most', ${Math.floor(maxBytes)}, 'at', clock_timestamp()));
            RAISE LOG 'rollgate dropped the replication slot %, which retained % bytes of WAL', ${slot}, seen.kept;
          EXCEPTION WHEN object_in_use OR undefined_object THEN NULL;
          END;
        END IF;
        COMMIT;
        PERFORM pg_sleep(${pollSeconds});
      END LOOP;
    END $watch$`;
  // The result is ignored, because the fact records the outcome.
  client.query(text, () => void end());
  (client as typeof client & { unref(): void }).unref();
}

/** Starts the watchdog of {@link limitRetainedWal} again if a server restart has terminated it. */
export async function restoreWalLimit(
  sender: Server,
  direction: Direction,
  walLimit: WalLimit,
  ctx: EffectContext,
): Promise<void> {
  const isUnwatched = await sender.withClient((client) =>
    yieldsRows(
      client,
      `SELECT FROM pg_replication_slots WHERE slot_name IN ($1, $2)
          AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND starts_with(application_name, $3))`,
      [
        slotName(sender.cluster, streamName(direction)),
        slotName(sender.cluster, auditSlot),
        `${holdPrefix}wal-${direction}`,
      ],
    ),
  );
  if (isUnwatched) await limitRetainedWal(sender, direction, await walLimit(sender, ctx));
}

/**
 * Returns the retained WAL at which a slot is lost: the limit that the running watchdog states in its first
 * line, or `max_slot_wal_keep_size` if that is lower.
 */
export async function readWalLimit(client: ClientBase, direction: Direction): Promise<number | undefined> {
  const limit = await scalar<number | null>(
    client,
    `SELECT least(min(substring(query FROM '-- limit ([0-9]+)')::float8),
                  nullif(pg_size_bytes(current_setting('max_slot_wal_keep_size')), -1))
       FROM pg_stat_activity WHERE starts_with(application_name, $1)`,
    [`${holdPrefix}wal-${direction}`],
  );
  return limit ?? undefined;
}

export async function whySlotDropped(client: ClientBase, direction: Direction): Promise<string | undefined> {
  const dropped = await readFact<DroppedSlot>(client, droppedFact(direction));
  return (
    dropped &&
    `rollgate dropped slot ${streamName(direction)} at ${dropped.at} to protect the disk, because it retained ${formatBytes(dropped.kept)} of WAL and the limit is ${formatBytes(dropped.most)}`
  );
}
