import type { Plan } from '../plan/plan.js';
import type { RollingUpgradeSpec } from '../spec.js';
import type { ReleaseTrainSpec } from './spec.js';

/**
 * The run that a train starts for one cluster. It has its windows with it, and so needs no train.
 * @param isApproved a person has approved its wave, which stands for the approval of a version switch
 */
export const upgradeOf = (
  train: ReleaseTrainSpec,
  cluster: string,
  isApproved: boolean,
): RollingUpgradeSpec => ({
  ...train.upgrade,
  name: train.name,
  cluster,
  to: train.to,
  windows: train.windows,
  freezes: train.freezes,
  strategy: 'in-place',
  install: 'by-rollgate',
  replacements: {},
  learnerLag: 0,
  ...(isApproved && { switch: { ...train.upgrade.switch, approval: false } }),
});

/** This is a stored value, not a message: the hashes of pending and granted wave approvals include it. */
const irreversibleRisk = 'a point of no return';

/** What people approve of its plan: the versions that would be left, windows of possible loss, and a point of no return. */
export const termsIn = ({ nodes, windows, pointOfNoReturn }: Plan): { from: string[]; risks: string[] } => ({
  from: [...new Set(nodes.filter((n) => n.from !== n.to).map((n) => n.from))].sort(),
  risks: [...windows.map((w) => w.name).sort(), ...(pointOfNoReturn === undefined ? [] : [irreversibleRisk])],
});
