import type { ClientBase } from 'pg';
import type { EffectContext } from '../../../../../core/index.js';
import { ifReachable, type Server, serverOf } from '../../server/primary.js';
import { yieldsRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { writeSettings, queryAutoSetting } from '../../server/system-setting.js';
import { dropFacts, readFact, writeFact } from '../bookkeeping.js';

/*
 * Speeds up synchronous reverse replication by temporarily tuning the subscriber's WAL writer. A single apply
 * worker that flushes each commit would serialize all clients behind its flushes. Instead, it commits
 * asynchronously and the WAL writer flushes commits in groups. Either way, a commit is acknowledged only
 * after it is flushed.
 */

/**
 * Makes the WAL writer flush without delay. Each commit takes about 1 ms longer, because the apply worker
 * checks the flush position at this interval (`LogicalRepApplyLoop` in `worker.c`).
 * https://www.postgresql.org/docs/18/runtime-config-wal.html#GUC-WAL-WRITER-DELAY
 */
const overrides: Readonly<Record<string, string>> = { wal_writer_delay: '1ms', wal_writer_flush_after: '0' };
const names = Object.keys(overrides);

/**
 * The fact on the subscriber with each node's original values in `postgresql.auto.conf` (`null` if unset).
 */
const originalsFact = 'wal-writer';
type Originals = Readonly<Record<string, Readonly<Record<string, string | null>>>>;

/**
 * Tunes the WAL writer on every node of the subscriber, since any of them can become the primary. Idempotent.
 * @returns false if a node is unreachable or has the settings on its command line. Asynchronous commits there
 * would wait for the regular WAL writer delay.
 */
export async function tuneWalWriter(
  sessions: Sessions,
  receiver: Server,
  ctx: EffectContext,
): Promise<boolean> {
  const nodes = receiver.cluster.nodes.map(({ id }) => serverOf(sessions, receiver.cluster, id));
  const originals: Record<string, Record<string, string | null>> = {};
  for (const { node, withClient } of nodes) {
    const written = await ifReachable(withClient(readAutoConf));
    if (written === undefined) return false;
    originals[node] = written;
  }
  // Values that are already recorded win, because a retry reads the overrides instead of the originals.
  await receiver.withClient(async (client) =>
    writeFact(client, originalsFact, { ...originals, ...(await readFact<Originals>(client, originalsFact)) }),
  );
  for (const { node, withClient } of nodes) {
    const writing = withClient((client) => writeSettings(client, node, overrides, ctx));
    if (!(await ifReachable(writing.then(() => true)))) return false;
  }
  return true;
}

/** Reads the values set by ALTER SYSTEM. Returns `undefined` if the command line overrides them. */
async function readAutoConf(client: ClientBase): Promise<Record<string, string | null> | undefined> {
  const fixed = "SELECT FROM pg_settings WHERE name = ANY ($1) AND source = 'command line'";
  if (await yieldsRows(client, fixed, [names])) return undefined;
  const written: Record<string, string | null> = {};
  for (const name of names) written[name] = (await queryAutoSetting(client, name)) ?? null;
  return written;
}

/**
 * Reverts {@link tuneWalWriter}. An unreachable replica keeps the settings, which is harmless. Idempotent.
 */
export async function restoreWalWriter(
  sessions: Sessions,
  receiver: Server,
  ctx: EffectContext,
): Promise<void> {
  const originals = await receiver.withClient((client) => readFact<Originals>(client, originalsFact));
  if (originals === undefined) return;
  for (const { id } of receiver.cluster.nodes) {
    const written = originals[id];
    if (written === undefined) continue;
    const values = Object.fromEntries(names.map((name) => [name, written[name] ?? undefined]));
    const restoring = sessions.withClient(receiver.cluster, id, (client) =>
      writeSettings(client, id, values, ctx),
    );
    await (id === receiver.node ? restoring : ifReachable(restoring));
  }
  await receiver.withClient((client) => dropFacts(client, [originalsFact]));
}
