import { z } from 'zod';
import { Name, VersionText } from '../../core/spec.js';

/** It grows when an adapter that is right today would be wrong. New verbs and new optional fields do not change it. */
export const protocolVersion = 1;

const Text = z.string().min(1).max(2000);
const Count = z.int().min(0);
const Id = z.string().min(1).max(200);

const Node = z.object({
  id: z.string(),
  address: z.string().describe('host:port'),
  group: z.string().describe('Its shard: `group` of the cluster file.'),
});

const AcceptAs = Name.optional().describe('A name under which a run may accept it, such as no-persistence.');

/** What the system says against a run, in its own words. */
const Objection = z.strictObject({
  code: z.string().regex(/^[A-Z][A-Z0-9_]{2,60}$/, 'a code such as DISK_FULL'),
  message: Text.describe('What was seen.'),
  remedy: Text.describe('What to do.'),
  acceptAs: AcceptAs,
});

/** An adapter answers with one of these; or with `{"refused": "why"}` where nothing was changed. */
export const answers = {
  describe: z
    .strictObject({
      protocol: z.literal(protocolVersion),
      system: z
        .string()
        .regex(/^[a-z0-9][a-z0-9-]{0,30}$/, 'a short name in lower case')
        .describe('What it is called.'),
      verbs: z
        .array(z.string().min(1).max(50))
        .describe('What the adapter answers to. Verbs that this release does not know are passed over.'),
      acknowledges: z
        .enum(['quorum', 'primary'])
        .optional()
        .describe(
          'Who must have a write before it is acknowledged: most of the voters, or the primary alone.',
        ),
      lagUnit: z
        .string()
        .regex(/^[a-z]{1,20}$/, 'a word such as bytes')
        .default('entries')
        .describe('What `lag` and `applied` count.'),
      atomicWrites: z
        .boolean()
        .default(false)
        .describe('Whether a write of several entries is all or nothing.'),
      releases: z
        .strictObject({
          series: z
            .int()
            .min(1)
            .max(3)
            .default(1)
            .describe('How many leading numbers of a version name its series: 1 for 2.x, 2 for 2.4.x.'),
          order: z
            .array(VersionText)
            .optional()
            .describe('All series from the oldest on, where numbers were left out. Default: 2 follows 1.'),
          reversible: z
            .enum(['always', 'within-series', 'never'])
            .optional()
            .describe('Whether an earlier release runs on data that a later one has used. Default: unknown.'),
          understands: z
            .record(VersionText, z.array(VersionText).min(1))
            .optional()
            .describe('Series → the feature levels that its releases understand.'),
        })
        .prefault({})
        .describe('An upgrade goes to the next series at most.'),
      storage: z
        .strictObject({
          engines: z.array(Name).min(1).max(100).describe('The kinds of storage that a node may be given.'),
          cutover: z.enum(['stopped', 'running']).describe('How the node has to be for `cutover`.'),
        })
        .optional()
        .describe('Needed for a change of storage.'),
    })
    .describe('What the adapter can do; asked once by each worker.'),
  observe: z
    .strictObject({
      cluster: Id.describe('The same on all nodes of one group, and never the same for two clusters.'),
      pid: z.int().min(1).optional().describe('Process ID of the node on its host.'),
      version: VersionText.describe('Of the release that runs.'),
      role: z
        .enum(['primary', 'replica', 'learner', 'none'])
        .describe('learner: follows without a vote; none: no member now, or it knows of no primary.'),
      epoch: Count.optional().describe('Grows whenever the primary changes: term, view, ballot.'),
      applied: Count.optional().describe('The last entry of the log that it has applied.'),
      committed: Count.optional().describe('The last entry that it knows to be committed. Default: applied.'),
      inSync: z
        .boolean()
        .optional()
        .describe('In place of `applied`: whether it has a whole copy, and gets what its primary writes.'),
      lag: Count.optional().describe(
        'Beside `inSync`: how much it lacks of what its primary had when this question began.',
      ),
      leads: Count.optional().describe(
        'How many groups it leads beside the one that `role` speaks of: raft groups, partitions.',
      ),
      serving: z.boolean().describe('Whether it does for clients what a node of its role does.'),
      follows: Id.optional().describe('The node that it sees as the primary.'),
      voters: z.array(Id).max(1000).optional().describe('Nodes that have a vote, itself included.'),
      members: z
        .array(Id)
        .max(1000)
        .optional()
        .describe('All nodes of its list, with a vote or without. Needed to add and remove them.'),
      stop: z
        .strictObject({ safe: z.boolean(), why: Text, acceptAs: AcceptAs })
        .optional()
        .describe('Where there are no voters: whether clients could go on without this node.'),
      level: VersionText.optional().describe('The feature level that it behaves by.'),
      levelSince: Count.optional().describe('The entry of the log at which that level began.'),
      understands: z
        .array(VersionText)
        .optional()
        .describe('The feature levels that the running release knows.'),
      inFlight: z
        .strictObject({ count: Count, oldestMs: Count })
        .optional()
        .describe('Requests that would be cut off by a stop. Default: a stop lets them end.'),
      obstacles: z.array(Objection).max(100).default([]).describe('What forbids an upgrade now.'),
    })
    .refine((said) => said.applied !== undefined || said.inSync !== undefined, {
      error: 'is needed; or inSync and lag, where positions begin anew with each primary',
      path: ['applied'],
    })
    .describe('How one node is now, by its own word. Changes nothing.'),
  write: z.strictObject({ acknowledged: z.literal(true) }).describe('Write entries, once.'),
  read: z
    .strictObject({ entries: z.array(z.tuple([z.string(), z.string()])) })
    .describe('All entries whose key begins with a prefix.'),
  erase: z.strictObject({}).describe('Remove all entries whose key begins with a prefix.'),
  transfer: z.strictObject({}).describe('Make another node the primary.'),
  attach: z.strictObject({}).describe('Let one node follow the primary.'),
  drain: z.strictObject({}).describe('Let one node hand over all that it leads, and lead nothing new.'),
  rejoin: z.strictObject({}).describe('Let a node that was drained lead again.'),
  raise: z.strictObject({}).describe('Commit the entry by which all nodes go to a feature level.'),
  lower: z.strictObject({}).describe('The same to a level below.'),
  add: z.strictObject({}).describe('Enter a node in the list, without a vote.'),
  promote: z.strictObject({}).describe('Give a node of the list its vote.'),
  remove: z.strictObject({}).describe('Take a node out of the list.'),
  compare: z
    .strictObject({
      at: Count.min(1).describe('The entry of the log.'),
      digest: Id.describe(
        'Of everything that the node held when it had applied that entry and no later one; equal where the copies are.',
      ),
    })
    .describe('What one node held at one entry of the log, by its own word.'),
  backup: z
    .strictObject({
      applied: Count.optional().describe(
        'The last entry of the log that is in it; needed where `observe` says one.',
      ),
      content: Text.describe('What it holds, for people, such as `1042 keys`.'),
    })
    .describe('Save everything that the node holds to a file.'),
  storages: z
    .strictObject({
      storages: z
        .record(Name, z.enum(['serving', 'fed', 'made', 'partial']))
        .refine((all) => Object.keys(all).length > 0, 'a node has a storage')
        .refine((all) => Object.values(all).filter((s) => s === 'serving').length < 2, 'one serves at most')
        .describe(
          'Engine → its state. fed: has all that the node has confirmed; made: whole, as of some entry; partial: anything less, also an export alone.',
        ),
    })
    .describe('The storages that one node has. Changes nothing.'),
  wire: z
    .strictObject({
      wire: Text.describe('Who it is, protocols, formats; nothing that a restart or an election changes.'),
    })
    .describe('What one node says to its peers. Changes nothing.'),
  export: z
    .strictObject({ at: Count.min(1).describe('The last entry of the log that is in it.') })
    .describe('Export the durable state of one node, for a new storage.'),
  import: z.strictObject({}).describe('Make the new storage of that export.'),
  digest: z
    .strictObject({
      at: Count.min(1).describe('The entry of the log.'),
      digest: Id.describe('Of all that it holds up to that entry; the same for each engine.'),
    })
    .describe('Read one storage of a node from its disk.'),
  feed: z
    .strictObject({})
    .describe('Let the storage that does not serve catch up, and get every write from now on.'),
  cutover: z.strictObject({}).describe('Let the node serve from the storage that is fed.'),
  drop: z.strictObject({}).describe('Remove the storage that does not serve, and its export.'),
} as const;

