import type { Span } from '../../format.js';
import type { MilestoneMark, Milestone, Lane } from '../kind.js';
import type { MigrationSummary } from './schema.js';
import { capitalized, counted } from '../../../../core/format.js';
import { formatCutover, formatEquality, phaseSpans } from './wording.js';
import { sideName } from '../../../../core/kinds/major-upgrade/labels.js';
import { type Side, receiverOf } from '../../../../core/kinds/major-upgrade/migration.js';

const marks = {
  forward: {
    style: 'cutover',
    shape: 'M-4-5.5L5.5 0L-4 5.5Z',
    legend: 'Cutover to the target',
    isClusterWide: true,
  },
  back: {
    style: 'cut-back',
    shape: 'M4-5.5L-5.5 0L4 5.5Z',
    legend: 'Rollback to the source',
    isClusterWide: true,
  },
  canceled: {
    style: 'given-up',
    shape: 'M-4.5-4.5L4.5 4.5M-4.5 4.5L4.5-4.5',
    legend: 'Cutover or rollback canceled',
    isClusterWide: true,
  },
  equal: {
    style: 'equal',
    shape: 'M-4.5-3.5H4.5V-1H-4.5ZM-4.5 1H4.5V3.5H-4.5Z',
    legend: 'Validation found no differences',
  },
  differs: { style: 'differs', shape: 'M-4.5-4.5H4.5V4.5H-4.5Z', legend: 'Validation found differences' },
} satisfies Record<string, MilestoneMark>;

/** The gap that the probe measured is preferred to the worker's own timing. */
export const cutoverMilestones = (migration: MigrationSummary): Milestone[] =>
  migration.switches.map((s) => {
    const name = s.direction === 'forward' ? 'cutover' : 'rollback';
    const title = `${capitalized(name)} ${formatCutover(s, migration)}`;
    if (s.result === 'undone')
      return { at: s.startedAt, mark: marks.canceled, name: 'canceled', title: `${title} canceled` };
    const gap = s.measuredGapMs ?? s.writeGapMs;
    return {
      at: s.openedAt,
      mark: marks[s.direction],
      name: gap === undefined ? name : `${name}, ${Math.round(gap)} ms`,
      title: gap === undefined ? title : `${title}, write gap ${Math.round(gap)} ms`,
    };
  });

export const validationMilestones = ({ cuts }: MigrationSummary): Milestone[] =>
  cuts.map((validation): Milestone => ({
    at: validation.endedAt,
    mark: validation.mismatches === 0 ? marks.equal : marks.differs,
    name: formatEquality(validation),
    title: `Validation ${validation.name} compared ${counted(validation.rows, 'row')}: ${formatEquality(validation)}`,
  }));

const phaseLabels: Readonly<Partial<Record<string, string>>> = {
  bootstrapping: 'bootstrapping (initial copy)',
  'dual-writing': 'dual-writing (replicating to the target)',
  'cut-back': 'cut-back (rolled back)',
  accepted: 'accepted (finalized)',
};

export function migrationLanes(migration: MigrationSummary, start: string, end: string): Lane[] {
  const phases = phaseSpans(migration, end).map(({ phase, from, to = end }) => ({
    from,
    to,
    label: phase,
    color: `m-${phase}`,
    legend: phaseLabels[phase] ?? phase,
  }));
  const sides = activeClusterSpans(migration, start, end).map(({ side, ...span }) => ({
    ...span,
    label: migration[side],
    color: `a-${side}`,
    title: `${migration[side]} is the active cluster`,
    legend: `Writes go to ${migration[side]} (${sideName(side)})`,
  }));
  return [
    { name: 'Phases', note: '', spans: phases },
    { name: 'Active', note: 'cluster', spans: sides, colorsWrites: true },
  ];
}

type ActiveSpan = Span & { readonly side: Side };

function activeClusterSpans({ switches }: MigrationSummary, start: string, end: string): ActiveSpan[] {
  const changes = switches.flatMap((s): { side: Side; at: string }[] =>
    s.openedAt === undefined ? [] : [{ side: receiverOf(s.direction), at: s.openedAt }],
  );
  const points: { side: Side; at: string }[] = [{ side: 'source', at: start }, ...changes];
  return points.map(({ side, at }, i) => ({ side, from: at, to: points[i + 1]?.at ?? end }));
}
