import { escapeIdentifier, escapeLiteral } from 'pg';
import { counted, formatBytes } from '../../../../core/format.js';
import type {
  DataDirectoryFacts,
  EffectContext,
  HostLookup,
  NodeSpec,
  Obstacle,
  Pair,
  TableSize,
} from '../../../../core/index.js';
import { listed, nodeSpec, RollgateError } from '../../../../core/index.js';
import { sideName } from '../../../../core/kinds/major-upgrade/words.js';
import { ourSlots, streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import {
  columnOf,
  currentDatabaseOid,
  currentSettings,
  queryRow,
  queryRows,
  scalar,
} from '../../server/query.js';
import { settingsOf } from '../../server/sessions.js';
import { parseStandbyNames } from '../../server/standby-names.js';
import { isOfFormerKind, isUserSchema } from '../bookkeeping.js';
import { synchronousWith } from '../cutover/side-state.js';
import type { RoomForWal } from '../stream/kept-wal.js';
import {
  type Look,
  majorOf,
  namesInTheWay,
  obstacleOn,
  obstaclesFrom,
  placeOf,
  type Question,
  rowsInTheWay,
} from './look.js';

/** What each of the two servers must have room for: it sends in one direction and applies in the other. */
export function serverQuestions(look: Look): Question[] {
  const place = placeOf(look);
  return [
    namesInTheWay(
      look,
      'wal_level',
      "SELECT current_setting('wal_level') WHERE current_setting('wal_level') <> 'logical'",
      (level) => ({
        code: 'PG_WAL_LEVEL',
        message: `wal_level on ${place} is ${level}, but must be logical on both clusters`,
        remedy: `On every ${sideName(look.side)} node, run ALTER SYSTEM SET wal_level = 'logical'; and restart the server.`,
        usesAlterSystem: true,
      }),
    ),
    // Who reads one would read from a server that gets no writes any more.
    namesInTheWay(
      look,
      'for logical replication slots',
      `SELECT slot_name FROM pg_replication_slots
        WHERE slot_type = 'logical' AND slot_name <> ALL ($1) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_FOREIGN_SLOTS',
        message: `${place} has ${counted(names.length, 'logical replication slot')} that rollgate did not create and cannot migrate: ${listed(names)}`,
        remedy: `Stop the slot's consumer, and run SELECT pg_drop_replication_slot(${escapeLiteral(first)}); to drop the slot. Set up the consumer on the target after finalization.`,
      }),
      [ourSlots],
    ),
    // What arrives from elsewhere has an origin, and the streams of a migration carry what has none.
    rowsInTheWay<{ name: string; database: string }>(
      look,
      'for subscriptions',
      `SELECT format('%I', s.subname) AS name, d.datname AS database
         FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid WHERE s.subname <> ALL ($1) ORDER BY 1`,
      (first, found) => ({
        code: 'PG_SUBSCRIBER',
        message: `${place} has its own subscriptions, whose changes would not be forwarded to the other cluster: ${listed(found.map((s) => `${s.name} in database ${s.database}`))}`,
        remedy: `Run DROP SUBSCRIPTION ${first.name}; in database ${first.database}, and recreate the subscription after finalization.`,
      }),
      [ourSlots],
    ),
    namesInTheWay(
      look,
      'for replication origins',
      `SELECT quote_literal(o.roname) FROM pg_replication_origin o
        WHERE NOT starts_with(o.roname, 'rollgate')
          AND NOT EXISTS (SELECT FROM pg_subscription s WHERE o.roname ~ ('^pg_' || s.oid || '(_|$)')) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_ORIGINS',
        message: `${place} has replication origins, and writes from sessions that use them would not be replicated: ${listed(names)}`,
        remedy: `Run SELECT pg_replication_origin_drop(${first}); to drop the origin. If no session uses it, you can instead acknowledge the risk with --accept replication-origins.`,
        acceptAs: 'replication-origins',
      }),
    ),
    // The slot is made only when every transaction that writes has ended, in whichever database; and no side is closed
    // while one holds its tables, which it does until somebody ends it.
    rowsInTheWay<{ name: string; database: string }>(
      look,
      'for prepared transactions',
      'SELECT quote_literal(gid) AS name, database FROM pg_prepared_xacts ORDER BY prepared, gid',
      (first, found) => ({
        code: 'PG_PREPARED_TRANSACTIONS',
        message: `${place} has ${counted(found.length, 'prepared transaction')}, which would block the initial snapshot and the cutover: ${listed(found.map((x) => `${x.name} in database ${x.database}`))}`,
        remedy: `In database ${first.database}, run COMMIT PREPARED ${first.name}; or ROLLBACK PREPARED ${first.name};`,
      }),
    ),
    { what: 'the replication limits', ask: () => room(look) },
    { what: 'the WAL retention limits', ask: () => slotLimits(look) },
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
  what: "the settings for rollgate's role",
  async ask() {
    const names = Object.keys(streamNeeds);
    const setFor = (roles: string): string => `
      SELECT split_part(c, '=', 1) AS name, split_part(c, '=', 2) AS value FROM pg_db_role_setting s, unnest(s.setconfig) c
       WHERE split_part(c, '=', 1) = ANY ($1) AND s.setrole = ${roles}
         AND s.setdatabase IN (0, ${currentDatabaseOid})
       ORDER BY s.setdatabase DESC`;
    const settings = [
      ...(await queryRows<StreamSetting>(
        look.client,
        setFor('(SELECT oid FROM pg_roles WHERE rolname = current_user)'),
        [names],
      )),
      ...(await queryRows<StreamSetting>(source.client, setFor('0'), [names])),
      ...(await queryRows<StreamSetting>(
        look.client,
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
      message: `${name} is '${value}' for rollgate's role on ${placeOf(look)}, which would break logical replication`,
      remedy: `On the ${sideName(look.side)}, run: ALTER ROLE ${escapeIdentifier(user)} IN DATABASE ${escapeIdentifier(database)} SET ${name} = ${streamNeeds[name]};`,
    }));
  },
});

