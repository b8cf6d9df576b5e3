import { workflowTypes } from '../../run/control.js';
import type { FormationRunState } from '../../run/state.js';
import { line } from '../../run/view-block.js';
import { commonColumns, type RunKind } from '../kind.js';
import type { FormationState } from './state.js';
import { describeFormationRollback } from './undo.js';

const briefText = ({ mode, checkpoint }: FormationState): string =>
  `mode ${mode}, checkpoint ${checkpoint === '' ? 'none' : checkpoint}`;

/**
 * Describes cluster formation for plans, status output and reports. A formation converts a standalone node
 * (the seed) to the first member of a cluster and then adds the other members.
 *
 * The seed's `mode` advances from `standalone` through `preparing` and `seeded` (data converted) to
 * `cluster`, and `checkpoint` is the last milestone reached. `stages` are the parts of the formation that the
 * operator requested, and `resumeHint` is the command that continues it. `document` is the key of the run's
 * settings in its spec, `start` returns the workflow's metadata, `aim` summarizes the current goal, and
 * `undo` previews a rollback.
 */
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
