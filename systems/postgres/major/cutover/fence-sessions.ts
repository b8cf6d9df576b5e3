import { randomUUID } from 'node:crypto';
import type { Client, ClientBase } from 'pg';
import type { Direction, EffectContext, Pair, Side } from '../../../../core/index.js';
import { receiverOf, RollgateError, senderOf } from '../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { endSessions } from '../../server/end-sessions.js';
import { streamName } from '../../server/objects.js';
import { primaryOf, type Server } from '../../server/primary.js';
import { finds } from '../../server/query.js';
import { fenceSessionName, ofEffect, type Sessions, withoutTimeouts } from '../../server/sessions.js';
import { dropFacts, factTable, markersOf } from '../bookkeeping.js';
import { beginSnapshot, openHolder, releaseHeld, sleepHolding } from '../held-snapshot.js';
import { streamPrimaries } from '../servers.js';
import { publishedTables } from '../validation/row-hash.js';
import { graceMs, standbyRoles } from './clients.js';
import {
  chooseFenceMethod,
  endReadOnlySessionsBlock,
  type FenceMethod,
  recordedFenceMethod,
  unfenceBlock,
  versionNumber,
} from './database-fence.js';
import { createFenceTriggers } from './fence-triggers.js';
import { unmuteSender } from './mute-sender.js';
import { type FenceFact, fenceFact, type Party, permitFact, readParty, readSideState } from './side-state.js';

/** Everything about a fence that takes time and can be had before anybody waits. */
export interface Ready {
  readonly sender: Server;
  readonly receiver: Server;
  /** On the sender: what closes it. */
  readonly control: ClientBase;
  /** On the sender: what holds the locks. */
  readonly locker: ClientBase;
  readonly across: ClientBase;
  /** Distinguishes this call from others that have closed the same side, or still try to. */
  readonly attempt: string;
  readonly holders: { readonly sender: Holder; readonly receiver: Holder };
  readonly tables: readonly string[];
  /** The table of the markers of this direction. */
  readonly markers: string;
  /** Roles that are not closed, beside ours. */
  readonly stay: readonly string[];
  readonly method: FenceMethod;
  readonly cutName: string;
  /** The sender has been closed by a call that did not end. */
  readonly closed: FenceFact | undefined;
  /** Who the receiver is, for whoever finds the fence later. */
  readonly party: Party;
  /** End every session; locks are let go by it. Idempotent. */
  leave(): Promise<void>;
  /**
   * The same when something has gone wrong: what the sender does for this call is over when this returns, also a commit
   * that was under way. @throws SYSTEM_UNREACHABLE
   */
  giveUp(): Promise<void>;
}

/**
 * Every session is opened before the fence, because opening one costs more than anything that is done in it. What an
 * earlier call has left is taken away, except that the sender stays closed when it is.
 * @throws PRIMARY_MOVED when the receiver takes the writes already; EFFECT_OVERTAKEN; SYSTEM_REFUSED; SYSTEM_UNREACHABLE
 */
