import type { ProbeBucket } from '../run/ledger.js';
import type { RunState } from '../run/state.js';
import type { PipelineState } from './state.js';

/** What a pipeline has run so far, oldest first, the stage in progress last; any other run is its only chapter. */
export const chaptersOf = (state: RunState): readonly RunState[] => [...(state.chapters ?? []), state];

/** The cluster by whose name the run is found: that with which its pipeline began, whichever its stage is of. */
export const clusterOfRun = (state: RunState): string => (state.chapters?.[0] ?? state).run.cluster;

/** Which stage a chapter is of. */
export interface ChapterPlace {
  /** From 0; absent: the pipeline has no stage of this run id. */
  readonly stage?: number;
  /** It undoes what the stage had done. */
  readonly rollback: boolean;
}

/** The place of a chapter in its pipeline, by its run id: that of the stage, or of the rollback of the stage. */
export function placeOf(chapter: Pick<RunState, 'run'>, { stages }: PipelineState): ChapterPlace {
  const { id } = chapter.run;
  const stage = stages.findIndex(({ runId }) => id === runId || id === `${runId}.back`);
  return stage < 0 ? { rollback: false } : { stage, rollback: id !== stages[stage]?.runId };
}

/** Whether nothing more will run: the end of a stage is not yet that of its pipeline. */
export const isOver = ({ status, pipeline }: Pick<RunState, 'status' | 'pipeline'>): boolean =>
  pipeline ? pipeline.outcome !== undefined : status.kind === 'ended';

const most = { events: 300, samples: 300, seconds: 300 };

/**
 * A stage that has ended, for the stages after it: all that its report tells and its undoing needs, with a record
 * thin enough that many of them fit into one state.
 */
export function asChapter(state: RunState): RunState {
  const { writes } = state;
  return {
    ...state,
    pipeline: undefined,
    chapters: undefined,
    timeline: thinned(state.timeline, most.events),
    samples: thinned(state.samples, most.samples, (s) => s.at),
    ...(writes && { writes: { ...writes, buckets: merged(writes.buckets) } }),
  };
}

/** Its beginning and its end, and every nth in between; what has the same name stays together. */
function thinned<T>(list: readonly T[], limit: number, nameOf = (_: T, i: number): string => String(i)): T[] {
  if (list.length <= limit) return [...list];
  const names = [...new Set(list.map(nameOf))];
  const kept = Math.max(2, Math.floor((limit * names.length) / list.length));
  const wanted = new Set(
    Array.from({ length: kept }, (_, i) => names[Math.round((i * (names.length - 1)) / (kept - 1))]),
  );
  return list.filter((item, i) => wanted.has(nameOf(item, i)));
}

/** Neighbours as one, so that no second without a write is left out. */
function merged(buckets: readonly ProbeBucket[]): readonly ProbeBucket[] {
  if (buckets.length <= most.seconds) return buckets;
  return merged(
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
