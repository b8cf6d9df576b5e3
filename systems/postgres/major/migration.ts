import {
  type EffectContext,
  type HostLookup,
  messageOf,
  type MigrationFacet,
  type Pair,
  RollgateError,
  senderOf,
} from '../../../core/index.js';
import { onPrimary, primaryIfThere, primaryOf } from '../server/primary.js';
import { currentSettings, hasSqlState } from '../server/query.js';
import { createProbeRole } from '../server/scratch.js';
import type { Sessions } from '../server/sessions.js';
import { isOfFormerKind, makeBookkeeping } from './bookkeeping.js';
import { createAccept } from './closing-down.js';
import { createCopyRange } from './copy.js';
import { cutOver, openSides } from './cutover/cut-over.js';
import { auditFence } from './cutover/fence-audit.js';
import { fence } from './cutover/fence.js';
import { openSurvivor } from './cutover/open-survivor.js';
import { synchronousWith } from './cutover/side-state.js';
import { unfence } from './cutover/unfence.js';
import { setDdlGuard } from './ddl-guard.js';
import { createCompareDefinitions } from './definitions/definitions.js';
import { createDiscard } from './discard.js';
import { createExport } from './export.js';
import { createInspect } from './inspect.js';
import { createObstacles } from './obstacles/again.js';
import { requireEmpty } from './obstacles/destination.js';
import { durabilityFollowUps } from './obstacles/durability.js';
import { roomForWal, smallDisks, walOfSource } from './obstacles/server.js';
import { createSchema, finishSchema, isMade } from './schema.js';
import { restoreWalLimit } from './stream/kept-wal.js';
import { createStream } from './stream/stream.js';
import { rememberSuperusers } from './superusers.js';
import { createTables } from './tables.js';
import { createCut } from './validation/cut.js';
import { createLocate } from './validation/locate.js';
import { createHashRange } from './validation/row-hash.js';

/**
 * PostgreSQL 13 and later to the same or a later major version from 16 on, by logical replication and COPY of one database:
 * https://www.postgresql.org/docs/18/logical-replication.html. Needs a superuser on both sides.
 */
export function createMigration(sessions: Sessions, host?: HostLookup): MigrationFacet {
  const inspect = createInspect(sessions);
  const copyRange = createCopyRange(sessions);
  const room = host && roomForWal(host);
  const stream = createStream(sessions, room);
  return {
    async inspect(pair, ctx) {
      const view = await inspect(pair, ctx);
      const disks = host ? await smallDisks(host, pair, view.tables, ctx) : [];
      // Without its version nothing else could be asked either.
      const wal =
        host && view.versions.source !== 'unknown'
          ? await walOfSource(await primaryOf(sessions, pair.source), host, ctx)
          : undefined;
      return {
        ...view,
        obstacles: [...view.obstacles, ...disks, ...(wal?.obstacles ?? [])],
        notes: [...(view.notes ?? []), ...(wal?.notes ?? [])],
        routineNotes: [...(view.routineNotes ?? []), ...(wal?.routineNotes ?? [])],
      };
    },
    obstacles: createObstacles(sessions),
    async prepare(pair, ctx) {
      const { cluster, node, on } = await primaryOf(sessions, pair.destination);
      // Somebody may have taken long to approve this.
      await on(async (client) => (await isMade(client)) || requireEmpty({ client, cluster, node }));
      // Before the guard is there: a role and its grants are definitions too.
      await createProbeRole(sessions, pair.source);
      await prepareClusters(sessions, pair, ctx);
    },
    exportAt: createExport({ sessions, room }),
    tables: createTables(sessions),
    createSchema: (pair, ctx) =>
      onItsDisk(pair, async () => {
        await createSchema(sessions, pair, ctx);
        await setDdlGuard(sessions, pair.destination, ctx);
      }),
    finishSchema: (pair, ctx) => onItsDisk(pair, () => finishSchema(sessions, pair, ctx)),
    copyRange: (pair, cut, range, ctx) => onItsDisk(pair, () => copyRange(pair, cut, range, ctx)),
    ...stream,
    async startStream(pair, direction, options, ctx) {
      await stream.startStream(pair, direction, options, ctx);
      // What reverse replication cannot carry is refused before anybody can do it.
      if (direction === 'back') await setDdlGuard(sessions, pair.destination, ctx);
    },
    async synchronousRequest(pair, direction, ctx) {
      const { node, on } = await primaryOf(sessions, pair[senderOf(direction)]);
      const setting = 'synchronous_standby_names';
      const [former = '', self = ''] = await on((client) => currentSettings(client, setting, 'cluster_name'));
      ctx.signal.throwIfAborted();
      const rule = synchronousWith(former, self);
      if (rule.kind === 'refused') throw new RollgateError('SYSTEM_REFUSED', rule.reason, rule.remedy);
      return { node, setting, value: rule.value };
    },
    ...createCut({ sessions }),
    hashRange: createHashRange({ sessions }),
    locate: createLocate({ sessions }),
    compareDefinitions: createCompareDefinitions(sessions),
    fence: (...args) => fence(sessions, ...args),
    unfence: (...args) => unfence(sessions, ...args),
    cutOver: (...args) => cutOver(sessions, ...args),
    open: (pair) => openSides(sessions, pair),
    async auditFence(pair, side, ctx) {
      // The audit is the one call that repeats for as long as replication runs. The limit matters most when it fails.
      for (const direction of ['forward', 'back'] as const) {
        const sender = await primaryIfThere(sessions, pair[senderOf(direction)]);
        if (!room || sender instanceof RollgateError) continue;
        await restoreWalLimit(sender, direction, room, ctx).catch((error: unknown) =>
          ctx.warn?.(`could not restore the WAL retention limit on ${sender.node}: ${messageOf(error)}`),
        );
      }
      return auditFence(sessions, pair, side, ctx);
    },
    followUps: (pair) => durabilityFollowUps(sessions, pair),
    openSurvivor: (pair, ctx) => openSurvivor(sessions, pair, ctx),
    accept: createAccept(sessions),
    discard: createDiscard(sessions),
  };
}

/** The bookkeeping of ours on both sides, and the guard on the source. */
export async function prepareClusters(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  ctx.signal.throwIfAborted();
  await makeBookkeeping(sessions, pair.source);
  const former = await onPrimary(sessions, pair.source, isOfFormerKind);
  await makeBookkeeping(sessions, pair.destination, former);
  await rememberSuperusers(sessions, pair.destination);
  await setDdlGuard(sessions, pair.source, ctx);
}

/**
 * Do what writes to the destination alone. Tried again a full disk is as full as before, so it is reported at once. Where
 * the log of changes has no room the server ends all by itself, and says the same with its last words.
 * https://www.postgresql.org/docs/17/disk-full.html
 * @throws SYSTEM_REFUSED
 */
async function onItsDisk<T>({ source, destination }: Pair, body: () => Promise<T>): Promise<T> {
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
