import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { messageOf, type ProbeClient, type WriteOutcome } from '../core/index.js';
import { sleepUnlessAborted } from '../util/poll.js';
import { type ProbeLayout, textOf } from './files.js';
import type { Journal, Saw } from './journal.js';

/** Of a read of a register, also what it saw. */
export type AttemptOutcome = WriteOutcome | { readonly kind: 'acknowledged'; readonly saw: Saw };

export interface ClientLoop {
  readonly name: string;
  readonly journal: Journal;
  readonly now: () => number;
  /** Pause after an acknowledgement, ms. */
  readonly interval: number;
  readonly timeout: number;
  readonly stop: AbortSignal;
  readonly log: Logger;
  readonly connect: () => ProbeClient;
  readonly attempt: (client: ProbeClient, seq: number) => Promise<AttemptOutcome>;
  readonly acknowledged: () => void;
}

/** While nothing is answered, the next attempt comes after 10 ms, then later, at most after 50 ms. */
const firstBackoff = 10;
const longestBackoff = 50;
/** What a client may take beyond its timeout before it counts as stuck and is replaced, ms. */
const grace = 1000;

/**
 * One client: the intent is in the journal before the request is sent, the outcome before the next one. Ends after
 * the attempt in progress when told to stop.
 */
export async function runClient(loop: ClientLoop): Promise<void> {
  const { journal, now, stop, log } = loop;
  let client = loop.connect();
  let backoff = 0;
  let waitingSince: number | undefined;
  while (!stop.aborted) {
    const sentAt = now();
    const seq = journal.intent(sentAt);
    const outcome = await withinTime(loop.attempt(client, seq), loop.timeout + grace);
    const at = now();
    if (outcome === 'stuck') {
      journal.outcome('unknown', seq, at);
      closeQuietly(client, loop);
      client = loop.connect();
    } else {
      journal.outcome(outcome.kind, seq, at, 'saw' in outcome ? outcome.saw : undefined);
    }
    if (outcome !== 'stuck' && outcome.kind === 'acknowledged') {
      loop.acknowledged();
      if (waitingSince !== undefined) {
        log.info({ client: loop.name, ms: Math.round(at - waitingSince) }, 'probe client recovered');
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
      backoff = backoff === 0 ? firstBackoff : Math.min(backoff * 1.5, longestBackoff);
      await sleepUnlessAborted(backoff, stop);
    }
  }
  journal.end(now());
  closeQuietly(client, loop);
}

/** A client that throws has not said what became of its request. */
export async function withinTime(
  attempt: Promise<AttemptOutcome>,
  ms: number,
): Promise<AttemptOutcome | 'stuck'> {
  const timer = new AbortController();
  const late = sleepUnlessAborted(ms, timer.signal).then(() => 'stuck' as const);
  try {
    return await Promise.race([attempt, late]);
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

/** `opens`: some group has acknowledged no write yet; `works`; `ended`: it has finished its journals. */
export type Stage = 'opens' | 'works' | 'ended';

/** A session's last sign of life. */
export interface Beat {
  readonly stage: Stage;
  /** ms since 1970. */
  readonly at: number;
}

/** Between two signs of life, ms. */
export const beatEvery = 250;

const beatPath = (layout: ProbeLayout, session: number): string => join(layout.sessions, `${session}.beat`);

/** Overwritten in place: the words and the times have one length, so that a reader never sees a mixture. */
export function openBeat(layout: ProbeLayout, session: number) {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW;
  const file = openSync(beatPath(layout, session), flags, 0o600);
  return {
    write: (stage: Stage, at: number): void => void writeSync(file, `${stage} ${at.toFixed(3)}\n`, 0),
    close: (): void => closeSync(file),
  };
}

/** @returns `undefined` when the session never came as far as its journals */
export async function readBeat(layout: ProbeLayout, session: number): Promise<Beat | undefined> {
  const match = /^(opens|works|ended) (\d+\.\d{3})\n/.exec((await textOf(beatPath(layout, session))) ?? '');
  return match ? { stage: match[1] as Stage, at: Number(match[2]) } : undefined;
}

/**
 * ms since 1970, with fractions. It is the wall clock of the moment at which it was made, and goes on by the monotonic
 * clock: a step of the wall clock can neither make nor hide a gap. After such a step its times are off by the step.
 */
export function anchoredClock(): () => number {
  const anchor = Date.now() - performance.now();
  return () => anchor + performance.now();
}
