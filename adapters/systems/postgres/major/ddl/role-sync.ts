import { type ClientBase, DatabaseError, escapeIdentifier } from 'pg';
import {
  type Direction,
  type EffectContext,
  receiverOf,
  RollgateError,
  senderOf,
} from '../../../../../core/index.js';
import { probeRole } from '../../server/objects.js';
import { majorVersion, queryValues, scalar, transaction } from '../../server/query.js';
import { settingsOf } from '../../server/sessions.js';
import {
  factTable,
  hasBookkeeping,
  ownerComment,
  readFact,
  suppressLogging,
  writeFact,
} from '../bookkeeping.js';
import { copyRoleName } from '../copy-role.js';
import { fenceFact, lockInactive, loginsFact, readSideState } from '../cutover/side-state.js';
import { migratedDatabases } from '../databases/scope.js';
import { readRoleProperties, rolePropertyChanges } from '../role-settings.js';
import { isOperational, readMemberships, readRoles, type Role, rolesFact } from '../roles.js';
import { onBothSides, type Servers } from '../servers.js';
import {
  type KnownRole,
  membershipGrants,
  membershipRevocations,
  renamedRoles,
  roleChanges,
} from './role-changes.js';

/*
 * Event triggers do not fire for roles, so the worker copies their changes to the inactive cluster: with each
 * fence audit, before each comparison, and at the fence. `LOGIN` goes into the receiver's saved list, which
 * its activation applies. The roles that rollgate connects as are left alone.
 */

/** The fact on the target that holds a {@link SyncRecord}. */
const syncFact = 'role-sync';

interface SyncRecord {
  /** Only these roles, and the journal's placeholders, are ever renamed or dropped. */
  readonly known: readonly KnownRole[];
  /** The target's own roles, which are not copied to the source. */
  readonly targetOnly: readonly string[];
  /** The direction and both digests after a pass that left nothing to do. */
  readonly state?: string;
}

/** @param target a session in the target's main database */
export const knownRoles = async (target: ClientBase): Promise<readonly KnownRole[]> =>
  (await readFact<SyncRecord>(target, syncFact))?.known ?? [];

/** Selects the roles whose `LOGIN` a fence has suspended. */
const fencedLogins = `SELECT jsonb_array_elements_text(value -> 'logins') FROM ${factTable}
  WHERE name IN ('${fenceFact('source')}', '${fenceFact('destination')}')`;

/** Returns a value that changes with a cluster's roles, but not when the cluster is fenced. */
export const roleDigest = async (client: ClientBase): Promise<string> =>
  (await scalar<string>(
    client,
    `SELECT sum(hashtextextended(entry COLLATE "C", 0))::text FROM (
       SELECT (oid, rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolreplication, rolbypassrls, rolconnlimit, rolpassword,
               extract(epoch FROM rolvaliduntil), rolcanlogin OR rolname IN (${fencedLogins}))::text FROM pg_authid
       UNION ALL SELECT m::text FROM pg_auth_members m UNION ALL SELECT s::text FROM pg_db_role_setting s WHERE setrole <> 0
       UNION ALL SELECT (oid, datacl)::text FROM pg_database UNION ALL SELECT d::text FROM pg_shdescription d
       UNION ALL SELECT d::text FROM pg_shdepend d WHERE dbid = 0) e (entry)`,
  )) ?? '';

/** Returns the direction in which changes flow, or `undefined` during a cutover and outside an upgrade. */
export async function activeDirection(servers: Servers): Promise<Direction | undefined> {
  const { source, destination } = await onBothSides((side) =>
    servers[side].withClient(async (client) =>
      (await hasBookkeeping(client)) ? readSideState(client, side) : undefined,
    ),
  );
  if (!source || !destination || source.open === destination.open) return undefined;
  return source.open ? 'forward' : 'back';
}

export async function synchronizeActiveRoles(servers: Servers, ctx: EffectContext): Promise<void> {
  const direction = await activeDirection(servers);
  if (direction === undefined) return;
  await synchronizeRoles(servers, direction, ctx).catch((error: unknown) => {
    // A cutover has started in the meantime, and synchronizes the roles itself.
    if (!(error instanceof RollgateError && error.code === 'FENCE_VOID')) throw error;
  });
}

/** The commit that activates the receiver waits for its standbys, so these commits need not. */
const begin = `SET LOCAL synchronous_commit = local; SET LOCAL idle_in_transaction_session_timeout = '60s';
  SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = ISO; ${suppressLogging}`;

