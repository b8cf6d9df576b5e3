import { dirname, relative, resolve } from 'node:path';
import { asObstacle } from '../../../../core/as-obstacle.js';
import { formatBytes } from '../../../../core/format.js';
import { listed, type Obstacle } from '../../../../core/index.js';
import type { GrowthRequest } from '../../../../core/ports/growth.js';
import { logoutCheckScript } from '../../../shell/watchdog.js';
import { sqlState } from '../server/query.js';
import { isManaged } from '../server/sessions.js';
import {
  filterFailing,
  type HostContext,
  isBelow,
  runChecked,
  runForLines,
  runForValue,
} from './host-context.js';
import type { Member } from './members.js';
import { parseListSetting } from '../server/setting-values.js';
import { type Settings, unmetMinimums } from './settings.js';
import { backupName } from './slot.js';

/** SQLSTATE 42501 is `insufficient_privilege`. */
export function errorToObstacle(error: unknown, node?: string): Obstacle {
  if (sqlState(error) === '42501') {
    return {
      code: 'PG_PRIVILEGES',
      message: 'the role in settings.user does not have the privileges to read the server configuration',
      remedy: 'Set settings.user to a superuser.',
    };
  }
  return asObstacle(error, node);
}

/** @param slots The replication slot name for each joining node's ID. */
export async function sourceObstacles(
  primary: Member,
  hostCtx: HostContext,
  { begun }: Pick<GrowthRequest, 'begun'>,
  slots: Readonly<Record<string, string>>,
): Promise<Obstacle[]> {
  const { node, settings } = primary;
  const obstacles: Obstacle[] = [];
  const add = (message: string, remedy: string): void =>
    void obstacles.push({ code: 'PG_GROWTH_SOURCE', node, message, remedy });
  const joining = Object.keys(slots).map((id) => id.toLowerCase());
  // A resumed run may already use WAL senders for these nodes, which must not be counted twice.
  const cloneSenders = [...joining, ...(begun.length > 0 ? [backupName] : [])];
  if (settings['wal_level'] === 'minimal')
    add(
      `wal_level on ${node} is minimal, which does not support replication`,
      `Set wal_level = replica, and restart ${node}.`,
    );
  const needed = {
    // A base backup uses two WAL senders, one more than the replica needs afterward.
    max_wal_senders:
      primary.senders.filter((s) => !cloneSenders.includes(s.name)).length + joining.length + 1,
    max_replication_slots:
      new Set([...primary.slots.map((s) => s.name), ...Object.values(slots)]).size +
      // Patroni runs `pg_basebackup` without `--slot`, so the backup creates a temporary slot.
      (isManaged(primary.cluster) ? 1 : 0),
  };
  for (const [name, minimum] of unmetMinimums(settings, needed)) {
    add(
      `${name} on ${node} is ${settings[name] ?? ''}, but creating the replicas requires at least ${minimum}`,
      `Raise ${name} and restart each node, starting with the replicas.`,
    );
  }
  for (const [id, name] of Object.entries(slots)) {
    // An idle slot (no `reader`), or one that this node or its base backup uses, can be reused.
    const allowedReaders = [null, id.toLowerCase(), backupName];
    const isTaken = primary.slots.some(
      (s) => s.name === name && (s.isLogical || !allowedReaders.includes(s.reader)),
    );
    if (isTaken || Object.values(slots).filter((other) => other === name).length > 1) {
      add(
        `${id} needs the replication slot ${name} on ${node}, but another consumer uses that slot name`,
        `Move the other consumer to a different slot, or choose a different node ID for ${id}.`,
      );
    }
  }
  // A base backup omits the contents of these directories, such as `lost+found` of a mounted `pg_wal`.
  const omitted = ['wal', 'dynshmem', 'notify', 'replslot', 'serial', 'snapshots', 'stat_tmp', 'subtrans'];
  const script = `find "$1/" -ignore_readdir_race -mindepth 1 ! -type l ! -readable -print -prune ${omitted.map((name) => `-o -path "$1/pg_${name}" -prune`).join(' ')}`;
  const unreadable = await runForLines(hostCtx, 'inspect the data directory', {
    script,
    args: [hostCtx.dataDir],
  });
  if (unreadable.length > 0)
    add(
      `a base backup would fail because the server on ${node} cannot read ${listed(unreadable)}`,
      'Move the unreadable files out of the data directory, or make the PostgreSQL system user their owner.',
    );
  return obstacles;
}