/**
 * https://www.postgresql.org/docs/18/logical-replication-config.html. As a sender each side needs a slot and two WAL
 * senders (the stream, and the one that makes the slot); as a receiver an origin and a worker that applies.
 */
async function room(look: Look): Promise<Obstacle[]> {
  const usage = await queryRow<{ limits: Record<string, string>; [column: string]: unknown }>(
    look.client,
    `SELECT (SELECT json_object_agg(name, setting) FROM pg_settings WHERE starts_with(name, 'max_')) AS limits,
            current_setting('max_logical_replication_workers') AS "reservedProcesses",
            (SELECT count(*) FROM pg_stat_activity
              WHERE backend_type = 'client backend' AND application_name NOT LIKE 'rollgate%') AS "usedConnections",
            (SELECT count(*) FROM pg_replication_slots WHERE slot_name <> ALL ($1)) AS "usedSlots",
            (SELECT count(*) FROM pg_stat_activity
              WHERE backend_type = 'walsender' AND application_name <> ALL ($1)) AS "usedSenders",
            (SELECT count(*) FROM pg_replication_origin o WHERE NOT EXISTS (
               SELECT FROM pg_subscription s WHERE o.roname = 'pg_' || s.oid AND s.subname = ANY ($1))) AS "usedOrigins",
            (SELECT count(*) FROM pg_subscription WHERE subenabled AND subname <> ALL ($1)) AS "usedWorkers"`,
    [ourSlots],
  );
  const slots = (await isOfFormerKind(look.client)) ? 1 : 2;
  // Before PostgreSQL 18, `max_replication_slots` also limits the number of origins.
  const originLimit = majorOf(look) >= 18 ? 'max_active_replication_origins' : 'max_replication_slots';
  const requirements: [setting: string, usageColumn: string, needed: number, purpose: string][] = [
    ['max_connections', 'usedConnections', 12, 'the copy, validation and cutover sessions'],
    [
      'max_replication_slots',
      'usedSlots',
      slots,
      'replication and for detecting writes that bypass the fence',
    ],
    ['max_wal_senders', 'usedSenders', 2, 'replication and for creating its slot'],
    [originLimit, 'usedOrigins', 1, "the subscription's replication origin"],
    ['max_logical_replication_workers', 'usedWorkers', 1, 'the apply worker'],
    ['max_worker_processes', 'reservedProcesses', 1, 'the logical replication launcher'],
  ];
  const shortages = new Map<string, { least: number; obstacle: Obstacle }>();
  for (const [setting, usageColumn, needed, purpose] of requirements) {
    const [limit, used] = [Number(usage.limits[setting] ?? 0), Number(usage[usageColumn])];
    const least = used + needed;
    // If slots and origins share a setting, only the higher requirement is reported.
    if (least <= (shortages.get(setting)?.least ?? limit)) continue;
    const obstacle: Obstacle = {
      code: 'PG_NO_ROOM',
      node: look.node,
      message: `${setting} on ${placeOf(look)} is ${limit}, but must be at least ${least} (${used} in use or reserved, plus ${needed} for ${purpose})`,
      remedy: `On every ${sideName(look.side)} node, run ALTER SYSTEM SET ${setting} = ${least}; (or a higher value) and restart the server. Alternatively, free up some of the resources that count toward this limit.`,
      usesAlterSystem: true,
    };
    shortages.set(setting, { least, obstacle });
  }
  return [...shortages.values()].map(({ obstacle }) => obstacle);
}

