import type { ClientBase } from 'pg';
import type { EffectContext } from '../../../../core/index.js';
import { ifReachable, type Server, serverOf } from '../../server/primary.js';
import { finds } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { writeSettings, writtenSetting } from '../../server/system-setting.js';
import { dropFacts, readFact, writeFact } from '../bookkeeping.js';

/**
 * One worker applies what a receiver gets, a commit after the other. Where each is flushed by itself, writers who wait
 * for that wait for one flush after the other. The WAL writer of the server flushes many at once, and with these settings
 * it does not wait for more. Either way a commit is reported to the sender when it is flushed, not before. The price
 * is a millisecond for each commit: so often the worker looks what is flushed (`LogicalRepApplyLoop` in `worker.c`).
 * https://www.postgresql.org/docs/18/runtime-config-wal.html#GUC-WAL-WRITER-DELAY
 */
const atOnce: Readonly<Record<string, string>> = { wal_writer_delay: '1ms', wal_writer_flush_after: '0' };
const names = Object.keys(atOnce);

/** Fact on the receiver: what its nodes had in postgresql.auto.conf before; `null`: nothing. */
const formerFact = 'wal-writer';
type Former = Readonly<Record<string, Readonly<Record<string, string | null>>>>;

/**
 * Have every node of the receiver flush so, because each may become its primary. Idempotent.
 * @returns whether all of them do: where one does not answer, or is told something else on its command line, commits
 *   would wait for the WAL writer's usual delay
 */
export async function flushAtOnce(
  sessions: Sessions,
  receiver: Server,
  ctx: EffectContext,
): Promise<boolean> {
  const nodes = receiver.cluster.nodes.map(({ id }) => serverOf(sessions, receiver.cluster, id));
  const former: Record<string, Record<string, string | null>> = {};
  for (const { node, on } of nodes) {
    const written = await ifReachable(on(readWritten));
    if (written === undefined) return false;
    former[node] = written;
  }
  await receiver.on(async (client) =>
    writeFact(client, formerFact, { ...former, ...(await readFact<Former>(client, formerFact)) }),
  );
  for (const { node, on } of nodes) {
    const writing = on((client) => writeSettings(client, node, atOnce, ctx));
    if (!(await ifReachable(writing.then(() => true)))) return false;
  }
  return true;
}

/** `undefined`: the command line decides, which ALTER SYSTEM does not change. */
async function readWritten(client: ClientBase): Promise<Record<string, string | null> | undefined> {
  const fixed = "SELECT FROM pg_settings WHERE name = ANY ($1) AND source = 'command line'";
  if (await finds(client, fixed, [names])) return undefined;
  const written: Record<string, string | null> = {};
  for (const name of names) written[name] = (await writtenSetting(client, name)) ?? null;
  return written;
}

/** Give back what {@link flushAtOnce} has changed. A replica that does not answer keeps it, which does it no harm. Idempotent. */
export async function flushAsBefore(sessions: Sessions, receiver: Server, ctx: EffectContext): Promise<void> {
  const former = await receiver.on((client) => readFact<Former>(client, formerFact));
  if (former === undefined) return;
  for (const { id } of receiver.cluster.nodes) {
    const written = former[id];
    if (written === undefined) continue;
    const values = Object.fromEntries(names.map((name) => [name, written[name] ?? undefined]));
    const restoring = sessions.on(receiver.cluster, id, (client) => writeSettings(client, id, values, ctx));
    await (id === receiver.node ? restoring : ifReachable(restoring));
  }
  await receiver.on((client) => dropFacts(client, [formerFact]));
}