/** A data, WAL or tablespace directory. The clone is written next to it and then renamed into place. */
export interface CloneDirectory {
  /** The symbolic link relative to the data directory, or `.` for the data directory itself. */
  readonly link: string;
  readonly path: string;
  /** Whether the node already used this directory before the rebuild. */
  readonly wasInUse: boolean;
  /**
   * `free` if the directory can be renamed, `mounted` for a mount point, or `unwritable` if its parent is not
   * writable.
   */
  readonly status: string;
  readonly entries: number;
  readonly device: string;
  readonly freeBytes: number;
}

/** Returns the size in bytes of each of the primary's directories, by {@link CloneDirectory.link}. */
export async function queryDirectorySizes(primary: Member): Promise<ReadonlyMap<string, number>> {
  const statement = `
    SELECT CASE WHEN pg_tablespace_location(oid) LIKE '/%' THEN 'pg_tblspc/' || oid ELSE '.' END AS link,
           sum(pg_tablespace_size(oid))::float8 AS bytes FROM pg_tablespace GROUP BY 1
    UNION ALL SELECT 'pg_wal', pg_size_bytes(current_setting('min_wal_size'))`;
  const { rows } = await primary.withClient(
    (client) => client.query<{ link: string; bytes: number }>(statement),
    {
      statementTimeoutMs: 120_000,
    },
  );
  return new Map(rows.map(({ link, bytes }) => [link, bytes]));
}

/**
 * Checks that the directories can be replaced, and that each disk has space for the clone plus 10%.
 * @param sizes `undefined` if the copy has already started, which skips the checks of contents and free
 * space.
 */
export function cloneDirectoryObstacles(
  { id, spec, dataDir }: HostContext,
  directories: readonly CloneDirectory[],
  sizes: ReadonlyMap<string, number> | undefined,
): Obstacle[] {
  const blocker = (message: string, remedy: string): Obstacle[] => [
    { code: 'PG_JOINER_DISK', node: id, message, remedy },
  ];
  const { record } = spec.host;
  const obstacles = directories.flatMap(({ link, path, status, wasInUse, entries }) => {
    const label = `${path} on ${id}${link === '.' ? '' : ` (${link})`}`;
    if (isBelow(directories[0]?.path ?? dataDir, path))
      return blocker(`${label} is inside the data directory`, `Move ${path} out of the data directory.`);
    if (status === 'mounted')
      return blocker(
        `${label} is a mount point, which cannot be renamed`,
        'Keep the data in a subdirectory of the mount point, as the PostgreSQL manual recommends.',
      );
    if (status !== 'free')
      return blocker(
        `${label} cannot be renamed because the PostgreSQL system user has no write permission on ${dirname(path)}`,
        `Run as root on ${id}, replacing postgres if the server runs as a different user: install -d -o postgres ${dirname(path)}`,
      );
    if (link === '.' && typeof record === 'string' && isBelow(dataDir, record))
      return blocker(
        `${label} cannot be replaced because it contains rollgate's state directory (host.record)`,
        `Remove host.record for ${id} from the cluster file, so that rollgate uses its default state directory.`,
      );
    // A tablespace has one subdirectory per major version, so a rebuilt node may have one entry.
    if (!sizes || !link.startsWith('pg_tblspc') || entries <= (wasInUse ? 1 : 0)) return [];
    return blocker(
      `${label} contains data that does not belong to this node`,
      'Make sure that the directory is empty or does not exist. A new node uses the same tablespace paths as the primary.',
    );
  });
  if (obstacles.length > 0 || !sizes) return obstacles;
  // Check each device once. Data without a directory of its own goes into the data directory, which is listed
  // first.
  return [...new Map(directories.map((p) => [p.device, p])).values()].flatMap(
    ({ device, path, freeBytes }) => {
      const onDevice = [...sizes].filter(
        ([link]) => (directories.find((p) => p.link === link) ?? directories[0])?.device === device,
      );
      const needed = 1.1 * onDevice.reduce((sum, [, bytes]) => sum + bytes, 0);
      if (freeBytes >= needed) return [];
      return blocker(
        `${path} on ${id} has ${formatBytes(freeBytes)} of free disk space, but the base backup needs ${formatBytes(needed)}`,
        'Free up disk space. A rebuilt node keeps its previous data next to the new copy unless you remove that data first.',
      );
    },
  );
}

export const packageBinDirs = (major: number): string[] => [
  `/usr/lib/postgresql/${major}/bin`,
  `/usr/pgsql-${major}/bin`,
];

/**
 * Returns the first directory with `postgres`, `psql`, the backup tools and the `extra` binaries of a major
 * version, or `undefined` if there is none. An empty directory name searches the PATH.
 */
