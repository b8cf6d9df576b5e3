import { type ClientBase, escapeLiteral } from 'pg';
import { formatBytes } from '../../../../core/format.js';
import type { Direction, EffectContext } from '../../../../core/index.js';
import { lookSlot, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { finds } from '../../server/query.js';
import { dropFacts, factTable, holdPrefix, readFact } from '../bookkeeping.js';
import { openHolder, releaseHeld } from '../held-snapshot.js';

/** How much WAL a server may retain for a slot of rollgate, bytes. */
export type RoomForWal = (sender: Server, ctx: EffectContext) => Promise<number>;

/** Fact on the sender: it has dropped the slot `rollgate_<name>`. */
const droppedFact = (name: string): string => `dropped/${name}`;

interface Dropped {
  /** Bytes. */
  readonly kept: number;
  readonly most: number;
  /** ISO 8601. */
  readonly at: string;
}

/** How often the server looks, s. */
const lookEvery = 2;

/**
 * Have the sender itself drop the slot of a direction, or of a standby of ours, before its disk is full: a session of ours looks after it there and
 * goes on when every process of ours is gone, until the slot is. Idempotent; a server that was restarted is to be told again.
 * The slot that a fence has left behind is bounded alike.
 *
 * While commits wait for the stream the slot stays: without it they would wait for ever, and as long as they wait little
 * more comes that must be kept. The configuration is read from its files, because a session that is busy does not
 * learn of a new one. https://www.postgresql.org/docs/18/logicaldecoding-explanation.html#LOGICALDECODING-REPLICATION-SLOTS
 */
export async function boundKeptWal(
  sender: Server,
  name: Direction | `standby_${number}`,
  most: number,
): Promise<void> {
  const slot = escapeLiteral(`rollgate_${name}`);
  const holder = `wal-${name}`;
  await releaseHeld(sender, holder);
  await sender.on((client) => dropFacts(client, [droppedFact(name)]));
  const { client, end } = await openHolder(sender, holder);
  const text = `DO $watch$
    DECLARE seen record;
    BEGIN
      LOOP
        SELECT s.active_pid, pg_wal_lsn_diff(pg_current_wal_lsn(), s.restart_lsn) AS kept INTO seen
          FROM pg_replication_slots s WHERE s.slot_name = ${slot};
        EXIT WHEN NOT FOUND AND NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.slot_name = '${lookSlot}');
        BEGIN
          PERFORM pg_drop_replication_slot(s.slot_name) FROM pg_replication_slots s
            WHERE s.slot_name = '${lookSlot}' AND pg_wal_lsn_diff(pg_current_wal_lsn(), s.restart_lsn) > ${Math.floor(most)};
        EXCEPTION WHEN object_in_use OR undefined_object THEN NULL;
        END;
        IF seen.kept > ${Math.floor(most)} AND strpos(coalesce((SELECT f.setting FROM pg_file_settings f
             WHERE f.name = 'synchronous_standby_names' AND f.applied ORDER BY f.seqno DESC LIMIT 1), ''), ${slot}) = 0 THEN
          BEGIN
            PERFORM pg_terminate_backend(seen.active_pid);
            FOR look IN 1..500 LOOP
              EXIT WHEN NOT EXISTS (SELECT FROM pg_replication_slots s WHERE s.active_pid = seen.active_pid);
              PERFORM pg_sleep(0.01);
            END LOOP;
            PERFORM pg_drop_replication_slot(${slot});
            INSERT INTO ${factTable} (name, value) VALUES (${escapeLiteral(droppedFact(name))},
              jsonb_build_object('kept', seen.kept, 'most', ${Math.floor(most)}, 'at', clock_timestamp()));
            RAISE LOG 'rollgate dropped the replication slot %, which retained % bytes of WAL', ${slot}, seen.kept;
          EXCEPTION WHEN object_in_use OR undefined_object THEN NULL;
          END;
        END IF;
        COMMIT;
        PERFORM pg_sleep(${lookEvery});
      END LOOP;
    END $watch$`;
  // Its end means nothing: what is so stands in the fact.
  client.query(text, () => void end());
  (client as typeof client & { unref(): void }).unref();
}

/** Starts the watchdog of {@link boundKeptWal} again if a restart of the server has terminated it. */
export async function restoreWalLimit(
  sender: Server,
  direction: Direction,
  room: RoomForWal,
  ctx: EffectContext,
): Promise<void> {
  const isUnwatched = await sender.on((client) =>
    finds(
      client,
      `SELECT FROM pg_replication_slots WHERE slot_name IN ($1, $2)
          AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE starts_with(application_name, $3))`,
      [streamName(direction), lookSlot, `${holdPrefix}wal-${direction}`],
    ),
  );
  if (isUnwatched) await boundKeptWal(sender, direction, await room(sender, ctx));
}

/** Why a sender has no slot any more, in words; `undefined`: it did not drop it by itself. */
export async function droppedFor(client: ClientBase, direction: Direction): Promise<string | undefined> {
  const dropped = await readFact<Dropped>(client, droppedFact(direction));
  return (
    dropped &&
    `rollgate dropped slot ${streamName(direction)} at ${dropped.at} to protect the disk, because it retained ${formatBytes(dropped.kept)} of WAL and the limit is ${formatBytes(dropped.most)}`
  );
}