export async function openFenceSessions(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  limits: { maxWritePauseMs: number; timeoutMs: number },
  ctx: EffectContext,
): Promise<Ready> {
  const statementTimeoutMs = Math.max(1000, limits.maxWritePauseMs);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryOf);
  const closed = await requireCloseable(sender, receiver, direction);
  const cutName = `fence-${direction}`;
  const [tables, stay, markers] = await sender.on(async (client) => [
    await publishedTables(client, streamName(direction)),
    await standbyRoles(client, sender.cluster),
    await markersOf(client, direction),
  ]);
  const party = await receiver.on(readParty);
  if (tables.length === 0) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${sender.node} does not publish any tables to ${receiver.node}`,
      `Check whether the publication ${streamName(direction)} was dropped or altered. Replication must be running before writes can be switched to the other cluster.`,
    );
  }
  await Promise.all([
    receiver.on((client) => dropFacts(client, [permitFact(receiverOf(direction))])),
    releaseHeld(sender, cutName),
    releaseHeld(receiver, cutName),
  ]);
  if (closed?.position) {
    // Until now a cutover that is still under way could use its permit.
    await requireCloseable(sender, receiver, direction);
    await sender.on((client) => unmuteSender(client, direction));
  }

  const subscriber = await receiver.on(versionNumber);
  const method = await sender.on(
    async (client) =>
      (await recordedFenceMethod(client)) ?? chooseFenceMethod(client, sender.cluster, subscriber),
  );
  if (method === 'triggers') await createFenceTriggers(sender, limits.timeoutMs, ctx);

  const opened: { end(): Promise<void> }[] = [];
  const keep = async <T extends { end(): Promise<void> }>(making: Promise<T>): Promise<T> => {
    const made = await making;
    opened.push(made);
    return made;
  };
  let left: Promise<unknown> | undefined;
  const leave = async (): Promise<void> => {
    left ??= Promise.allSettled(opened.map((session) => session.end()));
    await left;
  };
  const config = { statement_timeout: statementTimeoutMs, query_timeout: statementTimeoutMs + 1000 };
  const open = (on: Server) => keep(on.open({ name: ofEffect(fenceSessionName, ctx), config }));
  const attempt = randomUUID();
  const making = [
    open(sender),
    open(sender),
    open(receiver),
    keep(holderOn(sender, cutName, statementTimeoutMs)),
    keep(holderOn(receiver, cutName, statementTimeoutMs)),
    // It goes on with what it does when we are gone, and when a newer effect has begun.
    keep(
      sender.open({
        name: fenceSessionName,
        config,
        settings: { ...withoutTimeouts, client_connection_check_interval: '0' },
      }),
    ),
  ] as const;
  try {
    const [control, locker, across, heldThere, heldAcross, watch] = await Promise.all(making);
    // A newer effect ends the sessions that it finds. Those that we open later would stay, had we been frozen before.
    await sender.on((client) => client.query('SELECT'), { fresh: true });
    const pids = [control.pid, locker.pid, watch.pid];
    const lifetimeMs = limits.timeoutMs + limits.maxWritePauseMs + 10 * graceMs;
    opensByItself(watch.client, { side: senderOf(direction), attempt }, lifetimeMs);
    return {
      sender,
      receiver,
      party,
      tables,
      markers,
      stay,
      method,
      cutName,
      closed,
      attempt,
      async leave() {
        // It does not notice that we are gone; where this fails it ends by itself.
        await end(control.client, [watch.pid], 0).catch(() => undefined);
        await leave();
      },
      async giveUp() {
        const leaving = leave();
        await sender.on((client) => end(client, pids, 1000)).finally(() => leaving);
      },
      control: control.client,
      locker: locker.client,
      across: across.client,
      holders: { sender: heldThere, receiver: heldAcross },
    };
  } catch (error) {
    await Promise.allSettled(making);
    await leave();
    throw error;
  }
}

/** Sessions of ours, whose numbers nobody else has as long as they may be there. */
async function end(client: ClientBase, pids: readonly number[], waitMs: number): Promise<void> {
  const ours = 'pid = ANY ($1) AND starts_with(application_name, $2) AND usename = current_user';
  await endSessions(client, ours, [pids, fenceSessionName], waitMs);
}

async function requireCloseable(
  sender: Server,
  receiver: Server,
  direction: Direction,
): Promise<FenceFact | undefined> {
  const [here, there] = await Promise.all([
    sender.on((client) => readSideState(client, senderOf(direction))),
    receiver.on((client) => readSideState(client, receiverOf(direction))),
  ]);
  if (there.open) {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `did not fence ${sender.node}, because ${receiver.node} is already accepting writes`,
      'No action is needed. The run checks both clusters again automatically.',
    );
  }
  if (here.open || here.fence) return here.fence;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot fence ${sender.node}, because it has never accepted client writes`,
    'Writes can be switched back to the source only after a completed cutover. Complete the cutover first.',
  );
}

