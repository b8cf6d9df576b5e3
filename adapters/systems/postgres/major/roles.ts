import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import type { ClusterSpec, EffectContext, Pair } from '../../../../core/index.js';
import { onPrimary, locatePrimary } from '../server/primary.js';
import { nullableLiteral, queryRows } from '../server/query.js';
import { inDatabase, type Sessions, settingsOf } from '../server/sessions.js';
import { exclusiveTransaction, ownerComment, readFact, suppressLogging, writeFact } from './bookkeeping.js';
import { endDatabaseClients, isRewindRole } from './cutover/clients.js';
import { fenceIdleDatabase } from './cutover/database-fence.js';
import { loginsFact } from './cutover/side-state.js';
import {
  copySettings,
  databaseFact,
  readRoleProperties,
  readSettings,
  settingsUndo,
} from './role-settings.js';
import { isAdditional, migratedDatabases } from './databases/scope.js';
import { applyRole } from '../server/objects.js';
import { requireCompatibleRoles } from './obstacles/roles.js';

/** The fact on the target that lists the roles that rollgate created, which a rollback drops. */
export const rolesFact = 'roles';

export const createdRoles = async (target: ClientBase): Promise<string[]> => [
  ...((await readFact<string[]>(target, rolesFact)) ?? []),
  ...(await readRoles(target)).filter(({ comment }) => comment === ownerComment).map(({ name }) => name),
];

export interface Role {
  readonly oid: number;
  readonly name: string;
  readonly superuser: boolean;
  readonly inherit: boolean;
  readonly createrole: boolean;
  readonly createdb: boolean;
  readonly login: boolean;
  readonly replication: boolean;
  /** Whether the role has the grants for `pg_rewind`. */
  readonly rewind: boolean;
  readonly bypassrls: boolean;
  readonly connections: number;
  readonly verifier: string | null;
  readonly until: string | null;
  readonly comment: string | null;
}

/**
 * Copies the source's roles, with their password hashes, memberships and settings, and the properties of its
 * database, in one transaction on the target. Application roles cannot log in there until the cutover; the
 * fact `logins` lists those that will. Idempotent.
 *
 * Provisioning tools often create the same roles on both clusters. The plan has compared the attributes of
 * these shared roles, and their other properties are copied here. Those that the target needs for its own
 * operation keep `LOGIN`, and the database fence stops them.
 * https://www.postgresql.org/docs/17/catalog-pg-authid.html
 */
