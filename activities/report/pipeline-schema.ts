import { z } from 'zod';
import { Count, type DeepReadonly, Ms, Time } from './schema-values.js';
import { Summary } from './summary-schema.js';
import { allKinds } from '../../core/kinds/registry.js';

/* A chapter is the summary of one executed stage of a pipeline, or of its rollback. */

const Outcome = Summary.shape.run.shape.outcome;

const stageKinds = allKinds.flatMap(({ name, stage }) => (stage ? name : []));

const Stage = z.strictObject({
  name: z.string(),
  kind: z.enum(stageKinds),
  to: z
    .string()
    .describe(
      'The target of the stage: a version, a feature level for a version switch, the target cluster for a major upgrade, or a short description of the change.',
    ),
  runId: z
    .string()
    .describe("The run ID of the stage. Use it to find the stage\'s summary in the `chapters` array."),
  outcome: Outcome.optional().describe(
    'The latest outcome of the stage. Omitted if the stage has not started.',
  ),
  chapters: z
    .array(z.string())
    .describe('The run IDs of the stage and, if the stage was rolled back later, of its rollback.'),
});

const Writes = z.strictObject({
  acknowledged: Count,
  lost: Count.describe(
    'The number of acknowledged probe writes that were missing at the end of the stage that wrote them.',
  ),
  unknown: Count,
  resurrected: Count,
  longestGapMs: Ms.nullable().describe(
    'The longest interval without an acknowledged write in any stage. In a sharded cluster, intervals are measured per shard.',
  ),
  longestGapDuring: z
    .strictObject({
      chapter: z
        .string()
        .describe('The run ID of the stage or rollback in which writes were interrupted longest.'),
      step: z.string(),
      group: z
        .string()
        .optional()
        .describe('The shard in which writes were interrupted longest. Present only for sharded clusters.'),
    })
    .nullable(),
  between: z
    .array(
      z.strictObject({
        ms: Ms,
        from: Time,
        to: Time,
        after: z.string().describe('The ID of the run that ended before this unmeasured interval.'),
        before: z.string().describe('The ID of the run that started after this unmeasured interval.'),
      }),
    )
    .describe(
      'The intervals between stages in which no probe was running and availability was not measured.',
    ),
});

/**
 * The contents of a pipeline's `summary.json`, covering all stages so far. Fields may be added to version 1,
 * but are never changed or removed. `run.kind` distinguishes it from the summary of a single run.
 */
export const PipelineSummary = z.strictObject({
  schemaVersion: z.literal(1),
  run: Summary.shape.run.extend({
    kind: z.literal('Pipeline'),
    cluster: z.string().describe('The cluster on which the first stage runs.'),
    target: z.string().describe('The target version, feature level or cluster of the last stage.'),
    outcome: Outcome.describe(
      'The outcome of the last stage or rollback, or `running` until the pipeline ends.',
    ),
  }),
  direction: z
    .enum(['forward', 'back'])
    .describe('The value is `back` if earlier stages are being rolled back or were rolled back.'),
  asOf: Summary.shape.asOf,
  onFailure: z
    .enum(['stay', 'rollback'])
    .describe('Whether earlier stages are also rolled back when a stage does not complete.'),
  stages: z.array(Stage).describe('The planned stages, in order.'),
  pointOfNoReturn: z
    .string()
    .optional()
    .describe('The last completed stage that is irreversible. Earlier stages cannot be rolled back either.'),
  unmeasured: z
    .array(z.strictObject({ chapter: z.string(), measurement: z.enum(['pending', 'off', 'missing']) }))
    .describe(
      'The runs that executed at least one step but have no probe results. `pending` means that the run is still in progress.',
    ),
  writes: Writes.optional().describe(
    'Probe totals for all finished stages and rollbacks. Omitted if any of them executed steps but has no probe results.',
  ),
  resumeHint: z
    .string()
    .describe('Instructions for continuing the pipeline. Empty after the pipeline has ended.'),
  chapters: z.array(Summary).describe('A summary of each stage and rollback, in execution order.'),
});
export type PipelineSummary = DeepReadonly<z.infer<typeof PipelineSummary>>;
