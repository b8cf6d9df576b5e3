import { z } from 'zod';
import { migrationPhases, reverseAsynchronous } from '../../core/index.js';
import { nodeStatuses } from '../../core/run/state.js';

/** ISO 8601 in UTC. */
export const Time = z.iso.datetime();

export const Count = z.int().min(0);

/** Milliseconds. */
export const Ms = z.number().min(0);

/** A version switch: what was shown before it, and what every node said after it (R-SWITCH). */
const Switch = z.strictObject({
  group: z.string(),
  from: z.string().describe('The feature level before it; `unknown` when it was not learned.'),
  to: z.string(),
  how: z
    .enum(['by-last-node', 'by-command', 'lower', 'cancel'])
    .describe(
      'by-last-node: the system raises the feature level when its last node changes; by-command: one command changed it, up or down; lower: it was told to go to a lower one; cancel: a downgrade under way was withdrawn.',
    ),
  at: Time.optional().describe('When every node was seen on the feature level; absent: not yet, or never.'),
  clearedAt: Time.optional().describe('When predicates, approval and burn-in were done.'),
  nodesAtLevel: z.array(z.string()).describe('The nodes that said so themselves.'),
  position: z
    .string()
    .optional()
    .describe(
      "Where in the log it changed, the same on every node, in the system's notation; absent: the system does not say.",
    ),
  predicates: z
    .array(z.strictObject({ name: z.string(), observed: z.string(), at: Time }))
    .describe('What was true before it, each with what was seen then.'),
});

const Backup = z.strictObject({
  name: z.string(),
  content: z.string().describe("What it holds, in the system's words."),
  sha256: z.string(),
  bytes: Count,
  path: z.string().describe("On the worker's host."),
  at: Time,
  restored: z
    .literal(false)
    .optional()
    .describe('Nobody has tried to restore it. Absent: it was restored and compared before the run went on.'),
});

/** What the summary of a cluster formation has at its top level, and no other (R-FORM). */
const formationFields = {
  seed: z.string().optional().describe('Of a formation: the node whose standalone it began with.'),
  stages: z.array(z.string()).optional().describe('Of a formation: what this run was asked to do.'),
  mode: z
    .enum(['standalone', 'preparing', 'seeded', 'cluster'])
    .optional()
    .describe("Of a formation: what the mode file beside the seed's data says; absent: it was not read."),
  checkpoint: z.string().optional().describe('Its last milestone; absent: none yet.'),
  checkpoints: z
    .array(z.strictObject({ name: z.string(), at: Time }))
    .optional()
    .describe('The milestones that this run has reached, in order.'),
  keptStandalone: z.string().optional().describe("Where the standalone's own data is kept."),
  snapshot: z
    .strictObject({
      content: z.string().describe("What it holds, in the system's words."),
      sha256: z.string(),
      hash: z.string().describe('Over everything that it holds: the seed was compared with it.'),
      bytes: Count,
    })
    .optional()
    .describe('What the seed was restored from.'),
};

/** A row that is not the same on both sides. */
const Difference = z.strictObject({
  table: z.string(),
  kind: z
    .enum(['missing', 'extra', 'differs'])
    .describe('missing: only on the source; extra: only on the destination; differs: other values.'),
  key: z
    .record(z.string(), z.string().nullable())
    .describe('Of the replica identity; without one, of the whole row.'),
  columns: z.array(
    z.strictObject({
      name: z.string(),
      source: z.string().nullable().optional(),
      destination: z.string().nullable().optional(),
    }),
  ),
});

/** Both copies, compared at exactly one position. */
const Cut = z.strictObject({
  name: z.string(),
  position: z.string().describe("In the system's notation."),
  tables: Count.describe('How many were compared.'),
  rows: Count.describe('Of the source.'),
  mismatches: Count.describe('Rows that differ; a table whose sums differ counts at least one.'),
  writePauseMs: Ms.describe('How long writers waited for it; 0: nobody wrote to either side.'),
  at: Time.describe('When the comparison began.'),
  endedAt: Time,
  differing: z
    .array(
      z.strictObject({
        table: z.string(),
        rows: z.strictObject({ source: Count, destination: Count }),
      }),
    )
    .describe('Tables that are not equal.'),
  differences: z.array(Difference).describe('Located rows, as many of each table as the spec asks for.'),
});

/** One change of the side that takes the writes. */
const Move = z.strictObject({
  direction: z.enum(['forward', 'back']),
  result: z
    .enum(['in-progress', 'done', 'undone'])
    .describe('undone: given up, the former side was opened again.'),
  validation: z.string().describe('The comparison that allowed it: name of the cut, @, position.'),
  startedAt: Time,
  openedAt: Time.optional(),
  position: z.string().optional().describe('Where the former side ended.'),
  writeGapMs: Ms.optional().describe(
    'What the effects saw: from the first writer that waited until the other side was open.',
  ),
  measuredGapMs: Ms.optional().describe(
    "From the probe's record: the longest pause in acknowledged writes in that time, reconnecting included; absent if not measured.",
  ),
});

