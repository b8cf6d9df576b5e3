import { escapeIdentifier, escapeLiteral } from 'pg';
import { z } from 'zod';
import type { EffectContext, Pair, Position } from '../../../core/index.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { program } from '../../../shell/load-script.js';
import { waitUntil } from '../../../util/poll.js';
import { joinerOf } from '../growth/growth.js';
import { linesOf, type Machine } from '../clone/machine.js';
import { askPrimary, type Member } from '../clone/members.js';
import { dropFacts, makeBookkeeping, readFact, writeFact } from '../major/bookkeeping.js';
import { standbyRoles } from '../major/cutover/clients.js';
import { chooseFenceMethod, fenceIdleDatabase, fenceStatement } from '../major/cutover/database-fence.js';
import { createTriggersStatement } from '../major/cutover/fence-triggers.js';
import { loginsFact } from '../major/cutover/side-state.js';
import { setDdlGuard } from '../major/ddl-guard.js';
import { restart, withSlotSnapshot } from '../major/export.js';
import { usedDatabases } from '../major/obstacles/databases.js';
import { withLook } from '../major/obstacles/look.js';
import { roomForWal } from '../major/obstacles/server.js';
import { unforce } from '../major/row-security.js';
import { boundKeptWal } from '../major/stream/kept-wal.js';
import { dropSlot, makePublication, readSlot } from '../major/stream/publication.js';
import { rememberSuperusers } from '../major/superusers.js';
import { bookkeeping, guardPass, ourPublications, ourSlots, streamName } from '../server/objects.js';
import { isUnreachable, primaryIfThere, primaryOf } from '../server/primary.js';
import { transaction } from '../server/query.js';
import { isManaged, settingsOf } from '../server/sessions.js';
import { catchUp } from './follow.js';
import { newDataOf, unknownSettings } from './new-data.js';
import { siteOf, type StandbyDependencies, versionOf } from './site.js';
import { dropSlots, slotFor } from './slots.js';
import { notesOf, onCopy } from './work.js';

const promote = program(import.meta.url, './promote.sh');
const upgrade = program(import.meta.url, './upgrade.sh');

/** Fact on the source: the position of its slot, at which a standby leaves it. */
const leavesFact = 'standby-leaves-at';

/** How long a slot waits for open write transactions, ms. */
const slotMs = 60_000;

export const createPromote =
  (deps: StandbyDependencies): StandbyStart['promote'] =>
  async (pair, node, ctx) => {
    const { source, destination } = pair;
    const machine = joinerOf(deps, destination, node, ctx);
    const primary = await askPrimary(deps.sessions, source);
    const { position: begun } = await notesOf(machine, 'attempted', 'yes');
    if (begun === undefined) {
      // It is stopped before there is a slot: who has replayed past that cannot go back.
      await catchUp(deps, pair, await siteOf(deps, pair, primary, machine), 'stops');
      await makeSlot(deps, pair, ctx);
    }
    const position = await leavesAt(deps, pair);
    if (begun !== undefined && begun !== position.text) throw restart(primary.node);
    const others = await withLook(deps.sessions, 'source', source, (look) =>
      usedDatabases(deps.sessions, look),
    );
    await onCopy(machine, `promote the standby at LSN ${position.text}`, {
      script: promote,
      args: [position.text],
      env: { FORGET: forgetting(settingsOf(source).database, others) },
    });
    await dropSlots(deps, source, [slotFor(destination, node)], ctx);
    return position;
  };

/** The publication first: what was written before there was one cannot be decoded. */
async function makeSlot(
  { sessions, host }: StandbyDependencies,
  { source }: Pair,
  ctx: EffectContext,
): Promise<void> {
  const primary = await primaryOf(sessions, source);
  const slot = streamName('forward');
  await makePublication(sessions, source, 'forward', ctx);
  await primary.on(async (client) => {
    await dropFacts(client, [leavesFact]);
    await dropSlot(client, slot, ctx);
  });
  // A recovery ends at the first record from its target on: the record of the position is one, also where nobody else writes.
  await withSlotSnapshot(primary, slot, slotMs, ctx, ({ position }) =>
    primary.on((client) => writeFact(client, leavesFact, position)),
  );
  const most = await roomForWal(host)(primary, ctx);
  await boundKeptWal(primary, 'forward', most);
}

/** @throws MIGRATION_RESTART when the source has not kept its changes from there on */
async function leavesAt({ sessions }: StandbyDependencies, { source }: Pair): Promise<Position> {
  const { node, on } = await primaryOf(sessions, source);
  return on(async (client) => {
    const position = await readFact<Position>(client, leavesFact);
    const slot = await readSlot(client, streamName('forward'));
    if (position && slot && !slot.lost) return position;
    throw restart(node);
  });
}

const connectTo = (database: string): string =>
  `\\connect -reuse-previous=on ${escapeIdentifier(`dbname='${database.replaceAll(/[\\']/g, '\\$&')}'`)}`;

/**
 * For psql on the copy: without what is ours, and without the databases that stay behind. Nobody keeps them current, and their
 * clients would be let in with the cutover.
 */
