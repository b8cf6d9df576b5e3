import { z, type ZodType } from 'zod';
import { hookFields } from './hooks/spec.js';
import { policyFields } from './policy/spec.js';
import { absoluteTime, dayNames, timePatterns } from './schedule/syntax.js';
import { formationStages } from './spec-constants.js';
import { Address, Duration, Name, NodeName, Sha256, Size, VersionText } from './spec-values.js';
import { taskFields } from './spec-tasks.js';

/**
 * The Zod schemas of the configuration documents, and the types inferred from them. An unknown key is an
 * error. The settings of a specific system, host kind or proxy are opaque here. Their own modules define
 * them, and `spec` combines all schemas to validate a file.
 */

/** The schema for the settings of one system, host kind or proxy, whether built in or from a plugin. */
export type SettingsSchema = ZodType;

export { formationStages };
export * from './spec-values.js';

export const NodeSpec = z.strictObject({
  id: NodeName.describe('The node name shown in plans, status output and reports.'),
  group: Name.default('default').describe(
    'The replication group (shard) of the node. Nodes that replicate the same data belong to the same group.',
  ),
  address: Address.describe(
    'The address at which the node accepts client connections, as host:port. Put IPv6 addresses in quotes.',
  ),
  host: z
    .looseObject({ kind: z.string() })
    .describe(
      'How rollgate installs, starts and stops the software on this node. `kind` selects the host type.',
    ),
  promote: z
    .literal('never')
    .optional()
    .describe(
      'Set to `never` to prevent rollgate from promoting this node to primary. The node is upgraded after the other replicas.',
    ),
});
export type NodeSpec = z.infer<typeof NodeSpec>;

/** The installation directory of a version. */
export interface DirectoryArtifact {
  readonly path: string;
  /** The digest of the directory. If omitted, the run uses the digest found during planning. */
  readonly sha256?: string;
  readonly packages?: undefined;
}
/** The operating system packages of a version, as a map from name to package version. */
export interface PackageArtifact {
  readonly packages: Readonly<Record<string, string>>;
  readonly path?: undefined;
  readonly sha256?: undefined;
}
export type ArtifactSpec = DirectoryArtifact | PackageArtifact;

/**
 * Package names and versions follow https://www.debian.org/doc/debian-policy/ch-controlfields.html, extended
 * with the `_` and `^` that RPM allows.
 */
const packageName = /^[A-Za-z0-9][A-Za-z0-9_+.-]+$/;
const packageVersion = /^(\d+:)?[A-Za-z0-9._+~^-]+$/;

export const ArtifactSpec = z
  .strictObject({
    path: z
      .string()
      .min(1)
      .optional()
      .describe("The installation directory for this version on each node's host."),
    sha256: Sha256.optional().describe(
      'The digest of the installation directory, as printed by `rollgate digest <directory>`. Default: the digest found on the hosts during planning.',
    ),
    packages: z
      .record(
        z.string().regex(packageName, 'a package name'),
        z.string().regex(packageVersion, 'a package version, such as "17.10-1.pgdg12+1"'),
      )
      .optional()
      .describe(
        'A map from package name to exact version. Use instead of `path` on hosts with a package manager.',
      ),
  })
  .transform(({ path, sha256, packages }, context): ArtifactSpec => {
    if (packages !== undefined && path === undefined && sha256 === undefined) {
      if (Object.keys(packages).length > 0) return { packages };
      context.addIssue({ code: 'custom', path: ['packages'], message: 'at least one package' });
      return z.NEVER;
    }
    if (packages !== undefined) {
      context.addIssue({
        code: 'custom',
        message: 'either "path" (with an optional "sha256") or "packages", but not both',
      });
      return z.NEVER;
    }
    if (path !== undefined) return { path, ...(sha256 !== undefined && { sha256 }) };
    context.addIssue({
      code: 'custom',
      path: ['path'],
      message: 'the installation directory (or use "packages" instead)',
    });
    return z.NEVER;
  });

function isTimeZone(timeZone: string): boolean {
  // Node.js accepts some abbreviations with unexpected meanings: BST is Dhaka, AST is Alaska, and EST has no
  // daylight saving time.
  if (/^(?!UTC|GMT)[a-z]{3}$/i.test(timeZone)) return false;
  try {
    // Reject fixed offsets, which newer Node.js releases accept, because they ignore daylight saving time.
    return /^[A-Za-z]/.test(new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone);
  } catch {
    return false;
  }
}

