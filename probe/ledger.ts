import { counted } from '../core/format.js';
import {
  type Gap,
  type GroupId,
  type Linearizability,
  type ProbeKey,
  RollgateError,
  type WriteLedger,
} from '../core/index.js';
import { createSessionClock, type History, buildProbeHistory, type Journals } from './history.js';
import type { Step } from './journal.js';
import { createKeyTable, mergeJournals, type KeyTable, type Tally } from './keys.js';
import { createBuckets, createPauses, spanToGap, maxReportedGaps, lengthOf, type Span } from './pauses.js';

/*
 * Evaluates the journals of the probe, the process that writes to and reads from the cluster throughout a
 * run. The result is the write ledger, which lists lost writes and the downtime that clients experienced. A
 * session is one lifetime of the probe process.
 */

/** The probe's journals, and access to the keys that the cluster contains. */
export interface ProbeRecord extends Journals {
  readonly runId: string;
  /**
   * Writer `w` used only `groups[w % groups.length]`, and reader `r` only `groups[r]`. If absent, all clients
   * count as one group.
   */
  readonly groups?: readonly GroupId[];
  /** The time of each session's last heartbeat, in epoch milliseconds. */
  readonly seenAlive: ReadonlyMap<number, number>;
  /**
   * The time until which the probe should have run, in epoch milliseconds: the stop request, or else the
   * current time.
   */
  readonly until: number;
  /** Whether the probe is still running, in which case the cluster may contain later writes. */
  readonly running: boolean;
  /**
   * Reads the keys from the cluster. It is called after the journals are read, so it follows every
   * acknowledgment in them.
   */
  readonly readBack: () => AsyncIterable<ProbeKey>;
  /** Absent if the system's probe has no registers (keys used to check linearizability). */
  readonly history?: {
    readonly registers: number;
    readonly check: (history: History) => Promise<Linearizability>;
  };
}

/** A healthy probe writes heartbeats at shorter intervals than this. */
const heartbeatToleranceMs = 500;

/**
 * Compares every journaled write with the contents of the cluster, and checks linearizability if the system
 * supports it.
 *
 * - An acknowledged write that is missing is lost.
 * - A write without a recorded response is unknown, whether or not it is present.
 * - A rejected write that is present is resurrected.
 * @throws PROBE_FAILED if the probe has stopped and the cluster contains keys that the journals lack.
 */
export async function computeLedger(record: ProbeRecord): Promise<WriteLedger> {
  const keys = createKeyTable(record.runId, record.writers.length);
  const view = createClientView(record);
  const clock = createSessionClock();
  await mergeJournals([...record.writers, ...record.readers], (client, step) => {
    if (client < record.writers.length && step.kind !== 'end') keys.record(client, step.seq, step.kind);
    view.addStep(client, step);
    clock.addStep(step);
  });
  view.endOfRecord();

  let unrecorded = 0;
  for await (const key of record.readBack()) {
    if (key.runId !== record.runId) continue;
    if (!keys.present(key)) unrecorded += 1;
  }
  if (unrecorded > 0 && !record.running) {
    throw new RollgateError(
      'PROBE_FAILED',
      `the probe journal of run ${record.runId} is incomplete: the cluster contains ${counted(unrecorded, 'unrecorded probe write')}`,
      'Check whether the probe host crashed, which can truncate the journal. rollgate cannot check this run for lost writes.',
    );
  }
  const { history } = record;
  const linearizability =
    history && (await history.check(buildProbeHistory(record, history.registers, clock.timeOf)));
  const tally = keys.tally();
  return {
    ...tally,
    ...(tally.lost > 0 && { lostBetween: await lostBetween(record, keys) }),
    ...view.summary(),
    ...(record.groups && {
      groups: summarizeGroups(record.groups, record.writers.length, keys, view.groupStats),
    }),
    linearizability,
  };
}

/**
 * The number of write gaps that all groups share. The ledger is part of the run state, which must stay small.
 */
const gapBudget = 200;
const minGapsPerGroup = 3;

function summarizeGroups(
  ids: readonly GroupId[],
  writers: number,
  keys: KeyTable,
  groupStats: readonly GroupStats[],
): WriteLedger['groups'] {
  const maxGaps = Math.max(minGapsPerGroup, Math.floor(gapBudget / ids.length));
  return ids.map((id, i) => {
    const { acknowledged, lost, unknown } = keys.tally((writer) => writer % ids.length === i);
    const { writes, reads, longestWait } = statsFor(groupStats, i);
    return {
      id,
      writers: Math.ceil((writers - i) / ids.length),
      acknowledged,
      lost,
      unknown,
      writeGaps: writes.longest.slice(0, maxGaps).map(spanToGap),
      readGaps: reads.longest.slice(0, 1).map(spanToGap),
      longestWait: longestWait && formatWait(longestWait),
    };
  });
}

/**
 * Returns the period in which the lost writes were acknowledged. Losses are rare, so this rereads the
 * journals instead of keeping all times in memory.
 */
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

