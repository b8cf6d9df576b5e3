import type { KindReport } from '../kind.js';
import type { GrowthRunState } from '../../../../core/kinds/cluster-growth/types.js';
import { neverProbed, checkpointMilestones, seedSection } from '../cluster-formation/seed.js';
import { describeExpansion } from '../../../../core/kinds/cluster-growth/seed.js';
import { section, list } from '../../blocks.js';
import { describeMembership } from '../../../../core/kinds/cluster-growth/membership.js';

export const growthReport: KindReport<GrowthRunState> = {
  fields(state) {
    const { seed, membership, spec } = state;
    if (!seed) return { membership };
    return {
      membership,
      seed: spec.growth.seed,
      mode: seed.mode,
      checkpoint: seed.checkpoint === '' ? undefined : seed.checkpoint,
      checkpoints: seed.checkpoints,
      expansion: seed.expansion,
      keptStandalone: seed.kept,
      measurement: neverProbed(state) ? 'off' : undefined,
    };
  },
  present: (summary) => ({
    rollbackTarget: 'the previous membership',
    milestones: checkpointMilestones(summary),
    sections: [
      seedSection(summary, { Progress: summary.expansion && describeExpansion(summary.expansion) }),
      section('Members', list(describeMembership(summary.membership))),
    ],
  }),
};