/**
 * Copies the sender's roles, passwords, memberships, role settings and privileges on shared objects to the
 * receiver. A rejected statement causes a warning, because it must not prevent a failback, and the schema
 * comparison reports the difference. Idempotent.
 * @param servers the main database of each cluster
 * @returns the sender's {@link roleDigest} before the pass, or `undefined` if work is left
 * @throws FENCE_VOID if the receiver may accept writes
 */
export const synchronizeRoles = (
  servers: Servers,
  direction: Direction,
  ctx: EffectContext,
): Promise<string | undefined> =>
  servers[senderOf(direction)].withClient((sender) =>
    servers[receiverOf(direction)].withClient(async (receiver) => {
      const target = direction === 'forward' ? receiver : sender;
      const stateOf = async (digest: string) => [direction, digest, await roleDigest(receiver)].join();
      const digest = await roleDigest(sender);
      // Without the saved list, the roles have not been copied yet.
      if ((await readFact(target, loginsFact)) === undefined) return digest;
      if ((await readFact<SyncRecord>(target, syncFact))?.state === (await stateOf(digest))) return digest;
      return transaction(sender, () =>
        transaction(receiver, async () => {
          await Promise.all([sender.query(begin), receiver.query(begin)]);
          // Read the sender under this lock, so that a delayed pass cannot restore an old password.
          await lockInactive(receiver, receiverOf(direction));
          const pass: Pass = { servers, direction, sender, receiver, target, ctx, isComplete: true };
          const record = await runPass(pass);
          await writeFact(target, syncFact, {
            ...record,
            state: pass.isComplete ? await stateOf(digest) : undefined,
          });
          return pass.isComplete ? digest : undefined;
        }),
      );
    }),
  );

interface Pass {
  readonly servers: Servers;
  readonly direction: Direction;
  readonly sender: ClientBase;
  readonly receiver: ClientBase;
  /** The one of the two sessions that is connected to the target. */
  readonly target: ClientBase;
  readonly ctx: EffectContext;
  isComplete: boolean;
}

type Roles = ReadonlyMap<string, Role>;

async function runPass(pass: Pass): Promise<SyncRecord> {
  const { servers, direction, sender, receiver, target } = pass;
  const [from, to] = [senderOf(direction), receiverOf(direction)];
  const copied = await readFact<string[]>(target, rolesFact);
  const record = (await readFact<SyncRecord>(target, syncFact)) ?? (await initialRecord(pass, copied));
  const ignored = [probeRole, ...Object.values(servers).map(({ cluster }) => settingsOf(cluster).user)];
  if (direction === 'back') ignored.push(...record.targetOnly);
  const read = async (client: ClientBase, logins: readonly string[] = []): Promise<Roles> =>
    new Map(
      (await readRoles(client))
        .filter(({ name }) => !ignored.includes(name) && !copyRoleName.test(name))
        .map((role) => [role.name, { ...role, login: role.login || logins.includes(role.name) }]),
    );
  const wanted = await read(sender, await queryValues(sender, fencedLogins));
  const known = new Map(record.known.map((role) => [role.name, role]));
  const before = await read(receiver);
  for (const [previous, name] of renamedRoles([...wanted.values()], [...before.keys()], record.known, from)) {
    await apply(pass, [`ALTER ROLE ${escapeIdentifier(previous.name)} RENAME TO ${escapeIdentifier(name)}`]);
    known.set(name, previous);
  }

  const existing = await read(receiver);
  const isPlaceholder = (name: string): boolean => before.get(name)?.comment === ownerComment;
  const dropped = [...existing.keys()].filter(
    (name) => !wanted.has(name) && (known.has(name) || isPlaceholder(name)),
  );
  await apply(
    pass,
    [...wanted].flatMap(([name, role]) => roleChanges(role, existing.get(name), known.get(name))),
  );
  await copyGrantsAndSettings(pass, new Set([...wanted.keys(), ...dropped]));
  await apply(
    pass,
    dropped.map((name) => `DROP ROLE ${escapeIdentifier(name)}`),
  );

  const after = await read(receiver);
  await saveLogins(pass, wanted, after, dropped);
  // A rollback drops the roles that the target has gained during the upgrade.
  const added = [...wanted.keys()].filter((name) => !before.has(name) || isPlaceholder(name));
  if (copied && added.length > 0) await writeFact(target, rolesFact, [...new Set([...copied, ...added])]);
  const isShared = (name: string): boolean => wanted.has(name) || dropped.includes(name);
  return {
    targetOnly:
      direction === 'back' ? record.targetOnly : [...after.keys()].filter((name) => !isShared(name)),
    known: [...after.values()]
      .filter(({ name }) => isShared(name))
      .map(({ name, oid, verifier }) => {
        const role = wanted.get(name);
        return {
          name,
          oids: { [from]: role?.oid, [to]: oid },
          superuser: role?.superuser,
          login: role?.login,
          hadSamePassword: role?.verifier === verifier,
        };
      }),
  };
}

