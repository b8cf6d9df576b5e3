import {
  documentOf,
  type Gap,
  type GroupLedger,
  lossWindowOf,
  type MigrationState,
  type RunState,
  type SideSwitch,
  type StepProgress,
  type SwitchoverRecord,
  type Validation,
  type WriteLedger,
} from '../../core/index.js';
import { checkedIndexes, lostSide } from '../../core/kinds/major-upgrade/state.js';
import { betweenSteps, msBetween, type Span } from './format.js';
import type { MigrationSummary, Summary } from './summary-schema.js';

export function measurementOf(state: RunState): Summary['measurement'] {
  const { writes, spec, status } = state;
  if (writes) return 'measured';
  if (!documentOf(spec).probe.enabled || neverProbed(state)) return 'off';
  return status.kind === 'ended' ? 'missing' : 'pending';
}

/**
 * Returns whether the run converts a standalone node and never starts a probe. The probe starts in the `prepare`
 * step, which runs only if the membership changes.
 */
function neverProbed(state: RunState): boolean {
  if (!('formation' in state) && !('seed' in state)) return false;
  const { steps, timeline, plan, direction, status } = state;
  const started = steps.some((s) => s.id === 'prepare') || timeline.some((e) => e.kind === 'probe');
  if (started || status.kind === 'ended') return !started;
  // The run is still active, but will not reach `prepare` if it is rolling back or its plan lacks that step.
  return direction === 'back' || plan?.steps.every((s) => s.action.kind !== 'prepare') === true;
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

/**
 * Returns a group's longest write gaps. With many groups, each keeps only a short list, so the list for the
 * whole run may contain more of them.
 */
function groupGaps({ id, writeGaps }: GroupLedger, writes: WriteLedger): readonly Gap[] {
  const runGaps = writes.writeGaps.filter((g) => g.group === id);
  return runGaps.length > writeGaps.length ? runGaps : writeGaps.map((gap) => ({ ...gap, group: id }));
}

/**
 * Returns the write gap that a switchover caused in its group. In a sharded cluster, only the shard's own
 * gaps count, because the buckets combine all shards. If no recorded gap overlaps the switchover, the
 * shortest recorded gap is an upper bound.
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

/**
 * Returns whether the probe was stopped during part of the span, in which case the longest gap is unknown.
 */
const isUnobserved = (span: Span, { unobserved = [] }: WriteLedger): boolean =>
  unobserved.some((g) => overlapMs(g, span) > 0);

export const longest = <T extends Pick<Gap, 'ms'>>(gaps: readonly T[]): T | undefined =>
  gaps.reduce<T | undefined>((best, gap) => (best && best.ms >= gap.ms ? best : gap), undefined);

/**
 * Returns the longest write gap that overlaps a switchover or cutover, or `undefined` if it was not measured.
 * The ledger keeps only the longest gaps of the run. If none of them overlaps, the per-second buckets supply
 * the value.
 */
function gapDuring(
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

/** Returns `undefined` unless the run is a major upgrade. */
export function summarizeMigration(state: RunState, asOf: string): MigrationSummary | undefined {
  if (!('migration' in state)) return undefined;
  const { migration, spec } = state;
  return {
    phase: migration.phase,
    authority: migration.authority,
    source: spec.migration.source,
    destination: spec.migration.destination,
    phases: migration.phases,
    copy: summarizeCopy(migration),
    standby: migration.standby && { node: migration.standby.node, indexes: checkedIndexes(migration) },
    cuts: migration.validations.map(summarizeValidation),
    switches: migration.switches.map((s) => summarizeCutover(s, state, asOf)),
    targetLost: lostSide(migration) === 'destination' || undefined,
    lossWindow: lossWindowOf(state),
    foreignWrites:
      migration.foreignWrites &&
      (['source', 'destination'] as const).flatMap((side) => {
        const tables = migration.foreignWrites?.[side];
        return tables ? [{ side, tables: [...tables] }] : [];
      }),
    asynchronousSince: migration.asynchronousSince,
    sourceVerifiedBy: migration.sourceVerifiedBy,
  };
}

function summarizeCopy({ copy }: MigrationState): MigrationSummary['copy'] {
  if (!copy) return undefined;
  const { rows, bytes, ranges, done, startedAt, endedAt } = copy;
  return { rows, bytes, ranges, done, ms: endedAt === undefined ? undefined : msBetween(startedAt, endedAt) };
}

export function summarizeValidation(v: Validation): MigrationSummary['cuts'][number] {
  return {
    name: v.cut,
    position: v.position.text,
    tables: v.tables,
    rows: v.rows,
    mismatches: v.mismatches,
    writePauseMs: v.writePauseMs,
    at: v.startedAt,
    endedAt: v.endedAt,
    differing: v.differing.map(({ table, rows }) => ({ table, rows })),
    differences: v.differing.flatMap((t) => t.mismatches),
  };
}

function summarizeCutover(
  s: SideSwitch,
  { writes }: RunState,
  asOf: string,
): MigrationSummary['switches'][number] {
  // An unfinished or canceled cutover has no record of when writes resumed.
  const span = s.openedAt === undefined ? undefined : { startedAt: s.startedAt, endedAt: s.openedAt };
  return {
    ...s,
    position: s.position?.text,
    measuredGapMs: writes && span && gapDuring(span, writes, asOf),
  };
}

/** Returns the ID of the step that overlaps the span the most. A step in progress extends to `asOf`. */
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

/** Returns the overlap of two spans, which is negative if they are disjoint. */
function overlapMs(a: Span, b: Span): number {
  return Math.min(Date.parse(a.to), Date.parse(b.to)) - Math.max(Date.parse(a.from), Date.parse(b.from));
}
