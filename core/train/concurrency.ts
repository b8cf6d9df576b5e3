export const maxConcurrentRuns = 100;

interface Concurrency {
  atOnce: number;
  /** A percentage of the wave's clusters. It replaces `atOnce` when the train is planned, started or updated. */
  atOncePercent?: number;
}

export const parseConcurrency = (limit: number | string): Concurrency =>
  typeof limit === 'number' ? { atOnce: limit } : { atOnce: 1, atOncePercent: Number.parseInt(limit, 10) };

/** Converts the percentage of a wave to a number of clusters, which is the only form that a train stores. */
export function resolveConcurrency<Wave extends Concurrency>(
  { atOncePercent, ...wave }: Wave,
  clusters: number,
): Omit<Wave, 'atOncePercent'> {
  if (atOncePercent === undefined) return wave;
  const share = Math.floor((clusters * atOncePercent) / 100);
  return { ...wave, atOnce: Math.min(Math.max(share, 1), maxConcurrentRuns) };
}
