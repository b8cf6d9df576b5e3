import { randomUUID } from 'node:crypto';
import type { Client, ClientBase } from 'pg';
import type { Direction, EffectContext, Pair, Side } from '../../../../../core/index.js';
import { consumerRoles, revertHandover } from '../../cdc/handover.js';
import { messageOf, opposite, receiverOf, RollgateError, senderOf } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { terminateBackends } from '../../server/end-sessions.js';
import { streamName } from '../../server/objects.js';
import { locatePrimary, type Server } from '../../server/primary.js';
import { yieldsRows } from '../../server/query.js';
import { fenceSessionName, nameWithToken, type Sessions, withoutTimeouts } from '../../server/sessions.js';
import { dropFacts, factTable, findMarkerTable } from '../bookkeeping.js';
import { beginSnapshot, openHolder, releaseSnapshot, exportAndSleep } from '../held-snapshot.js';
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
import {
  type FenceFact,
  fenceFact,
  type ClusterIdentity,
  permitFact,
  readClusterIdentity,
  readSideState,
} from './side-state.js';
import { unreplicatedRelations } from '../unreplicated/catalog.js';
import { hasLargeObjects } from '../unreplicated/large-objects.js';
import { hasUnreplicatedData, synchronize } from '../unreplicated/synchronize.js';
import { databaseOf, isAdditional } from '../databases/scope.js';
import { revertAdditional } from './additional-databases.js';
import { withJournal } from '../ddl/journal.js';
import { roleDigest, synchronizeRoles } from '../ddl/role-sync.js';
import { ensureApplyRole } from '../ddl/apply-role.js';

/*
 * Prepares for fence.ts. Everything slow, such as opening sessions, creating triggers and starting the
 * watchdog, happens here, before writes are blocked.
 *
 * An earlier attempt may have left its `FenceFact` on the sender:
 *
 *   record                  state                                       preparation
 *   none                    the sender accepts writes (`open`)          start a new fence
 *   no `position`           fenced; the receiver cannot be active       resume the fence
 *   `position` (final LSN)  the receiver may have a permit to activate  revoke it, check again, then resume
 */

/** The sessions and catalog data of one fencing attempt in one database. */
export interface FenceSessions {
  readonly database: string;
  readonly sender: Server;
  readonly receiver: Server;
  /** The session on the sender that applies the fence. */
  readonly onSender: ClientBase;
  /** The session on the sender that holds the table locks. */
  readonly locker: ClientBase;
  readonly onReceiver: ClientBase;
  /** Opens another session on the sender, which must not write. `close` ends it. */
  readonly openReader: () => Promise<ClientBase>;
  /** A unique ID that distinguishes this attempt from earlier and concurrent ones. */
  readonly attempt: string;
  readonly holders: { readonly sender: SnapshotHolder; readonly receiver: SnapshotHolder };
  /** The migrated tables, which the fence locks. */
  readonly tables: readonly string[];
  readonly markers: string;
  /** The roles of standbys and consumers that keep `LOGIN`, in addition to rollgate's role. */
  readonly exemptRoles: readonly string[];
  readonly method: FenceMethod;
  /** The name under which both clusters hold their snapshots for the final validation. */
  readonly snapshotName: string;
  /** The fence that an interrupted attempt has left on the sender, if any. */
  readonly priorFence: FenceFact | undefined;
  /** The identity of the receiver, which is recorded with the fence. */
  readonly receiverIdentity: ClusterIdentity;
  /** Copies the last role changes, if there are any. Only for the main database. */
  readonly catchUpRoles: () => Promise<void>;
  /** Runs the last pass over the data that is not replicated, if there is any. `close` and `abort` cancel it. */
  readonly synchronizeUnreplicated: () => Promise<void>;
  /** Closes the sessions, which releases the table locks. Idempotent. */
  close(): Promise<void>;
  /**
   * Closes the sessions after a failure, and waits for their backends on the sender to exit, so that no
   * commit is still in flight.
   * @throws SYSTEM_UNREACHABLE
   */
  abort(): Promise<void>;
}

/**
 * Opens all sessions in advance, because connecting takes longer than any step of the fence. It removes the
 * permit and snapshots of an earlier attempt, but leaves that attempt's fence in place.
 * @throws PRIMARY_MOVED if the receiver is already accepting writes
 * @throws EFFECT_OVERTAKEN, SYSTEM_REFUSED, SYSTEM_UNREACHABLE
 */
