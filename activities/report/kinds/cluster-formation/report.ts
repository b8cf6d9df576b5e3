import type { KindReport } from '../kind.js';
import type { FormationRunState } from '../../../../core/kinds/cluster-formation/types.js';
import { neverProbed, checkpointMilestones, seedSection } from './seed.js';
import { formatBytes } from '../../../../core/format.js';
import { code } from '../../blocks.js';
import type { Summary } from '../../summary-schema.js';
import { outcomeOf } from '../../../../core/run/status.js';

export const formationReport: KindReport<FormationRunState> = {
  fields(state) {
    const { spec, formation } = state;
    const { snapshot } = formation;
    return {
      seed: spec.formation.seed,
      stages: spec.stages,
      mode: modeOf(state),
      checkpoint: formation.checkpoint === '' ? undefined : formation.checkpoint,
      checkpoints: formation.checkpoints,
      keptStandalone: formation.kept,
      snapshot: snapshot && {
        content: snapshot.content,
        sha256: snapshot.sha256,
        hash: snapshot.hash,
        bytes: snapshot.bytes,
      },
      measurement: neverProbed(state) ? 'off' : undefined,
    };
  },
  // A seed that is not yet a cluster member reports no role, so its conversion state is used instead.
  roleAfter: (state, { id }) =>
    id === state.spec.formation.seed && modeOf(state) !== 'cluster' ? modeOf(state) : undefined,
  present(summary) {
    const { run, direction, seed = '', stages, snapshot } = summary;
    const goal =
      direction === 'forward' ? `convert ${seed} to a cluster` : `revert ${seed} to a standalone node`;
    return {
      goal: `${run.target}, ${goal}`,
      milestones: checkpointMilestones(summary),
      sections: seedSection(summary, {
        'Requested stages': stages?.join(', '),
        Snapshot: snapshot && `${snapshot.content}, ${formatBytes(snapshot.bytes)}`,
        'Content hash': snapshot?.hash,
        'Snapshot SHA-256': snapshot && code(snapshot.sha256),
      }),
    };
  },
};

/** The initial mode is a placeholder until the seed has been inspected. */
function modeOf(state: FormationRunState): Summary['mode'] {
  const { formation } = state;
  const wasInspected = formation.checkpoint !== '' || formation.wasRunning !== undefined;
  return wasInspected || outcomeOf(state) === 'rolled-back' ? formation.mode : undefined;
}
