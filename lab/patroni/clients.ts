import { fork } from 'node:child_process';
import { inCheckout } from '../checkout.js';

/**
 * The results of the simulated application clients. Durations cover whole transactions, including retries.
 */
export interface ClientReport {
  /** The number of acknowledged write transactions. */
  readonly writes: number;
  readonly reads: number;
  /** Maps each error message to its timestamps. Errors of readers have the prefix `reading: `. */
  readonly errors: Readonly<Record<string, readonly string[]>>;
  /** The longest wait of any single writer. */
  readonly longestWriteMs: number;
  readonly longestReadMs: number;
  /** The longest time in which no write of any client was acknowledged. It started at `writeGapAt`. */
  readonly writeGapMs: number;
  readonly writeGapAt: string;
  /** The number of acknowledged writes that are missing at the end. */
  readonly lost: number;
}

export interface LoadOptions {
  readonly writers: number;
  readonly readers: number;
  /** The pause between a client's transactions. */
  readonly pauseMs: number;
  /** Connects to HAProxy instead of PgBouncer. */
  readonly bypassesPooler?: boolean;
}

/** A light load for tests that measure errors and waits rather than throughput. */
export const lightLoad: LoadOptions = { writers: 4, readers: 4, pauseMs: 25 };

/** Simulated application clients that run during an upgrade. */
export interface Clients {
  /** Returns the number of acknowledged writes, which may lag slightly. */
  confirmed(): number;
  /** Stops the clients without verifying their writes. */
  leave(): Promise<void>;
  /** Stops the clients and verifies all acknowledged writes. Repeated calls return the same report. */
  finish(): Promise<ClientReport>;
}

/**
 * Starts clients that connect through PgBouncer in transaction mode, and returns when they are running. They
 * run in a separate process (`load.ts`), so that a busy event loop in the caller does not count as a client
 * wait.
 */
export async function startClients(options: Partial<LoadOptions> = {}): Promise<Clients> {
  const load: LoadOptions = { writers: 8, readers: 8, pauseMs: 20, ...options };
  const child = fork(inCheckout('dist/lab/patroni/load.js'), [JSON.stringify(load)]);
  const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  let confirmed = 0;
  const nextReply = (): Promise<unknown> =>
    new Promise((resolve, reject) => {
      child.on('message', (message) => {
        if (typeof message === 'number') confirmed = message;
        else resolve(message);
      });
      child.once('exit', (code, signal) =>
        reject(new Error(`the client process exited: ${String(signal ?? code)}`)),
      );
    });
  await nextReply();
  let report: Promise<ClientReport> | undefined;
  return {
    confirmed: () => confirmed,
    async leave() {
      if (child.connected) child.disconnect();
      await exited;
    },
    finish() {
      if (!report) {
        report = nextReply() as Promise<ClientReport>;
        child.send('finish');
      }
      return report;
    },
  };
}

/**
 * Returns all errors except the read errors that a worker crash can cause. If the worker does not update
 * HAProxy in time, its health checks terminate read sessions on the promoted replica.
 */
export const unexpectedErrors = ({ errors }: ClientReport): string[] =>
  Object.entries(errors).flatMap(([error, times]) =>
    /^reading: .*crashed/.test(error) ? [] : `${error}, at ${times.join(', ')}`,
  );

export const countErrors = ({ errors }: ClientReport): number => Object.values(errors).flat().length;

/** Formats a report as one line. */
export function describeClientReport(report: ClientReport): string {
  const longest = Math.max(report.longestWriteMs, report.longestReadMs);
  return (
    `${countErrors(report)} failed, ${report.lost} lost, longest wait ${Math.round(longest)} ms ` +
    `(longest write gap ${Math.round(report.writeGapMs)} ms), ${report.writes} writes, ${report.reads} reads`
  );
}
