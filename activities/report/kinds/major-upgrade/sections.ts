import { describeMembership } from '../../../../core/kinds/cluster-growth/membership.js';
import { describeExpansion } from '../../../../core/kinds/cluster-growth/seed.js';
import { counted, formatBytes, formatCount, formatMs } from '../../../../core/format.js';
import { cutoverTakeoverText, indexesText } from '../../../../core/kinds/major-upgrade/view.js';
import { formatClock, formatElapsed, sideLabel } from '../../format.js';
import {
  differenceLabels,
  describeEvidence,
  formatCell,
  formatEquality,
  formatKey,
  formatLossWindow,
  formatCutover,
  cutoverLabels,
  phaseSpans,
} from './wording.js';
import type { MigrationSummary, Summary } from '../../summary-schema.js';
import { bold, chip, code } from '../../blocks.js';
import { caption, card, type Content, facts, html, list, type Markup, section, table } from '../../html/markup.js';

export function migrationSection(summary: Summary): Content {
  const { migration, run, asOf } = summary;
  if (!migration) return undefined;
  const { phase, authority, source, destination, copy, standby, cuts, switches } = migration;
  const lost = formatLossWindow(migration);
  const evidence = describeEvidence(summary).map(([scope, finding]) => ({
    Scope: bold(scope),
    Finding: finding,
  }));
  const overview = facts({
    Phase: phase,
    'Active cluster': `${migration[authority]} (${sideLabel(authority)})`,
    Source: source,
    Target: destination,
    Copied: copy && formatCopy(copy),
    'Seeded from': standby && `physical standby on ${standby.node}`,
    Indexes: standby?.indexes && indexesText(standby.indexes),
  });
  const phases = phaseSpans(migration, run.endedAt ?? asOf).map((span) => ({
    Phase: chip(`m-${span.phase}`, span.phase),
    Started: formatClock(span.from),
    Duration: span.to && formatElapsed(span.from, span.to),
  }));
  const mismatched = cuts.filter((cut) => cut.mismatches > 0);
  return [
    evidence.length > 0 && section('Evidence', table(evidence, ['Finding'])),
    section('Major upgrade', overview, lost && html`<p><b>Target lost:</b> ${lost}.</p>`, table(phases)),
    cuts.length > 0 && validationsSection(cuts),
    switches.length > 0 && cutoversSection(migration),
    mismatched.length > 0 && section('Data differences', mismatched.map(differencesCard)),
  ];
}

function formatCopy({ rows, bytes, ms, ranges, done }: NonNullable<MigrationSummary['copy']>): string {
  const amount = `${counted(rows, 'row')}, ${formatBytes(bytes)}`;
  return ms === undefined ? `${amount} so far, ${done} of ${ranges} chunks` : `${amount} in ${formatMs(ms)}`;
}

function validationsSection(validations: MigrationSummary['cuts']): Markup {
  const rows = validations.map((v) => ({
    Validation: bold(v.name),
    Result: chip(v.mismatches === 0 ? 'v-pass' : 'v-hold', formatEquality(v)),
    Rows: v.rows,
    Tables: v.tables,
    Position: code(v.position),
    'Write pause': formatMs(v.writePauseMs),
    Started: formatClock(v.at),
    Duration: formatElapsed(v.at, v.endedAt),
  }));
  const explanation =
    'Each validation compares every replicated row on the source and the target, using consistent snapshots.';
  return section('Validations', caption(explanation), table(rows));
}

function cutoversSection(migration: MigrationSummary): Markup {
  const rows = migration.switches.map((cutover) => ({
    Direction: bold(formatCutover(cutover, migration)),
    Result: chip(
      `h-${cutover.result === 'undone' ? 'restored' : cutover.result}`,
      cutoverLabels[cutover.result],
    ),
    'Write pause': formatMeasuredMs(cutover.writeGapMs),
    'Probe write gap': formatMeasuredMs(cutover.measuredGapMs),
    'Writes resumed': cutover.openedAt && formatClock(cutover.openedAt),
    'Final position': cutover.position && code(cutover.position),
    Validation: code(cutover.validation),
  }));
  const explanation =
    'The write pause starts when writes are blocked on one cluster and ends when the other cluster accepts writes. The probe write gap is the longest interval between two acknowledged probe writes during the operation, including the time to reconnect.';
  const takeovers = migration.switches.flatMap(({ takeover, startedAt }) =>
    takeover
      ? [
          caption(
            `In the operation that started at ${formatClock(startedAt)}, ${cutoverTakeoverText(takeover)}.`,
          ),
        ]
      : [],
  );
  return section('Cutovers and rollbacks', table(rows), ...takeovers, caption(explanation));
}

const formatMeasuredMs = (figure: number | undefined): string =>
  figure === undefined ? 'not measured' : `${Math.round(figure)} ms`;

function differencesCard(validation: MigrationSummary['cuts'][number]): Markup {
  const counts = validation.differing.map(({ table: name, rows }) => [
    code(name),
    `: ${counted(rows.source, 'row')} on the source, ${formatCount(rows.destination)} on the target`,
  ]);
  // Each differing column gets a line. A missing or extra row has no such columns and gets one line.
  const lines = validation.differences.flatMap(({ table: name, key, kind, columns }) =>
    (columns.length > 0 ? columns : [undefined]).map((column, i) => ({
      Table: i === 0 && code(name),
      Row: i === 0 && code(formatKey(key)),
      Difference: i === 0 && differenceLabels[kind],
      Column: column && code(column.name),
      'Source value': column && code(formatCell(column.source)),
      'Target value': column && code(formatCell(column.destination)),
    })),
  );
  const result = chip('v-hold', formatEquality(validation));
  return card(validation.name, result, list(counts), table(lines, ['Row', 'Source value', 'Target value']));
}

export function formationSection(summary: Summary): Markup | undefined {
  const {
    seed,
    stages,
    expansion,
    mode,
    checkpoint,
    checkpoints = [],
    snapshot,
    keptStandalone,
    run,
  } = summary;
  if (seed === undefined) return undefined;
  const rows = checkpoints.map(({ name, at }, i) => ({
    Checkpoint: code(name),
    Time: formatClock(at),
    Duration: formatElapsed(checkpoints[i - 1]?.at ?? run.startedAt, at),
  }));
  return section(
    'Cluster formation',
    facts({
      'Seed node': seed,
      Mode: mode ?? 'unknown',
      Checkpoint: checkpoint ?? 'none',
      'Requested stages': stages?.join(', '),
      Progress: expansion && describeExpansion(expansion),
      Snapshot: snapshot && `${snapshot.content}, ${formatBytes(snapshot.bytes)}`,
      'Content hash': snapshot?.hash,
    }),
    table(rows),
    snapshot && caption(html`Snapshot SHA-256: ${code(snapshot.sha256)}`),
    keptStandalone &&
      caption(html`The original data of the standalone node is kept at ${code(keptStandalone)}.`),
  );
}

export const membershipSection = ({ membership }: Summary): Markup | undefined =>
  membership && section('Members', list(describeMembership(membership)));
