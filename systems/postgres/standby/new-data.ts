import { listed, RollgateError } from '../../../core/index.js';
import type { Member } from '../clone/members.js';
import { settingsText } from '../clone/settings.js';
import { adapted, fileOn } from '../growth/configuration.js';
import { endpointOf } from '../server/conninfo.js';
import type { Site } from './site.js';

/** What initdb has made the source with, as far as pg_upgrade wants both alike. */
interface Origin {
  /** The first superuser, as which pg_upgrade logs in. */
  readonly owner: string;
  readonly mayLogIn: boolean;
  readonly encoding: string;
  readonly collate: string;
  readonly ctype: string;
}

export async function originOf(primary: Member): Promise<Origin> {
  const { rows } = await primary.on((client) =>
    client.query<Origin>(
      `SELECT rolname AS owner, rolcanlogin AS "mayLogIn", pg_encoding_to_char(encoding) AS encoding,
              datcollate AS collate, datctype AS ctype
         FROM pg_roles r, pg_database WHERE r.oid = 10 AND datname = 'template0'`,
    ),
  );
  if (rows[0]) return rows[0];
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `database template0 does not exist on ${primary.node}`,
    'Recreate template0, which pg_upgrade requires.',
  );
}

/** Settings of the source that are about its place, its standbys and its archive, into which the destination must not write. */
const ofSource = [
  'data_directory',
  'hba_file',
  'ident_file',
  'external_pid_file',
  'primary_conninfo',
  'primary_slot_name',
  'recovery_[a-z_]+',
  'synchronous_standby_names',
  'synchronized_standby_slots',
  'archive_(mode|command|library|cleanup_command)',
  'restore_command',
];
const ofItsAddress = ['port', 'listen_addresses', 'cluster_name'];

export const hostRulesOfSource = (primary: Member): Promise<string> =>
  fileOn(primary, primary.settings['hba_file'] ?? '');

/** What `new.sh` is given. */
export async function newDataOf(primary: Member, { machine, version, ownFile, managed }: Site) {
  const { owner, encoding, collate, ctype } = await originOf(primary);
  const { settings } = primary;
  const withoutChecksums = parseInt(version, 10) >= 18 ? ['--no-data-checksums'] : [];
  const isCarried = ownFile === undefined && !managed;
  return {
    args: [
      owner,
      `--encoding=${encoding}`,
      `--lc-collate=${collate}`,
      `--lc-ctype=${ctype}`,
      `--wal-segsize=${Number(settings['wal_segment_size']) / 2 ** 20}`,
      ...(settings['data_checksums'] === 'on' ? ['--data-checksums'] : withoutChecksums),
    ],
    env: {
      UPGRADING: settingsText({
        shared_preload_libraries: settings['shared_preload_libraries'],
        max_locks_per_transaction: settings['max_locks_per_transaction'],
        max_connections: settings['max_connections'],
        // Nothing but ourselves may write there: no job of an extension either.
        max_worker_processes: '0',
        autovacuum: 'off',
      }),
      FILES: isCarried ? 'carried' : managed?.hasFilesElsewhere === false ? 'base' : 'elsewhere',
      LEFT_OUT: [...ofSource, ...(isCarried ? [] : ofItsAddress)].join('|'),
      ADDED: isCarried
        ? settingsText({ ...adapted(machine, primary), port: String(endpointOf(machine.spec).port) })
        : '',
      HOST_RULES: await hostRulesOfSource(primary),
    },
  };
}

export const unknownSettings = (node: string, version: string, names: readonly string[]): string[] =>
  names.length === 0
    ? []
    : [`Commented out settings on ${node} that PostgreSQL ${version} does not recognize: ${listed(names)}`];
