import { isAbsolute } from 'node:path';
import { asObstacle } from '../../../core/as-obstacle.js';
import type { ClusterSpec, EffectContext, Obstacle } from '../../../core/index.js';
import type { ChangingNode, StorageProspect } from '../../../core/ports/storage.js';
import type { WantedStorage } from '../../../core/spec.js';
import { endpointOf } from '../server/conninfo.js';
import { slotLimitNote } from '../server/slot-limit.js';
import { shadowName } from '../server/objects.js';
import { scalar } from '../server/query.js';
import { isManaged } from '../server/sessions.js';
import { directoryOf, readDisks, type Site, siteOf, type StorageDependencies, wantedOf } from './disks.js';
import { groupsOf, withReaders } from './read-node.js';
import { countsAnybody, factsOf, logIn, type ServerFacts } from './shadow.js';

const notes = [
  slotLimitNote,
  'do not run pg_rewind until the change is accepted: it would mix pages with and without checksums, and leave the old storage of a node on another history.',
  "until the old storage is removed, a second server with 128 MB of buffers keeps it current on each node's machine.",
];

/** @param isStrict the manager of the cluster may let any replica confirm commits */
export async function inspect(
  deps: StorageDependencies,
  cluster: ClusterSpec,
  { nodes, isStrict }: { readonly nodes: readonly ChangingNode[]; readonly isStrict: boolean },
  ctx: EffectContext,
): Promise<StorageProspect> {
  const at = (node: string): Site => siteOf(deps, cluster, node, ctx);
  const cures = new Set<string>();
  const ofNode = async ({ node, to }: ChangingNode): Promise<Obstacle[]> => {
    const site = at(node);
    const placeOf = (n: ChangingNode): string => `${endpointOf(at(n.node).spec).host} ${directoryOf(n.to)}`;
    const wrong = wrongWish(to, nodes.filter((n) => placeOf(n) === placeOf({ node, to })).length > 1);
    if (wrong) return [{ code: 'PG_STORAGE_WANTED', ...wrong }];
    const { view, isCutOver, wanted } = await readDisks(site, to);
    if (view.hasOther && !isCutOver) cures.add('PG_REPLAY_PAUSED').add('PG_BACKUP_IN_PROGRESS');
    if (view.hasOther && wanted !== '' && wanted !== wantedOf(to) && (isCutOver || view.serves === 'new'))
      return [unfinished(node, wanted)];
    if (view.serves === 'new') return [];
    const facts = await factsOf(site);
    return [
      ...(await ofDatabases(site)),
      ...(await ofDisks(site, to, facts)),
      ...(await ofSettings(site, facts)),
      ...(await ofLogIn(site, facts, at)),
      ...(isStrict || countsAnybody(facts) ? [rests(node)] : []),
    ];
  };
  const found = nodes.map(async (of) =>
    (await ofNode(of).catch((error: unknown) => [asObstacle(error)])).map((obstacle) => ({
      ...obstacle,
      node: of.node,
    })),
  );
  const obstacles = (await Promise.all(found)).flat();
  return { obstacles, cures: [...cures], notes, stopsNode: true };
}

function wrongWish({ engine, directory }: WantedStorage, isShared: boolean) {
  if (engine !== undefined)
    return {
      message: `PostgreSQL has no engine ${engine}`,
      remedy: 'Ask for a directory, checksums or both.',
    };
  if (directory === undefined) return undefined;
  if (!isAbsolute(directory) || directory.includes('\n'))
    return { message: `${directory} is no absolute path`, remedy: 'Name the directory from / on.' };
  return isShared
    ? { message: `several nodes of one machine would lie in ${directory}`, remedy: 'Put {node} into it.' }
    : undefined;
}

const unfinished = (node: string, wanted: string): Obstacle => ({
  code: 'PG_STORAGE_UNFINISHED',
  message: `${node} still has two storages, from a change to ${wanted}`,
  remedy: 'Start that change again, and accept it or roll it back.',
});

const rests = (node: string): Obstacle => ({
  code: 'PG_STORAGE_ANY_STANDBY',
  message: `as the primary ${node} would take the word of any replica (* in synchronous_standby_names), also of its own old storage. So that rests after the cutover, and ${node} keeps all log for it, until the change is accepted`,
  remedy:
    "Name the nodes in place of *. Under Patroni's synchronous_mode_strict, or with room for that log, accept it.",
  acceptAs: 'old-storage-rests',
});

