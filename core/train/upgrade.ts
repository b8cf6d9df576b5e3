import type { Plan } from '../plan/plan.js';
import type { RollingUpgradeSpec } from '../spec.js';
import type { ReleaseTrainSpec } from './spec.js';

/*
 * A release train upgrades many clusters in waves, with one run (upgrade workflow) per cluster. An operator
 * can be required to approve the plans of a wave first. A feature level change (`switch`) raises the
 * cluster-wide protocol version, and can otherwise require its own approval in each run.
 */

/**
 * Builds the RollingUpgrade document that a release train starts for one cluster. It includes the train's
 * calendar, so the run is independent of the train.
 * @param isApproved Whether an operator approved the wave, which also approves a feature level change.
 */
export const buildUpgradeSpec = (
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
  // A train always installs the software itself, on the existing nodes. `replacements` and `learnerLag` apply
  // only to upgrades that replace members.
  strategy: 'in-place',
  install: 'by-rollgate',
  replacements: {},
  learnerLag: 0,
  ...(isApproved && { switch: { ...train.upgrade.switch, approval: false } }),
});

/** This is a stored value, not a message: the hashes of pending and granted wave approvals include it. */
const irreversibleRisk = 'a point of no return';

/**
 * Returns the parts of a plan that an approval covers: the versions to replace, the data loss risks
 * (`windows`), and any point of no return.
 */
export const approvalTerms = ({
  nodes,
  windows,
  pointOfNoReturn,
}: Plan): { from: string[]; risks: string[] } => ({
  from: [...new Set(nodes.filter((n) => n.from !== n.to).map((n) => n.from))].sort(),
  risks: [...windows.map((w) => w.name).sort(), ...(pointOfNoReturn === undefined ? [] : [irreversibleRisk])],
});
