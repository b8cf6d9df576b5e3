import {
  documentOf,
  type Gap,
  type GroupLedger,
  type RunState,
  type StepProgress,
  type SwitchoverRecord,
  type WriteLedger,
} from '../../core/index.js';
import { betweenSteps, type Span } from './format.js';
import type { Summary } from './summary-schema.js';

export function measurementOf(state: RunState): Summary['measurement'] {
  const { writes, spec, status } = state;
  if (writes) return 'measured';
  if (!documentOf(spec).probe.enabled) return 'off';
  return status.kind === 'ended' ? 'missing' : 'pending';
}

/** @param asOf The latest time in the run's state. */
export function summarizeWrites(
  writes: WriteLedger,
  { steps }: RunState,
  asOf: string,
): NonNullable<Summary['writes']> {
  const { acknowledged, lost, unknown, resurrected, lostKeys, lostBetween, reads, writers } = writes;
  const { linearizability, startedAt, endedAt, groups, unobserved = [] } = writes;
  const stepOf = (gap: Gap | undefined): string | null => (gap ? findStep(gap, steps, asOf) : null);
  const withSteps = (gaps: readonly Gap[]) =>
    gaps.map((gap) => ({ ...gap, during: findStep(gap, steps, asOf) }));
  const gapStats = ({ writeGaps, readGaps, longestWait }: GroupLedger | WriteLedger) => ({
    longestGapMs: longest(writeGaps)?.ms ?? null,
    longestGapDuring: stepOf(longest(writeGaps)),
    longestReadGapMs: longest(readGaps)?.ms ?? null,
    longestReadGapDuring: stepOf(longest(readGaps)),
    longestWaitMs: longestWait?.ms ?? null,
    longestWaitDuring: stepOf(longestWait),
    gaps: withSteps(writeGaps),
  });
  return {
    acknowledged,
    lost,
    unknown,
    resurrected,
    lostKeys,
    lostBetween,
    reads,
    writers,
    linearizability,
    startedAt,
    endedAt,
    ...gapStats(writes),
    unobserved: withSteps(unobserved),
    latency: latencyBySteps(writes, steps, asOf),
    throughput: writes.throughput,
    ...(groups && {
      longestGapGroup: longest(writes.writeGaps)?.group,
      longestReadGapGroup: longest(writes.readGaps)?.group,
      longestWaitGroup: writes.longestWait?.group,
      groups: groups.map((g) => ({
        id: g.id,
        writers: g.writers,
        acknowledged: g.acknowledged,
        lost: g.lost,
        unknown: g.unknown,
        ...gapStats({ ...g, writeGaps: groupGaps(g, writes) }),
      })),
    }),
  };
}

/** A bucket belongs to the step that overlaps it most, so a very short step has no entry. */
function latencyBySteps(
  { buckets, endedAt }: WriteLedger,
  steps: readonly StepProgress[],
  asOf: string,
): NonNullable<Summary['writes']>['latency'] {
  const totals = new Map<string, { acknowledged: number; totalMs: number; maxMs: number }>();
  for (const [i, { at, acknowledged, latencyMs }] of buckets.entries()) {
    if (!latencyMs || acknowledged === 0) continue;
    const during = findStep({ from: at, to: buckets[i + 1]?.at ?? endedAt }, steps, asOf);
    const sum = totals.get(during) ?? { acknowledged: 0, totalMs: 0, maxMs: 0 };
    totals.set(during, {
      acknowledged: sum.acknowledged + acknowledged,
      totalMs: sum.totalMs + latencyMs[0],
      maxMs: Math.max(sum.maxMs, latencyMs[1]),
    });
  }
  if (totals.size === 0) return undefined;
  return Array.from(totals, ([during, { acknowledged, totalMs, maxMs }]) => ({
    during,
    acknowledged,
    meanMs: Math.round((10 * totalMs) / acknowledged) / 10,
    maxMs,
  }));
}

