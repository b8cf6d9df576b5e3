import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { RollgateError } from '../../core/index.js';

/*
 * The append-only journal of a write probe client. The client records an intent before each request and the
 * outcome after it, so that ledger.ts can detect lost writes. Every start of the probe process begins a new
 * session in the same file. A crash can leave a torn (partially written) line at the end of a session.
 */

/** `at` is in fractional epoch milliseconds on the probe's clock. */
export type JournalEntry =
  | { readonly kind: 'session'; readonly session: number; readonly next: number; readonly at: number }
  | {
      readonly kind: AttemptKind;
      readonly seq: number;
      readonly at: number;
      /** The value that a successful register read returned. */
      readonly saw?: RegisterValue;
    }
  /** The client has completed its last request after a stop request. */
  | { readonly kind: 'end'; readonly at: number };

export type AttemptKind = 'intent' | 'acknowledged' | 'refused' | 'unknown';

/** `writer:seq`, or `-` if this run has not written to the register. */
export type RegisterValue = `${number}:${number}` | '-';

const letters = { intent: 'i', acknowledged: 'a', refused: 'r', unknown: 'u' } as const;
const kinds: Readonly<Record<string, AttemptKind>> = {
  i: 'intent',
  a: 'acknowledged',
  r: 'refused',
  u: 'unknown',
};

/**
 * Formats an entry, such as `a 42 1763700000000.125;`, or `a 42 1763700000000.125 3:17;` for a register read.
 * The semicolon distinguishes a complete line from one that is torn within a number.
 */
export function formatLine(entry: JournalEntry): string {
  const at = entry.at.toFixed(3);
  switch (entry.kind) {
    case 'session':
      return `s ${entry.session} ${entry.next} ${at};\n`;
    case 'end':
      return `e ${at};\n`;
    case 'acknowledged':
      return `a ${entry.seq} ${at}${entry.saw === undefined ? '' : ` ${entry.saw}`};\n`;
    case 'intent':
    case 'refused':
    case 'unknown':
      return `${letters[entry.kind]} ${entry.seq} ${at};\n`;
  }
}

/** Returns `undefined` for a torn or invalid line. */
export function parseLine(line: string): JournalEntry | undefined {
  const attempt = /^([iaru]) (\d+) (\d+\.\d{3});$/.exec(line);
  const kind = kinds[attempt?.[1] ?? ''];
  if (attempt && kind) return { kind, seq: Number(attempt[2]), at: Number(attempt[3]) };
  const read = /^a (\d+) (\d+\.\d{3}) (-|(\d+):(\d+));$/.exec(line);
  if (read) {
    const value = read[3] === '-' ? '-' : (`${Number(read[4])}:${Number(read[5])}` as const);
    return { kind: 'acknowledged', seq: Number(read[1]), at: Number(read[2]), saw: value };
  }
  const session = /^s (\d+) (\d+) (\d+\.\d{3});$/.exec(line);
  if (session)
    return { kind: 'session', session: Number(session[1]), next: Number(session[2]), at: Number(session[3]) };
  const end = /^e (\d+\.\d{3});$/.exec(line);
  return end ? { kind: 'end', at: Number(end[1]) } : undefined;
}

/** A torn intent consumes the next sequence number, because its request may have been sent. */
const hasTornIntent = (torn: readonly string[]): boolean => torn.some((l) => l.startsWith('i'));

export interface Journal {
  /** Records the next request synchronously, and returns its sequence number, which starts at 1. */
  intent(at: number): number;
  /** @param value The value that a successful register read returned. */
  outcome(kind: Exclude<AttemptKind, 'intent'>, seq: number, at: number, value?: RegisterValue): void;
  end(at: number): void;
  close(): void;
}

/**
 * Opens a journal for appending. Sequence numbers continue after the last request, regardless of its outcome.
 *
 * Lines are written synchronously, so they survive if the process is killed. They are not flushed to disk: a
 * flush costs about 100 times as much, and on a node's disk it would slow down the measured commits. A host
 * crash can therefore lose the last few seconds, which the ledger detects as keys that are missing from the
 * journal.
 * @throws PROBE_FAILED if the end of an existing journal cannot be parsed.
 */
export function openJournal(path: string, session: number, at: number): Journal {
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW;
  const file = openSync(path, flags, 0o600);
  const tail = readTail(path, file);
  let next = tail.next;
  const append = (entry: JournalEntry, prefix = ''): void => {
    const text = prefix + formatLine(entry);
    const written = writeSync(file, text);
    // Writing the remainder would fail for the same reason. Readers recognize the torn line.
    if (written !== text.length)
      throw new Error(`could write only ${written} of ${text.length} bytes to ${path}`);
  };
  append({ kind: 'session', session, next, at }, tail.torn ? '\n' : '');
  return {
    intent(time) {
      const seq = next++;
      append({ kind: 'intent', seq, at: time });
      return seq;
    },
    outcome: (kind, seq, time, value) => append({ kind, seq, at: time, saw: value }),
    end: (time) => append({ kind: 'end', at: time }),
    close: () => closeSync(file),
  };
}

/** This is far longer than any line, so the tail includes the last complete line. */
const tailBytes = 4096;