export async function openFenceSessions(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  limits: { maxWritePauseMs: number; timeoutMs: number },
  ctx: EffectContext,
): Promise<FenceSessions> {
  const statementTimeoutMs = Math.max(1000, limits.maxWritePauseMs);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, locatePrimary);
  const priorFence = await requireFenceable(sender, receiver, direction);
  const snapshotName = `fence-${direction}`;
  const [tables, exemptRoles, markers] = await sender.withClient(async (client) => [
    await publishedTables(client, streamName(direction)),
    [...(await standbyRoles(client, sender.cluster)), ...(await consumerRoles(client))],
    await findMarkerTable(client, direction),
  ]);
  const receiverIdentity = await receiver.withClient(readClusterIdentity);
  const isMain = !isAdditional(sender.cluster);
  if (tables.length === 0 && isMain) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${sender.node} does not publish any tables to ${receiver.node}`,
      `Check whether the publication ${streamName(direction)} was dropped or altered. Replication must be running before writes can be switched to the other cluster.`,
    );
  }
  await Promise.all([
    receiver.withClient((client) => dropFacts(client, [permitFact(receiverOf(direction))])),
    releaseSnapshot(sender, snapshotName),
    releaseSnapshot(receiver, snapshotName),
  ]);
  if (priorFence?.position) {
    // Check again, because a concurrent cutover could have used the permit until it was dropped above.
    await requireFenceable(sender, receiver, direction);
    if (priorFence.databases) await revertAdditional(sessions, { sender, receiver }, direction);
    if (priorFence.hasSlots) await revertHandover(sessions, { sender, receiver }, direction, ctx);
    // The interrupted cutover may already have muted the sender.
    await sender.withClient((client) => unmuteSender(client, direction));
  }

  const receiverVersion = await receiver.withClient(versionNumber);
  const method = await sender.withClient(
    async (client) =>
      (await recordedFenceMethod(client)) ?? chooseFenceMethod(client, sender.cluster, receiverVersion),
  );
  if (method === 'triggers') {
    await sender.withClient((client) => ensureApplyRole(client, opposite(direction)));
    await createFenceTriggers(sender, limits.timeoutMs, ctx);
  }

  const unreplicated = await sender.withClient(unreplicatedRelations);
  const hadUnreplicatedData = await hasUnreplicatedData(sender, receiver);

  const lockedTables = await sender.withClient((client) => withJournal(client, tables));
  const servers =
    direction === 'forward'
      ? { source: sender, destination: receiver }
      : { source: receiver, destination: sender };
  const synchronizedRoles = isMain ? await synchronizeRoles(servers, direction, ctx) : undefined;
  const closed = new AbortController();
  const opened: { end(): Promise<void> }[] = [];
  const track = async <T extends { end(): Promise<void> }>(opening: Promise<T>): Promise<T> => {
    const session = await opening;
    opened.push(session);
    return session;
  };
  let closing: Promise<unknown> | undefined;
  const close = async (): Promise<void> => {
    closed.abort();
    closing ??= Promise.allSettled(opened.map((session) => session.end()));
    await closing;
  };
  const config = { statement_timeout: statementTimeoutMs, query_timeout: statementTimeoutMs + 1000 };
  const open = (server: Server) => track(server.open({ name: nameWithToken(fenceSessionName, ctx), config }));
  const attempt = randomUUID();
  const opening = [
    open(sender),
    open(sender),
    open(receiver),
    track(prepareHolder(sender, snapshotName, statementTimeoutMs)),
    track(prepareHolder(receiver, snapshotName, statementTimeoutMs)),
    // The watchdog session must outlive this worker, and a newer activity must not terminate it.
    isMain
      ? track(
          sender.open({
            name: fenceSessionName,
            config,
            settings: { ...withoutTimeouts, client_connection_check_interval: '0' },
          }),
        )
      : Promise.resolve(undefined),
  ] as const;
  try {
    const [onSender, locker, onReceiver, senderHolder, receiverHolder, watchdog] = await Promise.all(opening);
    // A newer activity terminates only the sessions that exist when it starts. A fresh connection checks the
    // fencing token again, in case this process was superseded before it opened its sessions.
    await sender.withClient((client) => client.query('SELECT'), { fresh: true });
    const pids = [onSender.pid, locker.pid, ...(watchdog ? [watchdog.pid] : [])];
    const lifetimeMs = limits.timeoutMs + limits.maxWritePauseMs + 10 * graceMs;
    if (watchdog) startUnfenceWatchdog(watchdog.client, { side: senderOf(direction), attempt }, lifetimeMs);
    return {
      database: databaseOf(sender.cluster),
      sender,
      receiver,
      receiverIdentity,
      // A materialized view cannot be locked, so a running refresh ends with its session.
      tables: [
        ...lockedTables,
        ...unreplicated.filter((r) => r.kind !== 'materialized view').map((r) => r.name),
      ],
      markers,
      exemptRoles,
      method,
      snapshotName,
      priorFence,
      attempt,
      async catchUpRoles() {
        // The sender's idle session reads the digest concurrently with the other steps.
        if (synchronizedRoles === undefined || (await roleDigest(locker.client)) !== synchronizedRoles)
          await synchronizeRoles(servers, direction, ctx);
      },
      async synchronizeUnreplicated() {
        // Creating the first large object needs no DDL, so it can happen until the clients are gone.
        if (!hadUnreplicatedData && !(await hasLargeObjects(onSender.client))) return;
        const signal = AbortSignal.any([ctx.signal, closed.signal]);
        await synchronize({ sender, receiver }, direction, 'fence', { ...ctx, signal });
      },
      async close() {
        // The watchdog ignores a disconnect, so terminate it. If that fails, it exits when its lifetime ends.
        if (watchdog && !closing)
          await terminate(onSender.client, [watchdog.pid], 0).catch((error: unknown) =>
            ctx.warn?.(`could not terminate the fence watchdog on ${sender.node}: ${messageOf(error)}`),
          );
        await close();
      },
      async abort() {
        const pendingClose = close();
        await sender.withClient((client) => terminate(client, pids, 1000)).finally(() => pendingClose);
      },
      onSender: onSender.client,
      locker: locker.client,
      openReader: async () => (await open(sender)).client,
      onReceiver: onReceiver.client,
      holders: { sender: senderHolder, receiver: receiverHolder },
    };
  } catch (error) {
    await Promise.allSettled(opening);
    await close();
    throw error;
  }
}

/** Matching the name and role too protects sessions that have reused a PID. */
async function terminate(client: ClientBase, pids: readonly number[], waitMs: number): Promise<void> {
  const condition = 'pid = ANY ($1) AND starts_with(application_name, $2) AND usename = current_user';
  await terminateBackends(client, condition, [pids, fenceSessionName], waitMs);
}

/** Verifies that the sender may be fenced, and returns its existing fence, if any. */
async function requireFenceable(
  sender: Server,
  receiver: Server,
  direction: Direction,
): Promise<FenceFact | undefined> {
  const [senderState, receiverState] = await Promise.all([
    sender.withClient((client) => readSideState(client, senderOf(direction))),
    receiver.withClient((client) => readSideState(client, receiverOf(direction))),
  ]);
  if (receiverState.open) {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `did not fence ${sender.node}, because ${receiver.node} is already accepting writes`,
      'No action is needed. The run checks both clusters again automatically.',
    );
  }
  if (senderState.open || senderState.fence) return senderState.fence;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot fence ${sender.node}, because it has never accepted client writes`,
    'Writes can be switched back to the source only after a completed cutover. Complete the cutover first.',
  );
}

