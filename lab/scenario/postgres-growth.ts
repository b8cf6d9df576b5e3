import { ClusterGrowthSpec, type ClusterSpec } from '../../core/spec.js';

/** A growth under load. @param fields as a user writes them */
export const sampleGrowth = ({ name }: ClusterSpec, fields: object): ClusterGrowthSpec =>
  ClusterGrowthSpec.parse({
    name: 'g',
    cluster: name,
    soak: '200ms',
    onFailure: 'rollback',
    restart: true,
    probe: { writers: 2, interval: '100ms' },
    // A busy machine is to make it slow, and not to fail it.
    timeouts: { switchover: '2m' },
    ...fields,
  });
