import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, MigrationFacet } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { endSessions } from '../server/end-sessions.js';
import { bookkeeping, fenceSchema, ourPublications, ourSlots, streamName } from '../server/objects.js';
import { answeringNodes, onPrimary, primaryIfThere, primaryOf, type Server } from '../server/primary.js';
import { columnOf, currentDatabaseOid, finds, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { ddlGuard, dropBookkeeping, hasBookkeeping, holdPrefix } from './bookkeeping.js';
import { isFenced } from './cutover/database-fence.js';
import { requireNoFencedWrites } from './cutover/fence-audit.js';
import { dropFenceTriggers } from './cutover/fence-triggers.js';
import { readSideState } from './cutover/side-state.js';
import { removeDdlGuard } from './ddl-guard.js';
import { forceAgain } from './row-security.js';
import { stopStream } from './stream/stream.js';

/**
 * The end of a migration: from here on B is on its own, and there is no rollback. Everything of ours is removed from
 * both sides, B's last, because its facts show that it is the one that is open. Roles of A may log in no more
 * than before; nothing of A is said to be deleted.
 *
 * @param options.without the source is lost for good, and nothing is asked of it
 * @throws SYSTEM_REFUSED unless B takes the writes, or while any node of a source that was declared lost answers; SYSTEM_UNREACHABLE when A does not answer, after B is clean
 */
export const createAccept =
  (sessions: Sessions): MigrationFacet['accept'] =>
  async (pair, { without, compared }, ctx) => {
    const destination = await primaryOf(sessions, pair.destination);
    const accepted = await destination.on(async (client) => {
      // Its bookkeeping goes last of all, so without it only what is left over is removed.
      if (!(await hasBookkeeping(client))) return true;
      return (await readSideState(client, 'destination')).open;
    });
    if (!accepted) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `cannot finalize the upgrade: target node ${destination.node} is not accepting writes`,
        'Complete the cutover first, or roll back the upgrade.',
      );
    }
    if (without === 'source') {
      const remedy = 'Then retry the run, and either roll back or finalize as usual.';
      await requireLost(sessions, pair.source, remedy);
    }
    const source = await primaryIfThere(sessions, pair.source);
    if (!(source instanceof RollgateError)) await requireNoFencedWrites(source, pair, { compared }, ctx);
    await stopStream(sessions, pair, 'back', ctx);
    await stopStream(sessions, pair, 'forward', ctx);
    if (!(source instanceof RollgateError)) await removeOurs(sessions, source, ctx);
    await removeOurs(sessions, destination, ctx);
    const silent = source instanceof RollgateError ? source : undefined;
    const cleaned = silent ? [pair.destination] : [pair.source, pair.destination];
    await requireClean(sessions, cleaned, without === 'source' ? undefined : silent);
  };

/**
 * A side is given up only while nothing of it answers: one that merely has no primary may have one in a moment.
 * @throws SYSTEM_REFUSED
 */
