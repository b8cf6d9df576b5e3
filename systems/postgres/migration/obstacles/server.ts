import { escapeIdentifier, escapeLiteral } from 'pg';
import type { EffectContext, Host, NodeSpec, Obstacle, Pair, TableSize } from '../../../../core/index.js';
import { listed, nodeSpec, RollgateError } from '../../../../core/index.js';
import { ourSlots, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { columnOf, scalar } from '../../server/query.js';
import { settingsOf } from '../../server/sessions.js';
import { parseStandbyNames } from '../../server/standby-names.js';
import { isOfFormerKind, isUserSchema } from '../bookkeeping.js';
import { synchronousWith } from '../cutover/side-state.js';
import type { RoomForWal } from '../stream/kept-wal.js';
import {
  counted,
  type Look,
  majorOf,
  namesInTheWay,
  namesOf,
  obstaclesFrom,
  placeOf,
  type Question,
  rowsInTheWay,
  rowsOf,
} from './look.js';

/** Subscriptions and their senders have the names of their slots. */
const ours = ourSlots;

/** What each of the two servers must have room for: it sends in one direction and applies in the other. */
export function serverQuestions(look: Look): Question[] {
  const place = placeOf(look);
  return [
    namesInTheWay(
      look,
      'its wal_level',
      "SELECT current_setting('wal_level') WHERE current_setting('wal_level') <> 'logical'",
      (level) => ({
        code: 'PG_WAL_LEVEL',
        message: `wal_level of ${place} is ${level}, and both sides send their changes as logical ones`,
        remedy: `ALTER SYSTEM SET wal_level = 'logical'; on every node of the ${look.side}, then restart them: a rolling upgrade to the version that they have does it.`,
      }),
    ),
    // Who reads one would read from a server that gets no writes any more.
    namesInTheWay(
      look,
      'who else uses logical slots',
      `SELECT slot_name FROM pg_replication_slots
        WHERE slot_type = 'logical' AND slot_name <> ALL ($1) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_FOREIGN_SLOTS',
        message: `${counted(names.length, 'logical slot')} of others on ${place}: ${listed(names)}; who reads from it would not follow to the other side`,
        remedy: `End its reader and drop it: SELECT pg_drop_replication_slot('${first}'); after the cutover let the reader begin anew on the destination.`,
      }),
      [ours],
    ),
    // What arrives from elsewhere has an origin, and the streams of a migration carry what has none.
    rowsInTheWay<{ name: string; database: string }>(
      look,
      'what else it subscribes to',
      `SELECT format('%I', s.subname) AS name, d.datname AS database
         FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid WHERE s.subname <> ALL ($1) ORDER BY 1`,
      (first, found) => ({
        code: 'PG_SUBSCRIBER',
        message: `${place} is a subscriber itself: ${listed(found.map((s) => `${s.name} in database ${s.database}`))}; what it receives is not carried on, as its origin is another one`,
        remedy: `In database ${first.database}: DROP SUBSCRIPTION ${first.name}; and subscribe again after the acceptance.`,
      }),
      [ours],
    ),
    namesInTheWay(
      look,
      'whether sessions write under an origin of their own',
      `SELECT quote_literal(o.roname) FROM pg_replication_origin o
        WHERE NOT starts_with(o.roname, 'rollgate')
          AND NOT EXISTS (SELECT FROM pg_subscription s WHERE o.roname ~ ('^pg_' || s.oid || '(_|$)')) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_ORIGINS',
        message: `replication origins on ${place}: ${listed(names)}; what a session writes that has set itself up with one is taken for something that came from elsewhere, and is not carried`,
        remedy: `SELECT pg_replication_origin_drop(${first}); or accept replication-origins when nobody uses it any more.`,
        acceptAs: 'replication-origins',
      }),
    ),
    // The slot is made only when every transaction that writes has ended, in whichever database; and no side is closed
    // while one holds its tables, which it does until somebody ends it.
    rowsInTheWay<{ name: string; database: string }>(
      look,
      'whether transactions are prepared',
      'SELECT quote_literal(gid) AS name, database FROM pg_prepared_xacts ORDER BY prepared, gid',
      (first, found) => ({
        code: 'PG_PREPARED_TRANSACTIONS',
        message: `${counted(found.length, 'prepared transaction')} on ${place}: ${listed(found.map((x) => `${x.name} in database ${x.database}`))}; before they end no snapshot for the copy can be had, and the writes cannot move`,
        remedy: `In database ${first.database}: COMMIT PREPARED ${first.name}; or ROLLBACK PREPARED ${first.name};`,
      }),
    ),
    { what: 'how much room there is for replication', ask: () => room(look) },
    { what: 'how long a slot keeps WAL', ask: () => slotLimits(look) },
  ];
}

