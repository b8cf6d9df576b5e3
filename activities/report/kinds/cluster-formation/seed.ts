import type { RunState } from '../../../../core/run/state.js';
import type { MilestoneMark, Milestone } from '../kind.js';
import type { Summary } from '../../summary-schema.js';
import { type Row, type Content, code, section, facts, table, paragraph } from '../../blocks.js';
import { formatClock, formatElapsed } from '../../format.js';

/* The conversion of a standalone node, which a formation and a growth with a seed both perform. */

/** The probe starts in the `prepare` step, which runs only if the membership changes. */
export function neverProbed(state: RunState): boolean {
  if (state.writes) return false;
  const { steps, timeline, plan, direction, status } = state;
  const started = steps.some((s) => s.id === 'prepare') || timeline.some((e) => e.kind === 'probe');
  if (started || status.kind === 'ended') return !started;
  // The run is still active, but will not reach `prepare` if it is rolling back or its plan lacks that step.
  return direction === 'back' || plan?.steps.every((s) => s.action.kind !== 'prepare') === true;
}

const checkpointMark: MilestoneMark = {
  style: 'checkpoint',
  shape: 'M-3.5-5.5H3.5V5.5L0 2.5L-3.5 5.5Z',
  legend: 'Cluster formation checkpoint',
};

export const checkpointMilestones = ({ checkpoints }: Summary): Milestone[] | undefined =>
  checkpoints?.map(({ at, name }) => ({ at, mark: checkpointMark, name, title: `Checkpoint ${name}` }));

export function seedSection(summary: Summary, otherFacts: Row): Content {
  const { seed, mode, checkpoint, checkpoints = [], keptStandalone, run } = summary;
  if (seed === undefined) return undefined;
  const rows = checkpoints.map(({ name, at }, i) => ({
    Checkpoint: code(name),
    Time: formatClock(at),
    Duration: formatElapsed(checkpoints[i - 1]?.at ?? run.startedAt, at),
  }));
  return section(
    'Cluster formation',
    facts({ 'Seed node': seed, Mode: mode ?? 'unknown', Checkpoint: checkpoint ?? 'none', ...otherFacts }),
    table(rows),
    paragraph(
      keptStandalone && ['The original data of the standalone node is kept at ', code(keptStandalone)],
    ),
  );
}
