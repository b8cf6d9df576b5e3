import { z, type ZodType } from 'zod';

/**
 * What the user writes, as zod schemas and the types read from them. Strict throughout: an unknown key is an
 * error. Settings of one system, host kind or router are `unknown` here and are parsed by their own folder;
 * client/spec joins them all for validation of a file.
 */

/** What the user may write for one adapter, in its own folder or in a plugin. */
export type SettingsSchema = ZodType;

const unitMs = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const unitBytes = { B: 1, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3 } as const;

/** What a bare number lacks here is its unit, not quotes. */
const withUnit = (pattern: RegExp, need: string) => z.string(need).regex(pattern, need);

/** `500ms`, `30s`, `5m`, `2h`, `1d` → milliseconds. */
export const Duration = withUnit(/^\d+(\.\d+)?(ms|s|m|h|d)$/, 'a duration such as 500ms, 30s, 5m, 2h or 1d')
  .transform((text) => {
    const match = /^([\d.]+)(ms|s|m|h|d)$/.exec(text);
    if (!match) throw new TypeError(`not a duration: ${text}`);
    return Math.round(Number(match[1]) * unitMs[match[2] as keyof typeof unitMs]);
  })
  .refine((ms) => ms <= 366 * unitMs.d, 'at most 366d');

/** `0B`, `64KiB`, `16MiB`, `1GiB` → the number of bytes. */
export const Size = withUnit(
  /^\d+(\.\d+)?(B|KiB|MiB|GiB)$/,
  'a size such as 0B, 64KiB, 16MiB or 1GiB',
).transform((text) => {
  const match = /^([\d.]+)(B|KiB|MiB|GiB)$/.exec(text);
  if (!match) throw new TypeError(`not a size: ${text}`);
  return Math.round(Number(match[1]) * unitBytes[match[2] as keyof typeof unitBytes]);
});

/** A name that is safe in workflow ids, file names and SQL identifiers made from it. */
export const Name = z
  .string()
  .regex(/^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/, 'lower-case letters, digits, "-" and ".", at most 63');

/** A node has the name that its own system gives it: a member of Patroni, for instance, cannot be called otherwise. */
export const NodeName = z
  .string()
  .regex(
    /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/,
    'letters, digits, "-", "_" and ".", at most 63; a letter or digit first and last',
  );

/** A reference to a secret, never the secret: `env:NAME` or `file:/absolute/path`. Resolved in activities. */
export const SecretRef = z
  .string()
  .regex(
    /^(env:[A-Za-z_][A-Za-z0-9_]*|file:\/.+)$/,
    'a reference such as env:NAME or file:/absolute/path, not the secret itself',
  );
export type SecretRef = z.infer<typeof SecretRef>;

export const VersionText = z.string().regex(/^\d+(\.\d+){0,3}$/, 'a version in quotes, such as "17.10"');
export const Sha256 = z.string().regex(/^[0-9a-f]{64}$/, '64 hexadecimal digits');

/** `host:port`, with an IPv6 host in brackets. */
export const Address = z
  .string()
  .regex(
    /^(\[[0-9a-fA-F:]+\]|[A-Za-z0-9._-]+):([1-9]\d{0,3}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d\d|655[0-2]\d|6553[0-5])$/,
    'an address such as db-1.example:5432, with a port up to 65535',
  );

export const NodeSpec = z.strictObject({
  id: NodeName.describe('The name of the node in plans, status and reports.'),
  group: Name.default('default').describe('Nodes that replicate the same data share a group.'),
  address: Address.describe('host:port where the node serves its clients, in quotes when in doubt.'),
  host: z
    .looseObject({ kind: z.string() })
    .describe('How software on the node is managed; `kind` picks the host adapter.'),
  promote: z
    .literal('never')
    .optional()
    .describe('never: the node is not made the primary, and is replaced after the other replicas.'),
});
export type NodeSpec = z.infer<typeof NodeSpec>;

