import { capitalized, counted } from '../../../../core/format.js';
import { formatClock } from '../../format.js';
import { formatEquality, formatCutover } from '../../kinds/major-upgrade/wording.js';
import type { MigrationSummary, Summary } from '../../summary-schema.js';
import type { Content } from '../markup.js';
import { marker, svgGroup, svgText, type TimeToX, tooltip, verticalLine } from '../svg.js';
import { lanesTop, right, separator } from './axis.js';

interface Milestone {
  readonly at: string;
  /**
   * - `cleared`, `reached`: a change of the feature level met its preconditions, or took effect on all nodes.
   * - `checkpoint`: progress in a cluster formation.
   * - `cutover`, `cut-back`, `given-up`: a cutover, a failback, or the cancellation of either.
   * - `equal`, `differs`: the result of a validation.
   */
  readonly kind:
    'cleared' | 'reached' | 'checkpoint' | 'cutover' | 'cut-back' | 'given-up' | 'equal' | 'differs';
  readonly name: string;
  readonly title: string;
}

const clearedNames = {
  'by-last-node': (to: string) => `ready for ${to}`,
  'by-command': (to: string) => `ready for ${to}`,
  lower: (to: string) => `downgrade to ${to}`,
  cancel: () => 'downgrade canceled',
} as const;

/** Returns the milestones that a run has reached, in time order. */
export function milestonesOf({ switches, checkpoints = [], migration }: Summary): Milestone[] {
  const candidates: OptionalMilestone[] = [
    ...switches.flatMap(switchMilestones),
    ...checkpoints.map(({ at, name }): Milestone => ({
      at,
      kind: 'checkpoint',
      name,
      title: `Checkpoint ${name}`,
    })),
    ...(migration ? [...cutoverMilestones(migration), ...validationMilestones(migration)] : []),
  ];
  return candidates
    .filter((m): m is Milestone => m.at !== undefined)
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
}

/** A milestone that has not been reached has no time. */
type OptionalMilestone = Omit<Milestone, 'at'> & { readonly at: string | undefined };

function switchMilestones(change: Summary['switches'][number]): OptionalMilestone[] {
  const { clearedAt, at, from, to, how, nodesAtLevel } = change;
  const cleared = `Preconditions met for the version switch ${from} → ${to}`;
  const reached = `Feature level ${to} reported by ${nodesAtLevel.join(', ')}`;
  return [
    { at: clearedAt, kind: 'cleared', name: clearedNames[how](to), title: cleared },
    { at, kind: 'reached', name: `feature level ${to}`, title: reached },
  ];
}

/** The gap that the probe measured is preferred to the worker's own timing. */
const cutoverMilestones = (migration: MigrationSummary): OptionalMilestone[] =>
  migration.switches.map((s) => {
    const name = s.direction === 'forward' ? 'cutover' : 'rollback';
    const title = `${capitalized(name)} ${formatCutover(s, migration)}`;
    if (s.result === 'undone')
      return { at: s.startedAt, kind: 'given-up', name: 'canceled', title: `${title} canceled` };
    const gap = s.measuredGapMs ?? s.writeGapMs;
    return {
      at: s.openedAt,
      kind: s.direction === 'forward' ? 'cutover' : 'cut-back',
      name: gap === undefined ? name : `${name}, ${Math.round(gap)} ms`,
      title: gap === undefined ? title : `${title}, write gap ${Math.round(gap)} ms`,
    };
  });

const validationMilestones = ({ cuts }: MigrationSummary): Milestone[] =>
  cuts.map((validation): Milestone => ({
    at: validation.endedAt,
    kind: validation.mismatches === 0 ? 'equal' : 'differs',
    name: formatEquality(validation),
    title: `Validation ${validation.name} compared ${counted(validation.rows, 'row')}: ${formatEquality(validation)}`,
  }));

const maxRows = 6;
const rowHeight = 15;

export const milestonesHeight = (placed: readonly PlacedMilestone[]): number =>
  placed.length === 0 ? 0 : (Math.max(...placed.map((p) => p.row)) + 1) * rowHeight + 14;

interface PlacedMilestone extends Milestone {
  readonly row: number;
  /** The side of the marker on which the label appears, or `undefined` if the label does not fit. */
  readonly side: 'left' | 'right' | undefined;
}

/**
 * Assigns each milestone to the first row with space for its label, estimated at 6.1 units per character. If
 * all rows are occupied, the marker gets no label.
 */
export function placeMilestones(milestones: readonly Milestone[], x: TimeToX): PlacedMilestone[] {
  const rowEnds = Array.from({ length: maxRows }, () => 0);
  return milestones.map((milestone) => {
    const middle = x(milestone.at);
    const labelWidth = 9 + milestone.name.length * 6.1;
    const side = middle + labelWidth > right ? 'left' : 'right';
    const [from, to] =
      side === 'left' ? [middle - labelWidth, middle + 6] : [middle - 6, middle + labelWidth];
    const free = rowEnds.findIndex((end) => end <= from);
    const row = free >= 0 ? free : Math.max(0, rowEnds.indexOf(Math.min(...rowEnds)));
    rowEnds[row] = Math.max(rowEnds[row] ?? 0, free >= 0 ? to : middle + 6);
    return { ...milestone, row, side: free >= 0 ? side : undefined };
  });
}

const circle = 'M-4.5 0A4.5 4.5 0 1 0 4.5 0A4.5 4.5 0 1 0-4.5 0Z';
export const milestoneShapes: Readonly<Record<Milestone['kind'], string>> = {
  cleared: circle,
  reached: circle,
  checkpoint: 'M-3.5-5.5H3.5V5.5L0 2.5L-3.5 5.5Z',
  cutover: 'M-4-5.5L5.5 0L-4 5.5Z',
  'cut-back': 'M4-5.5L-5.5 0L4 5.5Z',
  'given-up': 'M-4.5-4.5L4.5 4.5M-4.5 4.5L4.5-4.5',
  equal: 'M-4.5-3.5H4.5V-1H-4.5ZM-4.5 1H4.5V3.5H-4.5Z',
  differs: 'M-4.5-4.5H4.5V4.5H-4.5Z',
};

/** These milestones affect all nodes at once, so they get a vertical line across the lanes. */
const clusterWideKinds: readonly Milestone['kind'][] = [
  'cleared',
  'reached',
  'cutover',
  'cut-back',
  'given-up',
];

/** The vertical lines are drawn first, so that they do not cover labels. */
export function milestonesLane(marks: readonly PlacedMilestone[], x: TimeToX, top: number): Content {
  const heightAt = (row: number): number => top + 5 + row * rowHeight;
  const lines = marks
    .filter(({ kind }) => clusterWideKinds.includes(kind))
    .map(({ at, kind, row }) =>
      svgGroup(`milestone ${kind}`, verticalLine(x(at), lanesTop - 4, heightAt(row))),
    );
  const markers = marks.map(({ at, kind, name, title, row, side }) =>
    svgGroup(
      `milestone ${kind}`,
      marker(milestoneShapes[kind], x(at), heightAt(row)),
      tooltip(`${title}, ${formatClock(at)}`),
      side === 'left' && svgText(name, x(at) - 8, heightAt(row) + 4, 'end'),
      side === 'right' && svgText(name, x(at) + 8, heightAt(row) + 4),
    ),
  );
  return [separator(top - 10), lines, markers];
}
