import { setImmediate } from 'node:timers/promises';
import type { GroupId, ProbeClient } from '../../core/index.js';
import { sleep, waitUntil } from '../../adapters/util/poll.js';
import { type Harness, PreconditionError, writesUnacknowledged } from './harness.js';

const writers = 4;
const retryMs = 10;

/** Writer IDs are never reused, and start high to avoid the IDs that other checks use. */
let lastWriter = 10_000;

interface LoadResult<T> {
  readonly result: T;
  readonly acknowledged: number;
  readonly lost: number;
  readonly tookMs: number;
}

/**
 * Runs `body` while several writers write continuously to a group, then reads the writes back. Each writer
 * has at least one write acknowledged before `body` starts and one after it finishes.
 * @throws {@link PreconditionError} if writes are not acknowledged.
 */
export async function whileWriting<T>(
  harness: Harness,
  group: GroupId,
  body: () => Promise<T>,
): Promise<LoadResult<T>> {
  const { system, cluster, ctx, timeouts } = harness;
  const { probe } = system;
  if (!probe) throw new PreconditionError(`${system.name} does not support the write probe`, '');
  // The acknowledged writes that have not been read back yet. Any that remain at the end are lost.
  const unverified = new Set<string>();
  const counts = new Map<number, number>();
  const stop = new AbortController();
  let reason = 'no response was received';
  const write = async (client: ProbeClient, writer: number): Promise<void> => {
    try {
      for (let seq = 1; !stop.signal.aborted; seq++) {
        const outcome = await client.write({ runId: ctx.runId, writer, seq }, timeouts.requestMs);
        if (outcome.kind === 'acknowledged') {
          unverified.add(`${writer}/${seq}`);
          counts.set(writer, (counts.get(writer) ?? 0) + 1);
        } else reason = outcome.reason;
        // Yield to the event loop, so that a client that responds immediately cannot starve timers.
        await (outcome.kind === 'acknowledged' ? setImmediate() : sleep(retryMs));
      }
    } finally {
      await client.close();
    }
  };
  const ids = Array.from({ length: writers }, () => ++lastWriter);
  const untilEachHasWritten = async (): Promise<void> => {
    const before = new Map(counts);
    const haveAllWritten = (): boolean => ids.every((id) => counts.get(id) !== before.get(id));
    if (!(await waitUntil(haveAllWritten, { timeoutMs: timeouts.recoveryMs, pollMs: retryMs }, ctx)))
      throw writesUnacknowledged(reason);
  };
  const startedAt = performance.now();
  const writing = Promise.all(
    ids.map((id) => write(probe.connect(cluster, { name: 'adapter-test', group }), id)),
  );
  // Prevent an unhandled rejection. The promise is awaited in the `finally` block.
  writing.catch(() => undefined);
  let result: T;
  try {
    await untilEachHasWritten();
    result = await body();
    await untilEachHasWritten();
  } finally {
    stop.abort();
    await writing;
  }
  const [acknowledged, tookMs] = [unverified.size, performance.now() - startedAt];
  for await (const { writer, seq } of probe.readBack(cluster, ctx.runId))
    unverified.delete(`${writer}/${seq}`);
  return { result, acknowledged, lost: unverified.size, tookMs };
}
