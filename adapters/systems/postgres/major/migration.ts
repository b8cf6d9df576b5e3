import {
  type EffectContext,
  type HostLookup,
  messageOf,
  type MigrationFacet,
  type Pair,
  receiverOf,
  RollgateError,
  senderOf,
} from '../../../../core/index.js';
import { substituteAllTables } from '../cdc/all-tables.js';
import { releaseDrainedSlots, finishSourceSlots } from '../cdc/inactive.js';
import { handOverPublications, prepareConsumers } from '../cdc/handover.js';
import { createHostContext } from '../clone/host-context.js';
import { queryMembers } from '../clone/members.js';
import { withSchemaTest, compatibilityTasks } from '../scratch/blue-green.js';
import { isUnreachable, onPrimary, primaryOrError, locatePrimary } from '../server/primary.js';
import { currentSettings, hasSqlState } from '../server/query.js';
import { copyProbeGrants, createProbeRole } from '../server/scratch.js';
import type { Sessions } from '../server/sessions.js';
import { isLegacyUpgrade, createBookkeeping } from './bookkeeping.js';
import { createAccept } from './finalize.js';
import { createCopyRange, createLanes } from './copy.js';
import { createCopySmallTables, createHashSmallTables } from './small-tables.js';
import { confirmCutover, cutOver, observeOpenSides } from './cutover/cut-over.js';
import { auditFence } from './cutover/fence-audit.js';
import { fence } from './cutover/fence.js';
import { openSurvivor } from './cutover/open-survivor.js';
import { withReverseStandby } from './cutover/synchronous-reverse.js';
import { unfence } from './cutover/unfence.js';
import { setDdlGuard } from './ddl-guard.js';
import { createCompareDefinitions } from './definitions/definitions.js';
import { createDiscard } from './discard.js';
import { createMeasure } from './estimate/measure.js';
import { createExport } from './export.js';
import { createInspect } from './inspect.js';
import { checkPgDump } from './pg-dump.js';
import { createRecheck } from './obstacles/recheck.js';
import { requireEmpty } from './obstacles/destination.js';
import { durabilityFollowUps, inspectTarget, verifyTargetArchiving } from './obstacles/durability.js';
import { createWalLimit, checkTargetDisks, checkSourceWalSpace } from './obstacles/server.js';
import { finishSchema, isSchemaCopied } from './schema.js';
import { restoreWalLimit } from './stream/wal-retention.js';
import { createSampleWal } from './stream/wal-sample.js';
import { maintainReverse } from './stream/publisher-failover.js';
import { createStream } from './stream/stream.js';
import { recordSuperusers } from './superusers.js';
import { createListTables } from './tables.js';
import { createCut } from './validation/cut.js';
import { createLocate } from './validation/locate.js';
import { createHashRange } from './validation/row-hash.js';
import { addEqualityOperators } from './identity/equality.js';
import { copyIdentityRecord, overrideIdentities } from './identity/override.js';
import { otherSide, pairPrimaries } from './servers.js';
import { moveToSourceTablespace } from './tablespace.js';
import { synchronizeFromActive } from './unreplicated/synchronize.js';
import { forAllDatabases } from './databases/facet.js';
import { inspectAdditional, inspectDatabases, selectDatabases } from './databases/inspect.js';
import { isAdditional, slotNames } from './databases/scope.js';
import { streamName } from '../server/objects.js';
import { copySchemaAtExport, withSchemaCopy } from './ddl/initial-copy.js';
import { createJournal } from './ddl/install.js';
import { lastingDifferences, lastingFindings } from './ddl/lasting.js';
import { synchronizeDatabaseRoles } from './ddl/role-ids.js';
import { shareWithDumps } from './dumps/access.js';

/**
 * Migrates databases from PostgreSQL 13 or later to the same or a newer major version, at least 16. Both
 * clusters require a superuser. https://www.postgresql.org/docs/18/logical-replication.html
 * @param host gives access to the hosts. Without it, disk space is not checked and WAL retention is not
 * limited.
 */
