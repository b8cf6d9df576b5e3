import { isAbsolute } from 'node:path';
import { asObstacle } from '../../../../core/as-obstacle.js';
import {
  type ClusterSpec,
  type EffectContext,
  type Obstacle,
  RollgateError,
} from '../../../../core/index.js';
import type { ChangingNode, StoragePreflight } from '../../../../core/ports/storage.js';
import type { WantedStorage } from '../../../../core/kinds/storage-change/spec.js';
import { acceptsAnyStandby, unmetMinimums } from '../clone/settings.js';
import { createHostContext } from '../clone/host-context.js';
import { endpointOf } from '../server/conninfo.js';
import { shadowName } from '../server/objects.js';
import { invalidAuthorization, scalar, sqlState } from '../server/query.js';
import { causeMessageOf, isManaged } from '../server/sessions.js';
import { slotLimitNote } from '../server/slot-limit.js';
import { toolFormatObstacles } from '../clone/tool-formats.js';
import {
  requestedDirectory,
  readDisks,
  type StorageServer,
  storageServerFor,
  type StorageDependencies,
  storageChangeId,
} from './disks.js';
import { listDatabaseBatches, withReaders } from './read-node.js';
import { queryServerFacts, findLocalConnection, type ServerFacts } from './shadow.js';

/*
 * In the preflight checks, `serves` is `new` if a node's storage already matches the request:
 *
 *   unfinished change on the node    serves  result
 *   none, or the requested one       old     All checks run.
 *   none, or the requested one       new     Nothing is left to check.
 *   another, before its cutover      old     All checks run, and this run will replace the unused copy.
 *   another, before its cutover      new     Blocked, because this run would not replace that copy.
 *   another, after its cutover       either  Blocked until that change is finalized or rolled back.
 */

const notes = [
  slotLimitNote,
  "do not run pg_rewind until the storage change is finalized. It could mix pages with and without checksums, and the node's old storage would diverge from the new one",
  'until the old storage is removed, a temporary standby server with 128 MB of shared buffers runs on each host to keep the old storage up to date',
];

/** @param isStrict Whether Patroni's strict synchronous mode may let any standby acknowledge commits. */
export async function inspect(
  deps: StorageDependencies,
  cluster: ClusterSpec,
  { nodes, isStrict }: { readonly nodes: readonly ChangingNode[]; readonly isStrict: boolean },
  ctx: EffectContext,
): Promise<StoragePreflight> {
  const serverFor = (node: string): StorageServer => storageServerFor(deps, cluster, node, ctx);
  const cures = new Set<string>();
  const checkNode = async ({ node, to }: ChangingNode): Promise<Obstacle[]> => {
    const server = serverFor(node);
    const locationKey = (n: ChangingNode): string =>
      `${endpointOf(serverFor(n.node).spec).host} ${requestedDirectory(n.to)}`;
    const isShared = nodes.filter((n) => locationKey(n) === locationKey({ node, to })).length > 1;
    const invalid = validateRequest(to, isShared);
    if (invalid) return [{ code: 'PG_STORAGE_WANTED', ...invalid }];
    const { view, isCutOver, changeId } = await readDisks(server, to);
    // An interrupted change may have left its base backup running, or replay paused for a validation.
    if (view.hasOther && !isCutOver) cures.add('PG_REPLAY_PAUSED').add('PG_BACKUP_IN_PROGRESS');
    const hasOtherChange = view.hasOther && changeId !== '' && changeId !== storageChangeId(to);
    if (hasOtherChange && (isCutOver || view.serves === 'new')) return [unfinished(node, changeId)];
    if (view.serves === 'new') return [];
    const facts = await queryServerFacts(server);
    return [
      ...(await checkDatabases(server)),
      ...(await checkDisks(server, to, facts)),
      ...(await checkFormats(deps, server)),
      ...(await checkSettings(server, facts)),
      ...(await checkLogin(server, facts, serverFor)),
      ...(isStrict || acceptsAnyStandby(facts.settings) ? [wildcardRisk(node)] : []),
    ];
  };
  const checks = nodes.map(async (change) => {
    const blockers = await checkNode(change).catch((error: unknown) => [asObstacle(error)]);
    return blockers.map((obstacle) => ({ ...obstacle, node: change.node }));
  });
  const obstacles = (await Promise.all(checks)).flat();
  return { obstacles, cures: [...cures], notes, stopsNode: true };
}

