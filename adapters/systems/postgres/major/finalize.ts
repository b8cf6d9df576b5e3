import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, MigrationFacet } from '../../../../core/index.js';
import { endSubstitution } from '../cdc/all-tables.js';
import { releaseConsumerObjects } from '../cdc/inactive.js';
import { RollgateError } from '../../../../core/index.js';
import { terminateBackends } from '../server/end-sessions.js';
import {
  bookkeeping,
  fenceSchema,
  rollgatePublications,
  streamName,
  isRollgateSlot,
} from '../server/objects.js';
import {
  findRespondingNodes,
  onPrimary,
  primaryOrError,
  locatePrimary,
  type Server,
} from '../server/primary.js';
import { queryValues, currentDatabaseOid, yieldsRows, transaction } from '../server/query.js';
import { type Sessions, settingsOf } from '../server/sessions.js';
import { ddlGuard, dropBookkeeping, hasBookkeeping, holdPrefix } from './bookkeeping.js';
import { isFenced } from './cutover/database-fence.js';
import { requireNoFencedWrites } from './cutover/fence-audit.js';
import { dropFenceTriggers } from './cutover/fence-triggers.js';
import { readSideState } from './cutover/side-state.js';
import { removeDdlGuard } from './ddl-guard.js';
import { restoreForcedRls } from './row-security.js';
import { stopStream } from './stream/stream.js';
import { restoreIdentities } from './identity/override.js';
import { sequentially } from './databases/each.js';
import { remainingDatabases } from './databases/record.js';
import { isAdditional } from './databases/scope.js';
import { closeJournal } from './ddl/journal.js';

/**
 * The target is cleaned last, because its bookkeeping schema proves that it is the active cluster. The source
 * keeps its data and stays fenced.
 * @param options.without `source` if the operator has declared the source permanently lost
 * @throws SYSTEM_REFUSED if the target is not accepting writes, or if a source declared lost has a reachable
 * node
 * @throws SYSTEM_UNREACHABLE if the source is unreachable, after the target has been cleaned
 */