/** A directory that holds a version. */
export interface DirectoryArtifact {
  readonly path: string;
  /** Absent: the plan takes what it finds, and the run holds to it. */
  readonly sha256?: string;
  readonly packages?: undefined;
}
/** Packages of a node's operating system, each with its version. */
export interface PackageArtifact {
  readonly packages: Readonly<Record<string, string>>;
  readonly path?: undefined;
  readonly sha256?: undefined;
}
export type ArtifactSpec = DirectoryArtifact | PackageArtifact;

/** https://www.debian.org/doc/debian-policy/ch-controlfields.html (Package, Version), and those of rpm, which have also `_` and `^` */
const packageName = /^[A-Za-z0-9][A-Za-z0-9_+.-]+$/;
const packageVersion = /^(\d+:)?[A-Za-z0-9._+~^-]+$/;

export const ArtifactSpec = z
  .strictObject({
    path: z.string().min(1).optional().describe("Directory on the node's host that holds this version."),
    sha256: Sha256.optional().describe(
      'Digest of the directory, as printed by `rollgate digest <directory>`. Default: the one that the plan finds on the hosts.',
    ),
    packages: z
      .record(
        z.string().regex(packageName, 'the name of a package'),
        z.string().regex(packageVersion, 'the version of a package, such as "17.10-1.pgdg12+1"'),
      )
      .optional()
      .describe('Instead, for hosts that install packages: name → exact version, in quotes.'),
  })
  .transform(({ path, sha256, packages }, context): ArtifactSpec => {
    if (packages !== undefined && path === undefined && sha256 === undefined) {
      if (Object.keys(packages).length > 0) return { packages };
      context.addIssue({ code: 'custom', path: ['packages'], message: 'at least one package' });
      return z.NEVER;
    }
    if (packages !== undefined) {
      context.addIssue({ code: 'custom', message: 'either path and sha256, or packages' });
      return z.NEVER;
    }
    if (path !== undefined) return { path, ...(sha256 !== undefined && { sha256 }) };
    context.addIssue({ code: 'custom', path: ['path'], message: 'is missing' });
    return z.NEVER;
  });

function isTimeZone(timeZone: string): boolean {
  // Node takes some abbreviations, and not for what people mean: BST is Dhaka, AST is Alaska, EST has no summer time.
  if (/^(?!UTC|GMT)[a-z]{3}$/i.test(timeZone)) return false;
  try {
    // An offset, which newer releases of Node take too, is an hour wrong for half of the year.
    return /^[A-Za-z]/.test(new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone);
  } catch {
    return false;
  }
}

export const TimeZone = z
  .string()
  .refine(isTimeZone, 'a time zone by its place, such as Europe/Berlin or America/New_York, or UTC');

const WallTime = z
  .string()
  .regex(
    /^(([01]\d|2[0-3]):[0-5]\d(:[0-5]\d)?|24:00)$/,
    'a time of day with two digits each, such as "09:00"',
  );

const isDay = (day: string): boolean => {
  const time = Date.parse(day);
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(day);
};

/** `2026-12-18`, or `2026-12-18 17:00`, as a calendar on the wall has it. */
export const WallDate = z
  .string()
  .regex(/^\d{4}-\d\d-\d\d( ([01]\d|2[0-3]):[0-5]\d(:[0-5]\d)?)?$/, {
    error: 'a day such as 2026-12-18, or with a time: "2026-12-18 17:00"',
    abort: true,
  })
  .refine((text) => isDay(text.slice(0, 10)), 'a day that there is');

const secondsOf = (time: string): number =>
  time.split(':').reduce((sum, part, i) => sum + Number(part) * 60 ** (2 - i), 0);