export const TimeZone = z
  .string()
  .refine(isTimeZone, 'an IANA time zone name, such as Europe/Berlin, America/New_York or UTC');

const WallTime = z.string().regex(timePatterns.time, 'a time of day in HH:MM format, such as "09:00"');

const isDay = (day: string): boolean => {
  const time = Date.parse(day);
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(day);
};

/** A date with an optional time and UTC offset, such as `2026-12-18` or `2026-12-18 17:00`. */
export const WallDate = z
  .string()
  .regex(timePatterns.date, {
    error: 'a date such as 2026-12-18, or a date and time such as "2026-12-18 17:00"',
    abort: true,
  })
  .refine((text) => isDay(text.slice(0, 10)), 'a valid calendar date');

const secondsOf = (time: string): number =>
  time.split(':').reduce((sum, part, i) => sum + Number(part) * 60 ** (2 - i), 0);

export const WindowSpec = z
  .strictObject({
    days: z
      .array(z.enum(dayNames), 'days of the week, such as mon-fri or [tue, thu]')
      .min(1)
      .optional()
      .describe('The days of the week on which the maintenance window opens. Default: every day.'),
    from: WallTime.describe('The time of day at which the maintenance window opens.'),
    to: WallTime.describe(
      'The time of day at which the maintenance window closes. A time earlier than `from` refers to the next day. Use "24:00" for the end of the day.',
    ),
    timezone: TimeZone.describe(
      'The IANA time zone of the maintenance window, such as Europe/Berlin. Daylight saving time is taken into account.',
    ),
    reserve: Duration.optional().describe(
      'The period at the end of the maintenance window during which no new disruptive step starts. Default: 0s.',
    ),
  })
  .check(({ value: { from, to, reserve = 0 }, issues }) => {
    const seconds = secondsOf(to) - secondsOf(from) + (secondsOf(to) < secondsOf(from) ? 86_400 : 0);
    const issue = (key: string, input: unknown, message: string) =>
      issues.push({ code: 'custom', path: [key], input, message });
    if (from === '24:00') issue('from', from, 'a time before "24:00"');
    else if (seconds === 0)
      issue('to', to, 'a time that differs from "from" (use "00:00" to "24:00" for a whole day)');
    else if (reserve >= seconds * 1000)
      issue('reserve', reserve, 'a duration shorter than the maintenance window');
  });
export type WindowSpec = z.infer<typeof WindowSpec>;

function endsAfterStart({ from, to }: { from: string; to: string }): boolean {
  const [start, end] = [absoluteTime(from), absoluteTime(to)];
  if (start !== undefined && end !== undefined) return end > start;
  // A date without a time has 10 characters and includes the whole day.
  return (to.length === 10 ? `${to} 24:00` : to) > from;
}

export const FreezeSpec = z
  .strictObject({
    from: WallDate.describe('The first day of the change freeze, or the date and time at which it starts.'),
    to: WallDate.describe(
      'The last day of the change freeze (inclusive), or the date and time at which it ends.',
    ),
    timezone: TimeZone.optional().describe(
      'The time zone of the change freeze. Default: the time zone of the first maintenance window, or UTC if there are no windows.',
    ),
    reason: z
      .string()
      .min(1)
      .max(200)
      .optional()
      .describe('The reason to display while a run waits for the change freeze to end.'),
  })
  // The time zone can come from another document, so a local date cannot be compared with an absolute one.
  .refine(({ from, to }) => (absoluteTime(from) === undefined) === (absoluteTime(to) === undefined), {
    path: ['to'],
    error: 'a time with a UTC offset in both "from" and "to", or in neither',
  })
  .refine(endsAfterStart, {
    path: ['to'],
    error: 'a date or time later than "from"',
  });
export type FreezeSpec = z.infer<typeof FreezeSpec>;

/** The settings that restrict when steps may affect clients. */
export const calendarFields = {
  windows: z
    .array(WindowSpec)
    .min(1)
    .max(50)
    .optional()
    .describe(
      'Maintenance windows. Steps that affect clients start only while a window is open. Default: no restriction.',
    ),
  freezes: z
    .array(FreezeSpec)
    .max(100)
    .optional()
    .describe('Change freezes. Steps that affect clients do not start during a freeze. Default: none.'),
} as const;