/** What a stream cannot work with, and the value that it needs. */
const streamNeeds = { transaction_timeout: '0', default_transaction_read_only: 'off' } as const;

interface StreamSetting {
  readonly name: keyof typeof streamNeeds;
  readonly value: string;
}

/**
 * Streams run as our role, with what is set for it, else for the database or every role, which the destination gets from the
 * source, else for the server. https://www.postgresql.org/docs/18/sql-alterrole.html
 */
export const streamQuestion = (look: Look, source: Look): Question => ({
  what: 'under which settings it streams and applies',
  async ask() {
    const names = Object.keys(streamNeeds);
    const setFor = (roles: string): string => `
      SELECT split_part(c, '=', 1) AS name, split_part(c, '=', 2) AS value FROM pg_db_role_setting s, unnest(s.setconfig) c
       WHERE split_part(c, '=', 1) = ANY ($1) AND s.setrole = ${roles}
         AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
       ORDER BY s.setdatabase DESC`;
    const settings = [
      ...(await rowsOf<StreamSetting>(
        look,
        setFor('(SELECT oid FROM pg_roles WHERE rolname = current_user)'),
        [names],
      )),
      ...(await rowsOf<StreamSetting>(source, setFor('0'), [names])),
      ...(await rowsOf<StreamSetting>(
        look,
        `SELECT lower(name) AS name, setting AS value FROM pg_file_settings
          WHERE lower(name) = ANY ($1) AND applied ORDER BY seqno DESC`,
        [names],
      )),
    ];
    const inForce = [...new Map([...settings].reverse().map((s) => [s.name, s])).values()];
    const found = inForce.filter(({ value }) => !['0', 'off', 'false', 'no'].includes(value));
    const { user, database } = settingsOf(look.cluster);
    return obstaclesFrom(look, found, ({ name, value }) => ({
      code: 'PG_STREAM_SETTINGS',
      message: `${name} is '${value}' for rollgate's role on ${placeOf(look)}: a stream would break off again and again, or apply nothing`,
      remedy: `ALTER ROLE ${escapeIdentifier(user)} IN DATABASE ${escapeIdentifier(database)} SET ${name} = ${streamNeeds[name]};`,
    }));
  },
});

interface Room {
  readonly setting: string;
  readonly limit: number;
  /** By others than us. */
  readonly used: number;
  readonly needed: number;
  readonly purpose: string;
}

/**
 * https://www.postgresql.org/docs/18/logical-replication-config.html. As a sender each side needs a slot and two WAL
 * senders (the stream, and the one that makes the slot); as a receiver an origin and a worker that applies.
 */
