import { formatClock } from '../../format.js';
import type { Summary } from '../../summary-schema.js';
import type { Content } from '../../blocks.js';
import { marker, svgGroup, svgText, type TimeToX, tooltip, verticalLine } from '../svg.js';
import { lanesTop, right, separator } from './axis.js';
import type { Milestone } from '../../kinds/kind.js';
import { presentationOf } from '../../kinds/registry.js';

type ReachedMilestone = Milestone & { readonly at: string };

const circle = { shape: 'M-4.5 0A4.5 4.5 0 1 0 4.5 0A4.5 4.5 0 1 0-4.5 0Z', isClusterWide: true };
const clearedMark = { ...circle, style: 'cleared', legend: 'Version switch preconditions met' };
const reachedMark = { ...circle, style: 'reached', legend: 'Feature level reached on all nodes' };

const clearedNames = {
  'by-last-node': (to: string) => `ready for ${to}`,
  'by-command': (to: string) => `ready for ${to}`,
  lower: (to: string) => `downgrade to ${to}`,
  cancel: () => 'downgrade canceled',
} as const;

export const milestonesOf = (summary: Summary): ReachedMilestone[] =>
  [...summary.switches.flatMap(switchMilestones), ...(presentationOf(summary).milestones ?? [])]
    .filter((m): m is ReachedMilestone => m.at !== undefined)
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at));

function switchMilestones(change: Summary['switches'][number]): Milestone[] {
  const { clearedAt, at, from, to, how, nodesAtLevel } = change;
  const cleared = `Preconditions met for the version switch ${from} → ${to}`;
  const reached = `Feature level ${to} reported by ${nodesAtLevel.join(', ')}`;
  return [
    { at: clearedAt, mark: clearedMark, name: clearedNames[how](to), title: cleared },
    { at, mark: reachedMark, name: `feature level ${to}`, title: reached },
  ];
}

const maxRows = 6;
const rowHeight = 15;

export const milestonesHeight = (placed: readonly PlacedMilestone[]): number =>
  placed.length === 0 ? 0 : (Math.max(...placed.map((p) => p.row)) + 1) * rowHeight + 14;

interface PlacedMilestone extends ReachedMilestone {
  readonly row: number;
  /** The side of the marker on which the label appears, or `undefined` if the label does not fit. */
  readonly side: 'left' | 'right' | undefined;
}

/**
 * Assigns each milestone to the first row with space for its label, estimated at 6.1 units per character. If
 * all rows are occupied, the marker gets no label.
 */
export function placeMilestones(milestones: readonly ReachedMilestone[], x: TimeToX): PlacedMilestone[] {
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

/** The vertical lines are drawn first, so that they do not cover labels. */
export function milestonesLane(marks: readonly PlacedMilestone[], x: TimeToX, top: number): Content {
  const heightAt = (row: number): number => top + 5 + row * rowHeight;
  const lines = marks
    .filter(({ mark }) => mark.isClusterWide)
    .map(({ at, mark, row }) =>
      svgGroup(`milestone ${mark.style}`, verticalLine(x(at), lanesTop - 4, heightAt(row))),
    );
  const markers = marks.map(({ at, mark, name, title, row, side }) =>
    svgGroup(
      `milestone ${mark.style}`,
      marker(mark.shape, x(at), heightAt(row)),
      tooltip(`${title}, ${formatClock(at)}`),
      side === 'left' && svgText(name, x(at) - 8, heightAt(row) + 4, 'end'),
      side === 'right' && svgText(name, x(at) + 8, heightAt(row) + 4),
    ),
  );
  return [separator(top - 10), lines, markers];
}
