import { dirname, relative, resolve } from 'node:path';
import { asObstacle } from '../../../core/as-obstacle.js';
import { formatBytes } from '../../../core/format.js';
import { listed, type Obstacle } from '../../../core/index.js';
import type { WantedGrowth } from '../../../core/ports/growth.js';
import { lasts } from '../../../shell/watchdog.js';
import { sqlState } from '../server/query.js';
import { isManaged } from '../server/sessions.js';
import { failing, isBelow, linesOf, type Machine, outputOf } from './machine.js';
import { entriesOf, type Member } from './members.js';
import { type Settings, unmetMinimums } from './settings.js';
import { backupName } from './slot.js';

/* What a base backup needs of the primary and of the machine that takes it, whoever begins it. */

/** What could not be learned is an obstacle. */
export function obstacleOf(error: unknown, node?: string): Obstacle {
  if (sqlState(error) === '42501') {
    return {
      code: 'PG_PRIVILEGES',
      message: 'the role in settings.user does not have the privileges to read the server configuration',
      remedy: 'Set settings.user to a superuser.',
    };
  }
  return asObstacle(error, node);
}

/** @param slots of the nodes that join, by node */
export async function sourceObstacles(
  primary: Member,
  machine: Machine,
  { begun }: Pick<WantedGrowth, 'begun'>,
  slots: Readonly<Record<string, string>>,
): Promise<Obstacle[]> {
  const { node, settings } = primary;
  const found: Obstacle[] = [];
  const add = (message: string, remedy: string): void =>
    void found.push({ code: 'PG_GROWTH_SOURCE', node, message, remedy });
  const joining = Object.keys(slots).map((id) => id.toLowerCase());
  const ours = [...joining, ...(begun.length > 0 ? [backupName] : [])];
  if (settings['wal_level'] === 'minimal')
    add(
      `wal_level on ${node} is minimal, which does not support replication`,
      `Set wal_level = replica, and restart ${node}.`,
    );
  const needed = {
    // A base backup takes two.
    max_wal_senders: primary.senders.filter((s) => !ours.includes(s.name)).length + joining.length + 1,
    max_replication_slots:
      new Set([...primary.slots.map((s) => s.name), ...Object.values(slots)]).size +
      (isManaged(primary.cluster) ? 1 : 0),
  };
  for (const [name, least] of unmetMinimums(settings, needed)) {
    add(
      `${name} on ${node} is ${settings[name] ?? ''}, but creating the replicas requires at least ${least}`,
      `Raise ${name} and restart each node, starting with the replicas.`,
    );
  }
  for (const [id, name] of Object.entries(slots)) {
    const isTaken = primary.slots.some(
      (s) =>
        s.name === name &&
        (s.isLogical || (s.reader !== null && ![id.toLowerCase(), backupName].includes(s.reader))),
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
  const unread = linesOf(
    await outputOf(machine, 'inspect the data directory', { script, args: [machine.dataDir] }),
  );
  if (unread.length > 0)
    add(
      `a base backup would fail because the server on ${node} cannot read ${listed(unread)}`,
      'Move the unreadable files out of the data directory, or make the PostgreSQL system user their owner.',
    );
  return found;
}

/** A directory of a node that is filled beside its place, and then renamed. */
export interface Place {
  /** What leads there from the data directory; `.`: it is that itself. */
  readonly link: string;
  readonly path: string;
  /** The node has had it before. */
  readonly isOwn: boolean;
  /** `unwritable`: the directory above it, `mounted`, or `free` to be renamed. */
  readonly how: string;
  readonly entries: number;
  readonly device: string;
  readonly freeBytes: number;
}

/** Bytes that the primary has behind each link of {@link Place}. */
export async function sizesOf(primary: Member): Promise<ReadonlyMap<string, number>> {
  const statement = `
    SELECT CASE WHEN pg_tablespace_location(oid) LIKE '/%' THEN 'pg_tblspc/' || oid ELSE '.' END AS link,
           sum(pg_tablespace_size(oid))::float8 AS bytes FROM pg_tablespace GROUP BY 1
    UNION ALL SELECT 'pg_wal', pg_size_bytes(current_setting('min_wal_size'))`;
  const { rows } = await primary.on((client) => client.query<{ link: string; bytes: number }>(statement), {
    statementTimeoutMs: 120_000,
  });
  return new Map(rows.map(({ link, bytes }) => [link, bytes]));
}

/** @param sizes `undefined`: a run has begun to fill these places */
export function placeObstacles(
  { id, spec, dataDir }: Machine,
  places: readonly Place[],
  sizes: ReadonlyMap<string, number> | undefined,
): Obstacle[] {
  const refusal = (message: string, remedy: string): Obstacle[] => [
    { code: 'PG_JOINER_DISK', node: id, message, remedy },
  ];
  const { record } = spec.host;
  const wrong = places.flatMap(({ link, path, how, isOwn, entries }) => {
    const it = `${path} on ${id}${link === '.' ? '' : ` (${link})`}`;
    if (isBelow(places[0]?.path ?? dataDir, path))
      return refusal(`${it} is inside the data directory`, `Move ${path} out of the data directory.`);
    if (how === 'mounted')
      return refusal(
        `${it} is a mount point, which cannot be renamed`,
        'Keep the data in a subdirectory of the mount point, as the PostgreSQL manual recommends.',
      );
    if (how !== 'free')
      return refusal(
        `${it} cannot be renamed because the PostgreSQL system user has no write permission on ${dirname(path)}`,
        `Run as root on ${id}, replacing postgres if the server runs as a different user: install -d -o postgres ${dirname(path)}`,
      );
    if (link === '.' && typeof record === 'string' && isBelow(dataDir, record))
      return refusal(
        `${it} cannot be replaced because it contains rollgate's state directory (host.record)`,
        `Remove host.record for ${id} from the cluster file, so that rollgate uses its default state directory.`,
      );
    // A tablespace has one directory for each major version that uses it.
    if (!sizes || !link.startsWith('pg_tblspc') || entries <= (isOwn ? 1 : 0)) return [];
    return refusal(
      `${it} contains data that does not belong to this node`,
      'Make sure that the directory is empty or does not exist. A new node uses the same tablespace paths as the primary.',
    );
  });
  if (wrong.length > 0 || !sizes) return wrong;
  return [...new Map(places.map((p) => [p.device, p])).values()].flatMap(({ device, path, freeBytes }) => {
    const there = [...sizes].filter(
      ([link]) => (places.find((p) => p.link === link) ?? places[0])?.device === device,
    );
    const needed = 1.1 * there.reduce((sum, [, bytes]) => sum + bytes, 0);
    if (freeBytes >= needed) return [];
    return refusal(
      `${path} on ${id} has ${formatBytes(freeBytes)} of free disk space, but the base backup needs ${formatBytes(needed)}`,
      'Free up disk space. A rebuilt node keeps its previous data next to the new copy unless you remove that data first.',
    );
  });
}

/** Where Debian's and Red Hat's packages put the programs of a major version. */
export const usualPlaces = (major: number): string[] => [
  `/usr/lib/postgresql/${major}/bin`,
  `/usr/pgsql-${major}/bin`,
];

/** The first of `places` with server, psql, pg_basebackup and `more` of a major version; an empty one stands for the PATH. */
export async function programsIn(
  machine: Machine,
  major: number,
  places: readonly string[],
  more: readonly string[] = [],
): Promise<string | undefined> {
  const has = ['psql', 'pg_basebackup', ...more].map((name) => `[ -x "$bin/${name}" ]`).join(' && ');
  const script = `major=$1; shift; for bin; do bin=\${bin:-$(dirname "$(command -v postgres)")}
    ${has} && "$bin/postgres" --version | grep -q ") $major[^0-9]" && echo "$bin" && break; done; true`;
  return linesOf(
    await outputOf(machine, 'locate the PostgreSQL binaries', { script, args: [String(major), ...places] }),
  )[0];
}

/** @throws SYSTEM_REFUSED */
export async function requireOutlasting(machine: Machine): Promise<void> {
  const script = `${lasts}
flock -V && setsid -V && { lasts || ! echo 'set KillUserProcesses=no in logind.conf' >&2; }`;
  await outputOf(machine, 'run background jobs that survive a worker disconnect', { script, args: [] });
}

/** The programs of the primary's major version. */
export async function findPrograms(
  machine: Machine,
  primary: Member,
  places: readonly string[],
): Promise<string | Obstacle> {
  const major = Math.floor(Number(primary.settings['server_version_num']) / 10_000);
  const bin = await programsIn(machine, major, places);
  return (
    bin ?? {
      code: 'PG_JOINER_SOFTWARE',
      node: machine.id,
      message: `could not find postgres, pg_basebackup and psql for PostgreSQL ${major} on ${machine.id} (${places.length === 0 ? 'no installation directory is declared in artifacts' : `searched ${listed([...new Set(places)].map((p) => p || 'PATH'))}`})`,
      remedy: `Install the same PostgreSQL server and client packages on ${machine.id} as on ${primary.node}.`,
    }
  );
}

/** What the data of the primary needs of a machine. @param source the machine of the primary */
export async function softwareObstacles(
  machine: Machine,
  source: Machine,
  primary: Member,
  { bin, settings }: { readonly bin: string; readonly settings: Settings },
): Promise<Obstacle[]> {
  const { id } = machine;
  const lacking = async (test: string, words: readonly string[]): Promise<string[]> => {
    const here = await failing(machine, test, words);
    // What the primary does without is found by a server in a way that is not known here.
    const there = await failing(source, test, here);
    return here.filter((word) => !there.includes(word));
  };
  const locales = [
    ...primary.locales,
    ...Object.entries(settings).flatMap(([name, value]) => (name.startsWith('lc_') && value ? [value] : [])),
  ];
  const libraries = entriesOf(settings['shared_preload_libraries']).map((name) =>
    resolve(bin, relative(primary.bin, primary.libraries), `${name.replace(/^\$libdir\/|\.so$/g, '')}.so`),
  );
  const missing = [
    ...(
      await lacking('[ -z "$(env LC_ALL="$each" locale charmap 2>&1 >/dev/null)" ]', [...new Set(locales)])
    ).map((name) => `the locale ${name}`),
    ...(await lacking('[ -r "$each" ]', libraries)),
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
  const [own = '', theirs = ''] = await Promise.all(
    [machine, source].map(async (on) =>
      (
        await outputOf(on, 'determine the C library version', {
          script: 'getconf GNU_LIBC_VERSION || echo no glibc',
          args: [],
        })
      ).trim(),
    ),
  );
  if (own === theirs) return [];
  return [
    {
      code: 'PG_COLLATIONS',
      node: id,
      acceptAs: 'collation-versions',
      message: `the C library differs between ${id} (${own}) and ${primary.node} (${theirs}), so indexes on text columns could return wrong results on ${id}`,
      remedy: `Use a host with the same operating system release as ${primary.node}.`,
    },
  ];
}
