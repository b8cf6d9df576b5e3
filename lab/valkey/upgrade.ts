import type { ClusterSpec } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';

/** To 9.1.0 under load. @param fields as a user writes them */
export const valkeyUpgrade = ({ name }: ClusterSpec, fields?: object): RollingUpgradeSpec =>
  RollingUpgradeSpec.parse({
    ...{ name: 'u', cluster: name, to: '9.1.0', soak: '200ms', accept: ['asynchronous-replication'] },
    probe: { writers: 16, interval: '50ms' },
    ...fields,
  });
