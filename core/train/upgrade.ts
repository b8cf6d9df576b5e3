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
  ...{
    ...train.upgrade,
    name: train.name,
    cluster,
    to: train.to,
    windows: train.windows,
    freezes: train.freezes,
  },
  ...{ strategy: 'in-place', install: 'by-rollgate', replacements: {}, learnerLag: 0 },
  ...(isApproved && { switch: { ...train.upgrade.switch, approval: false } }),
});