export const WindowSpec = z
  .strictObject({
    days: z
      .array(z.enum(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']))
      .min(1)
      .optional()
      .describe('The days on which it opens. Default: all.'),
    from: WallTime.describe('When it opens.'),
    to: WallTime.describe(
      'When it closes; earlier than `from`: on the next day. "24:00" is the end of the day.',
    ),
    timezone: TimeZone.describe(
      'Of the people, such as Europe/Berlin: the window follows its clock changes.',
    ),
    reserve: Duration.optional().describe('Nothing begins in so much time before it closes. Default 0s.'),
  })
  .check(({ value: { from, to, reserve = 0 }, issues }) => {
    const seconds = secondsOf(to) - secondsOf(from) + (secondsOf(to) < secondsOf(from) ? 86_400 : 0);
    const issue = (key: string, input: unknown, message: string) =>
      issues.push({ code: 'custom', path: [key], input, message });
    if (from === '24:00') issue('from', from, 'a time before "24:00"');
    else if (seconds === 0) issue('to', to, 'another time than from; a whole day is "00:00" to "24:00"');
    else if (reserve >= seconds * 1000) issue('reserve', reserve, 'less than the window lasts');
  });
export type WindowSpec = z.infer<typeof WindowSpec>;

export const FreezeSpec = z
  .strictObject({
    from: WallDate.describe('Its first day, or a day and a time.'),
    to: WallDate.describe('Its last day, which belongs to it; or a day and the time at which it is over.'),
    timezone: TimeZone.optional().describe('Default: that of the first window, else UTC.'),
    reason: z.string().min(1).max(200).optional().describe('Shown to whoever waits.'),
  })
  .refine(({ from, to }) => (to.length === 10 ? `${to} 24:00` : to) > from, {
    path: ['to'],
    error: 'a time after from',
  });
export type FreezeSpec = z.infer<typeof FreezeSpec>;

/** When clients may be disturbed. */
export const calendarFields = {
  windows: z
    .array(WindowSpec)
    .min(1)
    .max(50)
    .optional()
    .describe('A step that disturbs clients begins only in one of these. Default: at any time.'),
  freezes: z
    .array(FreezeSpec)
    .max(100)
    .optional()
    .describe('No such step begins in one of these. Default: none.'),
} as const;

export const Labels = z.record(
  z.string().regex(/^[A-Za-z0-9]([A-Za-z0-9._/-]{0,61}[A-Za-z0-9])?$/, 'the name of a label, such as env'),
  z
    .string({ error: 'a text; a number stands in quotes' })
    .regex(/^[^\x00-\x1f\x7f]{1,63}$/, 'one line of at most 63 characters'),
);

const RouterSettings = z.looseObject({ kind: z.string() });

export const ClusterSpec = z.strictObject({
  name: Name,
  labels: Labels.optional().describe('By them a release train sorts clusters into waves.'),
  system: z.string().min(1).describe('The data system.'),
  settings: z.record(z.string(), z.unknown()).default({}).describe("The system's own settings."),
  nodes: z.array(NodeSpec).min(1).describe('Every member of the cluster.'),
  artifacts: z
    .record(VersionText, ArtifactSpec)
    .default({})
    .describe('Version, in quotes, → what is to be installed for it.'),
  routing: z
    .union([RouterSettings, z.array(RouterSettings).min(1)])
    .default({ kind: 'none' })
    .describe('How a node is taken out of client traffic and put back. Default: kind none.'),
  ...calendarFields,
});
export type ClusterSpec = z.infer<typeof ClusterSpec>;

const learnerLag = z.int().min(0).default(100);

/** What every kind of run is told about how to go about it. */
const runFields = {
  accept: z
    .array(z.string().describe('The name of a window or obstacle.'))
    .default([])
    .describe('Windows of possible loss and obstacles that are accepted, by name, as `plan` prints them.'),
  approvals: z
    .strictObject({
      before: z
        .array(z.string().describe('`start`, `switchover`, or a step id of the plan such as `replace/pg-2`.'))
        .default([])
        .describe('The steps that wait for an approval. Default: none.'),
      expireAfter: Duration.default(86_400_000).describe(
        'An approval that has not come by then is a rejection. Default 24h.',
      ),
    })
    .prefault({})
    .describe('Who must be asked before what.'),
  onFailure: z
    .enum(['wait', 'rollback'])
    .default('wait')
    .describe('When a step fails for good: wait for an operator, or roll back at once.'),
  timeouts: z
    .strictObject({
      gate: Duration.default(600_000).describe(
        'How long a gate may hold before the step fails. Default 10m.',
      ),
      drain: Duration.default(30_000).describe(
        'From the drain until in-flight work has ended and lag is 0. Default 30s.',
      ),
      stop: Duration.default(60_000).describe('For a clean stop of a node. Default 60s.'),
      start: Duration.default(120_000).describe(
        'From the process start until the node answers on its version. Default 2m.',
      ),
      rejoin: Duration.default(60_000).describe('From then until it has caught up. Default 60s.'),
      switchover: Duration.default(30_000).describe(
        'From the fence to the release; after it both sides are put back as they were. Default 30s.',
      ),
    })
    .prefault({})
    .describe('How long each part may take.'),
  poll: Duration.default(100).describe(
    'Pause between two observations while a gate is awaited. Default 100ms.',
  ),
  soak: Duration.default(10_000).describe('How long a node must hold after it has rejoined. Default 10s.'),
  maxLag: Size.default(16 * 1024 ** 2).describe(
    'Replicas further behind than this do not count as in sync. Default 16MiB.',
  ),
  maxObservationAge: Duration.default(5000).describe('An observation older than this is stale. Default 5s.'),
  probe: z
    .strictObject({
      enabled: z
        .boolean()
        .default(true)
        .describe('Write throughout the run and read back at its end. Default true.'),
      writers: z
        .int()
        .min(1)
        .max(64)
        .default(1)
        .describe('Clients that write at once; each shard gets at least one. Default 1.'),
      interval: Duration.default(50).describe('Pause between two writes of one writer. Default 50ms.'),
      timeout: Duration.default(5000).describe('A write not answered by then is unknown. Default 5s.'),
    })
    .prefault({})
    .describe('The write ledger: what clients saw during the run.'),
  ...calendarFields,
} as const;

export const RollingUpgradeSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document.'),
  to: VersionText.describe('The target version, in quotes: "17.10".'),
  downgrade: z
    .boolean()
    .optional()
    .describe(
      'The target may be an older release of the same series: the way back after an upgrade that has completed. Default false.',
    ),
  restart: z
    .boolean()
    .optional()
    .describe(
      'At the end every node is restarted once more from what lies on its disk, which takes a further switchover. Default false.',
    ),
  strategy: z
    .enum(['in-place', 'by-membership'])
    .default('in-place')
    .describe(
      'in-place: each node is stopped, swapped and started on its own data. by-membership: a new node joins, then an old one is removed, one at a time.',
    ),
  install: z
    .enum(['by-rollgate', 'by-caller'])
    .default('by-rollgate')
    .describe(
      'Who installs the target. by-caller: each node is taken out and left to an updater of yours, until `rollgate rejoin` says that it is up on the target; no artifact is needed. Default by-rollgate.',
    ),
  replacements: z
    .record(NodeName, NodeName)
    .default({})
    .describe('by-membership: old member → the node of the Cluster that takes its place.'),
  learnerLag: learnerLag.describe(
    "by-membership: how far behind a learner may be when it gets its vote, in the log's own unit. Default 100.",
  ),
  switch: z
    .strictObject({
      approval: z
        .boolean()
        .default(true)
        .describe('Wait for an approval before the feature level of the cluster changes. Default true.'),
      burnIn: Duration.default(0).describe(
        'How long every node must hold before the feature level changes, so that the new version shows itself. Default 0s.',
      ),
    })
    .prefault({})
    .describe(
      'The version switch, for systems whose nodes agree on a feature level (etcd: the cluster version).',
    ),
  ...runFields,
});
export type RollingUpgradeSpec = z.infer<typeof RollingUpgradeSpec>;

