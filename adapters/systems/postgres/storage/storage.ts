import { type ClusterSpec, type Position, RollgateError } from '../../../../core/index.js';
import type { StorageFacet, WhichStorage } from '../../../../core/ports/storage.js';
import type { WantedStorage } from '../../../../core/kinds/storage-change/spec.js';
import { poll, waitUntil } from '../../../util/poll.js';
import { acceptsConnections } from '../clone/members.js';
import { acceptsAnyStandby } from '../clone/settings.js';
import { dropSlot, retainsWal } from '../clone/slot.js';
import { shadowName } from '../server/objects.js';
import { parseLsn } from '../server/primary.js';
import { yieldsRows, scalar } from '../server/query.js';
import { limitSlots, removeSlotLimit } from '../server/slot-limit.js';
import { ensureSlot } from '../upgrade/switchover-slots.js';
import {
  requestedChecksums,
  requestedDirectory,
  readDisks,
  type StorageServer,
  storageServerFor,
  type StorageDependencies,
  storageChangeId,
} from './disks.js';
import { inspect } from './inspect.js';
import { restoreReplay, readTableChecksums } from './read-node.js';
import { queryServerFacts, findLocalConnection, type ServerFacts, shadowSettings } from './shadow.js';
import { compareChecksums, saveChecksums } from './sums.js';
import { readWireFingerprint } from './wire.js';
import { withBackupProgress } from '../clone/backup-progress.js';
import { listKeptFiles } from '../clone/kept-files.js';

/**
 * Moves a replica to another directory, changes its data checksums, or both, as `to` requests.
 *
 * 1. `takeBaseBackup` creates a second copy of the data directory on the same host.
 * 2. `prepareCopy` replays that copy to a known LSN, and runs `pg_checksums` on it.
 * 3. `compareCopies` verifies that each table has the same checksum (a hash of its rows) in both copies.
 * 4. `keepInactiveCopyCurrent` runs the shadow, a private standby that streams from the node, on the copy.
 * 5. `switchToCopy` swaps the copies while the node is stopped. Step 4 then applies to the old copy.
 * 6. `removeCopy` deletes the old copy. A rollback instead switches back and deletes the new one.
 *
 * @param isStrict Whether Patroni may let any standby acknowledge commits, regardless of the current
 * settings.
 */
