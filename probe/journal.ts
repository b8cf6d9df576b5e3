import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { RollgateError } from '../core/index.js';

/** What a client of the probe did. Times are ms since 1970, with fractions, by the clock of the probe. */
export type JournalEntry =
  | { readonly kind: 'session'; readonly session: number; readonly next: number; readonly at: number }
  | {
      readonly kind: AttemptKind;
      readonly seq: number;
      readonly at: number;
      /** Of an acknowledged read of a register. */
      readonly saw?: Saw;
    }
  /** The client was told to stop, and its last attempt has ended. */
  | { readonly kind: 'end'; readonly at: number };

export type AttemptKind = 'intent' | 'acknowledged' | 'refused' | 'unknown';

/**
 * The write that a read saw, as `writer:seq`, or `-`: none of this run. Not written down of a write, nor of a system
 * without registers.
 */
export type Saw = `${number}:${number}` | '-';

const letters = { intent: 'i', acknowledged: 'a', refused: 'r', unknown: 'u' } as const;
const kinds: Readonly<Record<string, AttemptKind>> = {
  i: 'intent',
  a: 'acknowledged',
  r: 'refused',
  u: 'unknown',
};

/**
 * One line a step, e.g. `a 42 1763700000000.125;`, and of a read of a register with what it saw:
 * `a 42 1763700000000.125 3:17;`. The `;` is what tells a whole line from one that was cut off in the middle of a
 * number.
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

/** @returns `undefined` for a line that is not whole */
export function parseLine(line: string): JournalEntry | undefined {
  const attempt = /^([iaru]) (\d+) (\d+\.\d{3});$/.exec(line);
  const kind = kinds[attempt?.[1] ?? ''];
  if (attempt && kind) return { kind, seq: Number(attempt[2]), at: Number(attempt[3]) };
  const seen = /^a (\d+) (\d+\.\d{3}) (-|(\d+):(\d+));$/.exec(line);
  if (seen) {
    const saw = seen[3] === '-' ? '-' : (`${Number(seen[4])}:${Number(seen[5])}` as const);
    return { kind: 'acknowledged', seq: Number(seen[1]), at: Number(seen[2]), saw };
  }
  const session = /^s (\d+) (\d+) (\d+\.\d{3});$/.exec(line);
  if (session) {
    return {
      kind: 'session',
      session: Number(session[1]),
      next: Number(session[2]),
      at: Number(session[3]),
    };
  }
  const end = /^e (\d+\.\d{3});$/.exec(line);
  return end ? { kind: 'end', at: Number(end[1]) } : undefined;
}

/**
 * Whether lines that were cut off hold an intent. Its number is then the one after the last whole intent; that
 * the write was sent cannot be ruled out.
 */
const holdsTornIntent = (torn: readonly string[]): boolean => torn.some((l) => l.startsWith('i'));

/** The journal of one client of the probe. */
export interface Journal {
  /** Enter the next attempt; it is in the file when this returns. @returns its number, from 1 */
  intent(at: number): number;
  /** @param saw of an acknowledged read of a register */
  outcome(kind: Exclude<AttemptKind, 'intent'>, seq: number, at: number, saw?: Saw): void;
  end(at: number): void;
  close(): void;
}

/**
 * Open a journal to go on with it: numbers continue after the last one, whatever became of it.
 *
 * Each line is handed to the operating system before this process goes on, so that it survives the death of the
 * process by any signal. It is not flushed to the disk (a flush costs a hundred times as much, and on the disk of a
 * node it would slow down the commits that are measured): when the host itself dies, the last seconds may be missing.
 * The ledger notices when the cluster holds keys that the journal does not.
 *
 * @throws PROBE_FAILED when the end of an existing journal cannot be understood
 */
export function openJournal(path: string, session: number, at: number): Journal {
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW;
  const file = openSync(path, flags, 0o600);
  const end = endOf(path, file);
  let next = end.next;
  const append = (entry: JournalEntry, before = ''): void => {
    const text = before + formatLine(entry);
    const written = writeSync(file, text);
    // The rest would be refused for the same reason; what is cut off is recognised as such.
    if (written !== text.length)
      throw new Error(`could write only ${written} of ${text.length} bytes to ${path}`);
  };
  append({ kind: 'session', session, next, at }, end.torn ? '\n' : '');
  return {
    intent(time) {
      const seq = next++;
      append({ kind: 'intent', seq, at: time });
      return seq;
    },
    outcome: (kind, seq, time, saw) => append({ kind, seq, at: time, saw }),
    end: (time) => append({ kind: 'end', at: time }),
    close: () => closeSync(file),
  };
}

/** Many times the longest line, so that the last whole line is in it. */
const tailBytes = 4096;