export type Verb = keyof typeof answers;
export type Answer<V extends Verb> = z.infer<(typeof answers)[V]>;

export const Refusal = z
  .strictObject({ refused: Text.describe('Why.') })
  .describe('Nothing was changed, for sure.');

/** In a session there is no exit code that could say it. */
export const Doubt = z
  .strictObject({ unknown: Text.describe('Why.') })
  .describe('Nobody knows what came of it.');

/** No question, but the last argument of a process that answers `write` and `read`, a line for a line, until its input ends. */
export const sessionVerb = 'session';

/** What stands in every question. */
export const Question = z.object({
  protocol: z.literal(protocolVersion),
  verb: z.string().describe('Also the last argument of the program.'),
  withinMs: z.int().min(1).describe('An answer that comes later is none: the program has been ended then.'),
  cluster: z.object({ name: z.string(), nodes: z.array(Node) }),
  node: Node.describe('Whom the question is about, or through whom it is done.'),
  parameters: z.record(z.string(), z.unknown()).describe('`settings.parameters` of the cluster file.'),
});

const Prefix = z.string().describe('May be empty: then all keys begin with it.');

const Change = z.object({
  member: z.string().describe('The node that joins or leaves. The primary is asked.'),
  at: z.string().describe('Its address in the cluster file.'),
});