/** What a destination that was declared lost has taken with it. */
const LossWindow = z.strictObject({
  window: z.literal(reverseAsynchronous).describe('The name by which the spec accepts it.'),
  from: Time.describe('When the destination took the writes.'),
  to: Time.describe('When it was given up.'),
  lost: Count.optional().describe("Of the probe's writes; absent: not measured."),
});

/** What the summary of a storage migration has, and no other (R-MIG). */
const Migration = z.strictObject({
  phase: z.enum(migrationPhases),
  authority: z.enum(['source', 'destination']).describe('The side that takes the writes.'),
  source: z.string(),
  destination: z.string(),
  phases: z.array(z.strictObject({ phase: z.enum(migrationPhases), at: Time })).describe('As entered.'),
  copy: z
    .strictObject({
      rows: Count,
      bytes: Count,
      ms: Ms.optional().describe('Keys and indexes included; absent: not done.'),
      ranges: Count,
      done: Count.describe('Ranges that have been copied.'),
    })
    .optional()
    .describe('The first copy of the rows; absent: not begun.'),
  standby: z
    .strictObject({
      node: z.string().describe('Whose standby of the source became the primary of the destination.'),
      indexes: z
        .strictObject({ checked: Count, rebuilt: Count })
        .optional()
        .describe(
          'Those that another library may sort, and how many were built anew; absent: not checked yet.',
        ),
    })
    .optional()
    .describe('In place of copy, with copy.from standby.'),
  cuts: z.array(Cut).describe('Every comparison, in order.'),
  switches: z.array(Move),
  foreignWrites: z
    .array(z.strictObject({ side: z.enum(['source', 'destination']), tables: z.array(z.string()) }))
    .optional()
    .describe('Tables that were written on a fenced cluster, including those repaired since.'),
  asynchronousSince: z
    .string()
    .optional()
    .describe(
      'When commits on the destination stopped waiting for the source, because of `observe.maxCommitWait`.',
    ),
  sourceVerifiedBy: z
    .enum(['audit', 'comparison'])
    .optional()
    .describe(
      'How finalization verified, for all clients, that no write exists only on the source. Absent: not verified.',
    ),
  lossWindow: LossWindow.optional().describe(
    'Absent: the destination was not lost, or every write that it confirmed was on the source.',
  ),
});

/**
 * `summary.json`: what a run leaves for programs. Version 1; fields are only ever added to it. Times are
 * ISO 8601 in UTC, durations are milliseconds. A field that could not be learned is absent or `null`, never 0.
 */
const Verdict = z.enum(['pass', 'hold', 'unknown']);
const Reversibility = z.enum(['free', 're-roll', 'cut-back', 'take-out', 'restore', 'none']);

const Run = z.strictObject({
  id: z.string(),
  workflowId: z.string(),
  kind: z.string(),
  name: z.string(),
  cluster: z.string(),
  system: z.string(),
  target: z.string(),
  startedAt: Time,
  endedAt: Time.optional(),
  outcome: z.enum(['completed', 'rolled-back', 'aborted', 'failed', 'running']),
});

const Plan = z.strictObject({
  hash: z.string().describe('What approvals are bound to.'),
  kind: z.enum(['possible', 'done', 'refused']),
  steps: z.array(
    z.strictObject({
      id: z.string(),
      title: z.string(),
      node: z.string().optional(),
      reversibility: Reversibility,
      approval: z.boolean(),
    }),
  ),
  refusals: z.array(
    z.strictObject({
      code: z.string(),
      node: z.string().optional(),
      message: z.string(),
      remedy: z.string(),
      acceptAs: z.string().optional(),
    }),
  ),
  notes: z.array(z.string()),
  pointOfNoReturn: z.string().optional(),
});

const Step = z.strictObject({
  id: z.string(),
  title: z.string(),
  startedAt: Time,
  endedAt: Time.optional(),
  result: z.enum(['done', 'failed', 'skipped', 'interrupted']).optional(),
});

const Node = z.strictObject({
  id: z.string(),
  group: z.string(),
  roleBefore: z.string(),
  roleAfter: z
    .string()
    .describe('As last observed, of a seed that has not served yet its mode; `unknown` when it was not.'),
  from: z.string(),
  to: z.string(),
  version: z.string().optional().describe('The version it last reported itself.'),
  level: z.string().optional().describe('The feature level it last reported itself; absent: it has none.'),
  lag: z.number().optional().describe('As last observed, in the unit of positions.'),
  status: z.enum(nodeStatuses),
  restartedAt: Time.optional().describe(
    'When it came up from what lies on its disk, in the proof at the end.',
  ),
  kept: z.string().optional().describe('Where a growth has set its data aside.'),
  storage: z.string().optional().describe('What it serves from, in a change of storage.'),
  reason: z.string().optional(),
  swappedAt: Time.optional().describe('When its software was first touched; absent: it runs what it ran.'),
  startedAt: Time.optional(),
  endedAt: Time.optional(),
});

