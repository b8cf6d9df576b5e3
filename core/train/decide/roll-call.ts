import { isFinished, statusOf, type TrainCluster } from '../state.js';
import { progressOf, type Turn } from './turn.js';

interface WaveRoll {
  readonly members: TrainCluster[];
  /** Not begun, and not skipped. */
  readonly pending: TrainCluster[];
  /** Those that the wave cannot go on without. */
  unfinished: number;
}

/** A turn that has learned all, with its clusters in their order. Of a thousand a few dozen matter, and one pass finds them. */
export interface CalledTurn extends Turn {
  /** All but those that wait for their turn, and those that went well. */
  readonly notable: readonly TrainCluster[];
  readonly waves: ReadonlyMap<string, WaveRoll>;
}

export const emptyWave = (): WaveRoll => ({ members: [], pending: [], unfinished: 0 });

export function callRoll(turn: Turn): CalledTurn {
  const { train } = turn;
  const { writeGap = Infinity } = train.spec.halt;
  const notable: TrainCluster[] = [];
  const waves = new Map(train.spec.waves.map(({ name }) => [name, emptyWave()]));
  for (const cluster of train.fleet.clusters) {
    const progress = progressOf(turn, cluster.name);
    const status = statusOf(train, cluster.name, progress);
    const isQuiet =
      progress.status === 'pending'
        ? progress.busySince === undefined
        : isFinished(progress.status) && (progress.gapMs ?? 0) <= writeGap;
    if (!isQuiet) notable.push(cluster);
    const wave = waves.get(cluster.wave) ?? emptyWave();
    wave.members.push(cluster);
    if (status === 'pending') wave.pending.push(cluster);
    if (!isFinished(status)) wave.unfinished += 1;
  }
  return { ...turn, notable, waves };
}
