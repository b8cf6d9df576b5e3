import { fields, flag, number, word, words } from '../../inventory/rules/rule.js';
import type { JoiningNode, SeedTarget } from '../../../core/kinds/cluster-growth/activities.js';
import type { Grant } from '../../inventory/policy/grant.js';
import { type Requirements, plannedNode, granted } from '../../inventory/policy/requirements.js';
import { makeGrowthPlan, inspectGrowth } from './plan.js';
import { growthStage } from '../../../core/kinds/cluster-growth/stage.js';
import { createGrowthActivities } from './activities.js';
import { createSeedActivities } from './seed.js';
import type { ModeRecord } from '../../../core/ports/node/data.js';
import type { GrowthRequest } from '../../../core/ports/growth.js';
import type { KindActivities } from '../kind.js';
import type { GrowthRunSpec } from '../../../core/kinds/cluster-growth/types.js';

const joining = ({ joining: { node } }: JoiningNode, grant?: Grant): Requirements => ({
  unplanned: (plannedNode(grant, node)?.joins ?? 'no') === 'no' ? `adding or rebuilding ${node}` : undefined,
});

const seeding = ({ seed }: SeedTarget, grant?: Grant): Requirements => ({
  unplanned: seed === grant?.seed ? undefined : `converting ${seed}`,
});

export const growthActivities = {
  plan: makeGrowthPlan,
  inspectStage: async ({ deps, ctx, growth: combined, versions }, { cluster, growth }) =>
    growthStage(
      growth,
      await inspectGrowth(deps, { cluster, growth: combined ?? growth }, ctx, versions.earlier),
    ),
  activities: (deps) => ({ ...createGrowthActivities(deps), ...createSeedActivities(deps) }),
  document: {
    seed: word,
    add: words,
    rebuild: words,
    maxRate: number,
    catchUp: number,
    learnerLag: number,
    synchronous: flag,
    restart: flag,
  },
  inputs: {
    expansion: fields<NonNullable<ModeRecord['expansion']>>({ target: word, done: number, total: number }),
    wanted: fields<GrowthRequest>({
      synchronous: flag,
      maxRate: number,
      members: words,
      rebuild: words,
      add: words,
      begun: words,
      version: word,
    }),
    how: word,
    untested: words,
  },
  permissions: { ClusterGrowth: ['drain', 'stop', 'install'] },
  policy: {
    clearNode: (input, grant) => ({ ...joining(input, grant), open: 'recently' }),
    fillNode: joining,
    // An interrupted conversion must finish regardless of the schedule, because the server is down.
    advanceSeed: (input, grant) => ({
      ...seeding(input, grant),
      open: input.checkpoint === 'mode-preparing-written' ? 'recently' : undefined,
    }),
    revertSeed: 'exempt',
    recordExpansion: seeding,
    enrollNode: joining,
    restartMembers: joining,
    startJoiner: joining,
    admitNode: joining,
    withdrawNode: joining,
    noteProven: granted,
  },
  grant: ({ growth }) => ({ seed: growth.seed }),
} satisfies KindActivities<GrowthRunSpec>;
