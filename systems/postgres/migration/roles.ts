import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { type EffectContext, type Pair, RollgateError } from '../../../core/index.js';
import { primaryOf } from '../server/primary.js';
import { type Sessions, settingsOf } from '../server/sessions.js';
import { inTurn, readFact, unlogged, writeFact } from './bookkeeping.js';
import { endDatabaseClients, isForRewind } from './cutover/clients.js';
import { fenceIdleDatabase } from './cutover/database-fence.js';
import { loginsFact } from './cutover/side-state.js';
import { copySettings, readDatabase, readServerGrants, readSettings } from './role-settings.js';

/** Fact on the destination: the names of the roles there that we have made, to be dropped if it is discarded. */
export const rolesFact = 'roles';

interface Role {
  readonly name: string;
  readonly superuser: boolean;
  readonly inherit: boolean;
  readonly createrole: boolean;
  readonly createdb: boolean;
  readonly login: boolean;
  readonly replication: boolean;
  readonly rewind: boolean;
  readonly bypassrls: boolean;
  readonly connections: number;
  readonly verifier: string | null;
  readonly until: string | null;
  readonly comment: string | null;
}

/**
 * Copy the roles of the source with their verifiers, memberships and settings, and what is set for its database, in
 * one transaction on the destination. None of them may log in there until the cutover; who may on the source is kept
 * as the fact `logins`. Superusers and replication roles that the destination has already belong to its own
 * operation and keep `LOGIN`; the database fence stops them. Idempotent: roles that we have made are brought into line.
 * https://www.postgresql.org/docs/17/catalog-pg-authid.html
 * @throws SYSTEM_REFUSED when the destination has other roles of the same names
 */
export async function copyRoles(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  ctx.signal.throwIfAborted();
  const from = await primaryOf(sessions, pair.source);
  const source = await from.on(async (client) => ({
    roles: await readRoles(client),
    memberships: await readMemberships(client),
    settings: await readSettings(client),
    database: await readDatabase(client),
    grants: await readServerGrants(client),
  }));
  const { node, on } = await primaryOf(sessions, pair.destination);
  const copy = (client: ClientBase) => async (): Promise<void> => {
    // A verifier is a secret.
    await client.query(unlogged);
    const there = new Map((await readRoles(client)).map((role) => [role.name, role]));
    const made = new Set((await readFact<string[]>(client, rolesFact)) ?? []);
    const own = source.roles.filter(({ name }) => made.has(name) || !there.has(name));
    refuseStrangers(
      source.roles.flatMap(({ name }) => (made.has(name) ? [] : (there.get(name) ?? []))),
      settingsOf(pair.destination).user,
      node,
    );
    for (const role of own) {
      for (const statement of roleStatements(role, there.get(role.name))) await client.query(statement);
    }
    const names = new Set(own.map((role) => role.name));
    const known = new Set([...names, ...there.keys()]);
    for (const statement of membershipStatements(source.memberships, names, known)) {
      await client.query(statement);
    }
    await copySettings(client, source, names, known);
    await fenceIdleDatabase(client, pair.destination);
    await writeFact(client, rolesFact, [...new Set([...made, ...names])]);
    await writeFact(
      client,
      loginsFact,
      own.filter((role) => role.login).map((role) => role.name),
    );
  };
  await on((client) => inTurn(client, copy(client)), { statementTimeoutMs: 60_000, fresh: true });
  await on((client) => endDatabaseClients(client, node, ctx));
}

async function readRoles(client: ClientBase): Promise<Role[]> {
  // Roles named pg_… come with the server.
  const { rows } = await client.query<Role>(
    `SELECT rolname AS name, rolsuper AS superuser, rolinherit AS inherit, rolcreaterole AS createrole,
            rolcreatedb AS createdb, rolcanlogin AS login, rolreplication AS replication, ${isForRewind} AS rewind,
            rolbypassrls AS bypassrls, rolconnlimit AS connections, rolpassword AS verifier, rolvaliduntil::text AS until,
            shobj_description(oid, 'pg_authid') AS comment
       FROM pg_authid r WHERE rolname !~ '^pg_' ORDER BY rolname COLLATE "C"`,
  );
  return rows;
}