export function createStorage(
  deps: StorageDependencies,
  isStrict: (cluster: ClusterSpec) => Promise<boolean>,
): StorageFacet {
  // With `*` in `synchronous_standby_names`, the shadow could acknowledge commits once the node is promoted,
  // although it is on the same host.
  const mayBeSynchronous = async ({ cluster }: StorageServer, facts: ServerFacts): Promise<boolean> =>
    acceptsAnyStandby(facts.settings) || isStrict(cluster);
  const shadowOptions = async (server: StorageServer, until?: Position): Promise<string[]> => {
    const facts = await requireReplica(server);
    // A promotion starts a new timeline, so a shadow that is pinned to this one can never acknowledge the
    // node's commits.
    const timeline = (await mayBeSynchronous(server, facts)) ? await receivedTimeline(server) : 'latest';
    const connection = await findLocalConnection(server, facts, 'keep');
    return shadowSettings(facts, { connection, timeline, until });
  };
  const startShadow = async (server: StorageServer): Promise<void> => {
    const shadow = await shadowOptions(server);
    await retainWal(deps, server);
    // Start the shadow, and wait until it reaches the node's current replay LSN.
    await server.runJob('start-shadow', [(await queryServerFacts(server)).replayed ?? '', ...shadow]);
    if (
      await waitUntil(
        () => server.withClient((client) => yieldsRows(client, activeSlot)),
        pollOptions,
        server.ctx,
      )
    )
      return;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `the temporary standby on the inactive storage of ${server.node} is not streaming`,
      `Check ${server.data}.rollgate-storage/log on ${server.node}, then retry.`,
    );
  };
  const prepareCopy = async (server: StorageServer, to: WantedStorage, lsn: Position): Promise<void> => {
    const options = await shadowOptions(server, lsn);
    await server.runJob('prepare-copy', [lsn.text, requestedChecksums(to), ...options]);
  };
  const compareCopies = async (server: StorageServer, lsn: Position | undefined) => {
    // The first validation uses the checksums from `takeBaseBackup`. Without an LSN, record new ones, which stops
    // the shadow, and restart the shadow afterward.
    if (lsn) return compareChecksums(server, lsn, await shadowOptions(server, lsn));
    await requireReplica(server);
    const { position, reason } = await recordChecksums(server);
    const comparison =
      reason === undefined
        ? await compareChecksums(server, position, await shadowOptions(server, position))
        : ({ verdict: 'unknown', position, observed: reason } as const);
    await startShadow(server);
    return comparison;
  };
  const keepInactiveCopyCurrent = async (server: StorageServer, to: WantedStorage): Promise<void> => {
    // A later run may find that a node has become the primary since its cutover. The slot retains the WAL,
    // and a rollback switches over first.
    const { isCutOver } = await readDisks(server, to);
    if (isCutOver && !(await queryServerFacts(await whenReady(server))).isReplica) {
      if (await retainsWal(server, shadowName)) return;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${server.node} no longer retains the WAL needed to bring its old storage up to date, because replication slot ${shadowName} was dropped or invalidated`,
        'Switch over to another node, then retry.',
      );
    }
    await startShadow(server);
    // After the coming switchovers, a pinned shadow would reconnect endlessly at the end of its timeline.
    // Stop it, and let the slot retain its WAL.
    if ((await mayBeSynchronous(server, await queryServerFacts(server))) && isCutOver)
      await server.runJob('stop-shadow', []);
  };
  const serverFor = storageServerFor.bind(undefined, deps);
  return {
    inspect: async (cluster, nodes, ctx) =>
      inspect(deps, cluster, { nodes, isStrict: await isStrict(cluster) }, ctx),
    look: async (cluster, { node, to }, ctx) => (await readDisks(serverFor(cluster, node, ctx), to)).view,
    wire: async (cluster, node, ctx) => readWireFingerprint(await whenReady(serverFor(cluster, node, ctx))),
    export: (cluster, { node, to }, ctx) => takeBaseBackup(deps, serverFor(cluster, node, ctx), to),
    make: (cluster, { node, to }, lsn, ctx) => prepareCopy(serverFor(cluster, node, ctx), to, lsn),
    compare: (cluster, { node }, lsn, ctx) => compareCopies(serverFor(cluster, node, ctx), lsn),
    feed: (cluster, { node, to }, ctx) => keepInactiveCopyCurrent(serverFor(cluster, node, ctx), to),
    cutOver: (cluster, { node, to }, use, ctx) => switchToCopy(serverFor(cluster, node, ctx), to, use),
    listKept: (cluster, node, ctx) => listKeptFiles(serverFor(cluster, node, ctx).hostCtx),
    async drop(cluster, { node, to }, which, ctx) {
      const server = serverFor(cluster, node, ctx);
      const { serves, hasOther } = (await readDisks(server, to)).view;
      if (serves === which) throw inUseError(node, which);
      if (hasOther) await removeCopy(server, which);
    },
  };
}

async function switchToCopy(server: StorageServer, to: WantedStorage, use: WhichStorage): Promise<void> {
  if ((await readDisks(server, to)).view.hasOther) await server.runJob('cut-over', [use]);
  const { serves, name } = (await readDisks(server, to)).view;
  if (serves === use) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${server.node} has no ${use} storage to switch to (current storage: ${name})`,
    'Start a new storage change with the settings that you want the node to have.',
  );
}

const activeSlot = `SELECT FROM pg_replication_slots WHERE slot_name = '${shadowName}' AND active`;
const pollOptions = { timeoutMs: 60_000, pollMs: 100 };