async function room(look: Look): Promise<Obstacle[]> {
  const [row] = await rowsOf<Record<string, string | null>>(
    look,
    `SELECT current_setting('max_replication_slots') AS slots, current_setting('max_wal_senders') AS senders,
            current_setting('max_active_replication_origins', true) AS origins,
            current_setting('max_logical_replication_workers') AS workers,
            current_setting('max_worker_processes') AS processes, current_setting('max_connections') AS connections,
            (SELECT count(*) FROM pg_stat_activity
              WHERE backend_type = 'client backend' AND application_name NOT LIKE 'rollgate%') AS "usedConnections",
            (SELECT count(*) FROM pg_replication_slots WHERE slot_name <> ALL ($1)) AS "usedSlots",
            (SELECT count(*) FROM pg_stat_activity
              WHERE backend_type = 'walsender' AND application_name <> ALL ($1)) AS "usedSenders",
            (SELECT count(*) FROM pg_replication_origin o WHERE NOT EXISTS (
               SELECT FROM pg_subscription s WHERE o.roname = 'pg_' || s.oid AND s.subname = ANY ($1))) AS "usedOrigins",
            (SELECT count(*) FROM pg_subscription WHERE subenabled AND subname <> ALL ($1)) AS "usedWorkers"`,
    [ours],
  );
  if (!row) throw new Error('the node returned no limits');
  const of = (name: string): number => Number(row[name]);
  const places: Room[] = [
    {
      ...{ setting: 'max_connections', limit: of('connections'), used: of('usedConnections'), needed: 12 },
      purpose: 'the sessions that copy, compare and close it',
    },
    {
      ...{ setting: 'max_replication_slots', limit: of('slots'), used: of('usedSlots') },
      needed: (await isOfFormerKind(look.client)) ? 1 : 2,
      purpose: 'the slot that keeps its changes for the other side, and that which shows writes past a fence',
    },
    {
      ...{ setting: 'max_wal_senders', limit: of('senders'), used: of('usedSenders'), needed: 2 },
      purpose: 'the stream to the other side, and for whoever makes its slot',
    },
    {
      // Before 18 it was this setting that bounded origins as well.
      setting: majorOf(look) >= 18 ? 'max_active_replication_origins' : 'max_replication_slots',
      ...{ limit: of(majorOf(look) >= 18 ? 'origins' : 'slots'), used: of('usedOrigins'), needed: 1 },
      purpose: 'the origin that remembers how far it has applied',
    },
    {
      ...{
        setting: 'max_logical_replication_workers',
        limit: of('workers'),
        used: of('usedWorkers'),
        needed: 1,
      },
      purpose: 'the worker that applies changes',
    },
    {
      // The launcher, beside the workers it starts.
      ...{ setting: 'max_worker_processes', limit: of('processes'), used: of('workers'), needed: 1 },
      purpose: 'every logical replication worker and their launcher',
    },
  ];
  const short = places.filter((p) => p.limit < p.used + p.needed);
  // Slots and origins may share one setting; the higher need is reported.
  const settings = [...new Set(short.map((p) => p.setting))];
  return settings.map((setting) => {
    const place = short
      .filter((p) => p.setting === setting)
      .reduce((a, b) => (b.used + b.needed > a.used + a.needed ? b : a));
    const least = place.used + place.needed;
    return {
      code: 'PG_NO_ROOM',
      node: look.node,
      message: `${setting} of ${placeOf(look)} is ${place.limit}, ${place.used} are taken, and ${place.needed} more must be free for ${place.purpose}`,
      remedy: `ALTER SYSTEM SET ${setting} = ${least}; (or more) on every node of the ${look.side}, then restart them; or free what is taken.`,
    };
  });
}

/**
 * Every table of the source is locked at once for a cut and a fence; the destination makes them all in one transaction,
 * where sequences, views and what keeps long values are locked too. A server may have more locks than it promises; that
 * depends on who else needs the memory. https://www.postgresql.org/docs/18/runtime-config-locks.html
 */
