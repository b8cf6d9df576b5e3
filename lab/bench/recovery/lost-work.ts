import { Client, type ClientConfig } from 'pg';
import { sleep } from '../../../adapters/util/poll.js';

export interface LostWork {
  /** The transactions by which the clients fell short, in seconds of work at the calibrated rate. */
  readonly lostSeconds: number;
  readonly gapMs: number;
}

export interface Load {
  /** Measures the rate with which later work is compared. */
  calibrate(ms: number): Promise<void>;
  /** Waits until the rate is back after the first client error. */
  awaitRecovery(): Promise<LostWork>;
  /** Returns the rate in the first `ms` after clients resume, as a share of the calibrated rate. */
  measureResumed(ms: number): Promise<number>;
  stop(): Promise<void>;
}

/** The rate is back when a window of this length has this share of the calibrated rate. */
const recovered = { windowMs: 3000, share: 0.85 };

/** Starts clients that run statements without pauses. After an error, each reconnects. */
export function startLoad(
  connect: () => Promise<ClientConfig>,
  clients: number,
  nextStatement: () => string,
  signal: AbortSignal,
): Load {
  const completions: number[] = [];
  const stopped = new AbortController();
  let [perMs, interruptedAt, resumedAt] = [0, Infinity, Infinity];
  const work = async (): Promise<void> => {
    while (!stopped.signal.aborted) {
      let client: Client | undefined;
      const end = (): void => void client?.end();
      try {
        client = new Client(await connect());
        client.on('error', () => undefined);
        stopped.signal.addEventListener('abort', end);
        await client.connect();
        if (interruptedAt < Infinity) resumedAt = Math.min(resumedAt, performance.now());
        for (;;) {
          await client.query(nextStatement());
          completions.push(performance.now());
        }
      } catch {
        interruptedAt = Math.min(interruptedAt, performance.now());
        await sleep(50);
      } finally {
        stopped.signal.removeEventListener('abort', end);
        end();
      }
    }
  };
  const running = Promise.all(Array.from({ length: clients }, work));
  const countSince = (from: number): number =>
    completions.length - 1 - completions.findLastIndex((at) => at < from);
  return {
    async calibrate(ms) {
      await sleep(ms, signal);
      perMs = countSince(performance.now() - ms) / ms;
    },
    async awaitRecovery() {
      for (;;) {
        await sleep(100, signal);
        const windowStart = performance.now() - recovered.windowMs;
        if (windowStart < interruptedAt) continue;
        if (countSince(windowStart) < recovered.share * perMs * recovered.windowMs) continue;
        const expected = perMs * (performance.now() - interruptedAt);
        const later = completions.slice(-countSince(interruptedAt) - 1);
        return {
          lostSeconds: (expected - countSince(interruptedAt)) / perMs / 1000,
          gapMs: later.reduce((longest, at, i) => Math.max(longest, at - (later[i - 1] ?? at)), 0),
        };
      }
    },
    async measureResumed(ms) {
      while (resumedAt === Infinity) await sleep(10, signal);
      await sleep(ms, signal);
      return (countSince(resumedAt) - countSince(resumedAt + ms)) / ms / perMs;
    },
    async stop() {
      stopped.abort();
      await running;
    },
  };
}
