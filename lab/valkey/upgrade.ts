import type { ClusterSpec, NodeId } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import type { PlannedFault } from '../faults.js';

/** Returns a spec for upgrading Valkey to 9.1.0 under write load. `fields` overrides the defaults. */
export const valkeyUpgrade = ({ name }: ClusterSpec, fields?: object): RollingUpgradeSpec =>
  RollingUpgradeSpec.parse({
    name: 'up',
    cluster: name,
    to: '9.1.0',
    soak: '200ms',
    accept: ['asynchronous-replication'],
    probe: { writers: 16, interval: '50ms' },
    ...fields,
  });

/** Overrides that turn `valkeyUpgrade` into a downgrade. */
export const valkeyDowngrade = { name: 'back', to: '9.0.3', downgrade: true } as const;

/** Returns faults that kill the worker immediately before and after the switchover of each given primary. */
export const killsAroundSwitchovers = (...primaries: NodeId[]): PlannedFault[] =>
  primaries.flatMap((node) =>
    (['before', 'after'] as const).map((at) => ({ activity: 'settlePrimary', at, nth: 1, node })),
  );
