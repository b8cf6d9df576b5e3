import { type ClusterSpec, type GroupId, groupsIn, type ProbeFacet } from '../../core/index.js';

/* In a sharded cluster, each probe client uses one shard, so that downtime is measured per shard. */

/** The assignment is stored with the journals, which cannot be interpreted without it. */
export interface Assignment {
  readonly writers: number;
  /**
   * Writer `w` uses only `groups[w % groups.length]`, and each group has one reader. If absent, all writers
   * and a single reader use the whole cluster.
   */
  readonly groups?: readonly GroupId[];
}

/** Gives each group at least one writer, if the system can bind a client to a group. */
export function assignClients(
  probe: Pick<ProbeFacet, 'byGroup'>,
  cluster: ClusterSpec,
  writers: number,
): Assignment {
  const groups = groupsIn(cluster);
  return probe.byGroup && groups.length > 1
    ? { writers: Math.max(writers, groups.length), groups }
    : { writers };
}

/**
 * Each reader cycles through the registers that the writers of its group update.
 * @param registers The number of registers, which must be a multiple of `readers`.
 */
export const registerForRead = (reader: number, seq: number, readers: number, registers: number): number =>
  // Writer `w` updates register `w % registers`, so a group owns every `readers`-th register from its index.
  reader + readers * (seq % (registers / readers));