export const Labels = z.record(
  z.string().regex(/^[A-Za-z0-9]([A-Za-z0-9._/-]{0,61}[A-Za-z0-9])?$/, 'a label name, such as env'),
  z.string().regex(/^[^\x00-\x1f\x7f]{1,63}$/, 'a single line of 1 to 63 characters'),
);

const RouterSettings = z.looseObject({ kind: z.string() });

/**
 * The Zod schema for a cluster. The input is one object with `name` and the keys from the `spec` section of
 * the document. Unlike {@link parseSpecs}, this schema does not validate the settings of a specific system,
 * kind of host or proxy.
 */
export const ClusterSpec = z.strictObject({
  name: Name,
  labels: Labels.optional().describe('Labels that a release train uses to assign the cluster to a wave.'),
  system: z.string().min(1).describe('The database or service that the cluster runs.'),
  settings: z
    .record(z.string(), z.unknown())
    .default({})
    .describe('Settings specific to the database or service.'),
  nodes: z.array(NodeSpec).min(1).describe('All nodes in the cluster.'),
  artifacts: z
    .record(VersionText, ArtifactSpec)
    .default({})
    .describe('A map from version to the packages or installation directory for that version.'),
  routing: z
    .union([RouterSettings, z.array(RouterSettings).min(1)])
    .default({ kind: 'none' })
    .describe(
      'The connection pooler or load balancer that routes client traffic to the nodes. Default: `kind: none`.',
    ),
  ...calendarFields,
  ...hookFields,
  ...taskFields,
  ...policyFields,
});
/** A parsed Cluster document, which describes the nodes and how to connect to them. */
export type ClusterSpec = z.infer<typeof ClusterSpec>;

const parallelism = z.int().min(1).max(64);
const learnerLag = z.int().min(0).default(100);

const runFields = {
  accept: z
    .array(z.string().describe('The name of a risk to acknowledge.'))
    .default([])
    .describe('The risks that you acknowledge. Use the names shown by `rollgate plan`.'),
  approvals: z
    .strictObject({
      before: z
        .array(
          z
            .string()
            .describe(
              '`start`, `switchover`, or a step ID from the plan, such as `replace/pg-2` or `finalize`.',
            ),
        )
        .default([])
        .describe('The steps that require approval before they start. Default: none.'),
      expireAfter: Duration.default(86_400_000).describe(
        'How long to wait for an approval before treating the step as rejected. Default: 24h.',
      ),
    })
    .prefault({})
    .describe('Manual approval settings.'),
  onFailure: z
    .enum(['wait', 'rollback'])
    .default('wait')
    .describe(
      'What to do when a step fails and automatic retries are exhausted: `wait` for an operator, or start a `rollback` immediately. Default: wait.',
    ),
  timeouts: z
    .strictObject({
      gate: Duration.default(600_000).describe(
        'How long to wait for a gate (health condition) to pass before the step fails. Default: 10m.',
      ),
      drain: Duration.default(30_000).describe(
        'The time limit for in-flight requests to finish and replication lag to reach zero when a node is drained. Default: 30s.',
      ),
      stop: Duration.default(60_000).describe(
        'The time limit for a node to shut down cleanly. Default: 60s.',
      ),
      start: Duration.default(120_000).describe(
        'The time limit for a started node to respond and report the expected version. Default: 2m.',
      ),
      rejoin: Duration.default(60_000).describe(
        'The time limit for a restarted node to catch up on replication. Default: 60s.',
      ),
      switchover: Duration.default(30_000).describe(
        'The time limit for a switchover, from fencing the old primary until writes resume. If the limit is exceeded, rollgate reverts the switchover. Default: 30s.',
      ),
    })
    .prefault({})
    .describe('Time limits for the individual operations in a run.'),
  poll: Duration.default(100).describe(
    'The polling interval while waiting for a gate (health condition) to pass. Default: 100ms.',
  ),
  soak: Duration.default(10_000).describe(
    'How long a node must stay healthy after rejoining the cluster before the run continues. Default: 10s.',
  ),
  maxLag: Size.default(16 * 1024 ** 2).describe(
    'The maximum replication lag at which a replica is considered in sync. Default: 16MiB.',
  ),
  maxObservationAge: Duration.default(5000).describe(
    'The maximum age of the node status used in health checks. Older data is considered stale. Default: 5s.',
  ),
  probe: z
    .strictObject({
      enabled: z
        .boolean()
        .default(true)
        .describe(
          'Whether to send test writes throughout the run and verify them at the end. Default: true.',
        ),
      writers: parallelism
        .default(1)
        .describe('The number of concurrent probe writers. Each shard has at least one writer. Default: 1.'),
      interval: Duration.default(50).describe(
        'The delay between consecutive writes by each probe writer. Default: 50ms.',
      ),
      timeout: Duration.default(5000).describe(
        'How long the probe waits for a write to be acknowledged before recording its outcome as unknown. Default: 5s.',
      ),
    })
    .prefault({})
    .describe(
      'Settings for the write probe, which measures write downtime and detects lost writes during the run.',
    ),
  ...calendarFields,
  ...hookFields,
} as const;