/** A session that is ready to hold a snapshot, see held-snapshot.ts; opened beforehand, so that it costs a moment. */
interface Holder {
  /** Take the snapshot of now and have the server hold it. @returns its id */
  take(): Promise<string>;
  /** Seen by another session of that server within the time: it holds, and goes on when we are gone. */
  confirm(client: ClientBase, timeoutMs: number, ctx: EffectContext): Promise<boolean>;
  /** Let go of the session, and of what it holds when it has not been taken for good. */
  end(): Promise<void>;
}

async function holderOn(server: Server, name: string, statementTimeoutMs: number): Promise<Holder> {
  const { client, pid, end } = await openHolder(server, name, { query_timeout: statementTimeoutMs + 1000 });
  let holds = false;
  return {
    async take() {
      await client.query(beginSnapshot);
      const id = await sleepHolding(client, name);
      holds = true;
      return id;
    },
    confirm(observer, timeoutMs, ctx) {
      const sleeping = `SELECT FROM pg_stat_activity WHERE pid = $1 AND wait_event = 'PgSleep' AND backend_xmin IS NOT NULL`;
      // On a busy server it may take a moment until it sleeps.
      return waitUntil(() => finds(observer, sleeping, [pid]), { timeoutMs, pollMs: 1 }, ctx);
    },
    // Who holds is ended by name.
    end: () => (holds ? Promise.resolve() : end()),
  };
}

/** @throws CUT_LOST */
export function requireHeld(held: boolean, node: string): void {
  if (held) return;
  throw new RollgateError(
    'CUT_LOST',
    `the session holding the cutover snapshot on ${node} ended unexpectedly`,
    `Check the server log on ${node} for the cause, then retry.`,
  );
}

/** How often the server looks, s. */
const look = 0.05;

/**
 * Have the sending server itself open its roles again when a fence is not made in time and nobody is there to undo it:
 * our process has died, or the network between us is away. A session of ours looks after the fact of that attempt, with
 * the server's own clock; it acts as long as no position is written there, so never when the other side may be open,
 * nor when this one is mute. It is to be sent before anything is closed, and goes on without us.
 *
 * Each look is a transaction of its own, so that it locks nothing in between:
 * https://www.postgresql.org/docs/17/plpgsql-transactions.html
 *
 * @param withinMs when it stops to look; by then the attempt is over
 */
function opensByItself(
  client: Client,
  { side, attempt }: { side: Side; attempt: string },
  withinMs: number,
): void {
  const text = `DO $watch$
    DECLARE
      ends timestamptz := clock_timestamp() + interval '${Math.ceil(withinMs)} ms';
      closed jsonb;
      one text;
    BEGIN
      WHILE clock_timestamp() < ends LOOP
        PERFORM pg_catalog.pg_sleep(${look});
        DELETE FROM ${factTable}
         WHERE name = ${client.escapeLiteral(fenceFact(side))} AND value ->> 'attempt' = ${client.escapeLiteral(attempt)}
           AND value -> 'position' IS NULL
           AND (value ->> 'until')::float8 < extract(epoch FROM clock_timestamp())
         RETURNING value INTO closed;
        IF closed IS NOT NULL THEN
          FOR one IN SELECT rolname FROM pg_catalog.pg_roles
                      WHERE closed -> 'logins' ? rolname::text AND NOT rolcanlogin LOOP
            EXECUTE format('ALTER ROLE %I LOGIN', one);
          END LOOP;
          ${unfenceBlock}
          COMMIT;
          ${endReadOnlySessionsBlock}
          RETURN;
        END IF;
        COMMIT;
      END LOOP;
    END $watch$`;
  // Its end means nothing: what is so stands in the fact.
  client.query(text, () => undefined);
}
