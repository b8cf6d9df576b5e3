import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { messageOf, type ProbeClient, type WriteOutcome } from '../../core/index.js';
import { sleepUnlessAborted } from '../../adapters/util/poll.js';
import { type ProbeLayout, readOptionalText } from './files.js';
import type { Journal, RegisterValue } from './journal.js';

/** After a read of a register, `saw` is the value read. */
export type AttemptOutcome = WriteOutcome | { readonly kind: 'acknowledged'; readonly saw: RegisterValue };

export interface ClientLoop {
  readonly name: string;
  readonly journal: Journal;
  readonly now: () => number;
  /** The delay after each acknowledged request, in milliseconds. */
  readonly interval: number;
  readonly timeout: number;
  readonly stop: AbortSignal;
  readonly log: Logger;
  readonly connect: () => ProbeClient;
  readonly attempt: (client: ProbeClient, seq: number) => Promise<AttemptOutcome>;
  readonly acknowledged: () => void;
}

const minBackoffMs = 10;
const maxBackoffMs = 50;
/** A client that exceeds its own timeout by this much counts as stuck and is replaced. */
const graceMs = 1000;

/**
 * Sends one request at a time until `stop` is aborted, and then completes the request in progress. Each
 * request is journaled before it is sent, and its outcome before the next request.
 */
export async function runClient(loop: ClientLoop): Promise<void> {
  const { journal, now, stop, log } = loop;
  let client = loop.connect();
  let backoff = 0;
  let waitingSince: number | undefined;
  while (!stop.aborted) {
    const sentAt = now();
    const seq = journal.intent(sentAt);
    const outcome = await awaitOutcome(loop.attempt(client, seq), loop.timeout + graceMs);
    const endedAt = now();
    if (outcome === 'stuck') {
      journal.outcome('unknown', seq, endedAt);
      closeQuietly(client, loop);
      client = loop.connect();
    } else {
      journal.outcome(outcome.kind, seq, endedAt, 'saw' in outcome ? outcome.saw : undefined);
    }
    if (outcome !== 'stuck' && outcome.kind === 'acknowledged') {
      loop.acknowledged();
      if (waitingSince !== undefined) {
        log.info({ client: loop.name, ms: Math.round(endedAt - waitingSince) }, 'probe client recovered');
      }
      waitingSince = undefined;
      backoff = 0;
      await sleepUnlessAborted(loop.interval, stop);
    } else {
      if (waitingSince === undefined) {
        const reason = outcome === 'stuck' ? 'the request timed out' : `${outcome.kind}: ${outcome.reason}`;
        log.warn({ client: loop.name, reason }, 'probe request failed; retrying');
      }
      waitingSince ??= sentAt;
      backoff = backoff === 0 ? minBackoffMs : Math.min(backoff * 1.5, maxBackoffMs);
      await sleepUnlessAborted(backoff, stop);
    }
  }
  journal.end(now());
  closeQuietly(client, loop);
}

export async function awaitOutcome(
  attempt: Promise<AttemptOutcome>,
  ms: number,
): Promise<AttemptOutcome | 'stuck'> {
  const timer = new AbortController();
  const timeout = sleepUnlessAborted(ms, timer.signal).then(() => 'stuck' as const);
  try {
    return await Promise.race([attempt, timeout]);
  } catch (error) {
    return { kind: 'unknown', reason: messageOf(error) };
  } finally {
    timer.abort();
  }
}

function closeQuietly(client: ProbeClient, { log, name }: ClientLoop): void {
  client.close().catch((error: unknown) => {
    log.warn({ client: name, reason: messageOf(error) }, 'could not close probe client');
  });
}

/**
 * The stage of a probe session, as stored in its heartbeat file.
 *
 * - `opens`: At least one replication group has not acknowledged a write yet.
 * - `works`: Every group has acknowledged a write.
 * - `ended`: The journals are complete.
 */
export type Stage = 'opens' | 'works' | 'ended';

export interface ProbeHeartbeat {
  readonly stage: Stage;
  /** The time in epoch milliseconds. */
  readonly at: number;
}

export const heartbeatIntervalMs = 250;

const heartbeatPath = (layout: ProbeLayout, session: number): string =>
  join(layout.sessions, `${session}.beat`);

/**
 * The file is overwritten in place. All heartbeats have the same length, so no part of the previous one
 * remains.
 */
export function openHeartbeat(layout: ProbeLayout, session: number) {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW;
  const file = openSync(heartbeatPath(layout, session), flags, 0o600);
  return {
    write: (stage: Stage, time: number): void => void writeSync(file, `${stage} ${time.toFixed(3)}\n`, 0),
    close: (): void => closeSync(file),
  };
}

/** Returns `undefined` if the session never opened its journals. */
export async function readHeartbeat(
  layout: ProbeLayout,
  session: number,
): Promise<ProbeHeartbeat | undefined> {
  const match = /^(opens|works|ended) (\d+\.\d{3})\n/.exec(
    (await readOptionalText(heartbeatPath(layout, session))) ?? '',
  );
  return match ? { stage: match[1] as Stage, at: Number(match[2]) } : undefined;
}

/**
 * Returns a clock in fractional epoch milliseconds. It reads the wall clock once and then advances
 * monotonically, so a wall clock adjustment can neither create nor hide a gap. After an adjustment, the two
 * clocks differ by that amount.
 */
export function anchoredClock(): () => number {
  const anchor = Date.now() - performance.now();
  return () => anchor + performance.now();
}
