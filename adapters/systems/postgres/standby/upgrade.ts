import { escapeIdentifier, escapeLiteral } from 'pg';
import { z } from 'zod';
import {
  type EffectContext,
  messageOf,
  type Pair,
  type Position,
  RollgateError,
} from '../../../../core/index.js';
import type { StandbyStart } from '../../../../core/ports/standby-start.js';
import { loadScript } from '../../../shell/load-script.js';
import { waitUntil } from '../../../util/poll.js';
import { hostContextFor } from '../growth/growth.js';
import type { HostContext } from '../clone/host-context.js';
import { queryPrimary } from '../clone/members.js';
import { dropFacts, createBookkeeping, readFact, writeFact } from '../major/bookkeeping.js';
import { standbyRoles } from '../major/cutover/clients.js';
import { chooseFenceMethod, fenceIdleDatabase, fenceStatement } from '../major/cutover/database-fence.js';
import { createTriggersStatement } from '../major/cutover/fence-triggers.js';
import { loginsFact } from '../major/cutover/side-state.js';
import { setDdlGuard } from '../major/ddl-guard.js';
import { exportLostError, withSlotSnapshot } from '../major/export.js';
import { usedDatabases } from '../major/obstacles/databases.js';
import { inspectPrimary } from '../major/obstacles/check.js';
import { createWalLimit } from '../major/obstacles/server.js';
import { suspendForcedRls } from '../major/row-security.js';
import { limitRetainedWal } from '../major/stream/wal-retention.js';
import { dropSlot, ensurePublications, readSlot } from '../major/stream/publication.js';
import { recordSuperusers } from '../major/superusers.js';
import { bookkeeping, guardBypassSetting, rollgatePublications, streamName } from '../server/objects.js';
import { isUnreachable, locatePrimary, onPrimary, primaryOrError } from '../server/primary.js';
import { transaction } from '../server/query.js';
import { isManaged, settingsOf } from '../server/sessions.js';
import { catchUp } from './follow.js';
import { newClusterInput, unknownSettingNotes, upgradeWarnings } from './new-data.js';
import {
  requireTargetNode,
  type StandbyDependencies,
  findTargetVersion,
  archiveSettings,
} from './target-node.js';
import { dropSlots, slotFor } from './slots.js';
import { readHostState, recordOnHost, runStandbyJob } from './work.js';
import { readExtensionOwners, setExtensionOwners } from '../major/extension-owners.js';
import { recordDatabases, recordedDatabases, migratedPairs } from '../major/databases/record.js';
import { sequentially } from '../major/databases/each.js';
import {
  databaseOf,
  isAdditional,
  migratedDatabases,
  slotNames,
  type PerDatabase,
  pairsFor,
} from '../major/databases/scope.js';
import { startLsnFact } from '../major/stream/subscription.js';
import { outputLines } from '../../../shell/output.js';

/*
 * The standby is promoted exactly where a new logical slot on the source starts, so that no transaction is
 * lost or applied twice. MIGRATION_RESTART means that the run must start over with another clone.
 */

const promoteScript = loadScript(import.meta.url, './promote.sh');
const upgradeScript = loadScript(import.meta.url, './upgrade.sh');

/** The bookkeeping key under which the source stores the logical slot's start LSN. */
const promotionLsnKey = 'standby-leaves-at';

/** How long the creation of the slot waits for open write transactions. */
const slotTimeoutMs = 60_000;

export const createPromote =
  (deps: StandbyDependencies): StandbyStart['promote'] =>
  async (pair, node, ctx) => {
    const pairs = await migratedPairs(deps.sessions, pair);
    const [{ source, destination }] = pairs;
    const hostCtx = hostContextFor(deps, destination, node, ctx);
    const primary = await queryPrimary(deps.sessions, source);
    // Record the attempt, so that a restart prefers the spare standby. The host has an LSN if an
    // earlier attempt has started the promotion, in which case only the slot at that LSN is usable.
    const { promotionLsn: recordedLsn } = await recordOnHost(hostCtx, 'promotionAttempted');
    if (recordedLsn === undefined) {
      // Stop the standby before creating the slot, so that it cannot replay past the slot's LSN.
      await catchUp(deps, pair, await requireTargetNode(deps, pair, primary, hostCtx), 'stop');
      // The main database's slot is last, so every slot has all changes after its LSN.
      await sequentially([...pairs].reverse(), (database) => createLogicalSlot(deps, database, ctx));
    }
    const [position] = await sequentially(pairs, (database) => readPromotionLsn(deps, database));
    if (recordedLsn !== undefined && recordedLsn !== position.text) throw exportLostError(primary.node);
    const unmigrated = await inspectPrimary(deps.sessions, 'source', source, (inspection) =>
      usedDatabases(deps.sessions, inspection),
    );
    await runStandbyJob(hostCtx, `promote the standby at LSN ${position.text}`, {
      script: promoteScript,
      args: [position.text],
      env: { CLEANUP_SQL: cleanupSql(migratedDatabases(source), unmigrated) },
    });
    await dropSlots(deps, source, [slotFor(destination, node)], ctx);
    return position;
  };

