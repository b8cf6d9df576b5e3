import { counted } from '../core/format.js';
import {
  type Gap,
  type GroupId,
  type Linearizability,
  type ProbeKey,
  RollgateError,
  type WriteLedger,
} from '../core/index.js';
import { createSessionClock, type History, historyOf, type Journals } from './history.js';
import type { Step } from './journal.js';
import { createKeyTable, inOrder, type KeyTable, type Tally } from './keys.js';
import { createBuckets, createPauses, gapOf, kept, lengthOf, type Span } from './pauses.js';

/** What the probe has left behind, and what the cluster holds. */
export interface ProbeRecord extends Journals {
  readonly runId: string;
  /** Writer `w` kept to `groups[w % groups.length]`, reader `r` to `groups[r]`. Absent: all clients were one crowd. */
  readonly groups?: readonly GroupId[];
  /** Session → the last moment at which it was seen alive, ms since 1970. */
  readonly seenAlive: ReadonlyMap<number, number>;
  /** When the probe was told to stop, or now: until then it should have been alive. ms since 1970. */
  readonly until: number;
  /** The probe goes on: the record is a prefix, and the cluster may hold later writes. */
  readonly running: boolean;
  /** Asked only after the journals have been read, so that it is later than every acknowledgement in them. */
  readonly readBack: () => AsyncIterable<ProbeKey>;
  /** Absent: the system's probe has no registers. */
  readonly history?: {
    readonly registers: number;
    readonly check: (history: History) => Promise<Linearizability>;
  };
}

/** Between two signs of life of a probe that is well less time passes than this, ms. */
const aliveTolerance = 500;

/**
 * The write ledger: every write of the record, compared with what the cluster holds.
 *
 * - acknowledged, absent → lost
 * - no answer (also: the probe died before it) → unknown, whether present or not
 * - refused, present → resurrected
 *
 * Of a system with registers, also whether the history of all writes and reads is linearizable.
 *
 * @throws PROBE_FAILED when the cluster holds keys that the record does not know: it is not complete then
 */
export async function computeLedger(record: ProbeRecord): Promise<WriteLedger> {
  const keys = createKeyTable(record.runId, record.writers.length);
  const view = createClientView(record);
  const clock = createSessionClock();
  await inOrder([...record.writers, ...record.readers], (client, step) => {
    if (client < record.writers.length && step.kind !== 'end') keys.record(client, step.seq, step.kind);
    view.see(client, step);
    clock.see(step);
  });
  view.endOfRecord();

  let foreign = 0;
  for await (const key of record.readBack()) {
    if (key.runId !== record.runId) continue;
    if (!keys.present(key)) foreign += 1;
  }
  if (foreign > 0 && !record.running) {
    throw new RollgateError(
      'PROBE_FAILED',
      `the probe journal of run ${record.runId} is incomplete: the cluster contains ${counted(foreign, 'unrecorded probe write')}`,
      'Check whether the probe host crashed, which can truncate the journal. rollgate cannot check this run for lost writes.',
    );
  }
  const { history } = record;
  const linearizability =
    history && (await history.check(historyOf(record, history.registers, clock.timeOf)));
  const tally = keys.tally();
  return {
    ...tally,
    ...(tally.lost > 0 && { lostBetween: await lostBetween(record, keys) }),
    ...view.seen(),
    ...(record.groups && { groups: groupsOf(record.groups, record.writers.length, keys, view.crowds) }),
    linearizability,
  };
}

/** Write gaps of all groups together. The ledger is part of the state of a run, which must stay small. */
const gapsOfGroups = 200;
const fewestGaps = 3;

function groupsOf(
  ids: readonly GroupId[],
  writers: number,
  keys: KeyTable,
  crowds: readonly Crowd[],
): WriteLedger['groups'] {
  const most = Math.max(fewestGaps, Math.floor(gapsOfGroups / ids.length));
  return ids.map((id, i) => {
    const { acknowledged, lost, unknown } = keys.tally((writer) => writer % ids.length === i);
    const { writes, reads, longestWait } = crowdOf(crowds, i);
    return {
      id,
      writers: Math.ceil((writers - i) / ids.length),
      acknowledged,
      lost,
      unknown,
      writeGaps: writes.longest.slice(0, most).map(gapOf),
      readGaps: reads.longest.slice(0, 1).map(gapOf),
      longestWait: longestWait && waitOf(longestWait),
    };
  });
}

/** Gone through once more: when every write was acknowledged is not kept, and seldom is one lost. */
async function lostBetween(
  { writers }: ProbeRecord,
  keys: KeyTable,
): Promise<NonNullable<WriteLedger['lostBetween']>> {
  let [from, to] = [Infinity, -Infinity];
  for (const [writer, batches] of writers.entries()) {
    for await (const batch of batches) {
      for (const step of batch) {
        if (step.kind !== 'acknowledged' || !keys.isLost(writer, step.seq)) continue;
        from = Math.min(from, step.at);
        to = Math.max(to, step.at);
      }
    }
  }
  return { from: new Date(from).toISOString(), to: new Date(to).toISOString() };
}

type Wait = Span & { readonly client: number };