export function createMigration(sessions: Sessions, host?: HostLookup): MigrationFacet {
  const inspect = createInspect(sessions);
  const lanes = createLanes();
  const copyRange = createCopyRange(sessions, lanes);
  const copySmallTables = createCopySmallTables(sessions, lanes);
  const walLimit = host && createWalLimit(host);
  const stream = createStream(sessions, walLimit);
  const recheck = createRecheck(sessions);
  const compare = createCompareDefinitions(sessions);
  const synchronizeRoles = (pair: Pair, ctx: EffectContext) => synchronizeDatabaseRoles(sessions, pair, ctx);
  return forAllDatabases(sessions, {
    async inspect(pair, ctx, options) {
      const selection = options?.allDatabases ? await selectDatabases(sessions, pair) : undefined;
      const view = await inspectDatabases(sessions, pair, selection, (one, main) =>
        one === main ? inspect(one, ctx) : inspectAdditional(sessions, main, one, (p) => inspect(p, ctx)),
      );
      const pgDump = await checkPgDump(pair, view.versions, ctx);
      const disks = host ? await checkTargetDisks(host, pair, view.tables, ctx) : [];
      // An unknown version means that the inspection stopped before it could query the source.
      const wal =
        host && view.versions.source !== 'unknown'
          ? await checkSourceWalSpace(await locatePrimary(sessions, pair.source), host, ctx)
          : undefined;
      const inspected = {
        ...view,
        obstacles: [...view.obstacles, ...pgDump, ...disks, ...(wal?.obstacles ?? [])],
        ...(view.shortestWritePauseMs !== undefined && {
          target: await inspectTarget(sessions, pair),
        }),
        notes: [...(view.notes ?? []), ...(wal?.notes ?? [])],
        routineNotes: [...(view.routineNotes ?? []), ...(wal?.routineNotes ?? [])],
      };
      if (!host) return inspected;
      return withSchemaTest(sessions, pair, inspected, 'rows', async () => {
        const { primary, replicas } = await queryMembers(sessions, pair.destination);
        return [primary, ...replicas].map(({ spec, bin }) => ({
          hostCtx: createHostContext(host(spec), ctx),
          bin,
        }));
      });
    },
    measure: createMeasure(sessions, walLimit),
    sampleWal: createSampleWal(sessions),
    obstacles: (pair, direction, ctx) =>
      lastingFindings(
        sessions,
        pair,
        ctx,
        () => recheck(pair, direction, ctx),
        ({ code }) => code,
      ),
    async prepare(pair, ctx) {
      const { cluster, node, withClient } = await locatePrimary(sessions, pair.destination);
      // Check again, because the plan may have waited a long time for approval.
      await withClient(
        async (client) => (await isSchemaCopied(client)) || requireEmpty({ client, cluster, node }),
      );
      // Create the write probe's role before the DDL guard, which would reject its grants.
      if (!isAdditional(pair.source)) await createProbeRole(sessions, pair.source);
      await prepareClusters(sessions, pair, ctx);
      if (!(await withClient(isSchemaCopied)))
        await moveToSourceTablespace(sessions, await pairPrimaries(sessions, pair), ctx);
    },
    exportAt: withSchemaCopy(sessions, createExport({ sessions, walLimit })),
    tables: createListTables(sessions),
    createSchema: (pair, ctx) =>
      failOnFullDisk(pair, async () => {
        await copySchemaAtExport(sessions, pair, ctx);
        if (!isAdditional(pair.source)) await copyProbeGrants(sessions, pair);
        await synchronizeRoles(pair, ctx);
        await setDdlGuard(sessions, pair.destination, ctx);
        await synchronizeFromActive(sessions, pair, 'extensions', ctx);
      }),
    finishSchema: (pair, ctx) => failOnFullDisk(pair, () => finishSchema(sessions, pair, ctx)),
    copyRange: (pair, cut, range, ctx) => failOnFullDisk(pair, () => copyRange(pair, cut, range, ctx)),
    copySmallTables: (pair, ...rest) => failOnFullDisk(pair, () => copySmallTables(pair, ...rest)),
    ...stream,
    async startStream(pair, direction, options, ctx) {
      const servers = await pairPrimaries(sessions, pair);
      await synchronizeRoles(pair, ctx);
      if (direction === 'forward')
        await handOverPublications({ sender: servers.source, receiver: servers.destination }, direction);
      if (direction === 'forward') await copyIdentityRecord(servers);
      await servers[receiverOf(direction)].withClient(addEqualityOperators);
      await synchronizeFromActive(sessions, pair, 'bulk', ctx);
      await stream.startStream(pair, direction, options, ctx);
      if (direction === 'forward') return;
      // The target needs its DDL guard before clients reach it.
      await setDdlGuard(sessions, pair.destination, ctx);
      await shareWithDumps(servers.destination);
    },
    async synchronousRequest(pair, direction, ctx) {
      const { node, withClient } = await locatePrimary(sessions, pair[senderOf(direction)]);
      const setting = 'synchronous_standby_names';
      const [current = '', self = ''] = await withClient((client) =>
        currentSettings(client, setting, 'cluster_name'),
      );
      ctx.signal.throwIfAborted();
      const rule = withReverseStandby(current, self, slotNames(pair.source, [streamName('back')]));
      if (rule.kind === 'refused') throw new RollgateError('SYSTEM_REFUSED', rule.reason, rule.remedy);
      return { node, setting, value: rule.value };
    },
    ...createCut({ sessions }),
    hashRange: createHashRange({ sessions }),
    hashSmallTables: createHashSmallTables(sessions),
    locate: createLocate({ sessions }),
    compareDefinitions: (pair, ctx) => lastingDifferences(sessions, pair, ctx, () => compare(pair, ctx)),
    fence: (pair, direction, options, ctx) =>
      fence(sessions, pair, direction, { ...options, onStep: reportSteps(ctx) }, ctx),
    unfence: (...args) => unfence(sessions, ...args),
    cutOver: (pair, direction, expected, validation, ctx) =>
      cutOver(sessions, pair, direction, expected, validation, ctx, { onStep: reportSteps(ctx) }),
    confirmCutover: (pair, direction) => confirmCutover(sessions, pair, direction),
    open: (pair) => observeOpenSides(sessions, pair),
    async auditFence(pair, side, ctx) {
      // A server restart ends the watchdog session that limits the WAL retained by a slot. Restart it here,
      // because only the audit repeats for as long as replication runs. Do so first, because the limit
      // matters most when the audit fails.
      for (const direction of ['forward', 'back'] as const) {
        const sender = await primaryOrError(sessions, pair[senderOf(direction)]);
        if (!walLimit || sender instanceof RollgateError) continue;
        await restoreWalLimit(sender, direction, walLimit, ctx).catch((error: unknown) =>
          ctx.warn?.(`could not restore the WAL retention limit on ${sender.node}: ${messageOf(error)}`),
        );
      }
      const audit = await auditFence(sessions, pair, side, ctx);
      // Synchronizing would hide a role setting that has lifted the fence.
      // The audit must also succeed while the active cluster is unreachable.
      if (audit?.kind !== 'bypassed')
        await synchronizeRoles(pair, ctx).catch((error: unknown) => {
          if (!isUnreachable(error)) ctx.warn?.(`could not synchronize the roles: ${messageOf(error)}`);
        });
      const drainedSlots = await pairPrimaries(sessions, pair)
        .then((servers) => releaseDrainedSlots(servers[side], servers[otherSide(side)], side, ctx))
        .catch((error: unknown) => {
          if (!isUnreachable(error))
            ctx.warn?.(`could not check the logical slots of ${pair[side].name}: ${messageOf(error)}`);
          return [];
        });
      return audit && drainedSlots.length > 0 ? { ...audit, drainedSlots } : audit;
    },
    maintainReverse: (pair, ctx) => maintainReverse(sessions, pair, ctx),
    verifyArchiving: (pair, ctx, options) => verifyTargetArchiving(sessions, pair, ctx, options),
    followUps: async (pair, ctx) => [
      ...(await durabilityFollowUps(sessions, pair)),
      ...(await compatibilityTasks(sessions, pair)),
      ...(await finishSourceSlots(sessions, await locatePrimary(sessions, pair.source), ctx)),
    ],
    openSurvivor: (pair, ctx) => openSurvivor(sessions, pair, ctx),
    accept: createAccept(sessions),
    discard: createDiscard(sessions),
  });
}