const forgetting = (database: string, others: readonly string[]): string =>
  [
    ...others.flatMap((name) => [
      `DROP DATABASE IF EXISTS ${escapeIdentifier(name)};`,
      // Tools look for it.
      ...(name === 'postgres' ? ['CREATE DATABASE postgres TEMPLATE template0;'] : []),
    ]),
    connectTo(database),
    `SET ${guardPass} = on;`,
    // The copy runs without the source's preloaded libraries, which event triggers such as pgaudit's need.
    'SET session_replication_role = replica;',
    `DROP PUBLICATION IF EXISTS ${ourPublications.join(', ')};`,
    `DROP SCHEMA IF EXISTS ${bookkeeping} CASCADE;`,
  ].join('\n');

export const createUpgrade =
  (deps: StandbyDependencies): StandbyStart['upgrade'] =>
  async (pair, node, { jobs }, ctx) => {
    const primary = await askPrimary(deps.sessions, pair.source);
    const site = await siteOf(deps, pair, primary, joinerOf(deps, pair.destination, node, ctx));
    const { args, env } = await newDataOf(primary, site);
    const stay = await staying(primary, pair, site.login.conninfo.get('user'));
    const others = `pg_roles WHERE rolcanlogin AND rolname NOT IN (${stay.map(escapeLiteral).join(', ')})`;
    const method = await primary.on((client) => chooseFenceMethod(client, pair.destination));
    const said = await onCopy(site.machine, `upgrade the standby to ${site.version}`, {
      script: upgrade,
      args,
      env: {
        ...env,
        JOBS: String(jobs),
        LOGINS: `SELECT coalesce(jsonb_agg(rolname), '[]') FROM ${others}`,
        // The fence must be active before the server first listens for clients.
        CLOSE: [
          connectTo(settingsOf(pair.source).database),
          `BEGIN; SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM ${others} \\gexec`,
          ...(method === 'triggers' ? [`${createTriggersStatement};`] : []),
          `${fenceStatement(method)}; COMMIT;`,
        ].join('\n'),
      },
    });
    return unknownSettings(node, site.version, linesOf(said));
  };

/** Who may log in on a destination that is closed: we, and whoever its replicas need. */
async function staying(
  primary: Member,
  { destination }: Pair,
  replicator: string | undefined,
): Promise<string[]> {
  const ofReplicas = await primary.on((client) => standbyRoles(client, destination));
  return [settingsOf(destination).user, ...(replicator === undefined ? [] : [replicator]), ...ofReplicas];
}

/** A local node runs what rollgate has installed for it. */
export async function install(
  deps: StandbyDependencies,
  { destination }: Pair,
  machine: Machine,
): Promise<string> {
  const { id, host, ctx } = machine;
  const version = (await versionOf(destination, machine)) ?? '';
  if ((await host.software.installedVersion(ctx)) === undefined)
    await host.software.install(version, destination.artifacts[version], deps.launch(destination, id), ctx);
  return version;
}

/** Patroni starts a server as a standby, and promotes it in one of its next rounds. */
const servesMs = 120_000;

export const createStart =
  (deps: StandbyDependencies): StandbyStart['start'] =>
  async (pair, node, ctx) => {
    const { sessions, manager } = deps;
    const { destination } = pair;
    const machine = joinerOf(deps, destination, node, ctx);
    const { host } = machine;
    const { data, logins = '' } = await notesOf(machine);
    if (data !== 'ours')
      throw new RollgateError(
        'MIGRATION_RESTART',
        `the upgraded data directory on ${node} was removed or replaced`,
        'Retry the run to start over with a new copy.',
      );
    await install(deps, pair, machine);
    const launch = deps.launch(destination, node);
    let why = '';
    // Patroni has its settings in the store a round later than its server takes writes.
    const sparesOurSlots = (): Promise<boolean> =>
      manager.spare(destination, 'logical', ourSlots, true).then(
        () => true,
        (error: unknown) => {
          if (!isUnreachable(error)) throw error;
          why = messageOf(error);
          return false;
        },
      );
    const serves = async (): Promise<boolean> => {
      const primary = await primaryIfThere(sessions, destination);
      if (!(primary instanceof RollgateError)) return !isManaged(destination) || sparesOurSlots();
      await host.lifecycle.start(launch, ctx);
      why = await sessions
        .on(destination, node, () => Promise.resolve('the server is not accepting writes'))
        .catch(messageOf);
      return false;
    };
    if (!(await waitUntil(serves, { timeoutMs: servesMs, pollMs: 200 }, ctx))) {
      throw new RollgateError(
        'HOST_START_FAILED',
        `${node} did not become ready within ${servesMs / 1000} s after it was started: ${why}`,
        `Check the server log on ${node}, fix the cause and retry. Alternatively, roll back.`,
      );
    }
    await makeBookkeeping(sessions, destination);
    await (
      await primaryOf(sessions, destination)
    ).on((client) =>
      transaction(client, async () => {
        if ((await readFact(client, loginsFact)) !== undefined) return;
        await writeFact(client, loginsFact, z.array(z.string()).parse(JSON.parse(logins)));
        await unforce(client);
        await fenceIdleDatabase(client, destination);
      }),
    );
    await rememberSuperusers(sessions, destination);
    await setDdlGuard(sessions, destination, ctx);
  };
