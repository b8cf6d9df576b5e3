import type { Plan } from '../plan/plan.js';
import type { MaintenanceRunSpec } from '../kinds/maintenance/types.js';
import type { UpgradeRunSpec } from '../kinds/rolling-upgrade/types.js';
import type { ClusterSpec } from '../spec.js';
import type { RollingUpgradeSpec } from '../kinds/rolling-upgrade/spec.js';
import type { ReleaseTrainSpec } from './spec.js';
import { trainTarget } from './operation.js';

export type TrainRunSpec = UpgradeRunSpec | MaintenanceRunSpec;

/**
 * The spec includes the train's calendar, so the run is independent of the train.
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

/** Returns the parts of a plan that an approval covers. */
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
