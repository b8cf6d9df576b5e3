import { counted, plural } from '../../../../core/format.js';
import { receiverOf, senderOf } from '../../../../core/index.js';
import { asynchronousText } from '../../../../core/kinds/major-upgrade/view.js';
import { formatTime } from '../../format.js';
import type { MigrationSummary } from './schema.js';
import type { Summary } from '../../summary-schema.js';

/** States what was verified for all clients and what only for the probe, as pairs of scope and statement. */
export function describeEvidence({ migration, writes }: Summary): (readonly [string, string])[] {
  if (!migration) return [];
  const { source, cuts, switches, sourceVerifiedBy, asynchronousSince, foreignWrites = [] } = migration;
  const completed = switches.filter((s) => s.result === 'done');
  const cutoverEvidence = completed.map(({ direction }, i): readonly [string, string] => {
    // Completed cutovers and rollbacks alternate, and each pair shares a number. The validation that
    // follows each one is stored as `cutover-N` or `cut-back-N`.
    const number = Math.floor(i / 2) + 1;
    const [name, label] =
      direction === 'forward'
        ? [`cutover-${number}`, `cutover ${number}`]
        : [`cut-back-${number}`, `rollback ${number}`];
    return cuts.findLast((c) => c.name === name)?.mismatches === 0
      ? ['all clients', `every replicated row matched on both clusters after ${label}`]
      : ['not verified', `whether the source and target data matched after ${label}`];
  });
  const afterCutover = {
    audit: [
      'all clients',
      `the WAL of ${source} contains no writes to replicated tables between cutover and finalization`,
    ],
    comparison: ['all clients', 'every replicated row matched on both clusters at finalization'],
    none: ['not verified', `whether ${source} accepted any writes between cutover and finalization`],
  } as const;
  const unreplicated = `any changes on ${migration.destination} to large objects, unlogged tables, materialized views and extension tables, which are not replicated`;
  return [
    ...(migration.targetLost ? [['lost', unreplicated] as const] : []),
    ...foreignWrites.map(
      ({ side, tables }) =>
        ['fence bypassed', `${migration[side]} accepted writes to ${tables.join(', ')}`] as const,
    ),
    ...(asynchronousSince === undefined ? [] : [['degraded', asynchronousText(asynchronousSince)] as const]),
    ...cutoverEvidence,
    ...(migration.authority === 'destination' ? [afterCutover[sourceVerifiedBy ?? 'none']] : []),
    ...(writes
      ? [['probe only', 'the counts of acknowledged and lost writes, and the measured downtime'] as const]
      : []),
  ];
}

export const formatCutover = (
  { direction }: MigrationSummary['switches'][number],
  pair: MigrationSummary,
): string => `${pair[senderOf(direction)]} → ${pair[receiverOf(direction)]}`;

export function formatLossWindow({ lossWindow, source, destination }: MigrationSummary): string | undefined {
  if (!lossWindow) return undefined;
  const { window, from, to, lost } = lossWindow;
  const measured =
    lost === undefined
      ? `Any acknowledged writes that had not been replicated to ${source} are lost; their number was not measured`
      : lost === 0
        ? `No acknowledged probe writes are missing on ${source}`
        : `${counted(lost, 'acknowledged probe write')} ${plural(lost, 'is', 'are')} missing on ${source}`;
  return `Target cluster ${destination} was active from ${formatTime(from)} to ${formatTime(to)} UTC and was then declared lost (acknowledged risk: ${window}). ${measured}.`;
}

export const formatEquality = ({ mismatches }: MigrationSummary['cuts'][number]): string =>
  mismatches === 0 ? 'no differences' : counted(mismatches, 'row differs', 'rows differ');

interface PhaseSpan {
  readonly phase: MigrationSummary['phase'];
  /** The start time, in ISO 8601 format. */
  readonly from: string;
  /** Omitted for a terminal phase, which has no end. */
  readonly to?: string;
}

export const phaseSpans = ({ phases }: MigrationSummary, end: string): PhaseSpan[] =>
  phases.map(({ phase, at }, i) => {
    const next = phases[i + 1]?.at;
    const isTerminal = phase === 'accepted' || phase === 'discarded';
    return { phase, from: at, to: next ?? (isTerminal ? undefined : end) };
  });
