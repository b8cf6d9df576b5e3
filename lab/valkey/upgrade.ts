import type { ClusterSpec, NodeId } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import type { PlannedFault } from '../faults.js';

/** To 9.1.0 under load. @param fields as a user writes them */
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

/** The fields of the way back. */
export const valkeyDowngrade = { name: 'back', to: '9.0.3', downgrade: true } as const;

/** The worker is killed directly before and after each of these primaries is moved. */
export const killsAroundMoves = (...primaries: NodeId[]): PlannedFault[] =>
  primaries.flatMap((node) =>
    (['before', 'after'] as const).map((at) => ({ activity: 'settlePrimary', at, nth: 1, node })),
  );