/**
 * The Zod schema for a rolling upgrade. The input is one object with `name` and the keys from the `spec`
 * section of the document.
 *
 * @example
 * ```ts
 * const upgrade = RollingUpgradeSpec.parse({ name: 'patch', cluster: 'orders', to: '17.10', soak: '1m' });
 * ```
 */
export const RollingUpgradeSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: VersionText.describe('The target version, such as "17.10".'),
  downgrade: z
    .boolean()
    .optional()
    .describe(
      'Whether the target version can be an older patch release than the running version, such as 17.9 instead of 17.10. Use this setting to revert a completed upgrade. Default: false.',
    ),
  restart: z
    .boolean()
    .optional()
    .describe(
      'Whether to restart every node again at the end, to verify that it starts from its on-disk state. This requires an additional switchover. Default: false.',
    ),
  strategy: z
    .enum(['in-place', 'by-membership'])
    .default('in-place')
    .describe(
      'How nodes are upgraded. `in-place` stops each node and restarts it on the new version with its existing data. `by-membership` adds a new node and then removes an old node, one pair at a time. Default: in-place.',
    ),
  install: z
    .enum(['by-rollgate', 'by-caller'])
    .default('by-rollgate')
    .describe(
      'How the target version is installed. With `by-caller`, rollgate drains each node and waits for your own tooling to upgrade the node and call `rollgate rejoin`. No `artifacts` entry is needed in that case. Default: by-rollgate.',
    ),
  replacements: z
    .record(NodeName, NodeName)
    .default({})
    .describe(
      'For `strategy: by-membership`, a map from each old member to the node that replaces it. Both nodes must be in the Cluster document.',
    ),
  learnerLag: learnerLag.describe(
    'For `strategy: by-membership`, the maximum lag at which a learner is promoted to a voting member (in Raft log entries for etcd). Default: 100.',
  ),
  switch: z
    .strictObject({
      approval: z
        .boolean()
        .default(true)
        .describe("Whether to require approval before the cluster's feature level changes. Default: true."),
      burnIn: Duration.default(0).describe(
        'How long all nodes must stay healthy before the feature level changes. Use this period to detect problems with the new version. Default: 0s.',
      ),
    })
    .prefault({})
    .describe(
      'Settings for the version switch, which raises the cluster-wide feature level (the cluster version in etcd). They apply only to systems that have a feature level.',
    ),
  ...runFields,
});
/**
 * A parsed RollingUpgrade document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type RollingUpgradeSpec = z.infer<typeof RollingUpgradeSpec>;

/**
 * The Zod schema for a version switch. The input is one object with `name` and the keys from the `spec`
 * section of the document.
 */
export const VersionSwitchSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: VersionText.describe('The target feature level, such as "2".'),
  approval: z
    .boolean()
    .default(true)
    .describe('Whether to require approval before the feature level changes. Default: true.'),
  burnIn: Duration.default(0).describe(
    'How long all nodes must stay healthy before the feature level changes. Default: 0s.',
  ),
  ...runFields,
});
/**
 * A parsed VersionSwitch document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type VersionSwitchSpec = z.infer<typeof VersionSwitchSpec>;

/** The name of a cluster formation stage. */
export type FormationStage = (typeof formationStages)[number];

/**
 * The Zod schema for a cluster formation. The input is one object with `name` and the keys from the `spec`
 * section of the document.
 */