export const createAccept =
  (sessions: Sessions): MigrationFacet['accept'] =>
  async (pair, { without, compared }, ctx) => {
    const destination = await locatePrimary(sessions, pair.destination);
    const isActive = await destination.withClient(async (client) => {
      // The schema is dropped last, so its absence means that an earlier attempt passed this check.
      if (!(await hasBookkeeping(client))) return true;
      return (await readSideState(client, 'destination')).open;
    });
    if (!isActive) {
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
    const source = await primaryOrError(sessions, pair.source);
    if (!(source instanceof RollgateError)) {
      await sequentially(await remainingDatabases(sessions, source), (database) =>
        requireNoFencedWrites(database, pair, { compared }, ctx),
      );
    }
    await stopStream(sessions, pair, 'back', ctx);
    await stopStream(sessions, pair, 'forward', ctx);
    if (!(source instanceof RollgateError)) await removeUpgradeObjects(sessions, source, ctx);
    await removeUpgradeObjects(sessions, destination, ctx);
    const unreachable = source instanceof RollgateError ? source : undefined;
    const cleaned = unreachable ? [pair.destination] : [pair.source, pair.destination];
    await requireClean(sessions, cleaned, without === 'source' ? undefined : unreachable);
  };

/** A cluster that merely lacks a primary may soon elect one, so no node may be reachable. */
export async function requireLost(sessions: Sessions, cluster: ClusterSpec, remedy: string): Promise<void> {
  const nodes = await findRespondingNodes(sessions, cluster);
  if (nodes.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot declare cluster ${cluster.name} lost, because it has reachable nodes: ${nodes.join(', ')}`,
    `Make sure that ${cluster.name} has exactly one writable primary. ${remedy} To abandon ${cluster.name} instead, stop all of its servers first.`,
  );
}

/** Terminates every session that holds a snapshot or runs a WAL watchdog in the database. Idempotent. */
async function releaseAllHeld({ withClient }: Server): Promise<void> {
  const isHolder =
    'usename = current_user AND datname = current_database() AND starts_with(application_name, $1)';
  await withClient((client) => terminateBackends(client, isHolder, [holdPrefix], 10_000));
}

/** The main database is last, because it lists the others. */
export async function removeUpgradeObjects(
  sessions: Sessions,
  server: Server,
  ctx: EffectContext,
): Promise<void> {
  const databases = [...(await remainingDatabases(sessions, server))].reverse();
  await sequentially(databases, async (database) => {
    await cleanDatabase(sessions, database, ctx);
    if (isAdditional(database.cluster)) await requireClean(sessions, [database.cluster], undefined);
  });
}

/** Replication must already be stopped. Idempotent. */
async function cleanDatabase(sessions: Sessions, server: Server, ctx: EffectContext): Promise<void> {
  await server.withClient((client) => transaction(client, () => restoreForcedRls(client)));
  await closeJournal(server);
  await restoreIdentities(server, ctx);
  await releaseConsumerObjects(server, ctx);
  // A retired source keeps its fence.
  if (!(await server.withClient((client) => yieldsRows(client, `SELECT WHERE ${isFenced}`))))
    await dropFenceTriggers(server, ctx);
  await removeDdlGuard(sessions, server.cluster, ctx);
  await releaseAllHeld(server);
  await dropBookkeeping(sessions, server.cluster);
  await server.withClient((client) =>
    endSubstitution(client, settingsOf(server.cluster).scratchSchema, ctx.runId),
  );
}

/**
 * Verifies that none of rollgate's objects remain on the `cleaned` clusters.
 * @param unreachable the error of a cluster that was skipped and still needs to be cleaned
 * @throws SYSTEM_REFUSED if objects remain
 * @throws SYSTEM_UNREACHABLE if a cluster was skipped
 */
export async function requireClean(
  sessions: Sessions,
  cleaned: readonly ClusterSpec[],
  unreachable: RollgateError | undefined,
): Promise<void> {
  const residue: string[] = [];
  for (const cluster of cleaned) {
    residue.push(...(await readResidue(sessions, cluster)).map((name) => `${name} on ${cluster.name}`));
  }
  if (residue.length > 0) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not remove all objects created for the major upgrade: ${residue.join(', ')}`,
      'Retry the cleanup. If any objects remain, remove them manually.',
    );
  }
  if (!unreachable) return;
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not clean up an unreachable cluster: ${unreachable.message}`,
    'Retry when the cluster is reachable. If it is permanently lost, no action is needed, because the other cluster was cleaned up. The following may remain on the unreachable cluster: roles set to NOLOGIN, temporary replica identities, the schema rollgate_migration, the rollgate_ddl_guard event triggers, and slots, publications and subscriptions whose names start with rollgate_forward, rollgate_back or rollgate_look.',
    { cause: unreachable },
  );
}

/**
 * Lists the objects that an upgrade has left on a cluster, such as `publication rollgate_forward`. Roles set
 * to `NOLOGIN` are not listed; the bookkeeping schema records them.
 */
export const listResidue = (client: ClientBase): Promise<string[]> =>
  queryValues(client, residueQuery, [
    [streamName('forward'), streamName('back')],
    ddlGuard,
    bookkeeping,
    holdPrefix,
    rollgatePublications,
  ]);

export const readResidue = (sessions: Sessions, cluster: ClusterSpec): Promise<string[]> =>
  onPrimary(sessions, cluster, listResidue);

/**
 * Slots are listed for the whole server. The origin of a subscription is named `pg_<oid>`. See
 * https://www.postgresql.org/docs/18/replication-origins.html and
 * https://www.postgresql.org/docs/18/catalog-pg-subscription.html
 */
const residueQuery = `
  SELECT 'publication ' || pubname AS name FROM pg_publication WHERE pubname = ANY ($5)
  UNION ALL
  SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE ${isRollgateSlot('slot_name')}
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
   WHERE usename = current_user AND datname = current_database() AND starts_with(application_name, $4)
  UNION ALL
  SELECT 'synchronous_standby_names entry ' || name FROM unnest($1::text[]) name
   WHERE current_setting('synchronous_standby_names') ~ ('\\m' || name || '\\M')
  ORDER BY 1`;
