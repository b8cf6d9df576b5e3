import { counted } from '../../../../core/format.js';
import type { Direction, MigrationFacet, Obstacle, Side } from '../../../../core/index.js';
import { listed, receiverOf, senderOf } from '../../../../core/index.js';
import { guardPass, streamName } from '../../server/objects.js';
import { columnOf } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { quotedName } from '../bookkeeping.js';
import { isForRewind } from '../cutover/clients.js';
import { replicatedTables } from '../stream/publication.js';
import { newSuperusers } from '../superusers.js';
import { publishedTables } from '../validation/row-hash.js';
import { applyQuestions, codeQuestions } from './code.js';
import { configurationQuestions } from './configuration.js';
import { localeQuestions, otherDatabases } from './databases.js';
import { type Look, type Question, questionFrom, withLooks } from './look.js';
import { askAll, namesInTheWay, obstaclesFrom, placeOf } from './look.js';
import { objectQuestions } from './objects.js';
import { identityQuestion, privileges, serverQuestions, synchronousQuestions } from './server.js';
import { tableQuestions } from './tables.js';

/**
 * Repeats the preflight checks during a major upgrade, before writes switch clusters. They find data on the
 * sender that is not replicated, and conditions that keep either server from sending or applying changes.
 * rollgate's own objects are ignored. The target is no longer expected to be empty, and the schema comparison
 * now covers its roles, extensions, tablespaces and role settings.
 */
export const createObstacles =
  (sessions: Sessions): MigrationFacet['obstacles'] =>
  (pair, direction, ctx) =>
    withLooks(sessions, pair, async (source, destination) => {
      const fatal = [...privileges(source), ...privileges(destination)];
      if (fatal.length > 0) return fatal;
      const servers = { source, destination };
      const obstacles: Obstacle[] = [];
      for (const side of [senderOf(direction), receiverOf(direction)]) {
        ctx.signal.throwIfAborted();
        obstacles.push(...(await askAll(servers[side], checksFor(sessions, servers, side, direction))));
        ctx.heartbeat();
      }
      return obstacles;
    });

function checksFor(
  sessions: Sessions,
  servers: Readonly<Record<Side, Look>>,
  side: Side,
  direction: Direction,
): Question[] {
  const { source, destination } = servers;
  const sender = servers[senderOf(direction)];
  const receiver = servers[receiverOf(direction)];
  const senderChecks =
    side === senderOf(direction)
      ? [
          ...tableQuestions(sender, receiver),
          ...codeQuestions(sender),
          ...objectQuestions(sender),
          replicatedTablesCheck(sender, receiver),
        ].map(withGuardHint)
      : [];
  if (direction === 'back') return [...serverQuestions(servers[side]), ...senderChecks];
  return [
    ...serverQuestions(servers[side]),
    ...senderChecks,
    ...(side === 'source'
      ? [
          otherDatabases(sessions, source),
          ...localeQuestions(source, destination),
          ...applyQuestions(source).map(withGuardHint),
        ]
      : [
          identityQuestion(source, destination),
          loginCheck(destination),
          superusersCheck(source, destination),
          ...configurationQuestions(source, destination),
        ]),
    ...synchronousQuestions(servers[side]),
  ];
}

/** Adds instructions for bypassing the DDL guard, because most remedies of these checks require DDL. */
const withGuardHint = ({ what, run }: Question): Question => ({
  what,
  run: async () =>
    (await run()).map((obstacle) => ({
      ...obstacle,
      remedy: `${obstacle.remedy} To run DDL during the upgrade, connect as a superuser and run SET ${guardPass} = 'on'; first. Keep the schema identical on both clusters.`,
    })),
});

/**
 * Finds tables that are neither replicated nor validated. A table created by bypassing the DDL guard is not
 * in the publication, and creating it on the other cluster too does not add it to the subscription.
 * https://www.postgresql.org/docs/18/catalog-pg-subscription-rel.html
 */
const replicatedTablesCheck = (sender: Look, receiver: Look): Question => ({
  what: 'the list of replicated tables',
  async run() {
    const stream = streamName(sender.side === 'source' ? 'forward' : 'back');
    const published = await publishedTables(sender.client, stream);
    // A completed failback has dropped the publication, and its tables were compared at the fence.
    if (sender.side === 'destination' && published.length === 0) return [];
    const applied = await columnOf<string>(
      receiver.client,
      `SELECT ${quotedName()} AS name
         FROM pg_subscription s JOIN pg_subscription_rel r ON r.srsubid = s.oid AND r.srsubstate = 'r'
         JOIN pg_class c ON c.oid = r.srrelid JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE s.subname = $1`,
      [stream],
    );
    const replicated = new Set(published.filter((table) => applied.includes(table)));
    const missing = (await replicatedTables(sender.client))
      .map((t) => t.table)
      .filter((t) => !replicated.has(t));
    return obstaclesFrom(sender, missing, (first) => ({
      code: 'PG_NOT_CARRIED',
      message: `${placeOf(sender)} has ${counted(missing.length, 'table')}, probably created during the upgrade, that will not be replicated to ${placeOf(receiver)}: ${listed(missing)}`,
      remedy: `Back up the table's rows. Then run DROP TABLE ${first}; on each cluster that has the table, and restore the table after finalization. Alternatively, roll back and start the upgrade again.`,
    }));
  },
});

/**
 * The upgrade itself never makes a role a superuser only on the target, so this may be a privilege
 * escalation.
 */
const superusersCheck = (source: Look, destination: Look): Question =>
  questionFrom(
    destination,
    'for new superusers',
    () => newSuperusers(source.client, destination.client),
    (first, roles) => ({
      code: 'PG_NEW_SUPERUSERS',
      message: `during the upgrade, ${counted(roles.length, 'role')} gained superuser privileges on ${placeOf(destination)} but not on the source: ${listed(roles)}`,
      remedy: `Investigate how the privileges were granted. Then run ALTER ROLE ${first} NOSUPERUSER; on the target, or make the role a superuser on the source as well.`,
    }),
  );

/**
 * Finds application roles that can log in on the target before the cutover, such as manually created ones.
 * The cluster needs its superusers and replication roles.
 * https://www.postgresql.org/docs/18/role-attributes.html
 */
const loginCheck = (server: Look): Question =>
  namesInTheWay(
    server,
    'which roles can log in',
    `SELECT quote_ident(rolname) FROM pg_roles r
      WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication AND NOT ${isForRewind} AND rolname <> $1 ORDER BY 1`,
    (first, names) => ({
      code: 'PG_DESTINATION_OPEN',
      message: `${counted(names.length, 'role')} can log in on ${placeOf(server)}, which must reject clients until the cutover: ${listed(names)}`,
      remedy: `Run ALTER ROLE ${first} NOLOGIN; on the target. The cutover enables logins for the roles that can log in on the source.`,
    }),
    [settingsOf(server.cluster).user],
  );
