import { ClusterGrowthSpec } from '../../core/kinds/cluster-growth/spec.js';
import type { ClusterSpec } from '../../core/spec.js';

/** Returns a ClusterGrowth spec for tests, with a light write load. `fields` overrides the defaults. */
export const sampleGrowth = ({ name }: ClusterSpec, fields: object): ClusterGrowthSpec =>
  ClusterGrowthSpec.parse({
    name: 'g',
    cluster: name,
    soak: '200ms',
    onFailure: 'rollback',
    restart: true,
    probe: { writers: 2, interval: '100ms' },
    // A busy test host must not cause a timeout.
    timeouts: { switchover: '2m' },
    ...fields,
  });