const inUseError = (node: string, which: WhichStorage): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `${node} is currently running on its ${which} storage`,
    'Nothing was changed. Run the plan again.',
  );

/**
 * Waits while a freshly started node replays WAL. After a timeout, the caller's next query reports the error.
 */
async function whenReady(server: StorageServer): Promise<StorageServer> {
  await waitUntil(() => acceptsConnections(server), pollOptions, server.ctx);
  return server;
}

async function requireReplica(server: StorageServer): Promise<ServerFacts> {
  const facts = await queryServerFacts(await whenReady(server));
  if (facts.isReplica) return facts;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `cannot change the storage of ${server.node} while it is the primary`,
    'Retry. rollgate will switch over to another node first.',
  );
}

async function receivedTimeline(server: StorageServer): Promise<string> {
  const statement = "SELECT received_tli::text FROM pg_stat_wal_receiver WHERE status = 'streaming'";
  const received = () => server.withClient((client) => scalar<string>(client, statement));
  // If the node is not streaming, `current` still keeps the shadow from following a promotion.
  return (await poll(received, (timeline) => timeline !== undefined, pollOptions, server.ctx)) ?? 'current';
}

/** Unlike `reserveSlot`, this keeps an invalidated slot, which shows that the inactive storage cannot catch up. */
async function retainWal({ host }: StorageDependencies, server: StorageServer): Promise<void> {
  await server.withClient((client) => ensureSlot(client, shadowName));
  await limitSlots(host, server, server.ctx);
}

/**
 * Takes the base backup, retains the subsequent WAL in a slot, and records the table checksums. Returns their
 * LSN.
 */
async function takeBaseBackup(
  deps: StorageDependencies,
  server: StorageServer,
  to: WantedStorage,
): Promise<Position> {
  const { ctx } = server;
  const { view, runId, changeId, checksumsLsn } = await readDisks(server, to);
  if (view.serves === 'new') throw inUseError(server.node, 'new');
  // A copy from another run or change is discarded.
  const isResumed = runId === ctx.runId && changeId === storageChangeId(to);
  if (isResumed && checksumsLsn !== '') return parseLsn(checksumsLsn);
  const facts = await requireReplica(server);
  if (!isResumed) {
    if (view.hasOther) await removeCopy(server, 'new');
    const configFile = facts.settings['config_file'] ?? '';
    await server.runChange('begin', [requestedDirectory(to), storageChangeId(to), ctx.runId, configFile]);
  }
  await retainWal(deps, server);
  const connection = await findLocalConnection(server, facts, 'keep');
  await withBackupProgress(ctx, [server], ['its new storage'], () =>
    server.runJob('copy', [connection, shadowName]),
  );
  const recorded = await recordChecksums(server);
  if (recorded.reason === undefined) return recorded.position;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    recorded.reason,
    'Retry after the conflicting activity has finished.',
  );
}

/** The shadow is stopped first, so that it cannot replay past the LSN of the checksums. */
async function recordChecksums(server: StorageServer): Promise<{ position: Position; reason?: string }> {
  // The script prints the earliest LSN at which its copy is consistent.
  const [minLsn = ''] = await server.runJob('stop-shadow', []);
  const reading = await readTableChecksums(server, parseLsn(minLsn));
  const { position } = reading;
  if (reading.kind === 'unread')
    return { position, reason: `could not read a consistent snapshot of ${server.node}: ${reading.reason}` };
  await saveChecksums(server, position, reading.sums);
  return { position };
}

async function removeCopy(server: StorageServer, which: WhichStorage): Promise<void> {
  await server.runJob('drop', [which]);
  await whenReady(server);
  // In a rollback, an interrupted validation may have left WAL replay paused on the node.
  if (which === 'new') await server.withClient((client) => restoreReplay(server, client));
  await dropSlot(server, shadowName, shadowName, server.ctx);
  await server.withClient(removeSlotLimit);
  // Remove the state files last, so that `hasOther` stays true for a retry.
  await server.runChange('remove-state', []);
}
