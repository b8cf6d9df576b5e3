import { number, word, words } from '../../inventory/rules/rule.js';
import { makeFormationPlan, createFormationReading, createFormationChanging } from './activities.js';
import { issuedBy } from '../../inventory/rules/run-values.js';
import { granted } from '../../inventory/policy/requirements.js';
import type { KindActivities } from '../kind.js';
import type { FormationRunSpec } from '../../../core/kinds/cluster-formation/types.js';

export const formationActivities = {
  plan: makeFormationPlan,
  activities: (deps) => ({ ...createFormationReading(deps), ...createFormationChanging(deps) }),
  document: { seed: word, version: word, leader: word, expand: words, remove: words, learnerLag: number },
  inputs: { snapshot: issuedBy('snapshotStandalone') },
  permissions: { ClusterFormation: ['drain', 'install', 'change-members'] },
  policy: {
    writeMode: granted,
    stopStandalone: { open: 'since-approval' },
    snapshotStandalone: granted,
    restoreSeed: granted,
    verifySeed: granted,
    finalizeSeed: granted,
    // `rollgate form rollback` has no plan.
    restoreStandalone: 'exempt',
  },
  approvesEverySwitchover: true,
} satisfies KindActivities<FormationRunSpec>;