/**
 * Every table of the source is locked at once for a cut and a fence; the destination makes them all in one transaction,
 * where sequences, views and what keeps long values are locked too. A server may have more locks than it promises; that
 * depends on who else needs the memory. https://www.postgresql.org/docs/18/runtime-config-locks.html
 */
export const lockQuestion = (look: Look, source: Look): Question => ({
  what: 'the lock table size',
  async ask() {
    const row = await queryRow<{ each: number; sessions: number }>(
      look.client,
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
    if (row.each * row.sessions >= needed) return [];
    return obstacleOn(look, {
      code: 'PG_NO_ROOM',
      message: `max_locks_per_transaction on ${placeOf(look)} is ${row.each}, which allows ${row.each * row.sessions} locks in total, but the upgrade needs ${needed} at the same time`,
      remedy: `On every ${sideName(look.side)} node, run ALTER SYSTEM SET max_locks_per_transaction = ${Math.ceil((1.2 * needed) / row.sessions)}; (or a higher value) and restart the server.`,
      usesAlterSystem: true,
    });
  },
});

/** https://www.postgresql.org/docs/18/runtime-config-replication.html#GUC-MAX-SLOT-WAL-KEEP-SIZE */
async function slotLimits(look: Look): Promise<Obstacle[]> {
  const found = await queryRows<{ name: string; value: string }>(
    look.client,
    `SELECT name, current_setting(name) AS value FROM pg_settings
      WHERE (name = 'max_slot_wal_keep_size' AND setting <> '-1')
         OR (name = 'idle_replication_slot_timeout' AND setting <> '0') ORDER BY 1`,
  );
  return found.map(({ name, value }) => ({
    code: 'PG_SLOT_LIMIT',
    node: look.node,
    message: `${name} on ${placeOf(look)} is ${value}, so PostgreSQL may invalidate the upgrade's replication slot. Losing the slot requires a new copy before the cutover, and prevents a rollback after it`,
    remedy: `On every ${sideName(look.side)} node, run ALTER SYSTEM SET ${name} = ${name === 'max_slot_wal_keep_size' ? -1 : 0}; SELECT pg_reload_conf(); to remove the limit. Alternatively, acknowledge the risk with --accept slot-limit.`,
    usesAlterSystem: true,
    acceptAs: 'slot-limit',
  }));
}

/** What is asked before everything else: without these answers the other questions cannot be asked. */
export function privileges(look: Look): Obstacle[] {
  if (look.superuser) return [];
  return obstacleOn(look, {
    code: 'PG_PRIVILEGES',
    message: `rollgate's role is not a superuser on ${placeOf(look)}`,
    remedy:
      'Set settings.user to a superuser, or run ALTER ROLE … SUPERUSER. A major upgrade needs superuser privileges to publish all tables, create event triggers and read password hashes.',
  });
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
      message: `${placeOf(source)} runs ${source.version}, but a major upgrade requires PostgreSQL ${oldest} or later`,
      remedy: `Upgrade the source to PostgreSQL ${oldest} or later with pg_upgrade first.`,
    });
  }
  if (destination.versionNumber < source.versionNumber) {
    found.push({
      code: 'PG_DESTINATION_OLDER',
      node: destination.node,
      message: `${placeOf(destination)} runs ${destination.version}, which is older than ${source.version} on ${placeOf(source)}`,
      remedy: `Install PostgreSQL ${source.version} or later on the target, or check whether spec.source and spec.destination are swapped.`,
    });
  } else if (majorOf(destination) < oldestDestination) {
    found.push({
      code: 'PG_DESTINATION_OLDER',
      node: destination.node,
      message: `${placeOf(destination)} runs ${destination.version}, but PostgreSQL ${oldestDestination} or later is required to replicate rows with the table owner's privileges`,
      remedy: `Install PostgreSQL ${oldestDestination} or later on the target.`,
    });
  }
  return found;
}

const identifierOf = ({ client }: Look): Promise<string | undefined> =>
  scalar(client, 'SELECT system_identifier::text FROM pg_control_system()');

export function identityQuestion(source: Look, destination: Look): Question {
  return {
    what: 'the system identifier',
    async ask() {
      const [a, b] = [await identifierOf(source), await identifierOf(destination)];
      if (a !== b) return [];
      return obstacleOn(destination, {
        code: 'PG_SAME_CLUSTER',
        message: `${placeOf(source)} and ${placeOf(destination)} have the same system identifier (${a ?? 'none'}), so they are the same cluster or one is a physical copy of the other`,
        remedy:
          "Create the target cluster with the new version's initdb, and check the addresses in its cluster file.",
      });
    },
  };
}

