import {
  chaptersOf,
  endedAtOf,
  isOver,
  outcomeOf,
  type PipelineState,
  placeOf,
  type RunState,
} from '../core/index.js';
import { msBetween } from './format.js';
import type { PipelineSummary } from './pipeline-schema.js';
import { longest } from './summarize-writes.js';
import { summarize } from './summarize.js';
import type { Summary } from './summary-schema.js';

/** A stage of a pipeline, with what was run before it. */
export type StageState = RunState & { readonly pipeline: PipelineState };

export const isStage = (state: RunState): state is StageState => state.pipeline !== undefined;

/** What a pipeline leaves for programs, from the state of its current stage or of its last one. */
export function summarizePipeline(state: StageState): PipelineSummary {
  const { pipeline } = state;
  const states = chaptersOf(state);
  const chapters = states.map(summarize);
  const first = states[0] ?? state;
  const last = chapters.at(-1) ?? summarize(state);
  const over = isOver(state);
  const unmeasured = chapters.flatMap((c) =>
    c.measurement === 'measured' || tookNoStep(c) ? [] : [{ chapter: c.run.id, measurement: c.measurement }],
  );
  return {
    schemaVersion: 1,
    run: {
      id: pipeline.runId,
      workflowId: state.run.workflowId,
      kind: 'Pipeline',
      name: pipeline.name,
      cluster: first.run.cluster,
      system: first.run.system,
      target: pipeline.stages.at(-1)?.to ?? '',
      startedAt: first.run.startedAt,
      endedAt: over ? endedAtOf(state) : undefined,
      outcome: pipeline.outcome ?? 'running',
    },
    direction: pipeline.direction,
    asOf: last.asOf,
    onFailure: pipeline.onFailure,
    stages: pipeline.stages.map(({ name, kind, to, runId, outcome }, i) => {
      const own = states.filter((s) => placeOf(s, pipeline).stage === i);
      const latest = own.at(-1);
      return {
        name,
        kind,
        to,
        runId,
        outcome: latest ? outcomeOf(latest) : outcome,
        chapters: own.map(idOf),
      };
    }),
    pointOfNoReturn: pipeline.pointOfNoReturn,
    unmeasured,
    writes: unmeasured.every((u) => u.measurement === 'pending') ? writesOver(chapters) : undefined,
    resumeHint: over ? '' : state.resumeHint,
    chapters,
  };
}

const idOf = ({ run }: RunState): string => run.id;

/** It was refused, or everything was there already: nothing was changed that clients could have felt. */
const tookNoStep = ({ steps, run }: Summary): boolean => steps.length === 0 && run.outcome !== 'running';

function writesOver(chapters: readonly Summary[]): PipelineSummary['writes'] {
  const measured = chapters.flatMap(({ run, writes }) => (writes ? [{ chapter: run.id, writes }] : []));
  if (measured.length === 0) return undefined;
  const sum = (of: 'acknowledged' | 'lost' | 'unknown' | 'resurrected'): number =>
    measured.reduce((n, { writes }) => n + writes[of], 0);
  const gaps = measured.flatMap(({ chapter, writes }) => {
    const { longestGapMs: ms, longestGapDuring: step, longestGapGroup: group } = writes;
    if (ms === null || step === null) return [];
    return { ms, during: { chapter, step, ...(group !== undefined && { group }) } };
  });
  const gap = longest(gaps);
  return {
    acknowledged: sum('acknowledged'),
    lost: sum('lost'),
    unknown: sum('unknown'),
    resurrected: sum('resurrected'),
    longestGapMs: gap?.ms ?? null,
    longestGapDuring: gap?.during ?? null,
    between: measured.slice(1).map(({ chapter, writes }, i) => {
      // `i` is that of the one before, because the first has been left out.
      const before = measured[i] ?? { chapter, writes };
      const [from, to] = [before.writes.endedAt, writes.startedAt];
      return { ms: msBetween(from, to), from, to, after: before.chapter, before: chapter };
    }),
  };
}