function validateRequest({ engine, directory }: WantedStorage, isShared: boolean) {
  if (engine !== undefined)
    return {
      message: `storage engine ${engine} is not supported for PostgreSQL`,
      remedy: 'Specify a directory, checksums or both instead of an engine.',
    };
  if (directory === undefined) return undefined;
  if (!isAbsolute(directory) || directory.includes('\n'))
    return {
      message: `${directory} is not an absolute path`,
      remedy: 'Specify a directory that starts with a slash.',
    };
  if (!isShared) return undefined;
  return {
    message: `several nodes on the same host would use the directory ${directory}`,
    remedy: 'Include the {node} placeholder in the path.',
  };
}

const unfinished = (node: string, changeId: string): Obstacle => ({
  code: 'PG_STORAGE_UNFINISHED',
  message: `${node} still has both its old and its new storage from an unfinished change to ${changeId}`,
  remedy: 'Start the unfinished storage change again, then finalize it or roll it back.',
});

const wildcardRisk = (node: string): Obstacle => ({
  code: 'PG_STORAGE_ANY_STANDBY',
  message: `with * in synchronous_standby_names, the temporary standby on the old storage of ${node} could count as a synchronous standby. rollgate therefore stops the temporary standby after the cutover, and ${node} retains WAL until the storage change is finalized`,
  remedy:
    "Replace * in synchronous_standby_names with the node names. If that is not possible, as with Patroni's synchronous_mode_strict, make sure that there is enough disk space for the retained WAL.",
  acceptAs: 'old-storage-rests',
});

/** Maps each keyword that inspect.sh prints to a blocker. */
const findings: Readonly<Record<string, (node: string, detail: string) => Obstacle>> = {
  missing_binary: (node, detail) => ({
    code: 'PG_STORAGE_PROGRAMS',
    message: `${detail} is not installed on the host of ${node}`,
    remedy: `Install ${detail} on ${node}.`,
  }),
  jobs_killed_at_logout: (node) => ({
    code: 'HOST_ENDS_PROCESSES',
    message: `the host of ${node} kills background processes when the worker disconnects (KillUserProcesses)`,
    remedy: 'Set KillUserProcesses=no in logind.conf, then run "systemctl restart systemd-logind".',
  }),
  external_data: (node, detail) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `a storage change supports only a single directory, but ${node} also stores data in ${detail}`,
    remedy: 'Move the tablespaces and pg_wal into the data directory first.',
  }),
  mount_point: (node, detail) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `the data directory ${detail} on ${node} is a mount point, which cannot be renamed`,
    remedy: 'Move the data into a subdirectory of the mount point first.',
  }),
  unreadable: (node, detail) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `a base backup would fail because the server on ${node} cannot read ${detail}`,
    remedy: `Move ${detail} out of the data directory.`,
  }),
  abandoned_link_target: (node, detail) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `the configuration of ${node} refers directly to the old location ${detail} instead of the symbolic link that points to it`,
    remedy:
      'Use the data directory path from the cluster file in both the service definition and the PostgreSQL configuration.',
  }),
  no_atomic_swap: (node, detail) => ({
    code: 'PG_STORAGE_LAYOUT',
    message: `could not atomically swap two directory entries in ${detail} on ${node}`,
    remedy:
      'Use a file system that supports RENAME_EXCHANGE, such as ext4 or XFS. Also install one of perl, python3, or coreutils 9.5 or later.',
  }),
  not_writable: (node, detail) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `the PostgreSQL system user on ${node} cannot create, does not own or cannot write to ${detail}`,
    remedy: `Run as root on ${node}, replacing postgres if the server runs as a different user: install -d -o postgres ${detail}`,
  }),
  inside_data_dir: (node, detail) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `${detail} is inside the current data directory of ${node}, which will be removed`,
    remedy: 'Specify a directory outside the current data directory.',
  }),
  occupied: (node, detail) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `${detail} on ${node} contains files that this storage change did not create`,
    remedy:
      'Specify a directory that is empty or does not exist. On a new disk, use a subdirectory of the mount point.',
  }),
  insufficient_space: (node, detail) => ({
    code: 'PG_STORAGE_DIRECTORY',
    message: `not enough disk space for the new storage of ${node}: ${detail}`,
    remedy: 'Free up disk space, or specify a directory on another disk.',
  }),
};

/**
 * Checks that the worker can connect to every database. Other runs need only one, so pg_hba.conf often allows
 * no others.
 */