/** What `synchronous_standby_names` of a side means for the streams, which are standbys to it like any other. */
export function synchronousQuestions(look: Look): Question[] {
  const check = look.side === 'source' ? countsEveryStandby : cannotWait;
  return [{ what: 'synchronous_standby_names', ask: () => check(look) }];
}

/**
 * `*` counts whoever receives, the destination too: a commit could be confirmed because the copy has it, and by no
 * standby. https://www.postgresql.org/docs/18/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES
 */
async function countsEveryStandby(look: Look): Promise<Obstacle[]> {
  const [names = ''] = await currentSettings(look.client, 'synchronous_standby_names');
  const rule = parseStandbyNames(names);
  if (rule?.names.includes('*') !== true) return [];
  const standbys = await columnOf<string>(
    look.client,
    `SELECT quote_ident(application_name) FROM pg_stat_replication WHERE application_name <> ALL ($1)
      UNION SELECT quote_ident(unnest($2::text[])) ORDER BY 1`,
    [ourSlots, look.cluster.nodes.map(({ id }) => id)],
  );
  const value = escapeLiteral(`ANY ${rule.count} (${standbys.join(', ')})`);
  return obstacleOn(look, {
    code: 'PG_SYNCHRONOUS_STANDBYS',
    message: `synchronous_standby_names on ${placeOf(look)} is '${names}', so the logical replication connection ${streamName('forward')} would count as a synchronous standby`,
    remedy: `List the standbys by name. On every ${sideName(look.side)} node, run: ALTER SYSTEM SET synchronous_standby_names = ${value}; SELECT pg_reload_conf();`,
    usesAlterSystem: true,
  });
}

/** The same as is asked for when the writes move: there it would be late to learn it. */
async function cannotWait(look: Look): Promise<Obstacle[]> {
  const [names = '', self] = await currentSettings(look.client, 'synchronous_standby_names', 'cluster_name');
  const rule = synchronousWith(names, self);
  if (rule.kind === 'rule') return [];
  return obstacleOn(look, {
    code: 'PG_SYNCHRONOUS_RULE',
    message: `cannot enable synchronous reverse replication on ${placeOf(look)}: ${rule.reason}`,
    remedy: rule.remedy,
    acceptAs: 'reverse-asynchronous',
  });
}

/**
 * Whether the disks of the destination have room at least for the rows. A server does not report what is free, its
 * host may; how much indexes and the log of changes take besides is not known before. Where the host does not report
 * it, a full disk is found while copying, and the copy goes on once there is space.
 */
export async function smallDisks(
  host: HostLookup,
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
          message: `${node.id} has ${formatBytes(facts.freeBytes)} of free disk space in ${facts.path}, but the source's tables need ${formatBytes(needed)} without indexes`,
          remedy: `Free up disk space on ${node.id}, or use a larger disk. Allow for tables, indexes and the WAL generated by the copy.`,
        },
      ];
    }),
  );
  return found.flat();
}

/** What a node's host tells of the disk of its data. `undefined`: nothing. */
async function diskOf(
  host: HostLookup,
  node: NodeSpec,
  ctx: EffectContext,
  below?: string,
): Promise<DataDirectoryFacts | undefined> {
  try {
    return await host(node).data.inspect(ctx, below);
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
  (host: HostLookup): RoomForWal =>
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
  host: HostLookup,
  ctx: EffectContext,
): Promise<{ obstacles: Obstacle[]; notes: string[]; routineNotes?: string[] }> {
  const most = await roomForWal(host)(source, ctx);
  if (!(await diskOf(host, nodeSpec(source.cluster, source.node), ctx, 'pg_wal'))) {
    const note = `free disk space on ${source.node} is unknown, so make sure that the node can retain ${formatBytes(most)} of WAL for the target`;
    return { obstacles: [], notes: [note] };
  }
  const usual = "SELECT pg_size_bytes(current_setting('max_wal_size'))::float8";
  const needed = (await source.on((client) => scalar<number>(client, usual))) ?? 0;
  if (most >= needed) {
    const note = `${source.node} retains up to ${formatBytes(most)} of WAL for the target (half of its current free disk space), and the initial copy must start over if this limit is exceeded`;
    return { obstacles: [], notes: [], routineNotes: [note] };
  }
  return {
    notes: [],
    obstacles: [
      {
        code: 'PG_WAL_ROOM',
        node: source.node,
        message: `the WAL volume of ${source.node} has ${formatBytes(most / keptPart)} free, but needs at least twice max_wal_size (2 × ${formatBytes(needed)})`,
        remedy: `Free up space on the WAL volume of ${source.node}. The source retains WAL until the target has received it.`,
      },
    ],
  };
}
