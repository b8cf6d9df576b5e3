import { isFinished, statusOf, type TrainCluster } from '../state.js';
import { progressOf, type Draft } from './draft.js';

/*
 * Groups a release train's clusters in one pass, so that the rest of a decision examines a few dozen relevant
 * clusters instead of the whole fleet.
 *
 *   stored status                     notable
 *   pending                           only during a run that the train did not start (`busySince`)
 *   starting, running                 always
 *   failed, refused (by plan checks)  always, even if an operator skipped the cluster
 *   done, already (up to date)        only if writes paused (`gapMs`) long enough to halt the train
 *
 * A cluster is finished if it is in the last row or skipped. The train upgrades one group of clusters (wave)
 * at a time, and a `Draft` is its next state under construction.
 */

interface WaveIndex {
  readonly members: TrainCluster[];
  /** The clusters that have neither started nor been skipped. */
  readonly pending: TrainCluster[];
  /** The number of clusters that must still finish or be skipped. */
  unfinished: number;
}

/** A draft decision with its clusters indexed in fleet order. Build it after `updateProgress`. */
export interface IndexedDraft extends Draft {
  /**
   * The clusters that are in progress, failed, refused, busy with an unrelated run, or over the write gap
   * limit.
   */
  readonly notable: readonly TrainCluster[];
  readonly waves: ReadonlyMap<string, WaveIndex>;
}

export const emptyWave = (): WaveIndex => ({ members: [], pending: [], unfinished: 0 });

export function indexClusters(draft: Draft): IndexedDraft {
  const { train } = draft;
  const { writeGap = Infinity } = train.spec.halt;
  const notable: TrainCluster[] = [];
  const waves = new Map(train.spec.waves.map(({ name }) => [name, emptyWave()]));
  for (const cluster of train.fleet.clusters) {
    const progress = progressOf(draft, cluster.name);
    // Unlike `progress.status`, this status reflects an operator's skip request.
    const status = statusOf(train, cluster.name, progress);
    const isRoutine =
      progress.status === 'pending'
        ? progress.busySince === undefined
        : isFinished(progress.status) && (progress.gapMs ?? 0) <= writeGap;
    if (!isRoutine) notable.push(cluster);
    const wave = waves.get(cluster.wave) ?? emptyWave();
    wave.members.push(cluster);
    if (status === 'pending') wave.pending.push(cluster);
    if (!isFinished(status)) wave.unfinished += 1;
  }
  return { ...draft, notable, waves };
}
