import { all, list, text } from '../../api/shapes.js';
import type { FormationRunState } from './types.js';
import { line } from '../../run/view-block.js';
import { commonColumns, type RunKind } from '../kind.js';
import type { FormationState } from './state.js';
import { describeFormationRollback } from './undo.js';
import { formationChanges } from './activities.js';
import { sharedSteps } from '../../safety/kinds.js';

const briefText = ({ mode, checkpoint }: FormationState): string =>
  `mode ${mode}, checkpoint ${checkpoint === '' ? 'none' : checkpoint}`;

export const clusterFormation = {
  name: 'ClusterFormation',
  title: 'cluster formation',
  workflow: 'clusterFormation',
  planWorkflow: 'planFormation',
  planActivity: 'makeFormationPlan',
  document: 'formation',
  option: '--formation',
  shape: { ...all(text, 'seed', 'version'), ...all(list(text), 'expand', 'remove') },
  otherInput: { stages: list(text) },
  command: 'rollgate form',
  changes: formationChanges,
  safety: {
    ...sharedSteps,
    restart: { covers: 'the restart of the standalone node' },
    proof: { covers: 'the hash of the restored data' },
  },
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
} as const satisfies RunKind<FormationRunState>;