/** By the first word of a line of inspect.sh. */
const findings: Readonly<Record<string, (node: string, seen: string) => Obstacle>> = {
  program: (node, seen) => ({
    code: 'PG_STORAGE_PROGRAMS',
    message: `the machine of ${node} has no ${seen}`,
    remedy: 'Install it there.',
  }),
  ends: (node) => ({
    code: 'HOST_ENDS_PROCESSES',
    message: `the machine of ${node} ends what was begun there as soon as the worker is gone (KillUserProcesses)`,
    remedy: 'Set KillUserProcesses=no in its logind.conf, then: systemctl restart systemd-logind.',
  }),
  apart: (node, seen) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `a part of the data of ${node} lies elsewhere, and only a single directory is changed: ${seen}`,
    remedy: 'Bring tablespaces and pg_wal into the data directory first.',
  }),
  mounted: (node, seen) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `the data directory ${seen} of ${node} is a mount point, which cannot be renamed`,
    remedy: 'Move the data into a directory below the mount point first.',
  }),
  unreadable: (node, seen) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `the server of ${node} may not read ${seen}, so that no base backup of it ends`,
    remedy: 'Move it out of the data directory.',
  }),
  left: (node, seen) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `settings of ${node} name ${seen}, which it is to leave, and not the link that leads there`,
    remedy: 'Let its service and its configuration name the data directory as the cluster file does.',
  }),
  exchange: (node, seen) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `two entries of ${seen} on the machine of ${node} cannot change places in one step`,
    remedy:
      'That takes a file system with RENAME_EXCHANGE, such as ext4 or XFS, and perl, python3 or coreutils 9.5.',
  }),
  closed: (node, seen) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `${seen} on the machine of ${node} is not the server's to make or to write in`,
    remedy: `There, as root and with the user of the server: install -d -o postgres ${seen}`,
  }),
  inside: (node, seen) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `${seen} lies in the data directory of ${node}, which will be removed`,
    remedy: 'Name a directory outside of it.',
  }),
  taken: (node, seen) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `${seen} on the machine of ${node} holds something that this change has not made`,
    remedy: 'Name a directory that is empty or absent; on a new disk, one below its mount point.',
  }),
  room: (node, seen) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `the new storage of ${node} has ${seen}`,
    remedy: 'Make room there, or name a directory on another disk.',
  }),
};

/** Other runs need one database only, so that the worker is often let into no other. */
async function ofDatabases(site: Site): Promise<Obstacle[]> {
  try {
    for (const group of await site.on((client) => groupsOf(site, client)))
      await withReaders(site, group, () => Promise.resolve());
    return [];
  } catch (error) {
    const rule = "SELECT format('host all %I %s scram-sha-256', current_user, inet_client_addr()::text)";
    const line = await site.on((client) => scalar<string>(client, rule));
    const remedy = `The worker reads every database, to compare it. Add to pg_hba.conf of ${site.node}, and reload: ${line ?? ''}`;
    const obstacle = asObstacle(error);
    return [obstacle.message.includes('pg_hba.conf') ? { ...obstacle, remedy } : obstacle];
  }
}

async function ofDisks(site: Site, to: WantedStorage, { settings }: ServerFacts): Promise<Obstacle[]> {
  const lines = await site.read('inspect', [directoryOf(to)], { timeoutMs: 600_000 });
  return [...new Set(lines)].flatMap((line) => {
    const [, word = '', seen = ''] = /^(\w+) (.*)$/.exec(line) ?? [];
    if (word === 'left' && !Object.values(settings).some((v) => `${v}/`.includes(`${seen}/`))) return [];
    const finding = findings[word];
    if (!finding) throw new Error(`the machine of ${site.node} says what is not understood: ${line}`);
    return [finding(site.node, seen)];
  });
}

async function ofSettings({ node, on }: Site, { settings }: ServerFacts): Promise<Obstacle[]> {
  const used = async (of: string): Promise<number> =>
    Number(await on((client) => scalar(client, `SELECT count(*) FROM ${of} <> '${shadowName}'`)));
  const needed = {
    max_replication_slots: 1 + (await used('pg_replication_slots WHERE slot_name')),
    // One for the files of the base backup, one for its log.
    max_wal_senders: 2 + (await used('pg_stat_replication WHERE application_name')),
  };
  const wrong = (name: string, why: string, remedy: string): Obstacle[] => [
    { code: 'PG_STORAGE_SETTINGS', message: `${name} is ${settings[name] ?? ''} on ${node}: ${why}`, remedy },
  ];
  return [
    ...Object.entries(needed).flatMap(([name, least]) =>
      Number(settings[name]) >= least
        ? []
        : wrong(
            name,
            `its change needs ${least}`,
            'Raise it on all nodes, the primary last; each needs a restart.',
          ),
    ),
    ...(settings['full_page_writes'] === 'on'
      ? []
      : wrong(
          'full_page_writes',
          'no base backup can be taken of a replica',
          'Set it to on on all nodes, and reload.',
        )),
    ...(settings['recovery_min_apply_delay'] === '0'
      ? []
      : wrong(
          'recovery_min_apply_delay',
          'a delayed replica does not catch up',
          'Set it to 0 for the change, or leave the node out.',
        )),
  ];
}

async function ofLogIn(site: Site, facts: ServerFacts, at: (node: string) => Site): Promise<Obstacle[]> {
  // A primary that has never followed gets the options of its successor.
  let upstream = facts.settings['primary_conninfo'];
  for (const { id } of site.cluster.nodes) upstream ||= (await factsOf(at(id))).settings['primary_conninfo'];
  const found = await logIn(site, facts, 'try', upstream);
  if (typeof found === 'string') return [];
  // The rules let it in, and Patroni writes the password down when the node follows.
  if (isManaged(site.cluster) && !facts.isReplica && found.message.includes('no password supplied'))
    return [];
  return [{ code: 'REPLICATION_LOGIN', message: found.message, remedy: found.remedy }];
}