/** Clients that stand in for each other: while one of them is answered, there is no pause. */
interface Crowd {
  readonly group: GroupId | undefined;
  readonly writes: ReturnType<typeof createPauses>;
  readonly reads: ReturnType<typeof createPauses>;
  longestWait?: Wait;
}

/** @param client the number of a writer, or that of a reader */
function crowdOf(crowds: readonly Crowd[], client: number): Crowd {
  const crowd = crowds[client % crowds.length];
  if (!crowd) throw new RangeError("the journal file that records the probe's reads is missing");
  return crowd;
}

const waitOf = (wait: Wait) => ({ ...gapOf(wait), client: `writer-${wait.client}` });
const named = ({ group }: Crowd): Pick<Gap, 'group'> => (group === undefined ? {} : { group });

/** The longest pauses that any one crowd saw, the longest first. */
const longestOf = (crowds: readonly Crowd[], what: 'writes' | 'reads'): Gap[] =>
  crowds
    .flatMap((crowd) => crowd[what].longest.map((span) => ({ span, crowd })))
    .sort((a, b) => lengthOf(b.span) - lengthOf(a.span))
    .slice(0, kept)
    .map(({ span, crowd }) => ({ ...gapOf(span), ...named(crowd) }));

/** What the clients saw: pauses, waits and seconds, session by session. */
function createClientView({ writers, readers, groups, seenAlive, until, running }: ProbeRecord) {
  const crowds = readers.map((_, i): Crowd => ({
    group: groups?.[i],
    writes: createPauses(),
    reads: createPauses(),
  }));
  const buckets = createBuckets();
  const waiting: (number | undefined)[] = writers.map(() => undefined);
  const observed: Span[] = [];
  let longestWait: Wait | undefined;
  let reads = 0;
  let session = 0;
  let first: number | undefined;
  let last = 0;
  let stopping = false;

  const waited = (client: number, to: number): void => {
    const from = waiting[client];
    waiting[client] = undefined;
    if (from === undefined) return;
    const crowd = crowdOf(crowds, client);
    if (!crowd.longestWait || to - from > lengthOf(crowd.longestWait))
      crowd.longestWait = { client, from, to };
    if (!longestWait || to - from > lengthOf(longestWait)) longestWait = { client, from, to };
  };

  const stop = (at: number): void => {
    if (stopping) return;
    stopping = true;
    for (const crowd of crowds) {
      const ms = crowd.writes.over(at);
      if (ms > 0) buckets.paused(at, ms);
      crowd.reads.over(at);
    }
  };

  const endSession = (): void => {
    if (first === undefined) return;
    const to = Math.max(last, seenAlive.get(session) ?? 0);
    stop(to);
    writers.forEach((_, client) => waited(client, to));
    observed.push({ from: first, to });
    buckets.observed({ from: first, to });
  };

  const beginSession = (step: Step): void => {
    endSession();
    session = step.session;
    first = step.at;
    last = step.at;
    stopping = false;
  };

  const seeWriter = (client: number, step: Step): void => {
    const { writes } = crowdOf(crowds, client);
    switch (step.kind) {
      case 'intent':
        waiting[client] ??= step.at;
        if (!stopping) writes.attempted(step.at);
        break;
      case 'acknowledged':
        buckets.acknowledged(step.at);
        buckets.paused(step.at, writes.acknowledged(step.at));
        waited(client, step.at);
        break;
      case 'refused':
      case 'unknown':
        buckets.failed(step.at);
        break;
      case 'end':
        // Clients that were told to stop do not pause because of the cluster; the others end their last attempt.
        stop(step.at);
    }
  };

  const seeReader = (reader: number, step: Step): void => {
    const reading = crowdOf(crowds, reader).reads;
    if (step.kind === 'intent' && !stopping) reading.attempted(step.at);
    if (step.kind === 'end') stop(step.at);
    if (step.kind !== 'acknowledged') return;
    reads += 1;
    reading.acknowledged(step.at);
  };

  const unobserved = (): Span[] => {
    const between = observed
      .slice(1)
      .map((next, i) => ({ from: observed[i]?.to ?? next.from, to: next.from }));
    const end = observed.at(-1)?.to;
    if (end !== undefined && !running && until - end > aliveTolerance) between.push({ from: end, to: until });
    return between.filter((span) => span.to > span.from);
  };

  return {
    see(client: number, step: Step): void {
      if (step.session !== session) beginSession(step);
      last = Math.max(last, step.at);
      if (client < writers.length) seeWriter(client, step);
      else seeReader(client - writers.length, step);
    },
    endOfRecord: endSession,
    crowds,
    seen: (): Omit<WriteLedger, keyof Tally | 'lostBetween'> => ({
      writeGaps: longestOf(crowds, 'writes'),
      readGaps: longestOf(crowds, 'reads'),
      longestWait: longestWait && { ...waitOf(longestWait), ...named(crowdOf(crowds, longestWait.client)) },
      reads,
      writers: writers.length,
      startedAt: new Date(observed[0]?.from ?? until).toISOString(),
      endedAt: new Date(observed.at(-1)?.to ?? until).toISOString(),
      unobserved: unobserved().map(gapOf),
      buckets: buckets.list(),
    }),
  };
}