/**
 * With many groups, each keeps only a short list of gaps, so the list for the whole run may contain more of
 * them.
 */
function groupGaps({ id, writeGaps }: GroupLedger, writes: WriteLedger): readonly Gap[] {
  const runGaps = writes.writeGaps.filter((g) => g.group === id);
  return runGaps.length > writeGaps.length ? runGaps : writeGaps.map((gap) => ({ ...gap, group: id }));
}

/**
 * In a sharded cluster, only the shard's own gaps count, because the buckets combine all shards. If no
 * recorded gap overlaps the switchover, the shortest recorded gap is an upper bound.
 */
export function gapOfSwitchover(
  switchover: SwitchoverRecord,
  { writes, nodes }: RunState,
  asOf: string,
): Pick<Summary['switchovers'][number], 'writeGapMs' | 'writeGapAtMostMs'> {
  const { group, writeGapMs, startedAt, endedAt = asOf } = switchover;
  if (!writes) return { writeGapMs };
  if (nodes.every((n) => n.group === group))
    return { writeGapMs: gapDuring(switchover, writes, asOf) ?? writeGapMs };
  const ledger = writes.groups?.find((g) => g.id === group);
  const span = { from: startedAt, to: endedAt };
  const wasProbed = overlapMs({ from: writes.startedAt, to: writes.endedAt }, span) > 0;
  if (!ledger || !wasProbed || isUnobserved(span, writes)) return { writeGapMs };
  const gaps = groupGaps(ledger, writes);
  const gap = longest(gaps.filter((g) => overlapMs(g, span) > 0));
  return gap ? { writeGapMs: gap.ms } : { writeGapAtMostMs: gaps.at(-1)?.ms };
}

/** If the probe was stopped during part of the span, the longest gap is unknown. */
const isUnobserved = (span: Span, { unobserved = [] }: WriteLedger): boolean =>
  unobserved.some((g) => overlapMs(g, span) > 0);

export const longest = <T extends Pick<Gap, 'ms'>>(gaps: readonly T[]): T | undefined =>
  gaps.reduce<T | undefined>((best, gap) => (best && best.ms >= gap.ms ? best : gap), undefined);

/**
 * Returns the longest write gap that overlaps a switchover or cutover, or `undefined` if it was not measured.
 * The ledger keeps only the longest gaps of the run. If none of them overlaps, the per-second buckets supply
 * the value.
 */
export function gapDuring(
  pause: Pick<SwitchoverRecord, 'startedAt' | 'endedAt'>,
  writes: WriteLedger,
  asOf: string,
): number | undefined {
  const span = { from: pause.startedAt, to: pause.endedAt ?? asOf };
  if (isUnobserved(span, writes)) return undefined;
  const gap = longest(writes.writeGaps.filter((g) => overlapMs(g, span) > 0));
  if (gap) return gap.ms;
  const overlapping = writes.buckets.filter((bucket, i) => {
    const next = writes.buckets[i + 1]?.at ?? writes.endedAt;
    return overlapMs({ from: bucket.at, to: next }, span) > 0;
  });
  return overlapping.length === 0 ? undefined : Math.max(...overlapping.map((b) => b.longestGapMs));
}

function findStep(span: Span, steps: readonly StepProgress[], asOf: string): string {
  let best: { id: string; overlap: number } | undefined;
  for (const step of steps) {
    const overlap = overlapMs(span, { from: step.startedAt, to: step.endedAt ?? asOf });
    // A span of zero length has no positive overlap, even if it is within the step.
    const inside = overlap > 0 || (overlap === 0 && span.from === span.to);
    if (inside && (best === undefined || overlap > best.overlap)) best = { id: step.id, overlap };
  }
  return best?.id ?? betweenSteps;
}

/** The result is negative if the spans are disjoint. */
function overlapMs(a: Span, b: Span): number {
  return Math.min(Date.parse(a.to), Date.parse(b.to)) - Math.max(Date.parse(a.from), Date.parse(b.from));
}