export async function requireLost(sessions: Sessions, cluster: ClusterSpec, remedy: string): Promise<void> {
  const nodes = await answeringNodes(sessions, cluster);
  if (nodes.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot declare cluster ${cluster.name} lost, because it has reachable nodes: ${nodes.join(', ')}`,
    `Make sure that ${cluster.name} has exactly one writable primary. ${remedy} To abandon ${cluster.name} instead, stop all of its servers first.`,
  );
}

/** End every session that holds a snapshot for us in the database of that side. Idempotent. */
async function releaseAllHeld({ on }: Server): Promise<void> {
  const holding =
    'usename = current_user AND datname = current_database() AND starts_with(application_name, $1)';
  await on((client) => endSessions(client, holding, [holdPrefix], 10_000));
}

/** Guard, held snapshots and, at last, the bookkeeping of one side; its stream has been stopped before. Idempotent. */
export async function removeOurs(sessions: Sessions, at: Server, ctx: EffectContext): Promise<void> {
  await at.on((client) => transaction(client, () => forceAgain(client)));
  // A retired source keeps its fence.
  if (!(await at.on((client) => finds(client, `SELECT WHERE ${isFenced}`)))) await dropFenceTriggers(at, ctx);
  await removeDdlGuard(sessions, at.cluster, ctx);
  await releaseAllHeld(at);
  await dropBookkeeping(sessions, at.cluster);
}

/**
 * Nothing of ours is left on the sides from which it was removed.
 *
 * @param silent why the other side could not be asked; it may answer again by now, and has to be cleaned then
 * @throws SYSTEM_REFUSED naming what is left; SYSTEM_UNREACHABLE when a side was silent
 */
export async function requireClean(
  sessions: Sessions,
  cleaned: readonly ClusterSpec[],
  silent: RollgateError | undefined,
): Promise<void> {
  const left: string[] = [];
  for (const cluster of cleaned) {
    left.push(...(await readResidue(sessions, cluster)).map((name) => `${name} on ${cluster.name}`));
  }
  if (left.length > 0) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not remove all objects created for the major upgrade: ${left.join(', ')}`,
      'Retry the cleanup. If any objects remain, remove them manually.',
    );
  }
  if (!silent) return;
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not clean up an unreachable cluster: ${silent.message}`,
    'Retry when the cluster is reachable. If it is permanently lost, no action is needed, because the other cluster was cleaned up. The following may remain on the unreachable cluster: roles set to NOLOGIN, the schema rollgate_migration, the rollgate_ddl_guard event triggers, and slots, publications and subscriptions whose names start with rollgate_forward, rollgate_back or rollgate_look.',
    { cause: silent },
  );
}

/**
 * Everything of ours on one side of a migration, in words such as `publication rollgate_forward`; empty: nothing.
 * Roles that are closed are no object of ours: which they are is a fact in the bookkeeping schema.
 */
export const residueOf = (client: ClientBase): Promise<string[]> =>
  columnOf(client, statement, [
    [streamName('forward'), streamName('back')],
    ddlGuard,
    bookkeeping,
    holdPrefix,
    ourPublications,
    ourSlots,
  ]);

/** @throws SYSTEM_UNREACHABLE */
export const readResidue = (sessions: Sessions, cluster: ClusterSpec): Promise<string[]> =>
  onPrimary(sessions, cluster, residueOf);

/**
 * An origin of a subscription is named after its oid: https://www.postgresql.org/docs/18/replication-origins.html and
 * https://www.postgresql.org/docs/18/catalog-pg-subscription.html. Slots and walsenders are of the whole server.
 */
const statement = `
  SELECT 'publication ' || pubname AS name FROM pg_publication WHERE pubname = ANY ($5)
  UNION ALL
  SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE slot_name = ANY ($6)
  UNION ALL
  SELECT 'subscription ' || subname FROM pg_subscription
   WHERE subname = ANY ($1) AND subdbid = ${currentDatabaseOid}
  UNION ALL
  SELECT 'origin ' || o.roname FROM pg_replication_origin o
   WHERE starts_with(o.roname, 'rollgate')
      OR EXISTS (SELECT FROM pg_subscription s WHERE s.subname = ANY ($1) AND o.roname = 'pg_' || s.oid)
  UNION ALL
  SELECT 'event trigger ' || evtname FROM pg_event_trigger WHERE starts_with(evtname, $2)
  UNION ALL
  SELECT 'schema ' || nspname FROM pg_namespace WHERE nspname = $3 OR nspname = '${fenceSchema}' AND NOT ${isFenced}
  UNION ALL
  SELECT 'session ' || application_name FROM pg_stat_activity
   WHERE usename = current_user AND starts_with(application_name, $4)
  UNION ALL
  SELECT 'synchronous_standby_names entry ' || name FROM unnest($1::text[]) name
   WHERE current_setting('synchronous_standby_names') ~ ('\\m' || name || '\\M')
  ORDER BY 1`;
