import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { sql } from './lag.js';

/**
 * Drops a replication slot, and retries while it is active. A run's monitors read slots periodically, and a WAL
 * sender can outlive its replica's connection.
 */
export const dropSlotWhenIdle = (sample: SampleCluster, node: string, slot: string): Promise<void> =>
  until(`slot ${slot} is dropped`, async () => {
    await sql(sample, node, `SELECT pg_drop_replication_slot('${slot}')`);
    return true;
  });