interface SnapshotHolder {
  /** Takes a snapshot, makes the server hold it and returns its ID. */
  take(): Promise<string>;
  /**
   * Waits until `client`, another session on that server, sees that the snapshot is held independently of the
   * worker.
   */
  confirm(client: ClientBase, timeoutMs: number, ctx: EffectContext): Promise<boolean>;
  /** Closes the session, unless it holds a snapshot. */
  end(): Promise<void>;
}

async function prepareHolder(
  server: Server,
  name: string,
  statementTimeoutMs: number,
): Promise<SnapshotHolder> {
  const { client, pid, end } = await openHolder(server, name, { query_timeout: statementTimeoutMs + 1000 });
  let holds = false;
  return {
    async take() {
      await client.query(beginSnapshot);
      const id = await exportAndSleep(client, name);
      holds = true;
      return id;
    },
    confirm(observer, timeoutMs, ctx) {
      const sleeping = `SELECT FROM pg_stat_activity WHERE pid = $1 AND wait_event = 'PgSleep' AND backend_xmin IS NOT NULL`;
      // On a busy server, the session may not have reached `pg_sleep` yet.
      return waitUntil(() => yieldsRows(observer, sleeping, [pid]), { timeoutMs, pollMs: 1 }, ctx);
    },
    // A session that holds a snapshot is terminated later, by `releaseSnapshot`.
    end: () => (holds ? Promise.resolve() : end()),
  };
}

export function requireHeld(held: boolean, node: string): void {
  if (held) return;
  throw new RollgateError(
    'CUT_LOST',
    `the session holding the cutover snapshot on ${node} ended unexpectedly`,
    `Check the server log on ${node} for the cause, then retry.`,
  );
}

const watchdogPollSeconds = 0.05;

/**
 * Starts a watchdog on the sender that lifts an incomplete fence if the worker dies or loses its connection.
 * It must start before the fence is applied. It acts when the fence's deadline has passed on the server's
 * clock, and only while the fence has no recorded LSN. It therefore never acts once the receiver may be
 * active or the sender is muted.
 *
 * Each poll is a separate transaction, so no lock is held between polls.
 * https://www.postgresql.org/docs/17/plpgsql-transactions.html
 * @param lifetimeMs how long the watchdog runs, which must exceed the duration of the attempt
 */
function startUnfenceWatchdog(
  client: Client,
  { side, attempt }: { side: Side; attempt: string },
  lifetimeMs: number,
): void {
  const text = `DO $watch$
    DECLARE
      ends timestamptz := clock_timestamp() + interval '${Math.ceil(lifetimeMs)} ms';
      closed jsonb;
      one text;
    BEGIN
      WHILE clock_timestamp() < ends LOOP
        PERFORM pg_catalog.pg_sleep(${watchdogPollSeconds});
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
  // The result is ignored, because the fence fact records the outcome.
  client.query(text, () => undefined);
}
