import type { ProbeBucket } from '../run/ledger.js';
import type { RunState } from '../run/state.js';
import type { PipelineState } from './state.js';

/* A chapter is the state of one executed pipeline stage, or of the rollback of a stage. */

export const chaptersOf = (state: RunState): readonly RunState[] => [...(state.chapters ?? []), state];

/**
 * Returns the cluster name that identifies the run in commands. For a pipeline, this is the first stage's
 * cluster.
 */
export const clusterOfRun = (state: RunState): string => (state.chapters?.[0] ?? state).run.cluster;

/** The run ID of a pipeline stage is that of its workflow, followed by a suffix. */
export const firstRunIdOf = ({ runId }: { readonly runId: string }): string => runId.replace(/\..*/, '');

export interface ChapterStage {
  /** The zero-based stage index. It is omitted if no stage matches the run ID. */
  readonly stage?: number;
  readonly rollback: boolean;
}

/** A rollback has the stage's run ID with the suffix `.back`. */
export function findChapterStage(chapter: Pick<RunState, 'run'>, { stages }: PipelineState): ChapterStage {
  const { id } = chapter.run;
  const stage = stages.findIndex(({ runId }) => id === runId || id === `${runId}.back`);
  return stage < 0 ? { rollback: false } : { stage, rollback: id !== stages[stage]?.runId };
}

export const isOver = ({ status, pipeline }: Pick<RunState, 'status' | 'pipeline'>): boolean =>
  pipeline ? pipeline.outcome !== undefined : status.kind === 'ended';

const limits = { events: 300, samples: 300, seconds: 300 };

/**
 * Compacts the state of a finished stage so that many chapters fit in one Temporal payload. The result keeps
 * everything that the report and a rollback need.
 */
export function asChapter(state: RunState): RunState {
  const { writes } = state;
  return {
    ...state,
    pipeline: undefined,
    chapters: undefined,
    timeline: downsample(state.timeline, limits.events),
    samples: downsample(state.samples, limits.samples, (s) => s.at),
    ...(writes && { writes: { ...writes, buckets: mergeBuckets(writes.buckets) } }),
  };
}

/**
 * Keeps about `limit` evenly spaced items, including the first and last. Items with the same key stay
 * together.
 */
function downsample<T>(
  list: readonly T[],
  limit: number,
  keyOf = (_: T, i: number): string => String(i),
): T[] {
  if (list.length <= limit) return [...list];
  const keys = [...new Set(list.map(keyOf))];
  const count = Math.max(2, Math.floor((limit * keys.length) / list.length));
  const selected = new Set(
    Array.from({ length: count }, (_, i) => keys[Math.round((i * (keys.length - 1)) / (count - 1))]),
  );
  return list.filter((item, i) => selected.has(keyOf(item, i)));
}

/** Dropping buckets instead of merging them could hide a write gap. */
function mergeBuckets(buckets: readonly ProbeBucket[]): readonly ProbeBucket[] {
  if (buckets.length <= limits.seconds) return buckets;
  return mergeBuckets(
    buckets.flatMap((first, i) => {
      if (i % 2 === 1) return [];
      const second = buckets[i + 1];
      if (!second) return [first];
      return [
        {
          at: first.at,
          acknowledged: first.acknowledged + second.acknowledged,
          failed: first.failed + second.failed,
          longestGapMs: Math.max(first.longestGapMs, second.longestGapMs),
        },
      ];
    }),
  );
}