async function checkDatabases(server: StorageServer): Promise<Obstacle[]> {
  try {
    for (const group of await server.withClient((client) => listDatabaseBatches(server, client)))
      await withReaders(server, group, () => Promise.resolve());
    return [];
  } catch (error) {
    const rule = "SELECT format('host all %I %s scram-sha-256', current_user, inet_client_addr()::text)";
    const line = await server.withClient((client) => scalar<string>(client, rule));
    const remedy = `The worker must connect to every database to validate the copy. Add this line to pg_hba.conf on ${server.node} and reload: ${line ?? ''}`;
    const obstacle = asObstacle(error);
    const isRejected = error instanceof Error && sqlState(error.cause) === invalidAuthorization;
    return [isRejected ? { ...obstacle, remedy } : obstacle];
  }
}

async function checkDisks(
  server: StorageServer,
  to: WantedStorage,
  { settings }: ServerFacts,
): Promise<Obstacle[]> {
  const lines = await server.runChecked('inspect', [requestedDirectory(to)], { timeoutMs: 600_000 });
  return [...new Set(lines)].flatMap((line) => {
    const [, keyword = '', detail = ''] = /^(\w+) (.*)$/.exec(line) ?? [];
    const isInSettings = Object.values(settings).some((value) => `${value}/`.includes(`${detail}/`));
    if (keyword === 'abandoned_link_target' && !isInSettings) return [];
    const finding = findings[keyword];
    if (!finding) throw new Error(`unexpected output from the storage check on ${server.node}: ${line}`);
    return [finding(server.node, detail)];
  });
}

async function checkFormats({ host }: StorageDependencies, server: StorageServer): Promise<Obstacle[]> {
  const query = "SELECT setting FROM pg_config WHERE name = 'BINDIR'";
  const bin = (await server.withClient((client) => scalar<string>(client, query))) ?? '';
  return toolFormatObstacles(createHostContext(host(server.spec), server.ctx), { bin, readsWal: true });
}

async function checkSettings(
  { node, withClient }: StorageServer,
  { settings }: ServerFacts,
): Promise<Obstacle[]> {
  const countUsed = async (source: string): Promise<number> =>
    Number(await withClient((client) => scalar(client, `SELECT count(*) FROM ${source} <> '${shadowName}'`)));
  const needed = {
    max_replication_slots: 1 + (await countUsed('pg_replication_slots WHERE slot_name')),
    // The base backup uses one WAL sender for the files and one for WAL.
    max_wal_senders: 2 + (await countUsed('pg_stat_replication WHERE application_name')),
  };
  const obstacles: Obstacle[] = [];
  const add = (name: string, reason: string, remedy: string): void => {
    const message = `${name} is ${settings[name] ?? ''} on ${node}, but ${reason}`;
    obstacles.push({ code: 'PG_STORAGE_SETTINGS', message, remedy });
  };
  for (const [name, minimum] of unmetMinimums(settings, needed))
    add(
      name,
      `the storage change requires at least ${minimum}`,
      `Raise ${name} and restart each node, starting with the replicas.`,
    );
  if (settings['full_page_writes'] !== 'on')
    add(
      'full_page_writes',
      'a base backup of a replica requires it to be on',
      'Set full_page_writes = on and reload the configuration on all nodes.',
    );
  if (settings['recovery_min_apply_delay'] !== '0')
    add(
      'recovery_min_apply_delay',
      'a storage change does not support delayed replicas',
      'Set recovery_min_apply_delay to 0 for the duration of the storage change, or exclude the node.',
    );
  return obstacles;
}

async function checkLogin(
  server: StorageServer,
  facts: ServerFacts,
  serverFor: (node: string) => StorageServer,
): Promise<Obstacle[]> {
  // A primary that has never been a replica will inherit another node's connection options.
  let upstream = facts.settings['primary_conninfo'];
  for (const { id } of server.cluster.nodes)
    upstream ||= (await queryServerFacts(serverFor(id))).settings['primary_conninfo'];
  try {
    await findLocalConnection(server, facts, 'try', upstream);
    return [];
  } catch (error) {
    if (!(error instanceof RollgateError) || error.code !== 'SYSTEM_REFUSED') throw error;
    // pg_hba.conf allows the connection, and Patroni writes the password file when the node becomes a replica.
    const isPatroniPrimary = isManaged(server.cluster) && !facts.isReplica;
    if (isPatroniPrimary && causeMessageOf(error).includes('no password supplied')) return [];
    return [{ code: 'REPLICATION_LOGIN', message: error.message, remedy: error.remedy }];
  }
}
