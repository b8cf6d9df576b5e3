import { type ClusterSpec, type GroupId, groupsIn, type ProbeFacet } from '../core/index.js';

/** Who writes and reads where. It is stored with the journals, which mean nothing without it. */
export interface Assignment {
  readonly writers: number;
  /** Writer `w` keeps to `groups[w % groups.length]`, and each has a reader. Absent: one crowd, with one reader. */
  readonly groups?: readonly GroupId[];
}

/** Each of several groups gets a writer at least, where clients can keep to one. */
export function assign(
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
 * The register of a read. A reader goes round those that writers of its own group set.
 * @param registers a multiple of `readers`
 */
export const registerOf = (reader: number, seq: number, readers: number, registers: number): number =>
  reader + readers * (seq % (registers / readers));
