import { RollgateError, type RunState } from '../core/index.js';
import { kindOf } from '../core/kinds/registry.js';
import type { ClusterSpec, RollingUpgradeSpec } from '../core/spec.js';

/**
 * The upgrade that takes a cluster back to what it ran before one that has completed: by the same settings and gates, with the
 * software that was kept.
 * @throws CONTROL_REFUSED with the reason where there is no such way
 */
export function wayBack(state: RunState): {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
} {
  if (state.kind === 'StorageChange' || state.kind === 'ClusterGrowth') {
    throw noWay(
      `the last run of this cluster was a ${kindOf(state).title}, and is over`,
      `${afterTheEnd[state.kind]} To an earlier version: rollgate upgrade FILE --to VERSION --downgrade`,
    );
  }
  if (
    state.kind !== 'RollingUpgrade' ||
    state.status.kind !== 'ended' ||
    state.status.outcome !== 'completed'
  )
    throw noWay('the last run of this cluster was no rolling upgrade that has completed');
  const { cluster, upgrade } = state.spec;
  if (upgrade.strategy === 'by-membership') {
    throw noWay(
      'the upgrade has replaced the members, and the former ones have left',
      'Let members on the former version join in their place: an upgrade by-membership with the replacements exchanged.',
    );
  }
  const former = [...new Set(state.nodes.flatMap((n) => (n.from === n.to ? [] : [n.from])))];
  const [to] = former;
  if (to === undefined) throw noWay('the last run of this cluster has changed no version');
  if (upgrade.downgrade) {
    throw noWay(
      `the last run of this cluster has taken it back to ${upgrade.to} already`,
      `To go to ${to} again: rollgate upgrade FILE --to ${to}. For nodes that came to ${to} by themselves: rollgate upgrade FILE --to ${upgrade.to} --downgrade`,
    );
  }
  if (former.length > 1) {
    throw noWay(
      `the nodes ran ${former.join(' and ')} before`,
      `Choose one: rollgate upgrade FILE --to ${to} --downgrade`,
    );
  }
  // A rollback waits for no window.
  const atAnyTime = { windows: undefined, freezes: undefined };
  return {
    cluster: { ...cluster, ...atAnyTime },
    upgrade: { ...upgrade, ...atAnyTime, name: `back-to-${to}`, to, downgrade: true },
  };
}

const afterTheEnd = {
  StorageChange:
    'If it was not accepted, start it again and roll that run back; if it was, the way back is another rollgate change-storage.',
  ClusterGrowth: 'Nodes that have joined are taken out by the tools of the system.',
};

const noWay = (
  why: string,
  remedy = 'Name the version to go back to: rollgate upgrade FILE --to VERSION --downgrade',
): RollgateError => new RollgateError('CONTROL_REFUSED', `nothing is taken back: ${why}`, remedy);
