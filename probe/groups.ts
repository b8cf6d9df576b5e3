import { type ClusterSpec, type GroupId, groupsIn, type ProbeFacet } from '../core/index.js';

/**
 * Assigns the write probe's clients to replication groups (shards). It is stored with the journals, which
 * cannot be interpreted without it.
 */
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
 * Returns the register (a key used to check linearizability) for read number `seq`. Each reader cycles
 * through the registers that the writers of its group update.
 * @param registers The number of registers, which must be a multiple of `readers`.
 */
export const registerForRead = (reader: number, seq: number, readers: number, registers: number): number =>
  reader + readers * (seq % (registers / readers));