export const lockQuestion = (look: Look, source: Look): Question => ({
  what: 'how many locks it has room for',
  async ask() {
    const [row] = await rowsOf<{ each: number; sessions: number }>(
      look,
      `SELECT current_setting('max_locks_per_transaction')::int AS each, sum(setting::int)::int AS sessions FROM pg_settings
        WHERE name IN ('max_connections', 'max_prepared_transactions', 'max_worker_processes', 'max_wal_senders')`,
    );
    const kinds = look.side === 'source' ? "'r', 'p'" : "'r', 'p', 'S', 'v', 'm', 'c'";
    const [needed = 0] = await columnOf<number>(
      source.client,
      `SELECT (count(*) ${look.side === 'source' ? '' : '+ 2 * count(*) FILTER (WHERE c.reltoastrelid <> 0)'})::int
         FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE c.relkind IN (${kinds}) AND ${isUserSchema('n.nspname')}`,
    );
    if (!row || row.each * row.sessions >= needed) return [];
    return [
      {
        code: 'PG_NO_ROOM',
        node: look.node,
        message: `max_locks_per_transaction of ${placeOf(look)} is ${row.each}, which is room for ${row.each * row.sessions} locks in all, and ${needed} are taken at once`,
        remedy: `ALTER SYSTEM SET max_locks_per_transaction = ${Math.ceil((1.2 * needed) / row.sessions)}; (or more) on every node of the ${look.side}, then restart them.`,
      },
    ];
  },
});

/** https://www.postgresql.org/docs/18/runtime-config-replication.html#GUC-MAX-SLOT-WAL-KEEP-SIZE */
async function slotLimits(look: Look): Promise<Obstacle[]> {
  const found = await rowsOf<{ name: string; value: string }>(
    look,
    `SELECT name, current_setting(name) AS value FROM pg_settings
      WHERE (name = 'max_slot_wal_keep_size' AND setting <> '-1')
         OR (name = 'idle_replication_slot_timeout' AND setting <> '0') ORDER BY 1`,
  );
  return found.map(({ name, value }) => ({
    code: 'PG_SLOT_LIMIT',
    node: look.node,
    message: `${name} of ${placeOf(look)} is ${value}: when the other side stays behind, its slot is dropped and with it the migration, or the reverse replication`,
    remedy: `ALTER SYSTEM SET ${name} = ${name === 'max_slot_wal_keep_size' ? -1 : 0}; SELECT pg_reload_conf(); on every node of the ${look.side}; or accept slot-limit.`,
    acceptAs: 'slot-limit',
  }));
}

/** What is asked before everything else: without these answers the other questions cannot be asked. */
export function privileges(look: Look): Obstacle[] {
  if (look.superuser) return [];
  return [
    {
      code: 'PG_PRIVILEGES',
      node: look.node,
      message: `rollgate's role is not a superuser on ${placeOf(look)}`,
      remedy:
        'Use a superuser (ALTER ROLE … SUPERUSER;): a publication of all tables, the event trigger against DDL and the verifiers of passwords need one.',
    },
  ];
}

const oldest = 13;
/** From it on rows can be copied and applied by the rights of their table's owner. */
const oldestDestination = 16;

export function versions(source: Look, destination: Look): Obstacle[] {
  const found: Obstacle[] = [];
  if (majorOf(source) < oldest) {
    found.push({
      code: 'PG_SOURCE_TOO_OLD',
      node: source.node,
      message: `${placeOf(source)} runs ${source.version}, and a migration needs ${oldest} or later`,
      remedy: `Bring the source to ${oldest} or later by pg_upgrade first.`,
    });
  }
  if (destination.versionNumber < source.versionNumber) {
    found.push({
      code: 'PG_DESTINATION_OLDER',
      node: destination.node,
      message: `${placeOf(destination)} runs ${destination.version}, which is older than ${source.version} of ${placeOf(source)}`,
      remedy: `Run the destination on ${source.version} or later; or exchange source and destination in the spec, if that was meant.`,
    });
  } else if (majorOf(destination) < oldestDestination) {
    found.push({
      code: 'PG_DESTINATION_OLDER',
      node: destination.node,
      message: `${placeOf(destination)} runs ${destination.version}, and rows are copied by the rights of their owners, which needs ${oldestDestination} or later`,
      remedy: `Run the destination on ${oldestDestination} or later.`,
    });
  }
  return found;
}