export const VersionSwitchSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document.'),
  to: VersionText.describe('The feature level that every node is to behave like, in quotes: "2".'),
  approval: z
    .boolean()
    .default(true)
    .describe('Wait for an approval before the feature level changes. Default true.'),
  burnIn: Duration.default(0).describe(
    'How long every node must hold before the feature level changes. Default 0s.',
  ),
  ...runFields,
});
export type VersionSwitchSpec = z.infer<typeof VersionSwitchSpec>;

export const formationStages = ['init', 'serve', 'expand', 'transfer-leader', 'remove-member'] as const;
export type FormationStage = (typeof formationStages)[number];

export const ClusterFormationSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document, which declares every member to come.'),
  seed: NodeName.describe('The node whose data directory holds the standalone.'),
  version: VersionText.describe('What every member runs, in quotes: "3.6.16"; an artifact of the Cluster.'),
  expand: z
    .array(NodeName)
    .default([])
    .describe('Nodes that become members, one after the other, in this order. Default: none.'),
  leader: NodeName.optional().describe('Who is to lead after the expansion. Default: whoever does.'),
  remove: z.array(NodeName).default([]).describe('Members that are taken out at the end. Default: none.'),
  learnerLag: learnerLag.describe(
    "How far behind a learner may be when it gets its vote, in the log's own unit. Default 100.",
  ),
  ...runFields,
});
export type ClusterFormationSpec = z.infer<typeof ClusterFormationSpec>;