function roleStatements(role: Role, now: Role | undefined): string[] {
  const name = escapeIdentifier(role.name);
  const flag = (on: boolean, word: string): string => (on ? word : `NO${word}`);
  const options = [
    'NOLOGIN',
    flag(role.superuser, 'SUPERUSER'),
    flag(role.inherit, 'INHERIT'),
    flag(role.createrole, 'CREATEROLE'),
    flag(role.createdb, 'CREATEDB'),
    flag(role.replication, 'REPLICATION'),
    flag(role.bypassrls, 'BYPASSRLS'),
    `CONNECTION LIMIT ${role.connections}`,
    `PASSWORD ${role.verifier === null ? 'NULL' : escapeLiteral(role.verifier)}`,
    // There is no way to take a bound in time away but to set one that never comes.
    ...(role.until === (now?.until ?? null)
      ? []
      : [`VALID UNTIL ${escapeLiteral(role.until ?? 'infinity')}`]),
  ];
  return [
    `${now ? 'ALTER' : 'CREATE'} ROLE ${name} WITH ${options.join(' ')}`,
    `COMMENT ON ROLE ${name} IS ${role.comment === null ? 'NULL' : escapeLiteral(role.comment)}`,
  ];
}

function refuseStrangers(there: readonly Role[], own: string, node: string): void {
  const strangers = there.filter((r) => r.name !== own && !r.superuser && !r.replication && !r.rewind);
  if (strangers.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} has roles of its own with names of the source: ${strangers.map((r) => r.name).join(', ')}`,
    `Drop them on ${node}: rollgate makes them as they are on the source.`,
  );
}

interface Membership {
  readonly role: string;
  readonly member: string;
  /** `null`: the superuser that the cluster was made with, whatever it is called. */
  readonly grantor: string | null;
  readonly admin: boolean;
  /** Before 16 as the member's own INHERIT says. */
  readonly inherit: boolean;
  readonly set: boolean;
}

/** https://www.postgresql.org/docs/17/catalog-pg-auth-members.html */
async function readMemberships(client: ClientBase): Promise<Membership[]> {
  const { rows } = await client.query<Membership>(
    `SELECT r.rolname AS role, m.rolname AS member, CASE WHEN a.grantor <> 10 THEN g.rolname END AS grantor,
            a.admin_option AS admin, coalesce((to_jsonb(a) ->> 'inherit_option')::boolean, m.rolinherit) AS inherit,
            coalesce((to_jsonb(a) ->> 'set_option')::boolean, true) AS set
       FROM pg_auth_members a JOIN pg_roles r ON r.oid = a.roleid JOIN pg_roles m ON m.oid = a.member
       LEFT JOIN pg_roles g ON g.oid = a.grantor
      ORDER BY r.rolname COLLATE "C", m.rolname COLLATE "C", g.rolname COLLATE "C"`,
  );
  return rows;
}

/**
 * Grants of the memberships of `own` roles, in an order in which each grantor has been given the right to grant
 * before. https://www.postgresql.org/docs/17/sql-grant.html
 */
function membershipStatements(
  memberships: readonly Membership[],
  own: ReadonlySet<string>,
  known: ReadonlySet<string>,
): string[] {
  const isKnown = (name: string): boolean => known.has(name) || name.startsWith('pg_');
  let waiting = memberships.filter(
    (m) => (own.has(m.role) || own.has(m.member)) && isKnown(m.role) && isKnown(m.member),
  );
  const ordered: Membership[] = [];
  while (waiting.length > 0) {
    const ready = waiting.filter(
      ({ role, grantor }) =>
        grantor === null || ordered.some((m) => m.admin && m.role === role && m.member === grantor),
    );
    // Before 16 the grantor needed no right of its own, and need not be there: it is granted by us then.
    const next = ready.length > 0 ? ready : waiting.map((m) => ({ ...m, grantor: null }));
    ordered.push(...next);
    waiting = ready.length > 0 ? waiting.filter((m) => !ready.includes(m)) : [];
  }
  return ordered.map(grant);
}

function grant({ role, member, grantor, admin, inherit, set }: Membership): string {
  const options = [`ADMIN ${admin}`, `INHERIT ${inherit}`, `SET ${set}`];
  const by = grantor === null ? '' : ` GRANTED BY ${escapeIdentifier(grantor)}`;
  return `GRANT ${escapeIdentifier(role)} TO ${escapeIdentifier(member)} WITH ${options.join(', ')}${by}`;
}
