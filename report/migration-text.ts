import { aligned, counted, formatBytes, formatCount, formatMs, plural } from '../core/format.js';
import { receiverOf, senderOf, type Validation } from '../core/index.js';
import { asynchronousText, indexesText } from '../core/kinds/major-upgrade/view.js';
import { formatClock, formatElapsed, formatTime, formatValue, sideLabel } from './format.js';
import { cutOf } from './summarize-writes.js';
import type { MigrationSummary, Summary } from './summary-schema.js';

/** Where a migration stands, and each phase with what it took. */
export function migrationLines({ migration, run, asOf }: Summary): string[] {
  if (!migration) return [];
  const { phase, authority, copy, standby } = migration;
  const spans = phaseSpans(migration, run.endedAt ?? asOf);
  const lost = formatLossWindow(migration);
  return [
    `phase ${phase}, active cluster ${migration[authority]} (${sideLabel(authority)})`,
    ...(lost === undefined ? [] : [lost]),
    ...(copy ? [copyLine(copy)] : []),
    ...(standby ? [`target cluster seeded from the physical standby on ${standby.node}`] : []),
    ...(standby?.indexes ? [`indexes: ${indexesText(standby.indexes)}`] : []),
    ...aligned(spans.map((s) => ['', formatClock(s.from), s.phase, s.to ? formatElapsed(s.from, s.to) : ''])),
  ];
}

function copyLine({ rows, bytes, ms, ranges, done }: NonNullable<MigrationSummary['copy']>): string {
  const amount = `${counted(rows, 'row')}, ${formatBytes(bytes)}`;
  return ms === undefined
    ? `copied so far: ${amount}, ${done} of ${ranges} chunks`
    : `copied: ${amount} in ${formatMs(ms)}, ${counted(ranges, 'chunk')}`;
}

/** States what was verified for all clients and what only for the probe, as pairs of scope and statement. */
export function evidenceOf({ migration, writes }: Summary): (readonly [string, string])[] {
  if (!migration) return [];
  const { source, cuts, switches, sourceVerifiedBy, asynchronousSince, foreignWrites = [] } = migration;
  const moves = switches.filter((s) => s.result === 'done');
  const atMoves = moves.map(({ direction }, i): readonly [string, string] => {
    const number = Math.floor(i / 2) + 1;
    const [name, move] =
      direction === 'forward'
        ? [`cutover-${number}`, `cutover ${number}`]
        : [`cut-back-${number}`, `rollback ${number}`];
    return cuts.findLast((c) => c.name === name)?.mismatches === 0
      ? ['all clients', `every replicated row matched on both clusters after ${move}`]
      : ['not verified', `whether the source and target data matched after ${move}`];
  });
  const afterCutover = {
    audit: [
      'all clients',
      `the WAL of ${source} contains no writes to replicated tables between cutover and finalization`,
    ],
    comparison: ['all clients', 'every replicated row matched on both clusters at finalization'],
    none: ['not verified', `whether ${source} accepted any writes between cutover and finalization`],
  } as const;
  return [
    ...foreignWrites.map(
      ({ side, tables }) =>
        ['fence bypassed', `${migration[side]} accepted writes to ${tables.join(', ')}`] as const,
    ),
    ...(asynchronousSince === undefined ? [] : [['degraded', asynchronousText(asynchronousSince)] as const]),
    ...atMoves,
    ...(migration.authority === 'destination' ? [afterCutover[sourceVerifiedBy ?? 'none']] : []),
    ...(writes
      ? [['probe only', 'the counts of acknowledged and lost writes, and the measured downtime'] as const]
      : []),
  ];
}

/** Every comparison, and what differs at it. */
export const cutLines = ({ migration }: Summary): string[] => (migration?.cuts ?? []).flatMap(cutText);

