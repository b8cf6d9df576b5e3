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
 * The questions of the plan once more, as far as they still mean something: what the sender has that is not carried,
 * and what keeps either server from sending or applying. Streams, guard and bookkeeping of ours are known by
 * their names. Not asked again: whether the destination is empty, which it is not any more, and its roles,
 * extensions, tablespaces and settings, which the comparison of definitions shows.
 */
export const createObstacles =
  (sessions: Sessions): MigrationFacet['obstacles'] =>
  (pair, direction, ctx) =>
    withLooks(sessions, pair, async (source, destination) => {
      const first = [...privileges(source), ...privileges(destination)];
      if (first.length > 0) return first;
      const looks = { source, destination };
      const found: Obstacle[] = [];
      for (const side of [senderOf(direction), receiverOf(direction)]) {
        ctx.signal.throwIfAborted();
        found.push(...(await askAll(looks[side], questionsOf(sessions, looks, side, direction))));
        ctx.heartbeat();
      }
      return found;
    });

function questionsOf(
  sessions: Sessions,
  looks: Readonly<Record<Side, Look>>,
  side: Side,
  direction: Direction,
): Question[] {
  const { source, destination } = looks;
  const sender = looks[senderOf(direction)];
  const receiver = looks[receiverOf(direction)];
  const ofSender =
    side === senderOf(direction)
      ? [
          ...tableQuestions(sender, receiver),
          ...codeQuestions(sender),
          ...objectQuestions(sender),
          carriedQuestion(sender, receiver),
        ].map(pastTheGuard)
      : [];
  if (direction === 'back') return [...serverQuestions(looks[side]), ...ofSender];
  return [
    ...serverQuestions(looks[side]),
    ...ofSender,
    ...(side === 'source'
      ? [
          otherDatabases(sessions, source),
          ...localeQuestions(source, destination),
          ...applyQuestions(source).map(pastTheGuard),
        ]
      : [
          identityQuestion(source, destination),
          closedQuestion(destination),
          superusersQuestion(source, destination),
          ...configurationQuestions(source, destination),
        ]),
    ...synchronousQuestions(looks[side]),
  ];
}

/** What these are mended by is DDL for the most part, which our own guard refuses. */
const pastTheGuard = ({ what, ask }: Question): Question => ({
  what,
  ask: async () =>
    (await ask()).map((obstacle) => ({
      ...obstacle,
      remedy: `${obstacle.remedy} To run DDL during the upgrade, connect as a superuser and run SET ${guardPass} = 'on'; first. Keep the schema identical on both clusters.`,
    })),
});

/**
 * A table that came past the guard is in no publication; made on the other side by hand as well, it is still not part
 * of the subscription: neither the stream nor a comparison of rows knows it.
 * https://www.postgresql.org/docs/18/catalog-pg-subscription-rel.html
 */
const carriedQuestion = (sender: Look, receiver: Look): Question => ({
  what: 'the list of replicated tables',
  async ask() {
    const stream = streamName(sender.side === 'source' ? 'forward' : 'back');
    const published = await publishedTables(sender.client, stream);
    // The reverse replication has ended with the cut-back: what it carried has been compared at the fence.
    if (sender.side === 'destination' && published.length === 0) return [];
    const applied = await columnOf<string>(
      receiver.client,
      `SELECT ${quotedName()} AS name
         FROM pg_subscription s JOIN pg_subscription_rel r ON r.srsubid = s.oid AND r.srsubstate = 'r'
         JOIN pg_class c ON c.oid = r.srrelid JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE s.subname = $1`,
      [stream],
    );
    const carried = new Set(published.filter((table) => applied.includes(table)));
    const left = (await replicatedTables(sender.client)).map((t) => t.table).filter((t) => !carried.has(t));
    return obstaclesFrom(sender, left, (first) => ({
      code: 'PG_NOT_CARRIED',
      message: `${placeOf(sender)} has ${counted(left.length, 'table')}, probably created during the upgrade, that will not be replicated to ${placeOf(receiver)}: ${listed(left)}`,
      remedy: `Back up the table's rows. Then run DROP TABLE ${first}; on each cluster that has the table, and restore the table after finalization. Alternatively, roll back and start the upgrade again.`,
    }));
  },
});

/** Nobody gains such rights by a migration; whoever has them by now got them in another way. */
const superusersQuestion = (source: Look, destination: Look): Question =>
  questionFrom(
    destination,
    'for new superusers',
    () => newSuperusers(source.client, destination.client),
    (first, found) => ({
      code: 'PG_NEW_SUPERUSERS',
      message: `during the upgrade, ${counted(found.length, 'role')} gained superuser privileges on ${placeOf(destination)} but not on the source: ${listed(found)}`,
      remedy: `Investigate how the privileges were granted. Then run ALTER ROLE ${first} NOSUPERUSER; on the target, or make the role a superuser on the source as well.`,
    }),
  );

/**
 * A role that was made by hand on the side that only receives is no client of it yet. Superusers and roles for
 * replication are that server's own. https://www.postgresql.org/docs/18/role-attributes.html
 */
const closedQuestion = (look: Look): Question =>
  namesInTheWay(
    look,
    'which roles can log in',
    `SELECT quote_ident(rolname) FROM pg_roles r
      WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication AND NOT ${isForRewind} AND rolname <> $1 ORDER BY 1`,
    (first, names) => ({
      code: 'PG_DESTINATION_OPEN',
      message: `${counted(names.length, 'role')} can log in on ${placeOf(look)}, which must reject clients until the cutover: ${listed(names)}`,
      remedy: `Run ALTER ROLE ${first} NOLOGIN; on the target. The cutover enables logins for the roles that can log in on the source.`,
    }),
    [settingsOf(look.cluster).user],
  );