const Switchover = z.strictObject({
  group: z.string(),
  from: z.string(),
  to: z.string().optional(),
  result: z.enum(['in-progress', 'done', 'restored', 'failed']),
  how: z
    .enum(['fence', 'transfer', 'handover'])
    .optional()
    .describe(
      'fence: the old primary was stopped first; transfer: one committed operation, whose epoch is the fence; handover: the manager of the cluster moved it, without a fence. Absent: not told by the plan.',
    ),
  epochBefore: z.int().optional(),
  epochAfter: z.int().optional(),
  fencePosition: z.string().optional().describe("Where the old primary stopped, in the system's notation."),
  candidatePosition: z.string().optional().describe('What the new primary had applied when it was chosen.'),
  clientsWaitedMs: Ms.optional().describe(
    'How long the clients of a router that holds them have waited at most, their connections to the new primary included. Where an attempt broke off, counted from the beginning of the first.',
  ),
  takeover: z
    .strictObject({ silent: z.string(), by: z.string() })
    .optional()
    .describe(
      "The worker that fell silent in it, and the one that stood by and went on, as pid@host. Absent also where Temporal's retry came first.",
    ),
  writeGapMs: Ms.optional().describe(
    'The longest write gap of its group that overlaps the switchover; absent if not measured.',
  ),
  writeGapAtMostMs: Ms.optional().describe(
    'In place of writeGapMs, with several groups: its gap is not among the longest that were kept of its group, and so not longer than this.',
  ),
  startedAt: Time,
  fencedAt: Time.optional(),
  promotedAt: Time.optional().describe(
    'Absent also where no worker reported the promotion, e.g. because it died just after.',
  ),
  endedAt: Time.optional(),
});

const Gate = z.strictObject({
  name: z.string(),
  node: z.string().optional(),
  verdict: Verdict,
  observed: z.string(),
  required: z.string(),
  at: Time,
});

const OfGroup = z.string().optional().describe('Whose clients saw it; absent: there are no `groups`.');

const Gap = z.strictObject({ ms: Ms, from: Time, to: Time, during: z.string(), group: OfGroup });

/** What the clients of one replication group saw (R-OWN-3). */
const GroupWrites = z.strictObject({
  id: z.string(),
  writers: Count,
  acknowledged: Count,
  lost: Count,
  unknown: Count,
  longestGapMs: Ms.nullable(),
  longestGapDuring: z.string().nullable(),
  longestReadGapMs: Ms.nullable(),
  longestReadGapDuring: z.string().nullable(),
  longestWaitMs: Ms.nullable(),
  longestWaitDuring: z.string().nullable(),
  gaps: z.array(Gap).describe('Its longest write gaps, longest first.'),
});

const Linearizability = z.strictObject({
  verdict: z.enum(['linearizable', 'violated', 'unchecked']),
  operations: Count.describe('Writes and reads in the history; a write without an answer is open-ended.'),
  registers: Count,
  reason: z.string().optional().describe('Why it was not checked, or what no order explains.'),
});

const Writes = z.strictObject({
  acknowledged: Count,
  lost: Count.describe('Acknowledged, and not in the cluster afterwards. More than 0 fails the run.'),
  unknown: Count.describe('Sent and never answered: may or may not be there.'),
  resurrected: Count.describe('Refused, and present afterwards.'),
  lostKeys: z.array(z.string()).describe('Up to 100 of the lost writes.'),
  lostBetween: z
    .strictObject({ from: Time, to: Time })
    .optional()
    .describe('When the first and the last of them were acknowledged; absent: none is lost.'),
  longestGapMs: Ms.nullable().describe(
    'Between two acknowledged writes over all clients; with `groups`, of any one group.',
  ),
  longestGapDuring: z.string().nullable(),
  longestGapGroup: OfGroup,
  longestReadGapMs: Ms.nullable(),
  longestReadGapDuring: z.string().nullable(),
  longestReadGapGroup: OfGroup,
  longestWaitMs: Ms.nullable().describe(
    'Of any one writer of the probe, from its first attempt to the acknowledgement.',
  ),
  longestWaitDuring: z.string().nullable(),
  longestWaitGroup: OfGroup,
  gaps: z.array(Gap).describe('The longest write gaps, longest first.'),
  unobserved: z
    .array(Gap)
    .describe('When no probe was alive: nothing is known of clients then, and no gap is told.'),
  reads: Count,
  writers: Count,
  groups: z
    .array(GroupWrites)
    .optional()
    .describe('Each shard by itself; absent: there is one, or the clients of the system cannot keep to one.'),
  linearizability: Linearizability.optional().describe(
    "Whether one order of all writes and reads explains every read; absent: the system's probe has no registers.",
  ),
  startedAt: Time,
  endedAt: Time,
});