export async function copyRoles(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<void> {
  ctx.signal.throwIfAborted();
  // The main database records the roles that rollgate creates, so an additional one only configures existing ones.
  let copied: ReadonlySet<string> | undefined;
  if (isAdditional(pair.source)) {
    const main = (cluster: ClusterSpec) => inDatabase(cluster, migratedDatabases(cluster)[0]);
    await copyRoles(sessions, { source: main(pair.source), destination: main(pair.destination) }, ctx);
    copied = namesOf(await onPrimary(sessions, pair.destination, readRoles));
  } else await requireCompatibleRoles(sessions, pair);
  const source = await onPrimary(sessions, pair.source, async (client) => ({
    roles: (await readRoles(client)).filter(({ name }) => copied?.has(name) ?? true),
    memberships: await readMemberships(client),
    ...(await readRoleProperties(client)),
  }));
  const { node, withClient } = await locatePrimary(sessions, pair.destination);
  const copy = (client: ClientBase) => async (): Promise<void> => {
    // The statements contain password hashes.
    await client.query(suppressLogging);
    const onTarget = new Map((await readRoles(client)).map((role) => [role.name, role]));
    const recorded = new Set(await createdRoles(client));
    // On a retry, the roles that an earlier attempt created exist already, but do not count as shared.
    const created = source.roles.filter(({ name }) => recorded.has(name) || !onTarget.has(name));
    const shared = source.roles.filter((role) => !created.includes(role));
    const existing = shared.flatMap(({ name }) => onTarget.get(name) ?? []);
    const fenced = [...created, ...shared.filter((role) => !isOperational(onTarget.get(role.name) ?? role))];
    const names = namesOf(source.roles);
    const known = new Set([...names, ...onTarget.keys()]);
    // Record the undo statements only once, while the target is still in its original state.
    if ((await readFact(client, databaseFact)) === undefined) {
      await writeFact(client, databaseFact, [
        ...(await settingsUndo(client, source, namesOf(shared), known)),
        ...rolesUndo(existing, await readMemberships(client), source.memberships),
      ]);
    }
    const targetUser = settingsOf(pair.destination).user;
    // A shared role that rollgate connects as keeps its password, so that the cluster files remain valid.
    const users = [settingsOf(pair.source).user, targetUser];
    for (const statement of [
      ...created.flatMap((role) => roleStatements(role, onTarget.get(role.name))),
      ...shared
        .filter(({ name }) => !users.includes(name))
        .flatMap((role) => sharedRoleStatements(role, onTarget.get(role.name) ?? role)),
      ...membershipStatements(source.memberships, names, known),
    ]) {
      await client.query(statement);
    }
    // Replication runs as this role, and may depend on what an operator has set for it on the destination.
    const kept = (await readSettings(client)).filter(({ role }) => role === targetUser);
    await copySettings(client, { ...source, settings: [...source.settings, ...kept] }, names, known);
    await fenceIdleDatabase(client, pair.destination);
    await writeFact(client, rolesFact, [...new Set([...recorded, ...namesOf(created)])]);
    await writeFact(client, loginsFact, [...namesOf(fenced.filter((role) => role.login))]);
  };
  await withClient((client) => exclusiveTransaction(client, copy(client)), {
    statementTimeoutMs: 60_000,
    fresh: true,
  });
  // The fence applies at login, so existing sessions must be terminated.
  await withClient((client) => endDatabaseClients(client, node, ctx));
}

export function readRoles(client: ClientBase): Promise<Role[]> {
  // Roles whose names start with pg_ are predefined.
  return queryRows(
    client,
    `SELECT oid, rolname AS name, rolsuper AS superuser, rolinherit AS inherit, rolcreaterole AS createrole,
            rolcreatedb AS createdb, rolcanlogin AS login, rolreplication AS replication, ${isRewindRole} AS rewind,
            rolbypassrls AS bypassrls, rolconnlimit AS connections, rolpassword AS verifier, rolvaliduntil::text AS until,
            shobj_description(oid, 'pg_authid') AS comment
       FROM pg_authid r WHERE rolname !~ '^pg_' AND rolname <> '${applyRole}' ORDER BY rolname COLLATE "C"`,
  );
}

export function roleStatements(role: Role, existing: Role | undefined, login = false): string[] {
  const name = escapeIdentifier(role.name);
  const flag = (enabled: boolean, keyword: string): string => (enabled ? keyword : `NO${keyword}`);
  const options = [
    flag(login, 'LOGIN'),
    flag(role.superuser, 'SUPERUSER'),
    flag(role.inherit, 'INHERIT'),
    flag(role.createrole, 'CREATEROLE'),
    flag(role.createdb, 'CREATEDB'),
    flag(role.replication, 'REPLICATION'),
    flag(role.bypassrls, 'BYPASSRLS'),
    `CONNECTION LIMIT ${role.connections}`,
    passwordClause(role),
    // An expiration date cannot be removed, only set to infinity.
    ...(role.until === (existing?.until ?? null)
      ? []
      : [`VALID UNTIL ${escapeLiteral(role.until ?? 'infinity')}`]),
  ];
  return [`${existing ? 'ALTER' : 'CREATE'} ROLE ${name} WITH ${options.join(' ')}`, commentOn(role)];
}

/** The standbys of the destination keep their own passwords. */
const sharedRoleStatements = (role: Role, existing: Role): string[] => [
  ...(existing.replication || existing.rewind
    ? []
    : [`ALTER ROLE ${escapeIdentifier(role.name)} ${passwordClause(role)}`]),
  ...(isOperational(existing) ? [] : [`ALTER ROLE ${escapeIdentifier(role.name)} NOLOGIN`]),
  commentOn(role),
];

/** Statements that restore the roles that the destination already had. Verifiers are secrets and are not recorded. */
function rolesUndo(
  roles: readonly Role[],
  before: readonly Membership[],
  copied: readonly Membership[],
): string[] {
  const names = namesOf(roles);
  const added = copied.filter(
    ({ role, member }) =>
      names.has(member) &&
      (names.has(role) || role.startsWith('pg_')) &&
      !before.some((m) => m.role === role && m.member === member),
  );
  return [
    ...roles.filter(({ login }) => login).map(({ name }) => `ALTER ROLE ${escapeIdentifier(name)} LOGIN`),
    ...roles.map(commentOn),
    ...added.map((m) => `REVOKE ${escapeIdentifier(m.role)} FROM ${escapeIdentifier(m.member)} CASCADE`),
  ];
}

export const isOperational = ({ superuser, replication, rewind }: Role): boolean =>
  superuser || replication || rewind;

const namesOf = (roles: readonly Role[]): Set<string> => new Set(roles.map((role) => role.name));

const passwordClause = ({ verifier }: Role): string => `PASSWORD ${nullableLiteral(verifier)}`;

const commentOn = ({ name, comment }: Role): string =>
  `COMMENT ON ROLE ${escapeIdentifier(name)} IS ${nullableLiteral(comment)}`;

export interface Membership {
  readonly role: string;
  readonly member: string;
  /**
   * The grantor, or `null` for the bootstrap superuser (OID 10), whose name can differ between the clusters.
   */
  readonly grantor: string | null;
  readonly admin: boolean;
  /** Before PostgreSQL 16, this is the member's INHERIT attribute. */
  readonly inherit: boolean;
  readonly set: boolean;
}

/** https://www.postgresql.org/docs/17/catalog-pg-auth-members.html */
export const readMemberships = (client: ClientBase): Promise<Membership[]> =>
  queryRows(
    client,
    `SELECT r.rolname AS role, m.rolname AS member, CASE WHEN a.grantor <> 10 THEN g.rolname END AS grantor,
            a.admin_option AS admin, coalesce((to_jsonb(a) ->> 'inherit_option')::boolean, m.rolinherit) AS inherit,
            coalesce((to_jsonb(a) ->> 'set_option')::boolean, true) AS set
       FROM pg_auth_members a JOIN pg_roles r ON r.oid = a.roleid JOIN pg_roles m ON m.oid = a.member
       LEFT JOIN pg_roles g ON g.oid = a.grantor
      ORDER BY r.rolname COLLATE "C", m.rolname COLLATE "C", g.rolname COLLATE "C"`,
  );

function membershipStatements(
  memberships: readonly Membership[],
  copied: ReadonlySet<string>,
  known: ReadonlySet<string>,
): string[] {
  const isKnown = (name: string): boolean => known.has(name) || name.startsWith('pg_');
  const wanted = memberships.filter(
    (m) => (copied.has(m.role) || copied.has(m.member)) && isKnown(m.role) && isKnown(m.member),
  );
  return orderMemberships(wanted).map(grantStatement);
}

/**
 * Orders memberships so that each grantor receives the ADMIN option before using it.
 * https://www.postgresql.org/docs/17/sql-grant.html
 */
export function orderMemberships(memberships: readonly Membership[]): Membership[] {
  let waiting = memberships;
  const ordered: Membership[] = [];
  while (waiting.length > 0) {
    const ready = waiting.filter(
      ({ role, grantor }) =>
        grantor === null || ordered.some((m) => m.admin && m.role === role && m.member === grantor),
    );
    // Before PostgreSQL 16, a grantor did not need the ADMIN option, or even have to exist. Omit such
    // grantors.
    const next = ready.length > 0 ? ready : waiting.map((m) => ({ ...m, grantor: null }));
    ordered.push(...next);
    waiting = ready.length > 0 ? waiting.filter((m) => !ready.includes(m)) : [];
  }
  return ordered;
}

export function grantStatement({ role, member, grantor, admin, inherit, set }: Membership): string {
  const options = [`ADMIN ${admin}`, `INHERIT ${inherit}`, `SET ${set}`];
  const grantedBy = grantor === null ? '' : ` GRANTED BY ${escapeIdentifier(grantor)}`;
  return `GRANT ${escapeIdentifier(role)} TO ${escapeIdentifier(member)} WITH ${options.join(', ')}${grantedBy}`;
}
