import { workflowTypes } from '../../run/control.js';
import type { FormationRunState } from '../../run/state.js';
import { line } from '../../run/view-block.js';
import { commonColumns, type RunKind } from '../kind.js';
import type { FormationState } from './state.js';
import { describeFormationRollback } from './undo.js';

const briefText = ({ mode, checkpoint }: FormationState): string =>
  `mode ${mode}, checkpoint ${checkpoint === '' ? 'none' : checkpoint}`;

export const clusterFormation: RunKind<FormationRunState> = {
  title: 'cluster formation',
  workflow: workflowTypes.clusterFormation,
  document: 'formation',
  target: ({ formation }) => formation.version,
  start: ({ formation: { name, seed, version }, stages }, rollback) => ({
    target: `a cluster from ${seed}`,
    aim: `cluster formation from ${seed}: ${rollback === true ? 'rollback' : stages.join(', ')}`,
    memo: { formation: name, seed, version, stages },
  }),
  plan: {
    heading: ['Cluster formation of', ' on'],
    done: 'all requested stages are complete',
    columns: [...commonColumns, ['current role', (n) => n.role]],
  },
  aim({ direction, spec }) {
    const { seed } = spec.formation;
    return direction === 'forward'
      ? `cluster formation from ${seed}`
      : `rollback of ${seed} to a standalone node`;
  },
  undo: ({ spec, formation }) => describeFormationRollback(spec.formation.seed, formation),
  details: ({ formation, spec }) => [
    line(`Formation: ${briefText(formation)}; requested stages: ${spec.stages.join(', ')}`),
    ...(formation.checkpoints.length > 0
      ? [line(`Checkpoints reached: ${formation.checkpoints.map((c) => c.name).join(', ')}`)]
      : []),
    ...(formation.kept === undefined
      ? []
      : [line(`The original data directory is retained at ${formation.kept}`)]),
  ],
  brief: ({ formation, resumeHint }) => ({
    text: briefText(formation),
    data: { formation: { mode: formation.mode, checkpoint: formation.checkpoint, resumeHint } },
  }),
};