const identifierOf = async (look: Look): Promise<string | undefined> =>
  (await namesOf(look, 'SELECT system_identifier::text FROM pg_control_system()'))[0];

export function identityQuestion(source: Look, destination: Look): Question {
  return {
    what: 'its system identifier',
    async ask() {
      const [a, b] = [await identifierOf(source), await identifierOf(destination)];
      if (a !== b) return [];
      return [
        {
          code: 'PG_SAME_CLUSTER',
          node: destination.node,
          message: `${placeOf(source)} and ${placeOf(destination)} have the same system identifier (${a ?? 'none'}): they are one cluster, or one was made from the other's files`,
          remedy:
            'Initialise the destination with initdb of the new version, and correct its address in the cluster file.',
        },
      ];
    },
  };
}

/** What `synchronous_standby_names` of a side means for the streams, which are standbys to it like any other. */
export function synchronousQuestions(look: Look): Question[] {
  return [
    look.side === 'source'
      ? { what: 'for which standbys its commits wait', ask: () => countsEveryStandby(look) }
      : { what: 'whether its commits can wait for the source as well', ask: () => cannotWait(look) },
  ];
}

interface Rule {
  readonly names: string;
  readonly self: string;
}

async function ruleOf(look: Look): Promise<Rule> {
  const [rule] = await rowsOf<Rule>(
    look,
    `SELECT current_setting('synchronous_standby_names') AS names, current_setting('cluster_name') AS self`,
  );
  if (!rule) throw new Error('the node returned no settings');
  return rule;
}

/**
 * `*` counts whoever receives, the destination too: a commit could be confirmed because the copy has it, and by no
 * standby. https://www.postgresql.org/docs/18/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES
 */
async function countsEveryStandby(look: Look): Promise<Obstacle[]> {
  const { names } = await ruleOf(look);
  const rule = parseStandbyNames(names);
  if (rule?.names.includes('*') !== true) return [];
  const standbys = await namesOf(
    look,
    `SELECT quote_ident(application_name) FROM pg_stat_replication WHERE application_name <> ALL ($1)
      UNION SELECT quote_ident(unnest($2::text[])) ORDER BY 1`,
    [ours, look.cluster.nodes.map(({ id }) => id)],
  );
  const value = escapeLiteral(`ANY ${rule.count} (${standbys.join(', ')})`);
  return [
    {
      code: 'PG_SYNCHRONOUS_STANDBYS',
      node: look.node,
      message: `synchronous_standby_names of ${placeOf(look)} is '${names}', which counts every standby: the stream ${streamName('forward')} would be one of those by which a commit is confirmed`,
      remedy: `Name the standbys: ALTER SYSTEM SET synchronous_standby_names = ${value}; SELECT pg_reload_conf(); on every node of the ${look.side}.`,
    },
  ];
}

/** The same as is asked for when the writes move: there it would be late to learn it. */
async function cannotWait(look: Look): Promise<Obstacle[]> {
  const { names, self } = await ruleOf(look);
  const rule = synchronousWith(names, self);
  if (rule.kind === 'rule') return [];
  return [
    {
      code: 'PG_SYNCHRONOUS_RULE',
      node: look.node,
      message: `${placeOf(look)}: ${rule.reason}; so its commits cannot wait for the source too, by which a cut-back loses none`,
      remedy: rule.remedy,
      acceptAs: 'reverse-asynchronous',
    },
  ];
}

/**
 * Whether the disks of the destination have room at least for the rows. A server does not report what is free, its
 * host may; how much indexes and the log of changes take besides is not known before. Where the host does not report
 * it, a full disk is found while copying, and the copy goes on once there is space.
 */
