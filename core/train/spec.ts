import { z } from 'zod';
import {
  calendarFields,
  Duration,
  Labels,
  Name,
  RollingUpgradeSpec,
  SecretRef,
  VersionText,
  WallDate,
} from '../spec.js';

/* The document `ReleaseTrain`. */

const Url = z
  .url({ protocol: /^https?$/, error: 'a URL that begins with http:// or https://' })
  .refine(
    (url) => !/^[a-z]+:\/\/[^/]*@/i.test(url),
    'a URL without a password, which would stand in the history of the train',
  );

const Wave = z.strictObject({
  name: Name.optional().describe('Default: wave-1, wave-2 and so on.'),
  clusters: z
    .union([z.array(Name).min(1), z.literal('others'), Labels], {
      error: 'a list of names, labels such as { env: staging }, or the word others',
    })
    .describe(
      'A list of names; labels that a cluster must all have; or `others`. The first wave that fits takes a cluster.',
    ),
  atOnce: z.int().min(1).max(100).default(1).describe('How many runs are in progress at most. Default 1.'),
  apart: z
    .array(z.string().min(1))
    .default([])
    .describe(
      'Names of labels: two clusters with the same value of one are never upgraded at once. Default: none.',
    ),
  soak: Duration.default(0).describe(
    'From the end of its last run until the next wave, or the end. Default 0s.',
  ),
  approval: z
    .boolean()
    .default(false)
    .describe(
      'Plan its clusters, then wait for a person; that stands for the approval of their version switches. Default false.',
    ),
});

const MetricCheck = z
  .strictObject({
    name: z.string().min(1).max(60).describe('What it is called where it halts the train.'),
    prometheus: Url.describe('The server, such as http://prometheus:9090.'),
    token: SecretRef.optional().describe('Sent as a bearer token.'),
    query: z.string().min(1).max(4000).describe('PromQL that gives one number, without the comparison.'),
    above: z.number().optional().describe('It is bad above this.'),
    below: z.number().optional().describe('It is bad below this.'),
    for: Duration.default(0).describe(
      'It halts the train when it has been bad for so long; nothing starts meanwhile. Default 0s.',
    ),
  })
  .refine((check) => check.above !== undefined || check.below !== undefined, {
    path: ['above'],
    error: 'a limit: above, below, or both',
  });
export type MetricCheck = z.infer<typeof MetricCheck>;

const NotifyTarget = z
  .strictObject({
    slack: SecretRef.optional().describe('The URL of an incoming webhook of Slack, which is a secret.'),
    webhook: z
      .union([SecretRef, Url], { error: 'a URL, or a reference such as env:NAME' })
      .optional()
      .describe('Instead: a URL that gets each message as JSON, or a reference to one.'),
    secret: SecretRef.optional().describe('With `webhook`: the key by which messages are signed.'),
  })
  .refine((to) => (to.slack === undefined) !== (to.webhook === undefined), 'either slack or webhook')
  .refine((to) => to.slack === undefined || to.secret === undefined, {
    path: ['secret'],
    error: 'only with webhook',
  });
export type NotifyTarget = z.infer<typeof NotifyTarget>;

/** What the train says itself, and what differs from cluster to cluster, is no setting of all runs. */
const RunSettings = RollingUpgradeSpec.omit({
  ...({ name: true, cluster: true, to: true, windows: true, freezes: true } as const),
  ...({ strategy: true, replacements: true, learnerLag: true, install: true } as const),
});

export const ReleaseTrainSpec = z.strictObject({
  name: Name,
  to: VersionText.describe('The target version of every cluster, in quotes: "17.10".'),
  only: z
    .strictObject({
      system: z.string().min(1).optional().describe('Clusters of this system.'),
      labels: Labels.optional().describe('Clusters that have all these labels.'),
    })
    .prefault({})
    .describe('Which of the clusters that are given. Default: all, which must be of one system.'),
  waves: z
    .array(Wave)
    .min(1)
    .max(50)
    .transform((waves) => waves.map((wave, i) => ({ ...wave, name: wave.name ?? `wave-${i + 1}` })))
    .describe('In their order. A cluster that fits none is an error.'),
  ...calendarFields,
  halt: z
    .strictObject({
      failed: z
        .union([z.int().min(1), z.string().regex(/^([1-9]\d?|100)%$/)], {
          error: 'a number from 1, or a share such as "5%"',
        })
        .default(1)
        .describe(
          'So many clusters have failed, were refused, are blocked or went back; or a share of the train. Default 1.',
        ),
      writeGap: Duration.optional().describe('A run has had a longer write gap. Default: no limit.'),
      metrics: z
        .array(MetricCheck)
        .max(20)
        .default([])
        .describe('One of these is bad. One that is not known starts nothing.'),
    })
    .prefault({})
    .describe('When the train halts until a person resumes it. A lost write always halts it.'),
  onHalt: z
    .enum(['pause', 'finish'])
    .default('pause')
    .describe(
      'pause: runs in progress stop before their next step; finish: they go on, unless a write was lost. Default pause.',
    ),
  upgrade: RunSettings.prefault({}).describe('Settings of every run, as in a RollingUpgrade.'),
  notify: z
    .array(NotifyTarget)
    .max(10)
    .default([])
    .describe('Who is told of approvals, halts, ends of waves and delays.'),
  deadline: WallDate.optional().describe(
    'The last day. The train tells who will be late, and forces nothing.',
  ),
  lookEvery: Duration.refine((ms) => ms >= 50 && ms <= 600_000, 'from 50ms to 10m')
    .default(10_000)
    .describe('Pause between two looks at runs, clock and metrics. Default 10s.'),
});
export type ReleaseTrainSpec = z.infer<typeof ReleaseTrainSpec>;
export type WaveSpec = ReleaseTrainSpec['waves'][number];
