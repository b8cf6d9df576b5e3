import { RollgateError, type RunState } from '../../../core/index.js';
import { kindOf } from '../../../core/kinds/registry.js';
import type { ClusterSpec, RollingUpgradeSpec } from '../../../core/spec.js';
import { whyIrreversible } from '../../../core/kinds/in-place-upgrade/kind.js';

/**
 * Builds the downgrade that rolls back a completed rolling upgrade. It uses the same settings and health
 * checks, with the previous version as its target.
 * @throws `CONTROL_REFUSED` if the run cannot be rolled back by a downgrade.
 */
export function buildDowngrade(state: RunState): {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
} {
  if (state.kind === 'InPlaceUpgrade')
    throw cannotRollBack(
      whyIrreversible(state) ??
        'the latest run on this cluster (in-place major upgrade) has already finished',
      'To recover an unfinished upgrade, start it again with the original cluster file. See docs/systems/postgres-in-place.md.',
    );
  if (
    state.kind === 'Maintenance' ||
    state.kind === 'StorageChange' ||
    state.kind === 'ClusterGrowth' ||
    state.kind === 'StorageMigration'
  ) {
    throw cannotRollBack(
      `the latest run on this cluster (${kindOf(state).title}) has already finished`,
      `${finishedRunRemedies[state.kind]}${state.kind === 'StorageMigration' ? '' : ' To downgrade to an earlier version, run: rollgate upgrade FILE --to VERSION --downgrade'}`,
    );
  }
  if (
    state.kind !== 'RollingUpgrade' ||
    state.status.kind !== 'ended' ||
    state.status.outcome !== 'completed'
  )
    throw cannotRollBack('the latest run on this cluster is not a completed rolling upgrade');
  const { cluster, upgrade } = state.spec;
  if (upgrade.strategy === 'by-membership') {
    throw cannotRollBack(
      'the upgrade replaced the members, and the old members are no longer in the cluster',
      'Run another upgrade with "strategy: by-membership" to the previous version, and swap the old and new nodes in spec.replacements.',
    );
  }
  const previous = [...new Set(state.nodes.flatMap((n) => (n.from === n.to ? [] : [n.from])))];
  const [to] = previous;
  if (to === undefined)
    throw cannotRollBack('the latest run on this cluster did not change the version of any node');
  if (upgrade.downgrade) {
    throw cannotRollBack(
      `the latest run already downgraded this cluster to ${upgrade.to}`,
      `To upgrade again, run "rollgate upgrade FILE --to ${to}". If nodes have since been upgraded to ${to} outside rollgate, downgrade them with "rollgate upgrade FILE --to ${upgrade.to} --downgrade".`,
    );
  }
  if (previous.length > 1) {
    throw cannotRollBack(
      `the nodes ran different versions before the upgrade (${previous.join(' and ')})`,
      `Choose the version to downgrade to, for example: rollgate upgrade FILE --to ${to} --downgrade`,
    );
  }
  // A rollback ignores maintenance windows and change freezes, unless a policy protects those of the cluster.
  const noSchedule = { windows: undefined, freezes: undefined };
  return {
    cluster: cluster.policy ? cluster : { ...cluster, ...noSchedule },
    upgrade: { ...upgrade, ...noSchedule, name: `back-to-${to}`, to, downgrade: true },
  };
}

const finishedRunRemedies = {
  StorageMigration:
    'A major upgrade can be rolled back only while its run is in progress. After finalization, the source cluster does not receive new writes. To clean up an upgrade that was not finalized, run "rollgate major discard".',
  StorageChange:
    'To undo a storage change that was not finalized, start it again and roll back the new run. To undo a finalized change, run "rollgate change-storage" with the previous storage settings.',
  Maintenance:
    'To undo a setting, restore its previous value and run "rollgate restart FILE --if-pending". A task cannot be undone.',
  ClusterGrowth: "To remove nodes that were added, use the database's own administration tools.",
};

const cannotRollBack = (
  reason: string,
  remedy = 'To downgrade to a specific version, run: rollgate upgrade FILE --to VERSION --downgrade',
): RollgateError => new RollgateError('CONTROL_REFUSED', `cannot roll back: ${reason}`, remedy);