/** Returns the next sequence number, and whether the file ends in a torn line. */
function readTail(path: string, file: number): { next: number; torn: boolean } {
  const { size } = fstatSync(file);
  if (size === 0) return { next: 1, torn: false };
  const buffer = Buffer.alloc(Math.min(size, tailBytes));
  readSync(file, buffer, 0, buffer.length, size - buffer.length);
  const text = buffer.toString('latin1');
  const lines = text.split('\n');
  const torn: string[] = [];
  const unfinished = lines.pop() ?? '';
  if (unfinished !== '') torn.push(unfinished);
  for (const line of lines.reverse()) {
    const entry = parseLine(line);
    if (entry?.kind === 'end') continue;
    if (entry) {
      const next = entry.kind === 'session' ? entry.next : entry.seq + 1;
      return { next: next + (hasTornIntent(torn) ? 1 : 0), torn: unfinished !== '' };
    }
    torn.push(line);
  }
  // The file contains only torn session headers, so no request has been sent.
  if (size <= tailBytes && torn.every((line) => line.startsWith('s'))) {
    return { next: 1, torn: unfinished !== '' };
  }
  throw new RollgateError(
    'PROBE_FAILED',
    `could not parse the end of probe journal ${path}`,
    'Keep the journal file for analysis. rollgate cannot check this run for lost writes.',
  );
}

export interface Step {
  readonly kind: AttemptKind | 'end';
  readonly session: number;
  /** The sequence number of the request, or 0 for `end`. */
  readonly seq: number;
  readonly at: number;
  /** The value that a successful register read returned. */
  readonly saw?: RegisterValue;
}

const tornLinePattern = /^[siarue][ 0-9.:-]*;?$/;

const chunkBytes = 256 * 1024;

/**
 * Reads the first `size` bytes of a journal in batches of several thousand steps. A torn intent or a torn
 * outcome yields an intent without an outcome.
 * @throws PROBE_FAILED for any other content that {@link openJournal} cannot have written.
 */
export async function* readJournal(path: string, size: number): AsyncGenerator<readonly Step[]> {
  const file = await open(path, 'r');
  try {
    const parser = createParser(path);
    const buffer = Buffer.alloc(chunkBytes);
    let rest = '';
    let position = 0;
    while (position < size) {
      const { bytesRead } = await file.read(buffer, 0, Math.min(chunkBytes, size - position), position);
      if (bytesRead === 0) throw corruptJournal(path, `the file shrank from ${size} to ${position} bytes`);
      position += bytesRead;
      const lines = (rest + buffer.toString('latin1', 0, bytesRead)).split('\n');
      rest = lines.pop() ?? '';
      yield lines.flatMap(parser.line);
    }
    yield parser.ending(rest);
  } finally {
    await file.close();
  }
}

/** Creates a line parser that rejects entries in an order that no client could have written. */
function createParser(path: string) {
  let session = 0;
  let seq = 0;
  let pending = false;
  let at = 0;
  let torn: string[] = [];
  let lineNumber = 0;
  const lineError = (problem: string): RollgateError => corruptJournal(path, `line ${lineNumber} ${problem}`);

  const takeTornIntent = (): Step[] => {
    const lines = torn;
    torn = [];
    if (!hasTornIntent(lines)) return [];
    if (pending) throw lineError('starts a request before the previous request has a result');
    return [{ kind: 'intent', session, seq: ++seq, at }];
  };

  const line = (text: string): Step[] => {
    lineNumber += 1;
    const entry = parseLine(text);
    if (!entry) {
      if (!tornLinePattern.test(text)) throw lineError('is not a journal entry');
      torn.push(text);
      return [];
    }
    if (entry.kind === 'session') {
      const steps = takeTornIntent();
      if (entry.session <= session)
        throw lineError(`starts session ${entry.session} after session ${session}`);
      if (entry.next !== seq + 1) throw lineError(`resumes at request ${entry.next} after request ${seq}`);
      ({ session, at } = entry);
      pending = false;
      return steps;
    }
    if (torn.length > 0) throw lineError('follows a truncated line');
    if (session === 0) throw lineError('precedes the first session');
    at = entry.at;
    if (entry.kind === 'end') return [{ kind: 'end', session, seq: 0, at }];
    if (entry.kind === 'intent') {
      if (pending || entry.seq !== seq + 1)
        throw lineError(`unexpectedly starts request ${entry.seq} after request ${seq}`);
      seq = entry.seq;
    } else if (!pending || entry.seq !== seq) {
      throw lineError(`has an unexpected result for request ${entry.seq} after request ${seq}`);
    }
    pending = entry.kind === 'intent';
    return [{ kind: entry.kind, session, seq, at, saw: entry.saw }];
  };

  const ending = (rest: string): Step[] => {
    // Only the next session adds a newline to a torn line, so a session header must follow.
    if (torn.length > 0 && !rest.startsWith('s'))
      throw lineError('is truncated and is not followed by a new session');
    if (rest !== '' && !tornLinePattern.test(rest)) throw lineError('is not a journal entry');
    if (rest !== '') torn.push(rest);
    return takeTornIntent();
  };
  return { line, ending };
}

const corruptJournal = (path: string, problem: string): RollgateError =>
  new RollgateError(
    'PROBE_FAILED',
    `probe journal ${path} is corrupt: ${problem}`,
    'Keep the journal file for analysis. rollgate cannot check this run for lost writes.',
  );
