import { z, type ZodType } from 'zod';
import type { RunSummary, TrainSummary } from '../../core/api/summary.js';
import {
  apiVersion,
  calendarFields,
  type ControlInput,
  type ControlReply,
  type PipelinePlan,
  type Plan,
  WindowSpec,
} from '../../core/index.js';
import { signatureFields } from '../../core/policy/spec.js';
import type { TrainControlInput } from '../../core/train/controls.js';

/*
 * The schemas of control requests and workflow results. They exist only to be published, because workflow code cannot
 * use Zod. Results allow unknown keys, because later releases can add fields.
 */

/** Requires a schema for exactly the keys of `T`, so that the compiler reports a type that has changed. */
type Fields<T> = { readonly [K in keyof Required<T>]: ZodType<T[K]> };

const text = (description: string) => z.string().describe(description);
const count = z.int().min(0);
const time = z.iso.datetime();

const sender = {
  by: text('The operator or application that makes the request.').optional(),
  reason: text('The reason to record with the request.').optional(),
  planHash: text('For `approve`, the hash of the reviewed plan. Required in an update.').optional(),
};

const calendar = z.strictObject({
  windows: z
    .array(z.strictObject({ ...WindowSpec.shape, reserve: count.optional().describe('In milliseconds.') }))
    .min(1)
    .optional(),
  freezes: calendarFields.freezes,
});

export const runControl = z.strictObject({
  ...sender,
  step: text(
    'For `approve`, `reject`, `skip` and `proceed`, the step. Default: the pending step.',
  ).optional(),
  node: text('For `rejoin`, the node. Default: the drained node.').optional(),
  withinMs: count.optional().describe('For `rejoin`, the time limit for the node to catch up.'),
  maxWritePauseMs: count
    .optional()
    .describe('For `retry` in a blue/green major upgrade, the new `cutover.maxWritePause`.'),
  owner: text('For `pause`, `resume` and `reschedule`, the application that owns the request.').optional(),
  token: z.number().optional().describe('A monotonically increasing fencing token for use with `owner`.'),
  calendars: z
    .strictObject({ run: calendar, cluster: calendar })
    .optional()
    .describe('For `reschedule`, the new maintenance windows and change freezes.'),
  ...signatureFields,
} satisfies Fields<ControlInput>);

export const trainControl = z.strictObject({
  ...sender,
  cluster: text('The cluster to `skip` or `retry`.').optional(),
  wave: text('The wave to `approve`. Default: the pending wave.').optional(),
} satisfies Fields<Omit<TrainControlInput, 'documents'>>);

export const controlReply = z.looseObject({
  accepted: z.boolean(),
  effect: text('When and how the request takes effect.'),
} satisfies Fields<ControlReply>);

const summaryFields = {
  apiVersion: z.literal(apiVersion),
  target: text('The target version, or a short description of the goal.'),
  workflowId: text('The workflow ID of the run or train, which differs from the ID that the caller chose.'),
  runId: text('The ID under which the report is stored.'),
  phase: text('The current work, the reason for waiting, or the outcome.'),
  startedAt: time,
  endedAt: time.optional(),
};

const problem = z.looseObject({ code: z.string(), message: z.string(), remedy: z.string() });

export const runSummary = z.looseObject({
  ...summaryFields,
  kind: z.literal('RunSummary'),
  cluster: text('The cluster name. For a major upgrade, this is the source cluster.'),
  outcome: z.enum(['running', 'completed', 'rolled-back', 'aborted', 'failed']),
  step: text('The step in progress.').optional(),
  planHash: z.string().optional(),
  approval: z
    .looseObject({ step: z.string(), title: z.string(), expiresAt: time })
    .optional()
    .describe('The step that is waiting for approval.'),
  writes: z
    .looseObject({ acknowledged: count, lost: count, longestGapMs: z.number() })
    .optional()
    .describe('The results of the write probe. Omitted unless its writes were verified.'),
  failure: problem.optional().describe('The error that blocked or ended the run, or caused its rollback.'),
  cleanupTasks: count.describe('The number of cleanup tasks that an operator must perform.'),
} satisfies Fields<RunSummary>);

export const trainSummary = z.looseObject({
  ...summaryFields,
  kind: z.literal('TrainSummary'),
  train: z.string(),
  outcome: z.enum(['running', 'completed', 'incomplete', 'aborted']),
  wave: text('The wave in progress.').optional(),
  approval: z
    .looseObject({ wave: z.string(), planHash: z.string() })
    .optional()
    .describe('The wave that is waiting for approval.'),
  clusters: z.looseObject({ total: count, upgraded: count, failed: count, skipped: count }),
  lostWrites: count,
} satisfies Fields<TrainSummary>);

const verdict = {
  kind: z.enum(['possible', 'done', 'refused']),
  hash: text('The value to pass as `expectPlan`.'),
} satisfies Partial<Fields<PipelinePlan>>;

/** Describes only the fields that a caller needs to decide whether to start the run. */
export const plan = z.looseObject({
  ...verdict,
  cluster: z.string(),
  target: z.string(),
  refusals: z
    .array(problem.extend({ acceptAs: z.string().optional() }))
    .describe('The failed checks.') as ZodType<Plan['refusals']>,
  notes: z.array(z.string()),
} satisfies Partial<Fields<Plan>>);

export const pipelinePlan = z.looseObject({
  ...verdict,
  stages: z.array(z.looseObject({ name: z.string(), plan })),
});