function endOf(path: string, file: number): { next: number; torn: boolean } {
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
      return { next: next + (holdsTornIntent(torn) ? 1 : 0), torn: unfinished !== '' };
    }
    torn.push(line);
  }
  // Only the first lines of sessions were begun: nothing had been sent.
  if (size <= tailBytes && torn.every((line) => line.startsWith('s'))) {
    return { next: 1, torn: unfinished !== '' };
  }
  throw new RollgateError(
    'PROBE_FAILED',
    `could not parse the end of probe journal ${path}`,
    'Keep the journal file for analysis. rollgate cannot check this run for lost writes.',
  );
}

/** One step of one client, in the session of the probe in which it happened. */
export interface Step {
  readonly kind: AttemptKind | 'end';
  readonly session: number;
  /** 0 for `end`. */
  readonly seq: number;
  readonly at: number;
  /** Of an acknowledged read of a register. */
  readonly saw?: Saw;
}

const couldBeCutOff = /^[siarue][ 0-9.:-]*;?$/;

const chunkBytes = 256 * 1024;

/**
 * Read a journal from its start up to `size` bytes, some thousands of steps at a time. A line cut off by the death of
 * the probe is an intent without an outcome, or the missing outcome of an intent.
 * @throws PROBE_FAILED for anything else that is not a journal written by {@link openJournal}
 */
export async function* readJournal(path: string, size: number): AsyncGenerator<readonly Step[]> {
  const file = await open(path, 'r');
  try {
    const check = checkedSteps(path);
    const buffer = Buffer.alloc(chunkBytes);
    let rest = '';
    let position = 0;
    while (position < size) {
      const { bytesRead } = await file.read(buffer, 0, Math.min(chunkBytes, size - position), position);
      if (bytesRead === 0) throw unreadable(path, `the file shrank from ${size} to ${position} bytes`);
      position += bytesRead;
      const lines = (rest + buffer.toString('latin1', 0, bytesRead)).split('\n');
      rest = lines.pop() ?? '';
      yield lines.flatMap(check.line);
    }
    yield check.ending(rest);
  } finally {
    await file.close();
  }
}

/** Holds every line to the only order in which a client can have written it. */
function checkedSteps(path: string) {
  let session = 0;
  let seq = 0;
  let pending = false;
  let at = 0;
  let torn: string[] = [];
  let number = 0;
  const refuse = (seen: string): RollgateError => unreadable(path, `line ${number} ${seen}`);

  const afterTornLines = (): Step[] => {
    const lines = torn;
    torn = [];
    if (!holdsTornIntent(lines)) return [];
    if (pending) throw refuse('starts a request before the previous request has a result');
    return [{ kind: 'intent', session, seq: ++seq, at }];
  };

  const line = (text: string): Step[] => {
    number += 1;
    const entry = parseLine(text);
    if (!entry) {
      if (!couldBeCutOff.test(text)) throw refuse('is not a journal entry');
      torn.push(text);
      return [];
    }
    if (entry.kind === 'session') {
      const steps = afterTornLines();
      if (entry.session <= session) throw refuse(`starts session ${entry.session} after session ${session}`);
      if (entry.next !== seq + 1) throw refuse(`resumes at request ${entry.next} after request ${seq}`);
      ({ session, at } = entry);
      pending = false;
      return steps;
    }
    if (torn.length > 0) throw refuse('follows a truncated line');
    if (session === 0) throw refuse('precedes the first session');
    at = entry.at;
    if (entry.kind === 'end') return [{ kind: 'end', session, seq: 0, at }];
    if (entry.kind === 'intent') {
      if (pending || entry.seq !== seq + 1)
        throw refuse(`unexpectedly starts request ${entry.seq} after request ${seq}`);
      seq = entry.seq;
    } else if (!pending || entry.seq !== seq) {
      throw refuse(`has an unexpected result for request ${entry.seq} after request ${seq}`);
    }
    pending = entry.kind === 'intent';
    return [{ kind: entry.kind, session, seq, at, saw: entry.saw }];
  };

  const ending = (rest: string): Step[] => {
    // A line that is cut off gets its line end from the session after it, so there is none without a session.
    if (torn.length > 0 && !rest.startsWith('s'))
      throw refuse('is truncated and is not followed by a new session');
    if (rest !== '' && !couldBeCutOff.test(rest)) throw refuse('is not a journal entry');
    if (rest !== '') torn.push(rest);
    return afterTornLines();
  };
  return { line, ending };
}

const unreadable = (path: string, seen: string): RollgateError =>
  new RollgateError(
    'PROBE_FAILED',
    `probe journal ${path} is corrupt: ${seen}`,
    'Keep the journal file for analysis. rollgate cannot check this run for lost writes.',
  );
