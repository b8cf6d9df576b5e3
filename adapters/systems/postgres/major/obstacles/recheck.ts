import { counted } from '../../../../../core/format.js';
import { movableSlotChecks, pluginCheck } from '../../cdc/checks.js';
import type { Direction, MigrationFacet, Obstacle, Side } from '../../../../../core/index.js';
import { listed, receiverOf, senderOf } from '../../../../../core/index.js';
import { guardBypassSetting, streamName } from '../../server/objects.js';
import { queryValues, currentDatabaseOid } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { quotedName } from '../bookkeeping.js';
import { isRewindRole } from '../cutover/clients.js';
import { replicatedOids } from '../ddl/journal.js';
import { newSuperusers } from '../superusers.js';
import { publishedTables } from '../validation/row-hash.js';
import { applyChecks, codeChecks } from './code.js';
import { configurationChecks } from './configuration.js';
import { localeChecks, otherDatabasesCheck } from './databases.js';
import { type Inspected, type UpgradeCheck, checkFrom, inspectPrimaries } from './check.js';
import { runChecks, nameCheck, obstaclesFrom, serverLabel } from './check.js';
import { objectChecks } from './objects.js';
import { identityCheck, checkSuperuser, serverChecks, synchronousChecks } from './server.js';
import { missingIdentityCheck, tableChecks } from './tables.js';

/**
 * Repeats the preflight checks during a major upgrade, before writes switch clusters. They find data on the
 * sender that is not replicated, and conditions that keep either server from sending or applying changes.
 * rollgate's own objects are ignored. The target is no longer expected to be empty, and the schema comparison
 * now covers its roles, extensions, tablespaces and role settings.
 */
export const createRecheck =
  (sessions: Sessions): MigrationFacet['obstacles'] =>
  (pair, direction, ctx) =>
    inspectPrimaries(sessions, pair, async (source, destination) => {
      const fatal = [...checkSuperuser(source), ...checkSuperuser(destination)];
      if (fatal.length > 0) return fatal;
      const servers = { source, destination };
      const obstacles: Obstacle[] = [];
      for (const side of [senderOf(direction), receiverOf(direction)]) {
        ctx.signal.throwIfAborted();
        obstacles.push(...(await runChecks(servers[side], checksFor(sessions, servers, side, direction))));
        ctx.heartbeat();
      }
      return obstacles;
    });

/** Only the sender's data is checked, and the target's readiness only before a cutover. */
function checksFor(
  sessions: Sessions,
  servers: Readonly<Record<Side, Inspected>>,
  side: Side,
  direction: Direction,
): UpgradeCheck[] {
  const { source, destination } = servers;
  const sender = servers[senderOf(direction)];
  const receiver = servers[receiverOf(direction)];
  const senderChecks =
    side === senderOf(direction)
      ? [
          missingIdentityCheck(sender),
          ...tableChecks(sender, receiver),
          ...codeChecks(sender),
          ...objectChecks(sender),
          replicatedTablesCheck(sender, receiver),
        ].map(withGuardHint)
      : [];
  const common = [...serverChecks(servers[side]), ...senderChecks];
  if (direction === 'back') return common;
  return [
    ...common,
    ...(side === 'source'
      ? [
          otherDatabasesCheck(sessions, source),
          ...movableSlotChecks(sessions, source),
          ...localeChecks(source, destination),
          ...applyChecks(source).map(withGuardHint),
        ]
      : [
          identityCheck(source, destination),
          loginCheck(destination),
          superusersCheck(source, destination),
          pluginCheck(source, destination),
          ...configurationChecks(source, destination),
        ]),
    ...synchronousChecks(servers[side]),
  ];
}

