import { type ClientBase, escapeLiteral } from 'pg';
import { listed, RollgateError } from '../../../../core/index.js';
import type { MovedSlot } from '../../../../core/slots.js';
import { quoted } from '../../../shell/invocation.js';
import { sleep } from '../../../util/poll.js';
import { awaitDrained, confirmTimeoutMs, skipTo, wasSent } from '../cdc/drain.js';
import {
  createSlotSql,
  databasesOf,
  flushedLsn,
  isUserSlot,
  namesOf,
  readUserSlots,
  type UserSlot,
  writesOnReceipt,
} from '../cdc/slots.js';
import { changeHost } from '../clone/host-context.js';
import { relationName, userTables } from '../major/bookkeeping.js';
import { blocksShareLock } from '../major/cutover/clients.js';
import { type Server, serverOf } from '../server/primary.js';
import { hasSqlState, majorVersion, queryValues, scalar } from '../server/query.js';
import {
  applicationName,
  type DedicatedSession,
  inDatabase,
  keepalives,
  nameWithToken,
  withoutTimeouts,
} from '../server/sessions.js';
import { allFinished, hostOf, type NodeState, requireState, scriptNamed, type Upgrade } from './state.js';
import { isAcknowledged } from '../../../../core/risks.js';

/*
 * Moves the primary's logical slots to the new version. The old WAL cannot be decoded afterward, so consumers must
 * drain their slots before the shutdown. Table locks stop the writers meanwhile, and scripts/slots.sh verifies that no
 * write followed.
 */

const recordScript = scriptNamed('record-slots');
const pluginScript = scriptNamed('try-plugins');

/** The value of the state file `slots`. */
interface DrainRecord {
  readonly lsn: string;
  readonly slots: readonly UserSlot[];
}

const recordOf = ({ slots }: NodeState): DrainRecord =>
  slots === undefined ? { lsn: '', slots: [] } : (JSON.parse(slots) as DrainRecord);

const serverIn = ({ deps, job }: Upgrade, database: string): Server =>
  serverOf(deps.sessions, inDatabase(job.cluster, database), job.layout.primary);

async function slotsToMove({ deps, job }: Upgrade): Promise<UserSlot[]> {
  const slots = await deps.sessions.withClient(job.cluster, job.layout.primary, (client) =>
    readUserSlots(client, 'server'),
  );
  return slots.filter(
    ({ consumer }) => consumer !== null || !isAcknowledged('logical-slots-lost', job.accept),
  );
}

/** Waits until the consumers have every change that is committed so far, and returns the LSN. */
async function drain(upgrade: Upgrade, slots: readonly UserSlot[]): Promise<string> {
  const { deps, job, ctx } = upgrade;
  const lsn = await deps.sessions.withClient(job.cluster, job.layout.primary, async (client) => {
    // A commit with WAL flushes earlier asynchronous commits. Locking a row writes WAL, but no decodable change.
    await client.query(
      'BEGIN; SET LOCAL synchronous_commit = local; SELECT FROM pg_am LIMIT 1 FOR KEY SHARE; COMMIT',
    );
    return flushedLsn(client);
  });
  const isExempt = (slot: UserSlot): boolean =>
    !namesOf(slots).includes(slot.name) || (writesOnReceipt(slot) && wasSent(slot, lsn));
  const pending = await allFinished(
    databasesOf(slots).map((database) =>
      serverIn(upgrade, database).withClient((client) =>
        awaitDrained(client, lsn, { timeoutMs: confirmTimeoutMs, isExempt }, ctx),
      ),
    ),
  );
  if (pending.flat().length === 0) return lsn;
  throw new RollgateError(
    'GATE_HELD',
    `the consumers of these replication slots on ${job.layout.primary} did not confirm the changes up to LSN ${lsn}: ${listed(pending.flat())}`,
    'Start the consumers and let them catch up, then start the upgrade again. For Debezium, set heartbeat.interval.ms.',
  );
}

/** The time for pausing the clients and delivering the last change. */
const leadMs = 3000;

/**
 * Checks the plugins and consumers. It measures the interval between two confirmations and returns shortly before the
 * next one, so that clients are not paused for a whole interval.
 */
export async function awaitConsumers(upgrade: Upgrade): Promise<void> {
  const slots = await slotsToMove(upgrade);
  if (slots.length === 0) return;
  await changeHost(
    hostOf(upgrade, upgrade.job.layout.primary),
    'load the output plugins in the new version',
    {
      script: pluginScript,
      args: slots.map(({ plugin }) => `LOAD ${escapeLiteral(plugin)}`),
    },
  );
  await drain(upgrade, slots);
  if (slots.every(writesOnReceipt)) return;
  const confirmedAt = performance.now();
  // Without a new change, there would be nothing to confirm.
  await sleep(1000, upgrade.ctx.signal);
  await drain(upgrade, slots);
  await sleep(Math.max(0, performance.now() - confirmedAt - leadMs), upgrade.ctx.signal);
}