/**
 * Creates the publication and then the slot, because changes that precede the publication cannot be decoded.
 */
async function createLogicalSlot(
  { sessions, host }: StandbyDependencies,
  { source }: Pair,
  ctx: EffectContext,
): Promise<void> {
  const primary = await locatePrimary(sessions, source);
  const slot = streamName('forward');
  await ensurePublications(sessions, source, 'forward', ctx);
  await primary.withClient(async (client) => {
    await dropFacts(client, [promotionLsnKey]);
    await dropSlot(client, slot, ctx);
  });
  // Recovery ends only at a WAL record at or after its target. Storing the LSN writes such a record even on
  // an idle source.
  await withSlotSnapshot(primary, slot, slotTimeoutMs, ctx, ({ position }) =>
    primary.withClient((client) => writeFact(client, promotionLsnKey, position)),
  );
  const limit = await createWalLimit(host)(primary, ctx);
  await limitRetainedWal(primary, 'forward', limit);
}

async function readPromotionLsn({ sessions }: StandbyDependencies, { source }: Pair): Promise<Position> {
  const { node, withClient } = await locatePrimary(sessions, source);
  return withClient(async (client) => {
    const position = await readFact<Position>(client, promotionLsnKey);
    const slot = await readSlot(client, streamName('forward'));
    if (position && slot && !slot.lost) return position;
    throw exportLostError(node);
  });
}

const connectTo = (database: string): string =>
  `\\connect -reuse-previous=on ${escapeIdentifier(`dbname='${database.replaceAll(/[\\']/g, '\\$&')}'`)}`;

/**
 * Returns a psql script that removes rollgate's objects and the unmigrated databases from the clone. Those
 * databases are not replicated, so clients would see stale data after the cutover.
 */
const cleanupSql = (migrated: readonly string[], unmigrated: readonly string[]): string =>
  [
    ...unmigrated.flatMap((name) => [
      `DROP DATABASE IF EXISTS ${escapeIdentifier(name)};`,
      // Many tools expect this database to exist.
      ...(name === 'postgres' ? ['CREATE DATABASE postgres TEMPLATE template0;'] : []),
    ]),
    ...migrated.flatMap((database) => [
      connectTo(database),
      `SET ${guardBypassSetting} = on;`,
      // The copy runs without the source's preloaded libraries, which event triggers such as pgaudit's need.
      'SET session_replication_role = replica;',
      `DROP PUBLICATION IF EXISTS ${rollgatePublications.join(', ')};`,
      `DROP SCHEMA IF EXISTS ${bookkeeping} CASCADE;`,
    ]),
  ].join('\n');

export const createUpgrade =
  (deps: StandbyDependencies): StandbyStart['upgrade'] =>
  async (pair, node, { jobs }, ctx) => {
    const primary = await queryPrimary(deps.sessions, pair.source);
    const hostCtx = hostContextFor(deps, pair.destination, node, ctx);
    const target = await requireTargetNode(deps, pair, primary, hostCtx);
    const { added } = await archiveSettings(pair, primary, target);
    const { args, env } = await newClusterInput(primary, target, added);
    const pairs = await migratedPairs(deps.sessions, pair);
    const exempt = await exemptRoles(deps, pairs, target.login.conninfo.get('user'));
    const fencedRoles = `pg_roles WHERE rolcanlogin AND rolname NOT IN (${exempt.map(escapeLiteral).join(', ')})`;
    const fences = await sequentially(pairs, async ({ source, destination }) => {
      const method = await onPrimary(deps.sessions, source, (client) =>
        chooseFenceMethod(client, destination),
      );
      return [
        connectTo(databaseOf(source)),
        `BEGIN; SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM ${fencedRoles} \\gexec`,
        ...(method === 'triggers' ? [`${createTriggersStatement};`] : []),
        `${fenceStatement(method)}; COMMIT;`,
      ];
    });
    const output = await runStandbyJob(hostCtx, `upgrade the standby to ${target.version}`, {
      script: upgradeScript,
      args,
      env: {
        ...env,
        JOBS: String(jobs),
        // Importing statistics would run the users' domain constraints as a superuser. ANALYZE follows anyway.
        NO_STATISTICS: parseInt(target.version, 10) >= 18 ? 'yes' : '',
        LOGINS_SQL: `SELECT coalesce(jsonb_agg(rolname), '[]') FROM ${fencedRoles}`,
        // The fence must be active before the server first listens for clients.
        FENCE_SQL: fences.flat().join('\n'),
      },
    });
    const unknown = outputLines(output).filter((line) => !line.startsWith('warning '));
    return [...unknownSettingNotes(node, target.version, unknown), ...upgradeWarnings(output)];
  };

