import { z } from 'zod';
import { MetricQuery, NotifyTarget, PrometheusUrl } from '../hooks/spec.js';
import { calendarFields, Duration, Labels, Name, VersionText, WallDate } from '../spec.js';
import { runDocuments } from '../kinds/documents.js';
import { merge, type Merged } from '../kinds/kind.js';
import { maxConcurrentRuns, parseConcurrency } from './concurrency.js';

const Percentage = z.string().regex(/^([1-9]\d?|100)%$/, 'an integer, or a whole percentage from 1% to 100%');

const Wave = z.strictObject({
  name: Name.optional().describe('The name of the wave. Default: wave-1, wave-2 and so on.'),
  clusters: z
    .union([z.array(Name).min(1), z.literal('others'), Labels], {
      error: 'a list of cluster names, a label selector such as { env: staging }, or "others"',
    })
    .describe(
      'The clusters in this wave: a list of names, a map of labels that must all match, or `others` for all remaining clusters. Each cluster belongs to the first wave that matches it.',
    ),
  atOnce: z
    .union([z.int().min(1).max(maxConcurrentRuns), Percentage])
    .default(1)
    .describe(
      'The maximum number of clusters in this wave to upgrade concurrently, or a percentage of the wave such as 25%, which is rounded down to between 1 and 100 clusters. Default: 1.',
    ),
  apart: z
    .array(z.string().min(1))
    .default([])
    .describe(
      'Label names for anti-affinity. Clusters that have the same value for any of these labels are never upgraded concurrently. Default: none.',
    ),
  soak: Duration.default(0).describe(
    'How long to wait after the last upgrade in this wave before finalizing major upgrades, and then starting the next wave or completing the train. Default: 0s.',
  ),
  approval: z
    .boolean()
    .default(false)
    .describe(
      'Whether to plan all clusters in the wave and then wait for approval. Approving the wave also approves any cutovers and feature level changes in those plans. Default: false.',
    ),
});

const MetricCheck = MetricQuery.safeExtend({
  name: z
    .string()
    .min(1)
    .max(60)
    .describe('The name to display when this metric check halts the release train.'),
  prometheus: PrometheusUrl,
  for: Duration.default(0).describe(
    'How long the metric check must keep failing before the release train halts. No new upgrades start while the check is failing. Default: 0s.',
  ),
});
export type MetricCheck = z.infer<typeof MetricCheck>;

export type { NotifyTarget };

const kindFields = Object.values(runDocuments).flatMap((kind) =>
  'train' in kind ? [kind.train.fields] : [],
);

/**
 * The Zod schema for a release train. The input is one object with `name` and the keys from the `spec`
 * section of the document. The file key `maxConcurrent` is named `atOnce` in this schema.
 */
export const ReleaseTrainSpec = z.strictObject({
  name: Name,
  // The released type is `string`, so a train of another kind has an empty version.
  to: VersionText.default('').describe(
    'The target version of a rolling upgrade, such as "17.10". Required unless another key, such as `maintenance`, selects the operation.',
  ),
  only: z
    .strictObject({
      system: z
        .string()
        .min(1)
        .optional()
        .describe('Include only clusters that run this system, such as postgres.'),
      labels: Labels.optional().describe('Include only clusters that have all of these labels.'),
    })
    .prefault({})
    .describe(
      'Selects clusters from the input files. The selected clusters must all run the same system. Default: all clusters.',
    ),
  waves: z
    .array(Wave)
    .min(1)
    .max(50)
    .transform((waves) =>
      waves.map((wave, i) => ({
        ...wave,
        ...parseConcurrency(wave.atOnce),
        name: wave.name ?? `wave-${i + 1}`,
      })),
    )
    .describe('The waves, in the order in which they run. Every selected cluster must match a wave.'),
  ...calendarFields,
  halt: z
    .strictObject({
      failed: z
        .union([z.int().min(1), Percentage], {
          error: 'a positive integer, or a percentage such as "5%"',
        })
        .default(1)
        .describe(
          'Halt the release train when this number or percentage of its cluster upgrades have failed, been refused or rolled back, or are blocked. Default: 1.',
        ),
      writeGap: Duration.optional().describe(
        'Halt the release train if an upgrade interrupts writes for longer than this duration. Default: no limit.',
      ),
      metrics: z
        .array(MetricCheck)
        .max(20)
        .default([])
        .describe(
          'Halt the release train if any of these metric checks fails. No new upgrades start while a metric is unavailable.',
        ),
    })
    .prefault({})
    .describe(
      'The conditions that halt the release train until an operator resumes it. A lost write always halts the train.',
    ),
  onHalt: z
    .enum(['pause', 'finish'])
    .default('pause')
    .describe(
      'What happens to runs in progress when the release train halts. `pause` pauses them before their next step. `finish` lets them complete, unless a write was lost. Default: pause.',
    ),
  ...(merge(kindFields) as Merged<(typeof kindFields)[number]>),
  notify: z
    .array(NotifyTarget)
    .max(10)
    .default([])
    .describe('Where to send notifications about approvals, halts, completed waves and delays.'),
  deadline: WallDate.optional().describe(
    'The date by which the release train should finish. rollgate reports clusters that are expected to miss the deadline, but does not enforce it.',
  ),
  lookEvery: Duration.refine((ms) => ms >= 50 && ms <= 600_000, 'a duration between 50ms and 10m')
    .default(10_000)
    .describe('The interval at which the release train checks its runs, schedule and metrics. Default: 10s.'),
});
/**
 * A parsed ReleaseTrain document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type ReleaseTrainSpec = z.infer<typeof ReleaseTrainSpec>;
export type WaveSpec = ReleaseTrainSpec['waves'][number];