/** Blocks the writers of a database until the session ends. The timeout makes this session lose any deadlock. */
async function lockTables(client: ClientBase): Promise<void> {
  for (;;) {
    const tables = await queryValues<string>(client, `SELECT 'ONLY ' || ${relationName} FROM ${userTables}`);
    try {
      if (tables.length > 0)
        await client.query(`BEGIN; SET LOCAL lock_timeout = 500; LOCK ${tables.join(', ')} IN SHARE MODE`);
      return;
    } catch (error) {
      if (!hasSqlState(error, 'lock_not_available', 'deadlock_detected')) throw error;
      // The shutdown would terminate these sessions too.
      await client.query(`ROLLBACK; SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a
        WHERE a.datname = current_database() AND a.pid IN (SELECT l.pid FROM pg_locks l WHERE ${blocksShareLock} AND l.locktype = 'relation')`);
    }
  }
}

/** A stuck WAL sender would also block the shutdown. Writes are blocked, so the upgrade fails early instead. */
const senderExitMs = 3000;

/** Drains and records the slots, and calls `shutDown` while writers are blocked. */
export async function withDrainedSlots<T>(upgrade: Upgrade, shutDown: () => Promise<T>): Promise<T> {
  const { ctx } = upgrade;
  const slots = await slotsToMove(upgrade);
  const lockers: (DedicatedSession & { pid: number })[] = [];
  try {
    for (const database of databasesOf(slots)) {
      const locker = await serverIn(upgrade, database).open({
        name: nameWithToken(applicationName, ctx),
        settings: { ...keepalives, ...withoutTimeouts },
        signal: ctx.signal,
      });
      lockers.push(locker);
      await lockTables(locker.client);
    }
    const lsn = await drain(upgrade, slots);
    await recordSlots(upgrade, { lsn, slots });
    // A shutdown waits until each connected consumer confirms the end of the WAL, which some never do.
    for (const slot of slots.filter((other) => !writesOnReceipt(other)))
      await serverIn(upgrade, slot.database).withClient((client) =>
        skipTo(client, slot.name, lsn, ctx, senderExitMs),
      );
    // A waiting writer could commit if the shutdown ended the locking session first.
    for (const { client, pid } of lockers)
      await client.query(
        'SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted AND $1 = ANY (pg_blocking_pids(pid))',
        [pid],
      );
    return await shutDown();
  } finally {
    await Promise.all(lockers.map((locker) => locker.end()));
  }
}

/** Returns pairs of a database and a statement. A slot that was exempt from the drain must have confirmed it since. */
const advanceStatements = ({ lsn, slots }: DrainRecord): string[] => {
  const conditions = slots.map(
    (slot) =>
      `slot_name = ${escapeLiteral(slot.name)}${writesOnReceipt(slot) ? ` AND confirmed_flush_lsn >= ${escapeLiteral(lsn)}` : ''}`,
  );
  const advance = `SELECT pg_replication_slot_advance(slot_name, pg_current_wal_flush_lsn()) FROM pg_replication_slots
    WHERE database = current_database() AND (${conditions.join(' OR ')})`;
  return databasesOf(slots).flatMap((database) => [database, advance]);
};

async function recordSlots(upgrade: Upgrade, record: DrainRecord): Promise<void> {
  const { deps, job } = upgrade;
  const { primary, spare } = job.layout;
  const [known = '', databases = ''] =
    (await deps.sessions.withClient(job.cluster, primary, (client) =>
      scalar<string[]>(
        client,
        // A slot that was created during the drain is not listed, and fails the verification.
        `SELECT ARRAY[concat(string_agg(slot_name, ' ')), concat(string_agg(datoid::text, ' ') FILTER (WHERE slot_name = ANY ($1)))]
           FROM pg_replication_slots s WHERE slot_name = ANY ($1) OR $2 OR NOT ${isUserSlot}`,
        [namesOf(record.slots), isAcknowledged('logical-slots-lost', job.accept)],
      ),
    )) ?? [];
  const from = await deps.sessions.withClient(job.cluster, primary, majorVersion);
  const statementsFor = (major: number): string =>
    record.slots
      .flatMap((slot) => [slot.database, createSlotSql(slot, major)])
      .map(quoted)
      .join(' ');
  const variables = Object.entries({
    drained_lsn: record.lsn,
    known_slots: known,
    slot_databases: databases,
    slot_statements: statementsFor(parseInt(job.to, 10)),
    spare_slot_statements: statementsFor(from),
    advance_statements: from < 17 ? '' : advanceStatements(record).map(quoted).join(' '),
  }).map(([name, value]) => `${name}=${quoted(value)}`);
  const script = { script: recordScript, args: [JSON.stringify(record), variables.join('\n')] };
  await allFinished(
    (spare === undefined ? [primary] : [primary, spare]).map((id) =>
      changeHost(hostOf(upgrade, id), 'record the logical replication slots', script),
    ),
  );
}

export async function movedSlots(upgrade: Upgrade): Promise<MovedSlot[]> {
  const primary = await requireState(upgrade, upgrade.job.layout.primary);
  const { lsn, slots } = recordOf(primary);
  return slots.map(({ name }) => ({ name, oldLsn: lsn, newLsn: primary['first-lsn'] ?? '' }));
}
