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
} from '../core/index.js';
import { checkedIndexes } from '../core/kinds/major-upgrade/state.js';
import { betweenSteps, msBetween } from './format.js';
import type { MigrationSummary, Summary } from './summary-schema.js';

/** Whether there are figures on writes, and if not, why. */
export function measurementOf(state: RunState): Summary['measurement'] {
  const { writes, spec, status } = state;
  if (writes) return 'measured';
  if (!documentOf(spec).probe.enabled || neverProbed(state)) return 'off';
  return status.kind === 'ended' ? 'missing' : 'pending';
}

/** A formation has a probe from `prepare` on, to which it comes only when members are to change. */
function neverProbed(state: RunState): boolean {
  if (!('formation' in state)) return false;
  const { steps, timeline, plan, direction, status } = state;
  const begun = steps.some((s) => s.id === 'prepare') || timeline.some((e) => e.kind === 'probe');
  if (begun || status.kind === 'ended') return !begun;
  return direction === 'back' || plan?.steps.every((s) => s.action.kind !== 'prepare') === true;
}

export function writesOf(
  writes: WriteLedger,
  { steps }: RunState,
  asOf: string,
): NonNullable<Summary['writes']> {
  const { acknowledged, lost, unknown, resurrected, lostKeys, lostBetween, reads, writers } = writes;
  const { linearizability, startedAt, endedAt, groups, unobserved = [] } = writes;
  const when = (gap: Gap | undefined): string | null => (gap ? during(gap, steps, asOf) : null);
  const named = (gaps: readonly Gap[]) => gaps.map((gap) => ({ ...gap, during: during(gap, steps, asOf) }));
  const pauses = ({ writeGaps, readGaps, longestWait }: GroupLedger | WriteLedger) => ({
    longestGapMs: longest(writeGaps)?.ms ?? null,
    longestGapDuring: when(longest(writeGaps)),
    longestReadGapMs: longest(readGaps)?.ms ?? null,
    longestReadGapDuring: when(longest(readGaps)),
    longestWaitMs: longestWait?.ms ?? null,
    longestWaitDuring: when(longestWait),
    gaps: named(writeGaps),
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
    ...pauses(writes),
    unobserved: named(unobserved),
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
        ...pauses({ ...g, writeGaps: keptGaps(g, writes) }),
      })),
    }),
  };
}

/** The longest write gaps of a group. Of one among very many, those of the whole run may have more than its own list. */
function keptGaps({ id, writeGaps }: GroupLedger, writes: WriteLedger): readonly Gap[] {
  const ofRun = writes.writeGaps.filter((g) => g.group === id);
  return ofRun.length > writeGaps.length ? ofRun : writeGaps.map((gap) => ({ ...gap, group: id }));
}

/**
 * What a switchover has cost the writers of its own group. With several groups the seconds of the probe's record say
 * nothing about that, and neither do the gaps of clients that did not keep to one.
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
  const own = writes.groups?.find((g) => g.id === group);
  const span = { from: startedAt, to: endedAt };
  const watched = overlapMs({ from: writes.startedAt, to: writes.endedAt }, span) > 0;
  if (!own || !watched || isUnobserved(span, writes)) return { writeGapMs };
  const gaps = keptGaps(own, writes);
  const gap = longest(gaps.filter((g) => overlapMs(g, span) > 0));
  return gap ? { writeGapMs: gap.ms } : { writeGapAtMostMs: gaps.at(-1)?.ms };
}

/** What nobody watched has no figure, however short the pauses were that somebody saw. */
const isUnobserved = (span: Span, { unobserved = [] }: WriteLedger): boolean =>
  unobserved.some((g) => overlapMs(g, span) > 0);

export const longest = <T extends Pick<Gap, 'ms'>>(gaps: readonly T[]): T | undefined =>
  gaps.reduce<T | undefined>((best, gap) => (best && best.ms >= gap.ms ? best : gap), undefined);

/**
 * The longest write gap that overlaps a switchover, or a move of the writes to the other side. The ledger keeps its
 * longest gaps only: when none of them overlaps, the seconds of the probe's record say how long the pauses were that
 * ended in that time.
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
  const ended = writes.buckets.filter((bucket, i) => {
    const next = writes.buckets[i + 1]?.at ?? writes.endedAt;
    return overlapMs({ from: bucket.at, to: next }, span) > 0;
  });
  return ended.length === 0 ? undefined : Math.max(...ended.map((b) => b.longestGapMs));
}

/** Where a storage migration stands, what was compared, and what each move of the writes has cost. */
export function migrationOf(state: RunState, asOf: string): MigrationSummary | undefined {
  if (!('migration' in state)) return undefined;
  const { migration, spec } = state;
  return {
    phase: migration.phase,
    authority: migration.authority,
    source: spec.migration.source,
    destination: spec.migration.destination,
    phases: migration.phases,
    copy: copyOf(migration),
    standby: migration.standby && { node: migration.standby.node, indexes: checkedIndexes(migration) },
    cuts: migration.validations.map(cutOf),
    switches: migration.switches.map((s) => moveOf(s, state, asOf)),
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

function copyOf({ copy }: MigrationState): MigrationSummary['copy'] {
  return (
    copy && {
      rows: copy.rows,
      bytes: copy.bytes,
      ranges: copy.ranges,
      done: copy.done,
      ms: copy.endedAt === undefined ? undefined : msBetween(copy.startedAt, copy.endedAt),
    }
  );
}

export function cutOf(v: Validation): MigrationSummary['cuts'][number] {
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

function moveOf(s: SideSwitch, { writes }: RunState, asOf: string): MigrationSummary['switches'][number] {
  // Of one that is not over, or was given up, nobody has written down when its writers could go on.
  const span = s.openedAt === undefined ? undefined : { startedAt: s.startedAt, endedAt: s.openedAt };
  return {
    ...s,
    position: s.position?.text,
    measuredGapMs: writes && span && gapDuring(span, writes, asOf),
  };
}

interface Span {
  /** ISO 8601. */
  readonly from: string;
  readonly to: string;
}

/** The step that overlaps a span most; a step in progress reaches to `asOf`. */
function during(span: Span, steps: readonly StepProgress[], asOf: string): string {
  let best: { id: string; overlap: number } | undefined;
  for (const step of steps) {
    const overlap = overlapMs(span, { from: step.startedAt, to: step.endedAt ?? asOf });
    const inside = overlap > 0 || (overlap === 0 && span.from === span.to);
    if (inside && (best === undefined || overlap > best.overlap)) best = { id: step.id, overlap };
  }
  return best?.id ?? betweenSteps;
}

/** How long two spans share, ms; below 0 they are apart. */
function overlapMs(a: Span, b: Span): number {
  return Math.min(Date.parse(a.to), Date.parse(b.to)) - Math.max(Date.parse(a.from), Date.parse(b.from));
}