/** The Temporal UI displays these heartbeats. */
const reportSteps =
  (ctx: EffectContext) =>
  (kind: string): Promise<void> => {
    ctx.heartbeat({ kind });
    return Promise.resolve();
  };

export async function prepareClusters(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  ctx.signal.throwIfAborted();
  await substituteAllTables(await locatePrimary(sessions, pair.source), ctx);
  await createBookkeeping(sessions, pair.source);
  await shareWithDumps(await locatePrimary(sessions, pair.source));
  const isLegacy = await onPrimary(sessions, pair.source, isLegacyUpgrade);
  await createBookkeeping(sessions, pair.destination, pair.source);
  await recordSuperusers(sessions, pair.destination);
  if (!isLegacy) await createJournal(await locatePrimary(sessions, pair.source));
  await setDdlGuard(sessions, pair.source, ctx);
  await prepareConsumers(await locatePrimary(sessions, pair.source), ctx);
  await overrideIdentities(await locatePrimary(sessions, pair.source), ctx);
}

/**
 * A server whose WAL volume is full reports the same SQLSTATE before it shuts down.
 * https://www.postgresql.org/docs/17/disk-full.html
 */
async function failOnFullDisk<T>({ source, destination }: Pair, body: () => Promise<T>): Promise<T> {
  try {
    return await body();
  } catch (error) {
    if (!hasSqlState(error, 'disk_full')) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `target cluster ${destination.name} ran out of disk space: ${messageOf(error)}`,
      `Free up disk space on ${destination.name}, allowing for tables, indexes and the WAL generated by the copy. Start the server if it stopped, then retry to resume the copy. Alternatively, roll back. In either case, ${source.name} continues to accept writes.`,
      { cause: error },
    );
  }
}
