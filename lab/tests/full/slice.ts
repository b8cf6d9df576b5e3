interface Slice<T> {
  readonly concurrency: number;
  readonly remainingMs: () => number;
  readonly expectedMs: (job: T) => number;
  readonly run: (job: T) => Promise<void>;
}

/**
 * Runs the jobs in order, and passes over those that are not expected to finish in the remaining time. A
 * running job is never interrupted. If none fits, the first job runs anyway, so that every slice makes progress.
 */
export async function runSlice<T>(jobs: readonly T[], slice: Slice<T>): Promise<void> {
  const waiting = new Set(jobs);
  const next = (): T | undefined =>
    [...waiting].find((job) => slice.expectedMs(job) <= slice.remainingMs()) ??
    (waiting.size === jobs.length ? jobs[0] : undefined);
  const work = async (): Promise<void> => {
    for (let job = next(); job !== undefined; job = next()) {
      waiting.delete(job);
      await slice.run(job);
    }
  };
  await Promise.all(Array.from({ length: slice.concurrency }, work));
}