/** Adds instructions for bypassing the DDL guard, because most remedies of these checks require DDL. */
const withGuardHint = ({ what, run }: UpgradeCheck): UpgradeCheck => ({
  what,
  run: async () =>
    (await run()).map((obstacle) => ({
      ...obstacle,
      remedy: `${obstacle.remedy} To run DDL during the upgrade, connect as a superuser and run SET ${guardBypassSetting} = 'on'; first. Keep the schema identical on both clusters.`,
    })),
});

/**
 * Finds tables that are neither replicated nor validated. A table created by bypassing the DDL guard is not
 * in the publication, and creating it on the other cluster too does not add it to the subscription.
 * https://www.postgresql.org/docs/18/catalog-pg-subscription-rel.html
 */
const replicatedTablesCheck = (sender: Inspected, receiver: Inspected): UpgradeCheck => ({
  what: 'the list of replicated tables',
  async run() {
    const stream = streamName(sender.side === 'source' ? 'forward' : 'back');
    const published = await publishedTables(sender.client, stream);
    // A completed failback has dropped the publication, and its tables were compared at the fence.
    if (sender.side === 'destination' && published.length === 0) return [];
    const without = ({ client }: Inspected, members: string): Promise<string[]> =>
      queryValues(
        client,
        `SELECT ${quotedName()} FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
          WHERE c.oid IN (${replicatedOids} EXCEPT ${members}) ORDER BY 1`,
        [stream],
      );
    // Each cluster is checked in one snapshot. The schema comparison finds tables that the receiver lacks.
    const unsubscribed = await without(
      receiver,
      `SELECT srrelid FROM pg_subscription s JOIN pg_subscription_rel ON srsubid = s.oid AND srsubstate = 'r'
        WHERE subname = $1 AND subdbid = ${currentDatabaseOid}`,
    );
    const missing = [
      ...(await without(
        sender,
        'SELECT prrelid FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = $1',
      )),
      ...unsubscribed.filter((table) => published.includes(table)),
    ];
    return obstaclesFrom(sender, missing, (first) => ({
      code: 'PG_NOT_CARRIED',
      message: `${serverLabel(sender)} has ${counted(missing.length, 'table')}, probably created during the upgrade, that will not be replicated to ${serverLabel(receiver)}: ${listed(missing)}`,
      remedy: `Roll back and start the upgrade again, so that ${first} is included. If the table has rows on the target, first copy them to the source with pg_dump --table.`,
    }));
  },
});

/**
 * The upgrade itself never makes a role a superuser only on the target, so this may be a privilege
 * escalation.
 */
const superusersCheck = (source: Inspected, destination: Inspected): UpgradeCheck =>
  checkFrom(
    destination,
    'for new superusers',
    () => newSuperusers(source.client, destination.client),
    (first, roles) => ({
      code: 'PG_NEW_SUPERUSERS',
      message: `during the upgrade, ${counted(roles.length, 'role')} gained superuser privileges on ${serverLabel(destination)} but not on the source: ${listed(roles)}`,
      remedy: `Investigate how the privileges were granted. Then run ALTER ROLE ${first} NOSUPERUSER; on the target, or make the role a superuser on the source as well.`,
    }),
  );

/**
 * Finds application roles that can log in on the target before the cutover, such as manually created ones.
 * The cluster needs its superusers and replication roles.
 * https://www.postgresql.org/docs/18/role-attributes.html
 */
const loginCheck = (server: Inspected): UpgradeCheck =>
  nameCheck(
    server,
    'which roles can log in',
    `SELECT quote_ident(rolname) FROM pg_roles r
      WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication AND NOT ${isRewindRole} AND rolname <> $1 ORDER BY 1`,
    (first, names) => ({
      code: 'PG_DESTINATION_OPEN',
      message: `${counted(names.length, 'role')} can log in on ${serverLabel(server)}, which must reject clients until the cutover: ${listed(names)}`,
      remedy: `Run ALTER ROLE ${first} NOLOGIN; on the target. The cutover enables logins for the roles that can log in on the source.`,
    }),
    [settingsOf(server.cluster).user],
  );