export async function smallDisks(
  host: (node: NodeSpec) => Host,
  { destination }: Pair,
  tables: readonly TableSize[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const needed = tables.reduce((sum, table) => sum + table.bytes, 0);
  const found = await Promise.all(
    destination.nodes.map(async (node): Promise<Obstacle[]> => {
      const facts = await diskOf(host, node, ctx);
      if (facts === undefined || facts.freeBytes >= needed) return [];
      return [
        {
          code: 'PG_DISK_SMALL',
          node: node.id,
          message: `the disk of ${node.id} (${facts.path}) has ${mebibytes(facts.freeBytes)} free, the tables of the source have ${mebibytes(needed)} without indexes`,
          remedy: `Give ${node.id} a larger disk, or make space: rows, indexes and the log of changes of the copy need more than the data of the source.`,
        },
      ];
    }),
  );
  return found.flat();
}

const mebibytes = (bytes: number): string => `${(bytes / 1024 ** 2).toFixed(1)} MiB`;

/** What a node's host tells of the disk of its data. `undefined`: nothing. */
async function diskOf(
  host: (node: NodeSpec) => Host,
  node: NodeSpec,
  ctx: EffectContext,
  below?: string,
): Promise<Awaited<ReturnType<Host['dataFacts']>>> {
  try {
    return await host(node).dataFacts(node, ctx, below);
  } catch (error) {
    // This worker does not run where the node does.
    if (error instanceof RollgateError && error.code === 'HOST_UNKNOWN') return undefined;
    throw error;
  }
}

/** Of what is free on the disk of its WAL a sender keeps at most this part for the other side. */
const keptPart = 0.5;

/** Applies if the free disk space is unknown. Beyond the size of the database, a new copy is cheaper than the retained WAL. */
const fallbackLimit =
  "SELECT greatest(pg_database_size(current_database()), 16 * pg_size_bytes(current_setting('max_wal_size')))::float8";

export const roomForWal =
  (host: (node: NodeSpec) => Host): RoomForWal =>
  async ({ cluster, node, on }, ctx) => {
    const disk = await diskOf(host, nodeSpec(cluster, node), ctx, 'pg_wal');
    return disk
      ? disk.freeBytes * keptPart
      : ((await on((client) => scalar<number>(client, fallbackLimit))) ?? 0);
  };

/**
 * From the export on the source keeps WAL for the destination. It must have room for at least what it lets come together
 * between two checkpoints by itself. https://www.postgresql.org/docs/18/runtime-config-wal.html#GUC-MAX-WAL-SIZE
 */
export async function walOfSource(
  source: Server,
  host: (node: NodeSpec) => Host,
  ctx: EffectContext,
): Promise<{ obstacles: Obstacle[]; notes: string[] }> {
  const most = await roomForWal(host)(source, ctx);
  if (!(await diskOf(host, nodeSpec(source.cluster, source.node), ctx, 'pg_wal'))) {
    const note = `the free disk space of ${source.node} is unknown; make sure that it can retain ${mebibytes(most)} of WAL for the destination`;
    return { obstacles: [], notes: [note] };
  }
  const usual = "SELECT pg_size_bytes(current_setting('max_wal_size'))::float8";
  const needed = (await source.on((client) => scalar<number>(client, usual))) ?? 0;
  if (most >= needed) {
    const note = `${source.node} keeps changes for the destination, at most ${mebibytes(most)}: half of what is free on its disk; beyond that it drops them, and the copy begins anew`;
    return { obstacles: [], notes: [note] };
  }
  return {
    notes: [],
    obstacles: [
      {
        code: 'PG_WAL_ROOM',
        node: source.node,
        message: `the disk of the WAL of ${source.node} has ${mebibytes(most / keptPart)} free, of which it may keep half for the destination; max_wal_size is ${mebibytes(needed)}`,
        remedy: `Make space on the disk of ${source.node}: it keeps every change until the destination has it.`,
      },
    ],
  };
}