export const ClusterGrowthSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document, which declares the new nodes too.'),
  add: z
    .array(NodeName)
    .default([])
    .describe('Nodes without data that become members, one after the other. Default: none.'),
  rebuild: z
    .array(NodeName)
    .default([])
    .describe('Replicas that are made anew, before any is added; their data is set aside. Default: none.'),
  synchronous: z
    .boolean()
    .optional()
    .describe(
      'Where commits wait for no replica so far: whether they wait for one as soon as there are two. Default: true for a single node, else false.',
    ),
  maxRate: Size.optional().describe(
    'How much a copy may read from the primary in a second. Default: no limit.',
  ),
  catchUp: Duration.default(3_600_000).describe(
    'From the start of a new node until it has caught up. Default 1h.',
  ),
  learnerLag: learnerLag.describe(
    "How far behind a learner may be when it gets its vote, in the log's own unit. Default 100.",
  ),
  restart: z
    .boolean()
    .optional()
    .describe(
      'Restart every node at the end, which takes two switchovers. Default: only the new nodes, unless approvals.before names a switchover or restart step.',
    ),
  ...runFields,
});
export type ClusterGrowthSpec = z.infer<typeof ClusterGrowthSpec>;

const WantedStorage = z.strictObject({
  directory: z
    .string()
    .regex(
      /^(\/(?!\.\.?(\/|$))([A-Za-z0-9._@+-]|\{node\})+)+$/,
      'an absolute path of letters, digits and . _ @ + -, without a "/" at its end',
    )
    .optional()
    .describe(
      "Where the data is to lie, on each node's machine; {node} stands for its id. Default: where it lies.",
    ),
  checksums: z.boolean().optional().describe('Whether the pages have checksums. Default: as they are.'),
  engine: Name.optional().describe('Of a service of your own: the kind of storage, as its adapter calls it.'),
});
export type WantedStorage = z.infer<typeof WantedStorage>;

export const StorageChangeSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document.'),
  to: WantedStorage.describe('The storage that the nodes are to have.'),
  nodes: z.array(NodeName).min(1).optional().describe('The nodes that change. Default: all.'),
  feedFor: Duration.default(60_000).describe(
    'How long both storages of a node are fed before they are compared again. Default 1m.',
  ),
  acceptance: z
    .boolean()
    .default(true)
    .describe('Wait for an approval before the old storage is removed: it is the way back. Default true.'),
  ...runFields,
});
export type StorageChangeSpec = z.infer<typeof StorageChangeSpec>;

export const PipelineSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('metadata.name of the Cluster document.'),
  stages: z
    .array(Name)
    .min(1)
    .describe(
      'metadata.name of RollingUpgrade, VersionSwitch and StorageMigration documents, in the order in which they run: of this cluster, after a migration of its destination.',
    ),
  onFailure: z
    .enum(['stay', 'rollback'])
    .default('stay')
    .describe(
      'When a stage does not complete: stay where the stages before have brought the cluster, or roll them back as well, as far back as the last migration that was accepted. What becomes of the stage itself says its own onFailure. Default stay.',
    ),
});
export type PipelineSpec = z.infer<typeof PipelineSpec>;

/** `HH:MM`, UTC. */
const TimeOfDay = z
  .string()
  .regex(/^([01]\d|2[0-3]):[0-5]\d$/, 'a time of day in quotes, such as "02:30", UTC');