export const ClusterFormationSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document, which must list all future members.'),
  seed: NodeName.describe('The standalone node whose data is used to initialize the cluster.'),
  version: VersionText.describe(
    'The version that all members run, such as "3.6.16". The version must be listed under `artifacts` in the Cluster document.',
  ),
  expand: z
    .array(NodeName)
    .default([])
    .describe('The nodes to add as members, one at a time in the listed order. Default: none.'),
  leader: NodeName.optional().describe(
    'The node to transfer leadership to after the new members are added. Default: keep the current leader.',
  ),
  remove: z.array(NodeName).default([]).describe('The members to remove in the last stage. Default: none.'),
  learnerLag: learnerLag.describe(
    'The maximum lag at which a learner is promoted to a voting member (in Raft log entries for etcd). Default: 100.',
  ),
  ...runFields,
});
/**
 * A parsed ClusterFormation document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type ClusterFormationSpec = z.infer<typeof ClusterFormationSpec>;

/**
 * The Zod schema for adding or rebuilding nodes. The input is one object with
 * `name` and the keys from the `spec` section of the document.
 */
export const ClusterGrowthSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document, which must include the new nodes.'),
  seed: NodeName.optional().describe(
    'A standalone server of a custom service, which is stopped and converted into the first member before any nodes are added. Default: none.',
  ),
  add: z
    .array(NodeName)
    .default([])
    .describe('The empty nodes to add to the cluster, one at a time. Default: none.'),
  rebuild: z
    .array(NodeName)
    .default([])
    .describe(
      'The replicas to rebuild before any nodes are added. Their existing data is moved aside, not deleted. Default: none.',
    ),
  synchronous: z
    .boolean()
    .optional()
    .describe(
      'Whether to enable synchronous replication once the cluster has two replicas, if it is not already enabled. Default: true when starting from a single node, otherwise false.',
    ),
  maxRate: Size.optional().describe(
    'The maximum amount of data to copy from the primary per second. Default: no limit.',
  ),
  catchUp: Duration.default(3_600_000).describe(
    'The time limit for a new node to catch up after it starts. Default: 1h.',
  ),
  learnerLag: learnerLag.describe(
    'The maximum lag at which a learner is promoted to a voting member (in Raft log entries for etcd). Default: 100.',
  ),
  restart: z
    .boolean()
    .optional()
    .describe(
      'Whether to restart every node at the end, which requires two switchovers. If false, only the new nodes are restarted. Default: false, or true if `approvals.before` lists a switchover or restart step.',
    ),
  ...runFields,
});
/**
 * A parsed ClusterGrowth document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type ClusterGrowthSpec = z.infer<typeof ClusterGrowthSpec>;

const WantedStorage = z.strictObject({
  directory: z
    .string()
    .regex(
      /^(\/(?!\.\.?(\/|$))([A-Za-z0-9._@+-]|\{node\})+)+$/,
      'an absolute path without a trailing slash that uses only letters, digits and the characters ". _ @ + -"',
    )
    .optional()
    .describe(
      'The new data directory on each host. {node} is replaced with the node ID. Default: unchanged.',
    ),
  checksums: z
    .boolean()
    .optional()
    .describe('Whether data checksums are enabled on the new storage. Default: unchanged.'),
  engine: Name.optional().describe('The storage engine of a custom service, as named by its adapter.'),
});
export type WantedStorage = z.infer<typeof WantedStorage>;

/**
 * The Zod schema for a storage change. The input is one object with `name` and the keys from the `spec`
 * section of the document. The file key `approveFinalize` is named `acceptance` in this schema.
 */
export const StorageChangeSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: WantedStorage.describe('The target storage configuration.'),
  nodes: z
    .array(NodeName)
    .min(1)
    .optional()
    .describe('The nodes to move to the new storage. Default: all nodes.'),
  feedFor: Duration.default(60_000).describe(
    "How long a node's old and new storage both receive changes before they are compared again. Default: 1m.",
  ),
  acceptance: z
    .boolean()
    .default(true)
    .describe(
      'Whether to require approval before the `finalize` step, which removes the old storage and makes rollback impossible. Default: true.',
    ),
  ...runFields,
});
/**
 * A parsed StorageChange document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type StorageChangeSpec = z.infer<typeof StorageChangeSpec>;

/**
 * The Zod schema for a rolling restart or maintenance task. The input is one object with `name` and the keys
 * from the `spec` section of the document.
 */