const cutText = (cut: MigrationSummary['cuts'][number]): string[] => [
  `${cut.name}  ${formatEquality(cut)}: compared ${counted(cut.rows, 'row')} in ${counted(cut.tables, 'table')} at ${cut.position}, writes paused for ${formatMs(cut.writePauseMs)}`,
  ...cut.differing.map(
    ({ table, rows }) =>
      `  ${table}: ${counted(rows.source, 'row')} on the source, ${formatCount(rows.destination)} on the target`,
  ),
  ...cut.differences.flatMap((d) => [
    `    ${d.table} ${formatKey(d.key)}: ${differenceWords[d.kind]}`,
    ...d.columns.map((c) =>
      c.source === undefined && c.destination === undefined
        ? `      ${c.name}`
        : `      ${c.name}: ${formatCell(c.source)} on the source, ${formatCell(c.destination)} on the target`,
    ),
  ]),
];

/** Every move of the writes, and how long writers waited for it. */
export function moveLines({ migration }: Summary): string[] {
  if (!migration) return [];
  return migration.switches.map((s) =>
    [
      `${formatMove(s, migration)}  ${moveWords[s.result]}${s.openedAt === undefined ? '' : ` at ${formatClock(s.openedAt)}`}`,
      ...(s.writeGapMs === undefined ? [] : [`writes paused for ${Math.round(s.writeGapMs)} ms`]),
      ...(s.measuredGapMs === undefined ? [] : [`probe write gap ${Math.round(s.measuredGapMs)} ms`]),
    ].join('  '),
  );
}

/** One comparison, as the text report tells it: what differs, to the row and column. */
export const describeValidation = (found: Validation): string => cutText(cutOf(found)).join('\n');

/** `orders → orders-18`: from which cluster to which the writes move. */
export const formatMove = (
  { direction }: MigrationSummary['switches'][number],
  pair: MigrationSummary,
): string => `${pair[senderOf(direction)]} → ${pair[receiverOf(direction)]}`;

/** `done`, `given up`, `in progress`. */
export const moveWords: Readonly<Record<MigrationSummary['switches'][number]['result'], string>> = {
  'in-progress': 'in progress',
  done: 'done',
  undone: 'canceled',
};

/** What went with a destination that was declared lost, and that the spec accepts such a loss by name. */
export function formatLossWindow({ lossWindow, source, destination }: MigrationSummary): string | undefined {
  if (!lossWindow) return undefined;
  const { window, from, to, lost } = lossWindow;
  const measured =
    lost === undefined
      ? `Any acknowledged writes that had not been replicated to ${source} are lost; their number was not measured`
      : lost === 0
        ? `No acknowledged probe writes are missing on ${source}`
        : `${counted(lost, 'acknowledged probe write')} ${plural(lost, 'is', 'are')} missing on ${source}`;
  return `Target cluster ${destination} was active from ${formatTime(from)} to ${formatTime(to)} UTC and was then declared lost (acknowledged risk: ${window}). ${measured}`;
}

/** How many rows differ, or that the copies are equal. */
export const formatEquality = ({ mismatches }: MigrationSummary['cuts'][number]): string =>
  mismatches === 0 ? 'no differences' : counted(mismatches, 'row differs', 'rows differ');

/** `id=7, part=2`; without a key, the whole row. */
export const formatKey = (key: Readonly<Record<string, string | null>>): string =>
  Object.entries(key)
    .map(([name, value]) => `${name}=${formatCell(value)}`)
    .join(', ');

/** A value as it can be told from another: NULL is no text. `undefined`: values were not asked for. */
export const formatCell = (value: string | null | undefined): string =>
  value === undefined ? 'not shown' : value === null ? 'NULL' : formatValue(value);

export const differenceWords: Readonly<
  Record<MigrationSummary['cuts'][number]['differences'][number]['kind'], string>
> = {
  missing: 'only on the source',
  extra: 'only on the target',
  differs: 'values differ',
};

interface PhaseSpan {
  readonly phase: MigrationSummary['phase'];
  /** ISO 8601. */
  readonly from: string;
  /** Absent: it is the last one, which does not end. */
  readonly to?: string;
}

/** Each phase with its end: the next one's beginning, or that of the run. */
export const phaseSpans = ({ phases }: MigrationSummary, end: string): PhaseSpan[] =>
  phases.map(({ phase, at }, i) => {
    const next = phases[i + 1]?.at;
    const lasts = phase === 'accepted' || phase === 'discarded';
    return { phase, from: at, to: next ?? (lasts ? undefined : end) };
  });