const OneStorage = z.object({ engine: z.string().describe('Which storage of the node is meant.') });

/** What a verb is asked with besides. In the environment it stands as well, as `ROLLGATE_ENTRIES` and so on. */
export const requests = {
  describe: z.object({}),
  observe: z.object({}),
  write: z.object({
    entries: z
      .array(z.tuple([z.string(), z.string()]))
      .describe('Keys and their values, of letters, digits and `. _ / : -`.'),
  }),
  read: z.object({
    prefix: Prefix,
    stale: z
      .boolean()
      .describe(
        'true: what the node itself holds now; false: the newest, as a client reads it that must not be told old values.',
      ),
  }),
  erase: z.object({ prefix: Prefix }),
  transfer: z.object({
    to: z.string().describe('The node that shall be the primary. Asked of the present one.'),
  }),
  attach: z.object({
    to: z.string().describe('The primary. Asked of the node that shall follow it.'),
    at: z.string().describe('Its address in the cluster file.'),
  }),
  drain: z.object({}),
  rejoin: z.object({}),
  raise: z.object({ level: z.string() }),
  lower: z.object({ level: z.string() }),
  add: Change,
  promote: Change,
  remove: Change,
  compare: z.object({
    at: z
      .int()
      .optional()
      .describe(
        'Absent: the primary is asked, and chooses an entry that every node will know when it is asked.',
      ),
  }),
  backup: z.object({
    path: z.string().describe('Of the file, on the host of the worker. There is none there yet.'),
  }),
  storages: z.object({}),
  wire: z.object({}),
  export: OneStorage,
  import: OneStorage.extend({ at: z.int().describe('What `export` has answered.') }),
  digest: OneStorage.extend({
    at: z.int().optional().describe('Absent: the last entry that the node has applied, or a later one.'),
  }),
  feed: OneStorage,
  cutover: OneStorage,
  drop: OneStorage,
} as const satisfies Record<Verb, z.ZodObject>;

type Fixed<T> = T extends object ? { readonly [K in keyof T]: Fixed<T[K]> } : T;
export type Arguments = { readonly [V in Verb]: Fixed<z.infer<(typeof requests)[V]>> };

/** What no system can do without: a look at each node, and writes by which replication and the result are proven. */
export const requiredVerbs = ['describe', 'observe', 'write', 'read'] as const satisfies Verb[];