export const MaintenanceSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  task: Name.optional().describe(
    'The task to run on each node, from `tasks` in the Cluster document. Default: only restart the nodes.',
  ),
  nodes: z.array(NodeName).min(1).optional().describe('The nodes to include. Default: all nodes.'),
  ifPending: z
    .boolean()
    .default(false)
    .describe('Whether to include only the nodes with settings that await a restart. Default: false.'),
  switchBack: z
    .boolean()
    .default(false)
    .describe(
      'Whether to return the primary role to its original node at the end, which requires a second switchover. Default: false.',
    ),
  ...runFields,
});
/** A parsed Maintenance document. Defaults are applied, durations are in milliseconds, and sizes are in bytes. */
export type MaintenanceSpec = z.infer<typeof MaintenanceSpec>;

/**
 * The Zod schema for a pipeline. The input is one object with `name` and the keys from the `spec` section of
 * the document.
 */
export const PipelineSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  stages: z
    .array(Name)
    .min(1)
    .describe(
      "The names of the RollingUpgrade, VersionSwitch, MajorUpgrade, ClusterGrowth, StorageChange and Maintenance documents to run, in order. Stages apply to the pipeline's cluster, except that stages after a major upgrade apply to its target cluster.",
    ),
  onFailure: z
    .enum(['stay', 'rollback'])
    .default('stay')
    .describe(
      'What happens to completed stages when a later stage does not complete. `stay` keeps them. `rollback` rolls them back, but never undoes a finalized major upgrade or storage change, or the stages before it. The failed stage follows its own `onFailure` setting. Default: stay.',
    ),
});
/** A parsed Pipeline document, which lists its stages by name. */
export type PipelineSpec = z.infer<typeof PipelineSpec>;

/** `HH:MM`, UTC. */
const TimeOfDay = z.string().regex(timePatterns.minute, 'a UTC time of day, such as "02:30"');

/**
 * The Zod schema for a major upgrade. The input is one object with `name` and the keys from the `spec`
 * section of the document. The file key `observe.approveFinalize` is named `observe.acceptance` in this
 * schema.
 */
export const StorageMigrationSpec = z.strictObject({
  name: Name,
  method: z
    .literal('blue-green')
    .optional()
    .describe(
      '`blue-green` replicates to a second cluster. `pg-upgrade` upgrades in place and has different keys. Default: blue-green.',
    ),
  source: Name.describe('The `metadata.name` of the source cluster, which currently serves traffic.'),
  destination: Name.describe(
    'The `metadata.name` of the target cluster. The target must be initialized, empty and running the new version. With `copy.from: standby`, do not initialize the target: its data directories must be empty.',
  ),
  copy: z
    .strictObject({
      from: z
        .enum(['rows', 'standby'])
        .optional()
        .describe(
          'How the target cluster receives its initial data. `rows` copies the rows into an empty cluster that you created. `standby` creates a physical standby of the source and upgrades its data files. Default: rows.',
        ),
      streams: parallelism
        .default(3)
        .describe(
          'The number of table chunks to copy in parallel. With `from: standby`, the number of parallel upgrade jobs. Default: 3.',
        ),
      maxRate: Size.optional().describe(
        'With `from: standby`, the maximum amount of data that each standby copies from the source per second. Default: no limit.',
      ),
    })
    .refine(({ from, maxRate }) => from === 'standby' || maxRate === undefined, {
      path: ['maxRate'],
      error: '"maxRate" only together with "from: standby" (to throttle a row copy, reduce "streams")',
    })
    .prefault({})
    .describe('Settings for the initial data copy.'),
  validation: z
    .strictObject({
      streams: parallelism
        .default(2)
        .describe('The number of table chunks to hash in parallel on each cluster. Default: 2.'),
      mismatches: z
        .int()
        .min(1)
        .max(1000)
        .default(20)
        .describe(
          'The maximum number of mismatched rows to report per table, for the first 20 tables that differ. Default: 20.',
        ),
      values: z
        .boolean()
        .default(false)
        .describe(
          'Whether to report mismatched values in addition to keys and column names. The values are stored in the Temporal workflow history and in the report. Default: false.',
        ),
    })
    .prefault({})
    .describe('Settings for the row comparison between the source and target clusters.'),
  cutover: z
    .strictObject({
      approval: z
        .boolean()
        .default(true)
        .describe('Whether to require approval before the cutover to the target cluster. Default: true.'),
      maxWritePause: Duration.default(1000).describe(
        'How long writes can be paused to fence the source at cutover, or to take snapshots for a validation. An attempt that exceeds the limit is canceled, and writes resume. At cutover, enabling writes on the target takes additional time. Default: 1s.',
      ),
      window: z
        .strictObject({
          from: TimeOfDay.describe('The first minute of the cutover window, in UTC.'),
          to: TimeOfDay.describe(
            'The last minute of the cutover window, in UTC. A time earlier than `from` refers to the next day.',
          ),
        })
        .optional()
        .describe('The daily time range in which the cutover is allowed. Default: any time.'),
    })
    .prefault({})
    .describe('Settings for the cutover, which redirects writes to the target cluster.'),
  observe: z
    .strictObject({
      for: Duration.default(600_000).describe(
        'The minimum time between the cutover and the `finalize` step. Reverse replication keeps the source up to date during this period. Default: 10m.',
      ),
      synchronousReverse: z
        .boolean()
        .default(true)
        .describe(
          'Whether the target acknowledges a commit only after the source has received it, so that a rollback loses no writes even if the target fails. If false, you must acknowledge the risk `reverse-asynchronous`. Default: true.',
        ),
      maxCommitWait: Duration.default(30_000).describe(
        'The maximum time that a commit on the target waits for the source. If the source is unreachable or cannot apply a change, reverse replication becomes asynchronous after this time, and the run reports the switch. If the target then fails, a rollback loses the writes that did not reach the source. Default: 30s.',
      ),
      acceptance: z
        .boolean()
        .default(true)
        .describe(
          'Whether to require approval before the `finalize` step, which retires the source cluster and makes rollback impossible. Default: true.',
        ),
    })
    .prefault({})
    .describe(
      'Settings for the observation period after the cutover, during which you can roll back to the source cluster.',
    ),
  ...runFields,
});
/**
 * A parsed MajorUpgrade document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type StorageMigrationSpec = z.infer<typeof StorageMigrationSpec>;

/**
 * The Zod schema for a MajorUpgrade with `method: pg-upgrade`. The input is one object with `name` and the keys from
 * the `spec` section of the document.
 */
