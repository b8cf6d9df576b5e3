import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../core/index.js';

/** The results of a client that wrote continuously during a pairwise test. */
interface WriterReport {
  readonly acknowledged: number;
  readonly lost: number;
  /** The longest time without an acknowledged write. */
  readonly gapMs: number;
  /** The number of occurrences of each error message. */
  readonly errors: Readonly<Record<string, number>>;
}

export interface Writer {
  /** Stops writing and counts lost writes. Repeated calls return the same report. */
  finish(): Promise<WriterReport>;
}

/**
 * Starts a client that writes consecutive numbers. After an error, it continues with the next number.
 * @param readBack returns the numbers that are stored at the end
 */
export function keepWriting(
  write: (sequence: number) => Promise<void>,
  readBack: () => Promise<readonly number[]>,
): Writer {
  const acknowledged: number[] = [];
  const errors: Record<string, number> = {};
  let [last, gapMs, stopped] = [performance.now(), 0, false];
  const updateGap = (): void => {
    gapMs = Math.max(gapMs, performance.now() - last);
  };
  const writing = (async () => {
    for (let sequence = 1; !stopped; sequence++) {
      try {
        await write(sequence);
        acknowledged.push(sequence);
        updateGap();
        last = performance.now();
      } catch (error) {
        const message = messageOf(error);
        errors[message] = (errors[message] ?? 0) + 1;
      }
      await delay(25);
    }
  })();
  const end = async (): Promise<WriterReport> => {
    stopped = true;
    // Do not wait indefinitely for a hung write. Its wait counts toward the gap.
    await Promise.race([writing, delay(5000, undefined, { ref: false })]);
    updateGap();
    const stored = new Set(await readBack());
    const lost = acknowledged.filter((sequence) => !stored.has(sequence)).length;
    return { acknowledged: acknowledged.length, lost, gapMs: Math.round(gapMs), errors };
  };
  let report: Promise<WriterReport> | undefined;
  return { finish: () => (report ??= end()) };
}