/**
 * The downtime of one replication group. A gap is a period in which none of the group's clients succeeded.
 */
interface GroupStats {
  readonly group: GroupId | undefined;
  readonly writes: ReturnType<typeof createPauses>;
  readonly reads: ReturnType<typeof createPauses>;
  longestWait?: Wait;
}

/** @param client The index of a writer among the writers, or of a reader among the readers. */
function statsFor(groupStats: readonly GroupStats[], client: number): GroupStats {
  const stats = groupStats[client % groupStats.length];
  if (!stats) throw new RangeError("the journal file that records the probe's reads is missing");
  return stats;
}

const formatWait = (wait: Wait) => ({ ...spanToGap(wait), client: `writer-${wait.client}` });
const groupLabel = ({ group }: GroupStats): Pick<Gap, 'group'> => (group === undefined ? {} : { group });

/** Returns the longest gaps across all groups, longest first. */
const longestGaps = (groupStats: readonly GroupStats[], kind: 'writes' | 'reads'): Gap[] =>
  groupStats
    .flatMap((stats) => stats[kind].longest.map((span) => ({ span, stats })))
    .sort((a, b) => lengthOf(b.span) - lengthOf(a.span))
    .slice(0, maxReportedGaps)
    .map(({ span, stats }) => ({ ...spanToGap(span), ...groupLabel(stats) }));

/**
 * Accumulates gaps, the waits of individual writers and per-second counts from steps in chronological order.
 * Time between sessions is reported as unobserved instead of as downtime.
 */
function createClientView({ writers, readers, groups, seenAlive, until, running }: ProbeRecord) {
  const groupStats = readers.map((_, i): GroupStats => ({
    group: groups?.[i],
    writes: createPauses(),
    reads: createPauses(),
  }));
  const buckets = createBuckets();
  const waitingSince: (number | undefined)[] = writers.map(() => undefined);
  const observed: Span[] = [];
  let longestWait: Wait | undefined;
  let reads = 0;
  let session = 0;
  let first: number | undefined;
  let last = 0;
  let stopping = false;

  const endWait = (client: number, to: number): void => {
    const from = waitingSince[client];
    waitingSince[client] = undefined;
    if (from === undefined) return;
    const stats = statsFor(groupStats, client);
    if (!stats.longestWait || to - from > lengthOf(stats.longestWait))
      stats.longestWait = { client, from, to };
    if (!longestWait || to - from > lengthOf(longestWait)) longestWait = { client, from, to };
  };

  const stop = (time: number): void => {
    if (stopping) return;
    stopping = true;
    for (const stats of groupStats) {
      const ms = stats.writes.close(time);
      if (ms > 0) buckets.paused(time, ms);
      stats.reads.close(time);
    }
  };

  const endSession = (): void => {
    if (first === undefined) return;
    const to = Math.max(last, seenAlive.get(session) ?? 0);
    stop(to);
    writers.forEach((_, client) => endWait(client, to));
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

  const addWriterStep = (client: number, step: Step): void => {
    const { writes } = statsFor(groupStats, client);
    switch (step.kind) {
      case 'intent':
        waitingSince[client] ??= step.at;
        if (!stopping) writes.attempted(step.at);
        break;
      case 'acknowledged':
        buckets.acknowledged(step.at);
        buckets.paused(step.at, writes.acknowledged(step.at));
        endWait(client, step.at);
        break;
      case 'refused':
      case 'unknown':
        buckets.failed(step.at);
        break;
      case 'end':
        // Gaps after a stop request are not caused by the cluster. The other clients only complete their last
        // request.
        stop(step.at);
    }
  };

  const addReaderStep = (reader: number, step: Step): void => {
    const reading = statsFor(groupStats, reader).reads;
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
    if (end !== undefined && !running && until - end > heartbeatToleranceMs)
      between.push({ from: end, to: until });
    return between.filter((span) => span.to > span.from);
  };

  return {
    addStep(client: number, step: Step): void {
      if (step.session !== session) beginSession(step);
      last = Math.max(last, step.at);
      if (client < writers.length) addWriterStep(client, step);
      else addReaderStep(client - writers.length, step);
    },
    endOfRecord: endSession,
    groupStats,
    summary: (): Omit<WriteLedger, keyof Tally | 'lostBetween'> => ({
      writeGaps: longestGaps(groupStats, 'writes'),
      readGaps: longestGaps(groupStats, 'reads'),
      longestWait: longestWait && {
        ...formatWait(longestWait),
        ...groupLabel(statsFor(groupStats, longestWait.client)),
      },
      reads,
      writers: writers.length,
      startedAt: new Date(observed[0]?.from ?? until).toISOString(),
      endedAt: new Date(observed.at(-1)?.to ?? until).toISOString(),
      unobserved: unobserved().map(spanToGap),
      buckets: buckets.list(),
    }),
  };
}
