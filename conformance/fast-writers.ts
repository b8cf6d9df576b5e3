import { setImmediate } from 'node:timers/promises';
import type { GroupId, ProbeClient } from '../core/index.js';
import { sleep, waitUntil } from '../util/poll.js';
import { type Trial, Unfit, writesUnacknowledged } from './trial.js';

const writers = 4;
/** After a write that was not acknowledged, ms. */
const againMs = 10;

/** Those of the other checks have low numbers, and each writer of this one has a number of its own. */
let lastWriter = 10_000;

interface Written<T> {
  readonly result: T;
  readonly acknowledged: number;
  readonly lost: number;
  readonly tookMs: number;
}

/**
 * Write to a group without a pause: from before `body` until each writer has been acknowledged once more after it. Then all is read back.
 * @throws Unfit
 */
export async function whileWriting<T>(
  trial: Trial,
  group: GroupId,
  body: () => Promise<T>,
): Promise<Written<T>> {
  const { system, cluster, ctx, patience } = trial;
  const { probe } = system;
  if (!probe) throw new Unfit(`${system.name} does not support the write probe`, '');
  const open = new Set<string>();
  const counts = new Map<number, number>();
  const over = new AbortController();
  let reason = 'no response was received';
  const write = async (client: ProbeClient, writer: number): Promise<void> => {
    try {
      for (let seq = 1; !over.signal.aborted; seq++) {
        const outcome = await client.write({ runId: ctx.runId, writer, seq }, patience.look);
        if (outcome.kind === 'acknowledged') {
          open.add(`${writer}/${seq}`);
          counts.set(writer, (counts.get(writer) ?? 0) + 1);
        } else reason = outcome.reason;
        // Also a client that answers at once lets timers run.
        await (outcome.kind === 'acknowledged' ? setImmediate() : sleep(againMs));
      }
    } finally {
      await client.close();
    }
  };
  const ids = Array.from({ length: writers }, () => ++lastWriter);
  const untilEachHasWritten = async (): Promise<void> => {
    const before = new Map(counts);
    const haveAllWritten = (): boolean => ids.every((id) => counts.get(id) !== before.get(id));
    if (!(await waitUntil(haveAllWritten, { timeoutMs: patience.recovery, pollMs: againMs }, ctx)))
      throw writesUnacknowledged(reason);
  };
  const began = performance.now();
  const writing = Promise.all(
    ids.map((id) => write(probe.connect(cluster, { name: 'adapter-test', group }), id)),
  );
  // Waited for below; a failure before that must not end this process.
  writing.catch(() => undefined);
  let result: T;
  try {
    await untilEachHasWritten();
    result = await body();
    await untilEachHasWritten();
  } finally {
    over.abort();
    await writing;
  }
  const [acknowledged, tookMs] = [open.size, performance.now() - began];
  for await (const { writer, seq } of probe.readBack(cluster, ctx.runId)) open.delete(`${writer}/${seq}`);
  return { result, acknowledged, lost: open.size, tookMs };
}