/** Describes the copied roles. A target that was cloned from a standby has no list of them, but has the source's OIDs. */
async function initialRecord(
  { direction, sender, receiver, target }: Pass,
  copied: readonly string[] | undefined,
): Promise<SyncRecord> {
  const onSource = new Set((await readRoles(target === sender ? receiver : sender)).map(({ name }) => name));
  const roles = await readRoles(target);
  const isOwn = (role: Role): boolean => isOperational(role) && !onSource.has(role.name);
  return {
    targetOnly: roles.filter(isOwn).map(({ name }) => name),
    known: roles
      .filter((role) => direction === 'forward' && (copied?.includes(role.name) ?? !isOwn(role)))
      .map(({ name, oid }) => ({ name, oids: copied ? {} : { source: oid } })),
  };
}

async function copyGrantsAndSettings(pass: Pass, roles: ReadonlySet<string>): Promise<void> {
  const { servers, direction, sender, receiver } = pass;
  const [senderMajor, major] = await Promise.all([majorVersion(sender), majorVersion(receiver)]);
  // Before PostgreSQL 16, a membership cannot be limited to ADMIN, as that of a role's creator is.
  const memberships = async (client: ClientBase) =>
    (await readMemberships(client)).filter(
      (m) => roles.has(m.member) && (m.inherit || m.set || Math.min(senderMajor, major) >= 16),
    );
  const wanted = await memberships(sender);
  await apply(pass, membershipRevocations(wanted, await memberships(receiver), major));
  await apply(pass, membershipGrants(wanted, await memberships(receiver), major));
  const databases = migratedDatabases(servers[receiverOf(direction)].cluster);
  for (const [index, name] of migratedDatabases(servers[senderOf(direction)].cluster).entries()) {
    const [a, b] = await Promise.all([
      readRoleProperties(sender, name),
      readRoleProperties(receiver, databases[index] ?? name),
    ]);
    await apply(pass, rolePropertyChanges(a, b, roles));
  }
}

/** Updates the list of the roles that get `LOGIN` when the receiver is activated. */
async function saveLogins(
  { receiver, direction }: Pass,
  wanted: Roles,
  actual: Roles,
  dropped: readonly string[],
): Promise<void> {
  const side = receiverOf(direction);
  const { fence } = await readSideState(receiver, side);
  const saved = fence?.logins ?? (await readFact<string[]>(receiver, loginsFact)) ?? [];
  const logins = [
    ...new Set([...saved, ...[...wanted.keys()].filter((name) => actual.get(name)?.login === false)]),
  ]
    .filter((name) => wanted.get(name)?.login ?? !dropped.includes(name))
    .sort();
  if (!fence) return writeFact(receiver, loginsFact, logins);
  await receiver.query(`UPDATE ${factTable} SET value = value || $2 WHERE name = $1`, [
    fenceFact(side),
    JSON.stringify({ logins }),
  ]);
}

/** DROP ROLE fails with this SQLSTATE until the receiver has applied the journal entries that revoke its privileges. */
const dependentObjectsStillExist = '2BP01';

async function apply(pass: Pass, statements: readonly string[]): Promise<void> {
  const { receiver, servers, direction, ctx } = pass;
  for (const statement of statements) {
    await receiver.query('SAVEPOINT change');
    try {
      await receiver.query(`${statement}; RELEASE change`);
    } catch (error) {
      if (!(error instanceof DatabaseError) || /^(?:08|5[378])/.test(error.code ?? '')) throw error;
      await receiver.query('ROLLBACK TO change; RELEASE change');
      pass.isComplete = false;
      // The statement may contain a password hash.
      if (error.code !== dependentObjectsStillExist)
        ctx.warn?.(
          `could not copy a role change to ${servers[receiverOf(direction)].node}: ${error.message}`,
        );
    }
  }
}
