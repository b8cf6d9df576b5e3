import type { Plan } from '../plan/plan.js';
import type { MaintenanceRunSpec, UpgradeRunSpec } from '../run/specs.js';
import type { ClusterSpec, RollingUpgradeSpec } from '../spec.js';
import type { ReleaseTrainSpec } from './spec.js';
import { trainTarget } from './operation.js';

/*
 * A release train upgrades many clusters in waves, with one run (upgrade workflow) per cluster. An operator
 * can be required to approve the plans of a wave first. A feature level change (`switch`) raises the
 * cluster-wide protocol version, and can otherwise require its own approval in each run.
 */

export type TrainRunSpec = UpgradeRunSpec | MaintenanceRunSpec;

/**
 * Builds the run that a release train starts for one cluster. It includes the train's
 * calendar, so the run is independent of the train.
 * @param isApproved Whether an operator approved the wave, which also approves a feature level change.
 */
export function buildRunSpec(
  train: ReleaseTrainSpec,
  cluster: ClusterSpec,
  isApproved: boolean,
): TrainRunSpec {
  const { maintenance, name, windows, freezes } = train;
  return maintenance
    ? { cluster, maintenance: { ...maintenance, name, cluster: cluster.name, windows, freezes } }
    : { cluster, upgrade: buildUpgradeSpec(train, cluster.name, isApproved) };
}

const buildUpgradeSpec = (
  train: ReleaseTrainSpec,
  cluster: string,
  isApproved: boolean,
): RollingUpgradeSpec => ({
  ...train.upgrade,
  name: train.name,
  cluster,
  to: trainTarget(train),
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

/** These are stored values, not messages: the hashes of pending and granted wave approvals include them. */
const irreversibleRisk = 'a point of no return';
const primaryRestartRisk = 'an in-place restart of the primary';

/**
 * Returns the parts of a plan that an approval covers: the versions to replace, the data loss risks
 * (`windows`), an in-place restart of a primary, and any point of no return.
 */
export const approvalTerms = ({
  nodes,
  steps,
  windows,
  pointOfNoReturn,
}: Plan): { from: string[]; risks: string[] } => ({
  from: [...new Set(nodes.filter((n) => n.from !== n.to).map((n) => n.from))].sort(),
  risks: [
    ...windows.map((w) => w.name).sort(),
    ...(steps.some(({ action }) => action.kind === 'restart-primary') ? [primaryRestartRisk] : []),
    ...(pointOfNoReturn === undefined ? [] : [irreversibleRisk]),
  ],
});