const Failure = z.strictObject({
  code: z.string(),
  message: z.string(),
  remedy: z.string(),
  step: z.string().optional(),
  node: z.string().optional(),
  at: Time,
});

const Borrowed = z.strictObject({
  id: z.string(),
  kind: z.string(),
  node: z.string().optional(),
  name: z.string(),
  formerValue: z.string().optional().describe('Absent: it did not exist before.'),
  value: z.string(),
  borrowedAt: Time,
  giveBack: z.string().describe('What gives it back by hand.'),
});

export const Summary = z.strictObject({
  schemaVersion: z.literal(1),
  run: Run,
  /** `back`: the run is rolling back, or has. */
  direction: z.enum(['forward', 'back']),
  phase: z.string(),
  asOf: Time.describe('The last thing this summary knows of.'),
  plan: Plan.optional().describe('Absent when the run ended before it had one.'),
  steps: z.array(Step).describe('What was really done, in order; a retried step is there again.'),
  nodes: z.array(Node),
  switchovers: z.array(Switchover),
  switch: Switch.optional().describe('The last version switch of the run.'),
  switches: z.array(Switch).describe('All of them, in order.'),
  backups: z.array(Backup),
  ...formationFields,
  migration: Migration.optional().describe('Of a storage migration.'),
  gates: z.array(Gate).describe('The latest verdict of each gate and node.'),
  measurement: z
    .enum(['measured', 'pending', 'off', 'missing'])
    .describe('pending: the ledger is read at the end; off: no probe was to run; missing: no ledger came.'),
  writes: Writes.optional().describe('Present when measured.'),
  stall: z
    .strictObject({
      since: Time,
      what: z.string(),
      causes: z.array(z.strictObject({ code: z.string(), message: z.string(), remedy: z.string() })),
    })
    .optional()
    .describe('Writers wait for this, and it does not come; absent: writes pass, as far as somebody looks.'),
  waiting: z
    .strictObject({ step: z.string(), title: z.string(), since: Time, expiresAt: Time })
    .optional()
    .describe('The approval that is waited for.'),
  waitingForWindow: z
    .strictObject({
      step: z.string(),
      title: z.string(),
      since: Time,
      why: z.string(),
      opensAt: Time.optional(),
      text: z.string(),
    })
    .optional()
    .describe('The step that waits for a window, or for the end of a freeze.'),
  windowWaits: z
    .array(
      z.strictObject({
        step: z.string(),
        why: z.string(),
        from: Time,
        to: Time.optional(),
        rested: z.literal(true).optional(),
      }),
    )
    .readonly()
    .optional()
    .describe('When windows and freezes have held a step. rested: the probe was stopped for that time.'),
  decisions: z.array(
    z.strictObject({
      action: z.string(),
      by: z.string(),
      reason: z.string(),
      at: Time,
      step: z.string().optional(),
      accepted: z.boolean(),
      note: z.string().optional(),
    }),
  ),
  borrowed: z.array(Borrowed).describe('What is still borrowed.'),
  leftUndone: z
    .array(z.strictObject({ what: z.string(), command: z.string(), error: z.string() }))
    .describe('What compensation could not undo, with the command that does.'),
  followUps: z
    .array(z.strictObject({ what: z.string(), command: z.string() }))
    .readonly()
    .optional()
    .describe('Tasks that remain for the operator, each with its command.'),
  windows: z
    .array(z.strictObject({ name: z.string(), risk: z.string() }))
    .describe('Windows of possible loss that the spec accepted.'),
  failure: Failure.optional(),
  cause: Failure.optional().describe(
    'For which the run has turned back by itself; it stays when the rollback has ended well.',
  ),
  resumeHint: z.string().describe('How to go on from here; empty when the run has ended.'),
  faults: z
    .array(z.strictObject({ kind: z.string(), during: z.string(), at: Time }))
    .describe('Faults that were injected on purpose, by the demo or a test.'),
  timeline: z.array(
    z.strictObject({
      at: Time,
      kind: z.string(),
      step: z.string().optional(),
      node: z.string().optional(),
      text: z.string(),
    }),
  ),
});
export type Summary = Frozen<z.infer<typeof Summary>>;

/** A value of which nothing is changed, however deep. */
export type Frozen<T> = T extends object ? { readonly [K in keyof T]: Frozen<T[K]> } : T;
