import { type Position, RollgateError } from '../../../core/index.js';
import { inheritedSettings, type Settings } from '../clone/settings.js';
import { endpointOf, formatConninfo, parseConninfo, targetsOf } from '../server/conninfo.js';
import { shadowName } from '../server/objects.js';
import type { Site } from './disks.js';

/*
 * The shadow is a second server on the storage that does not serve: a replica of the node that nobody else can reach. It reads the
 * configuration of the node, whose libraries it may need for the log. All that differs is on its command line, and in no file.
 */

export interface ServerFacts {
  readonly settings: Settings;
  readonly identity: string;
  readonly isReplica: boolean;
  readonly replayed: string | null;
}

export const factsOf = (site: Site): Promise<ServerFacts> =>
  site.on(async (client) => {
    const { rows } = await client.query<ServerFacts>(
      `SELECT (SELECT json_object_agg(name, setting) FROM pg_settings) AS settings, system_identifier::text AS identity,
              pg_is_in_recovery() AS "isReplica", pg_last_wal_replay_lsn()::text AS replayed
         FROM pg_control_system()`,
    );
    if (!rows[0]) throw new Error('the status query returned no rows');
    return rows[0];
  });

/**
 * A connection for replication from the node's machine to the node, without a password in it: as the node logs in on its upstream,
 * or as its user by the socket. `keep` leaves the password with the checkpoints.
 * @returns the error where none works
 */
export async function logIn(
  site: Site,
  { settings, identity }: ServerFacts,
  how: 'keep' | 'try',
  upstream = settings['primary_conninfo'] ?? '',
): Promise<string | RollgateError> {
  const known = parseConninfo(upstream);
  const options = [...known].filter(([key]) => /^(user$|ssl(?!password)|gss|krb|channel_binding$)/.test(key));
  const socket = (settings['unix_socket_directories'] ?? '').split(',')[0]?.trim() ?? '';
  const own = { port: settings['port'] ?? '', application_name: shadowName, connect_timeout: '5' };
  const to = (host: string, more: typeof options): string =>
    formatConninfo(new Map([...more, ...Object.entries({ host, ...own })]));
  const connections = [
    ...(socket === '' ? [] : [to(socket, options), to(socket, [])]),
    ...[...new Set([endpointOf(site.spec).host, '127.0.0.1'])].map((host) => to(host, options)),
  ];
  const { code, stdout, stderr } = await site.attempt(
    'log-in',
    [how, identity, known.get('passfile') ?? '', targetsOf(known)[0]?.host ?? '', ...connections],
    { env: { PGPASSWORD: known.get('password') ?? '' } },
  );
  return (
    (code === 0 ? connections[Number(stdout)] : undefined) ??
    new RollgateError(
      'SYSTEM_REFUSED',
      `could not open a local replication connection on ${site.node}: ${stderr.trim().replaceAll(/\s*\n\s*/g, '; ') || 'the connection reached a different server'}`,
      `Add this line to pg_hba.conf on ${site.node} and reload: host replication ${known.get('user') ?? 'all'} 127.0.0.1/32 scram-sha-256`,
      { cause: new Error(stderr) },
    )
  );
}

/** The server refuses a second target, even an empty one, that comes after the first. */
const emptied = [
  'recovery_target',
  'recovery_target_name',
  'recovery_target_time',
  'recovery_target_xid',
  'unix_socket_group',
  'synchronous_standby_names',
  'promote_trigger_file',
  'restore_command',
  'archive_cleanup_command',
  'recovery_end_command',
];
const turnedOff = [
  'archive_mode',
  'ssl',
  'huge_pages',
  'logging_collector',
  'hot_standby_feedback',
  'sync_replication_slots',
  'pg_prewarm.autoprewarm',
  'ignore_checksum_failure',
  'zero_damaged_pages',
];

interface Course {
  readonly connection: string;
  readonly timeline: string;
  /** Absent: it follows on. */
  readonly until: Position | undefined;
}

/** The command line of the shadow, without settings that this version does not have. */
export function shadowSettings({ settings }: ServerFacts, { connection, timeline, until }: Course): string[] {
  const all = {
    ...Object.fromEntries(emptied.map((name) => [name, ''])),
    ...Object.fromEntries(turnedOff.map((name) => [name, 'off'])),
    // The node may have these on its command line instead of in the configuration file.
    ...inheritedSettings(settings, 'max_replication_slots', 'wal_level', 'track_commit_timestamp'),
    unix_socket_permissions: '0700',
    hot_standby: 'on',
    cluster_name: shadowName,
    shared_buffers: '128MB',
    stats_temp_directory: 'pg_stat_tmp',
    log_destination: 'stderr',
    lc_messages: 'C',
    update_process_title: 'on',
    primary_conninfo: connection,
    primary_slot_name: shadowName,
    wal_retrieve_retry_interval: '1s',
    // A position is the end of a record: replay stops before the first one that begins there or later.
    recovery_target_lsn: until?.text ?? '',
    recovery_target_inclusive: 'off',
    recovery_target_action: 'pause',
    recovery_target_timeline: timeline,
  };
  return Object.entries(all).flatMap(([name, value]) => (name in settings ? [`--${name}=${value}`] : []));
}
