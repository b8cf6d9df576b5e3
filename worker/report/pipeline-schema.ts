import { z } from 'zod';
import type { StageRunState } from '../../core/index.js';
import { runKinds } from '../../core/kinds/registry.js';
import { Count, type Frozen, Ms, Summary, Time } from './summary-schema.js';

const Outcome = z.enum(['completed', 'rolled-back', 'aborted', 'failed', 'running']);

const stageKinds = Object.entries(runKinds).flatMap(([kind, { stage }]) =>
  stage ? [kind as StageRunState['kind']] : [],
);

const Stage = z.strictObject({
  name: z.string(),
  kind: z.enum(stageKinds),
  to: z
    .string()
    .describe(
      'A version; of a version switch, the feature level; of a migration, the cluster that takes the writes after it.',
    ),
  runId: z.string().describe('That of its chapter.'),
  outcome: Outcome.optional().describe('What has become of it in the end; absent: not begun.'),
  chapters: z
    .array(z.string())
    .describe('Run ids of its chapters: the stage itself, and its rollback if it was undone later.'),
});

const Writes = z.strictObject({
  acknowledged: Count,
  lost: Count.describe('Each looked for at the end of its own chapter.'),
  unknown: Count,
  resurrected: Count,
  longestGapMs: Ms.nullable().describe(
    'Within a chapter, over all clients; with shards, of any one of them.',
  ),
  longestGapDuring: z
    .strictObject({
      chapter: z.string().describe('Its run id.'),
      step: z.string(),
      group: z.string().optional().describe('Its shard, where there are several.'),
    })
    .nullable(),
  between: z
    .array(
      z.strictObject({
        ms: Ms,
        from: Time,
        to: Time,
        after: z.string().describe('The run id of the chapter before.'),
        before: z.string().describe('The run id of the chapter after.'),
      }),
    )
    .describe(
      'From the last moment of one probe to the first of the next: nothing is known of clients then.',
    ),
});

/**
 * `summary.json` of a pipeline: the whole of it so far. Version 1; fields are only ever added to it. `run.kind` tells
 * it from the summary of a single run.
 */
export const PipelineSummary = z.strictObject({
  schemaVersion: z.literal(1),
  run: z.strictObject({
    id: z.string(),
    workflowId: z.string(),
    kind: z.literal('Pipeline'),
    name: z.string(),
    cluster: z.string().describe('That of the first stage.'),
    system: z.string(),
    target: z.string().describe('What the last stage is to reach.'),
    startedAt: Time,
    endedAt: Time.optional(),
    outcome: Outcome.describe('That of the last chapter, once no further stage will run.'),
  }),
  direction: z.enum(['forward', 'back']).describe('`back`: stages before are being undone, or have been.'),
  asOf: Time.describe('The last thing this summary knows of.'),
  onFailure: z
    .enum(['stay', 'rollback'])
    .describe('Whether a stage that does not complete takes the stages before it back as well.'),
  stages: z.array(Stage).describe('As planned, in order.'),
  pointOfNoReturn: z
    .string()
    .optional()
    .describe('The last stage that completed and cannot be undone: the ones before it cannot either.'),
  unmeasured: z
    .array(z.strictObject({ chapter: z.string(), measurement: z.enum(['pending', 'off', 'missing']) }))
    .describe('Chapters that took a step and have no figures on writes. pending: it is in progress.'),
  writes: Writes.optional().describe(
    'Over all chapters that have ended; present when each of them that took a step measured its writes.',
  ),
  resumeHint: z.string().describe('How to go on from here; empty when the pipeline has ended.'),
  chapters: z
    .array(Summary)
    .describe('What was run, in order: every stage, and every rollback. The last one is the current one.'),
});
export type PipelineSummary = Frozen<z.infer<typeof PipelineSummary>>;
