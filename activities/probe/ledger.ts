import { counted } from '../../core/format.js';
import {
  type GroupId,
  type Linearizability,
  type ProbeKey,
  RollgateError,
  type WriteLedger,
} from '../../core/index.js';
import { createSessionClock, type History, buildProbeHistory } from './history.js';
import { trackDowntime, formatWait, type GroupStats, type ProbeTimeline, statsFor } from './downtime.js';
import { createKeyTable, mergeJournals, type KeyTable } from './keys.js';
import { spanToGap } from './pauses.js';

export interface ProbeRecord extends ProbeTimeline {
  readonly runId: string;
  /**
   * Reads the keys from the cluster. It is called after the journals are read, so it follows every
   * acknowledgment in them.
   */
  readonly readBack: () => AsyncIterable<ProbeKey>;
  /** Absent if the system's probe has no registers. */
  readonly history?: {
    readonly registers: number;
    readonly check: (history: History) => Promise<Linearizability>;
  };
}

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
  const downtime = trackDowntime(record);
  const clock = createSessionClock();
  await mergeJournals([...record.writers, ...record.readers], (client, step) => {
    if (client < record.writers.length && step.kind !== 'end') keys.record(client, step.seq, step.kind);
    downtime.addStep(client, step);
    clock.addStep(step);
  });
  downtime.endOfRecord();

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
    ...downtime.summary(),
    ...(record.groups && {
      groups: summarizeGroups(record.groups, record.writers.length, keys, downtime.groupStats),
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

/** Losses are rare, so this rereads the journals instead of keeping all times in memory. */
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