export const StorageMigrationSpec = z.strictObject({
  name: Name,
  source: Name.describe('metadata.name of the Cluster document of A, which is live.'),
  destination: Name.describe(
    'metadata.name of the Cluster document of B, on the new version: initialised, empty and running; with copy.from standby, machines without data.',
  ),
  copy: z
    .strictObject({
      from: z
        .enum(['rows', 'standby'])
        .optional()
        .describe(
          'rows: they are copied into a cluster that you have made. standby: rollgate makes B of a physical standby of A, and upgrades its files. Default rows.',
        ),
      streams: z
        .int()
        .min(1)
        .max(64)
        .default(3)
        .describe('Ranges that are copied at once; from a standby, jobs of the upgrade. Default 3.'),
      maxRate: Size.optional().describe(
        'With from standby: how much each standby may read from A in a second while it is made. Default: no limit.',
      ),
    })
    .refine(({ from, maxRate }) => from === 'standby' || maxRate === undefined, {
      path: ['maxRate'],
      error: 'needs from: standby; a copy of rows is held back by fewer streams',
    })
    .prefault({})
    .describe('The first copy.'),
  validation: z
    .strictObject({
      streams: z
        .int()
        .min(1)
        .max(64)
        .default(2)
        .describe('Ranges of each side that are hashed at once. Default 2.'),
      mismatches: z
        .int()
        .min(1)
        .max(1000)
        .default(20)
        .describe(
          'How many rows that differ are located and shown, of each of the first 20 tables. Default 20.',
        ),
      values: z
        .boolean()
        .default(false)
        .describe(
          'Show the values that differ as well, not only keys and columns: they are in the history of the run, and in its report. Default false.',
        ),
    })
    .prefault({})
    .describe('The comparison of both copies.'),
  cutover: z
    .strictObject({
      approval: z
        .boolean()
        .default(true)
        .describe('Wait for an approval before B takes the writes. Default true.'),
      maxWritePause: Duration.default(1000).describe(
        'Writers wait no longer than this, at a cut or at the cutover: it is given up and tried again. Default 1s.',
      ),
      window: z
        .strictObject({
          from: TimeOfDay.describe('The first minute, UTC.'),
          to: TimeOfDay.describe('The last one; earlier than `from`: on the next day.'),
        })
        .optional()
        .describe('The hours within which the cutover may happen. Default: any.'),
    })
    .prefault({})
    .describe('When B takes the writes, and what that may cost.'),
  observe: z
    .strictObject({
      for: Duration.default(600_000).describe(
        'How long B takes the writes, with A kept current, before it is asked to accept. Default 10m.',
      ),
      synchronousReverse: z
        .boolean()
        .default(true)
        .describe(
          'B confirms a write when A has it too, so that a cut-back loses none even when B is lost. false opens the window reverse-asynchronous. Default true.',
        ),
      maxCommitWait: Duration.default(30_000).describe(
        'A commit on B waits no longer than this for A. When A cannot take a change, or is gone, B confirms without it from then on, and the run says so: a cut-back loses what A has not, if B is lost too. Default 30s.',
      ),
      acceptance: z
        .boolean()
        .default(true)
        .describe(
          'Wait for an approval before A is retired: it cannot be rolled back from there. Default true.',
        ),
    })
    .prefault({})
    .describe('The time in which one command takes everything back to A.'),
  ...runFields,
});
export type StorageMigrationSpec = z.infer<typeof StorageMigrationSpec>;

/** How one node is taken out for its caller. It is no document: a command says it, and the rest has a default. */
export const NodeDrainSpec = z.strictObject({
  name: z.string().min(1),
  cluster: Name,
  node: NodeName.describe('Who is taken out.'),
  ...runFields,
});
export type NodeDrainSpec = z.infer<typeof NodeDrainSpec>;

/** What every kind of run has. */
export type RunSettings = Pick<RollingUpgradeSpec, 'name' | keyof typeof runFields>;

export const apiVersion = 'rollgate/v1';

export function nodeSpec(cluster: ClusterSpec, id: string): NodeSpec {
  const node = cluster.nodes.find((n) => n.id === id);
  if (!node) throw new RangeError(`cluster ${cluster.name} has no node ${id}`);
  return node;
}