export async function findBinDir(
  hostCtx: HostContext,
  major: number,
  directories: readonly string[],
  extra: readonly string[] = [],
): Promise<string | undefined> {
  const hasBinaries = ['psql', 'pg_basebackup', 'pg_verifybackup', ...extra]
    .map((name) => `[ -x "$bin/${name}" ]`)
    .join(' && ');
  const script = `major=$1; shift; for bin; do bin=\${bin:-$(dirname "$(command -v postgres)")}
    ${hasBinaries} && "$bin/postgres" --version | grep -q ") $major[^0-9]" && echo "$bin" && break; done; true`;
  const args = [String(major), ...directories];
  return (await runForLines(hostCtx, 'locate the PostgreSQL binaries', { script, args }))[0];
}

/** @throws SYSTEM_REFUSED if the host cannot run jobs that outlive the worker's connection. */
export async function requireBackgroundJobs(hostCtx: HostContext): Promise<void> {
  const script = `${logoutCheckScript}
flock -V && setsid -V && { survives_logout || ! echo 'set KillUserProcesses=no in logind.conf' >&2; }`;
  await runChecked(hostCtx, 'run background jobs that survive a worker disconnect', { script, args: [] });
}

/** Returns the binary directory for the primary's major version, or a blocker if it is not installed. */
export async function findMatchingBinDir(
  hostCtx: HostContext,
  primary: Member,
  directories: readonly string[],
): Promise<string | Obstacle> {
  const major = Math.floor(Number(primary.settings['server_version_num']) / 10_000);
  const bin = await findBinDir(hostCtx, major, directories);
  if (bin !== undefined) return bin;
  return {
    code: 'PG_JOINER_SOFTWARE',
    node: hostCtx.id,
    message: `could not find postgres, pg_basebackup, pg_verifybackup and psql for PostgreSQL ${major} on ${hostCtx.id} (${directories.length === 0 ? 'no installation directory is declared in artifacts' : `searched ${listed([...new Set(directories)].map((p) => p || 'PATH'))}`})`,
    remedy: `Install the same PostgreSQL server and client packages on ${hostCtx.id} as on ${primary.node}.`,
  };
}

/**
 * Checks that a host has the locales, preloaded libraries and C library version that the primary's data
 * needs.
 */
export async function softwareObstacles(
  hostCtx: HostContext,
  primaryHost: HostContext,
  primary: Member,
  { bin, settings }: { readonly bin: string; readonly settings: Settings },
): Promise<Obstacle[]> {
  const { id } = hostCtx;
  const findMissing = async (test: string, items: readonly string[]): Promise<string[]> => {
    const onClone = await filterFailing(hostCtx, test, items);
    // If the test also fails on the running primary's host, the server locates the item by other means.
    const onPrimary = await filterFailing(primaryHost, test, onClone);
    return onClone.filter((item) => !onPrimary.includes(item));
  };
  const locales = [
    ...primary.locales,
    ...Object.entries(settings).flatMap(([name, value]) => (name.startsWith('lc_') && value ? [value] : [])),
  ];
  const libraries = parseListSetting(settings['shared_preload_libraries']).map((name) =>
    resolve(bin, relative(primary.bin, primary.libraries), `${name.replace(/^\$libdir\/|\.so$/g, '')}.so`),
  );
  // `locale` prints a warning if LC_ALL names a locale that is not installed.
  const hasLocale = '[ -z "$(env LC_ALL="$item" locale charmap 2>&1 >/dev/null)" ]';
  const missing = [
    ...(await findMissing(hasLocale, [...new Set(locales)])).map((name) => `the locale ${name}`),
    ...(await findMissing('[ -r "$item" ]', libraries)),
  ];
  if (missing.length > 0) {
    return [
      {
        code: 'PG_JOINER_SOFTWARE',
        node: id,
        message: `the host of ${id} is missing ${listed(missing)}`,
        remedy: `Install the same libraries and locales on ${id} as on ${primary.node}.`,
      },
    ];
  }
  const readLibc = (host: HostContext): Promise<string> =>
    runForValue(host, 'determine the C library version', 'getconf GNU_LIBC_VERSION || echo no glibc');
  const [libc, primaryLibc] = await Promise.all([readLibc(hostCtx), readLibc(primaryHost)]);
  if (libc === primaryLibc) return [];
  return [
    {
      code: 'PG_COLLATIONS',
      node: id,
      acceptAs: 'collation-versions',
      message: `the C library differs between ${id} (${libc}) and ${primary.node} (${primaryLibc}), so indexes on text columns could return wrong results on ${id}`,
      remedy: `Use a host with the same operating system release as ${primary.node}.`,
    },
  ];
}