export const InPlaceUpgradeSpec = z.strictObject({
  name: Name,
  method: z
    .literal('pg-upgrade')
    .describe('Upgrades the cluster on its existing hosts, with a short outage.'),
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: z
    .string()
    .regex(/^[1-9]\d*$/, 'a major version such as "18"')
    .describe('The target major version, such as "18".'),
  transferMode: z
    .enum(['link', 'clone', 'copy'])
    .optional()
    .describe(
      'How `pg_upgrade` transfers the data files. Default: the fastest mode that permits a rollback.',
    ),
  jobs: parallelism
    .optional()
    .describe('The number of parallel `pg_upgrade` processes. Default: selected automatically.'),
  cutover: z
    .strictObject({
      approval: z
        .boolean()
        .default(true)
        .describe(
          'Whether to require approval after the trial has predicted the write pause. Default: true.',
        ),
      maxWritePause: Duration.refine((ms) => ms > 0 && ms <= 86_400_000, 'a duration between 1ms and 24h')
        .default(60_000)
        .describe(
          'The run rolls back if the predicted or actual write pause exceeds this limit. The rollback takes additional time. Default: 1m.',
        ),
    })
    .prefault({})
    .describe('Settings for the cutover, which stops and converts the cluster.'),
  approveFinalize: z
    .boolean()
    .default(true)
    .describe(
      'Whether to require approval before the `finalize` step, which deletes the data of the previous version. Default: true.',
    ),
  ...runFields,
  onFailure: z
    .literal('rollback')
    .default('rollback')
    .describe(
      'A failure always causes a rollback until the new version accepts writes. Later failures wait for an operator.',
    ),
});
/** A parsed MajorUpgrade document with `method: pg-upgrade`. Defaults are applied, and durations are in milliseconds. */
export type InPlaceUpgradeSpec = z.infer<typeof InPlaceUpgradeSpec>;

/** The settings of a node drain. They come from command-line options and defaults instead of a document. */
export const NodeDrainSpec = z.strictObject({
  name: z.string().min(1),
  cluster: Name,
  node: NodeName.describe('The node to drain.'),
  ...runFields,
});
export type NodeDrainSpec = z.infer<typeof NodeDrainSpec>;

export type RunSettings = Pick<RollingUpgradeSpec, 'name' | keyof typeof runFields>;

export const apiVersion = 'rollgate/v1';

export function nodeSpec(cluster: ClusterSpec, id: string): NodeSpec {
  const node = cluster.nodes.find((n) => n.id === id);
  if (!node) throw new RangeError(`cluster ${cluster.name} has no node named ${id}`);
  return node;
}
