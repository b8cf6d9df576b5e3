import { type ClusterProgress, isFinished, statusOf, type TrainCluster } from '../state.js';
import { type Draft, progressOf } from './draft.js';

/*
 * Groups a release train's clusters in one pass, so that the rest of a decision examines a few dozen relevant
 * clusters instead of the whole fleet.
 */

interface WaveIndex {
  readonly members: TrainCluster[];
  /** The clusters that have neither started nor been skipped. */
  readonly pending: TrainCluster[];
  /** The clusters for which only the finalization remains. */
  readonly cutOver: TrainCluster[];
  /** The number of other clusters that must still finish or be skipped. */
  unfinished: number;
}

/** A draft decision with its clusters indexed in fleet order. Build it after `updateProgress`. */
export interface IndexedDraft extends Draft {
  /**
   * The clusters that are in progress, failed, refused, busy with an unrelated run, or over the write gap
   * limit.
   */
  readonly activeOrTroubled: readonly TrainCluster[];
  readonly waves: ReadonlyMap<string, WaveIndex>;
}

export const hasUnrelatedRun = ({ busySince }: ClusterProgress): boolean => busySince !== undefined;

export const emptyWave = (): WaveIndex => ({ members: [], pending: [], cutOver: [], unfinished: 0 });

export function indexClusters(draft: Draft): IndexedDraft {
  const { train } = draft;
  const { writeGap = Infinity } = train.spec.halt;
  const activeOrTroubled: TrainCluster[] = [];
  const waves = new Map(train.spec.waves.map(({ name }) => [name, emptyWave()]));
  for (const cluster of train.fleet.clusters) {
    const progress = progressOf(draft, cluster.name);
    // Unlike `progress.status`, this status reflects an operator's skip request.
    const status = statusOf(train, cluster.name, progress);
    const isQueued = progress.status === 'pending' && !hasUnrelatedRun(progress);
    const finishedCleanly = isFinished(progress.status) && (progress.gapMs ?? 0) <= writeGap;
    if (!isQueued && !finishedCleanly) activeOrTroubled.push(cluster);
    const wave = waves.get(cluster.wave) ?? emptyWave();
    wave.members.push(cluster);
    if (status === 'pending') wave.pending.push(cluster);
    if (progress.finalization) wave.cutOver.push(cluster);
    else if (!isFinished(status)) wave.unfinished += 1;
  }
  return { ...draft, activeOrTroubled, waves };
}