/** Returns the roles that may log in to the fenced target: rollgate's role and those that replicas need. */
async function exemptRoles(
  { sessions }: StandbyDependencies,
  pairs: PerDatabase<Pair>,
  replicator: string | undefined,
): Promise<string[]> {
  const [{ destination }] = pairs;
  const lists = await sequentially(pairs, ({ source }) =>
    onPrimary(sessions, source, (client) => standbyRoles(client, destination)),
  );
  const replicaRoles = lists[0].filter((role) => lists.every((list) => list.includes(role)));
  return [settingsOf(destination).user, ...(replicator === undefined ? [] : [replicator]), ...replicaRoles];
}

export async function ensureTargetInstalled(
  deps: StandbyDependencies,
  { destination }: Pair,
  hostCtx: HostContext,
): Promise<string> {
  const { id, host, ctx } = hostCtx;
  const version = (await findTargetVersion(destination, hostCtx)) ?? '';
  if ((await host.software.installedVersion(ctx)) === undefined)
    await host.software.install(version, destination.artifacts[version], deps.launch(destination, id), ctx);
  return version;
}

/** Allows for Patroni, which starts a server as a standby and promotes it in a later cycle. */
const startTimeoutMs = 120_000;

export const createStart =
  (deps: StandbyDependencies): StandbyStart['start'] =>
  async (pair, node, ctx) => {
    const { sessions, manager } = deps;
    const databases = await recordedDatabases(await locatePrimary(sessions, pair.source));
    const pairs = pairsFor(pair, databases ?? []);
    const [{ destination }] = pairs;
    const hostCtx = hostContextFor(deps, destination, node, ctx);
    const { host } = hostCtx;
    const { dataOrigin, promotionLsn, fencedRolesJson: logins = '' } = await readHostState(hostCtx);
    if (dataOrigin !== 'this-upgrade')
      throw new RollgateError(
        'MIGRATION_RESTART',
        `the upgraded data directory on ${node} was removed or replaced`,
        'Retry the run to start over with a new copy.',
      );
    await ensureTargetInstalled(deps, pair, hostCtx);
    const launch = deps.launch(destination, node);
    let reason = '';
    // Patroni writes its configuration to the DCS one cycle after the server starts to accept writes.
    const tryIgnoreSlots = (): Promise<boolean> =>
      manager.ignoreSlots(destination, 'logical', slotNames(destination), true).then(
        () => true,
        (error: unknown) => {
          if (!isUnreachable(error)) throw error;
          reason = messageOf(error);
          return false;
        },
      );
    const ensureReady = async (): Promise<boolean> => {
      const primary = await primaryOrError(sessions, destination);
      if (!(primary instanceof RollgateError)) return !isManaged(destination) || tryIgnoreSlots();
      await host.lifecycle.start(launch, ctx);
      reason = await sessions
        .withClient(destination, node, () => Promise.resolve('the server is not accepting writes'))
        .catch(messageOf);
      return false;
    };
    if (!(await waitUntil(ensureReady, { timeoutMs: startTimeoutMs, pollMs: 200 }, ctx))) {
      throw new RollgateError(
        'HOST_START_FAILED',
        `${node} did not become ready within ${startTimeoutMs / 1000} s after it was started: ${reason}`,
        `Check the server log on ${node}, fix the cause and retry. Alternatively, roll back.`,
      );
    }
    await createBookkeeping(sessions, destination, pair.source);
    if (databases)
      await recordDatabases(await locatePrimary(sessions, destination), 'destination', databases);
    await sequentially(pairs, (database) =>
      prepareTargetDatabase(deps, database, { logins, promotionLsn }, ctx),
    );
  };

async function prepareTargetDatabase(
  { sessions }: StandbyDependencies,
  { source, destination }: Pair,
  { logins, promotionLsn }: { logins: string; promotionLsn: string | undefined },
  ctx: EffectContext,
): Promise<void> {
  await createBookkeeping(sessions, destination, source);
  const extensions = await onPrimary(sessions, source, readExtensionOwners);
  // Record the roles that the fence set to NOLOGIN in the bookkeeping table. A retry finds the entry and stops.
  await onPrimary(sessions, destination, (client) =>
    transaction(client, async () => {
      if ((await readFact(client, loginsFact)) !== undefined) return;
      await writeFact(client, loginsFact, z.array(z.string()).parse(JSON.parse(logins)));
      // The slot of an additional database starts before the promotion, so it has changes that the clone has too.
      if (isAdditional(destination)) await writeFact(client, startLsnFact, promotionLsn);
      // FORCE ROW LEVEL SECURITY would stop logical replication, which applies rows as the table owner.
      await suspendForcedRls(client);
      await setExtensionOwners(client, extensions);
      await fenceIdleDatabase(client, destination);
    }),
  );
  await recordSuperusers(sessions, destination);
  await setDdlGuard(sessions, destination, ctx);
}
