import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import { messageOf, RollgateError } from '../../../core/index.js';
import { currentDatabaseOid, majorVersion, nullableLiteral, queryRow, queryRows } from '../server/query.js';
import { readFact, writeFact } from './bookkeeping.js';
import { withoutFenceSettings } from './cutover/database-fence.js';
import { parameterAcl } from './definitions/definition.js';

/** Fact on the destination: statements that restore its database and its existing roles in a rollback. */
export const databaseFact = 'database-before';

/** Fact on the destination: how many connections its database is to take. */
const limitFact = 'connection-limit';

/** When all rows have been copied. Idempotent. */
export async function limitConnections(client: ClientBase): Promise<void> {
  const { name } = await readDatabase(client);
  const limit = (await readFact<number>(client, limitFact)) ?? -1;
  await client.query(`ALTER DATABASE ${escapeIdentifier(name)} CONNECTION LIMIT ${limit}`);
}

interface SourceSettings {
  readonly settings: readonly SettingsOf[];
  readonly database: DatabaseProperties;
  readonly grants: readonly ServerGrant[];
}

async function missingGrants(
  client: ClientBase,
  source: SourceSettings,
  known: ReadonlySet<string>,
): Promise<ServerGrant[]> {
  const there = new Set((await readServerGrants(client)).map((grant) => JSON.stringify(grant)));
  return source.grants.filter(
    (grant) => (grant.to === null || known.has(grant.to)) && !there.has(JSON.stringify(grant)),
  );
}

/** Statements that revert {@link copySettings}. Roles that are not `shared` by both clusters are dropped instead. */
export async function settingsUndo(
  client: ClientBase,
  source: SourceSettings,
  shared: ReadonlySet<string>,
  known: ReadonlySet<string>,
): Promise<string[]> {
  const before = await readDatabase(client);
  return [
    ...databaseStatements(before, before.name, known),
    ...settingStatements(await readSettings(client), before.name, shared),
    ...(await missingGrants(client, source, known))
      .filter((g) => g.to === null || shared.has(g.to))
      .map((g) => `REVOKE ${g.privilege} ON ${g.on} FROM ${grantee(g)}`),
  ];
}

/** Apply the source's settings and privileges of the database, and of the roles in `names`, to the destination. */
export async function copySettings(
  client: ClientBase,
  source: SourceSettings,
  names: ReadonlySet<string>,
  known: ReadonlySet<string>,
): Promise<void> {
  const { name } = await readDatabase(client);
  const grants = await missingGrants(client, source, known);
  await writeFact(client, limitFact, source.database.connections);
  const statements = [
    // Those who copy the rows are no superusers.
    ...databaseStatements({ ...source.database, connections: -1 }, name, known),
    ...settingStatements(source.settings, name, names),
    ...grants.map(grantStatement),
  ];
  for (const statement of statements) {
    try {
      await client.query(statement);
    } catch (error) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not copy a setting or privilege to the target (${statement}): ${messageOf(error)}`,
        'Remove the setting or privilege on the source, or add the missing extension or object to the target. Then retry.',
        { cause: error },
      );
    }
  }
}

/** A right on something of the whole server that is no database. */
interface ServerGrant {
  /** `PARAMETER work_mem` or `TABLESPACE fast`, quoted. */
  readonly on: string;
  readonly privilege: string;
  /** `null`: everybody. */
  readonly to: string | null;
  readonly grantable: boolean;
}

/**
 * Those on configuration parameters, and on the tablespaces that the database uses.
 * https://www.postgresql.org/docs/18/catalog-pg-parameter-acl.html
 */
export const readServerGrants = async (client: ClientBase): Promise<ServerGrant[]> =>
  queryRows(
    client,
    `SELECT o.on, x.privilege_type AS privilege, g.rolname AS to, x.is_grantable AS grantable
       FROM (SELECT 'PARAMETER ' || (SELECT string_agg(quote_ident(part), '.') FROM unnest(string_to_array(p.parname, '.')) part) AS on,
                    p.paracl AS acl, 10::oid AS owner FROM ${parameterAcl(await majorVersion(client))} p
             UNION ALL
             SELECT 'TABLESPACE ' || quote_ident(t.spcname), t.spcacl, t.spcowner FROM pg_tablespace t
              WHERE t.oid IN (SELECT reltablespace FROM pg_class) AND t.spcname !~ '^pg_') o,
            aclexplode(o.acl) x LEFT JOIN pg_roles g ON g.oid = x.grantee
      WHERE x.grantee <> o.owner AND (x.grantee = 0 OR g.rolname IS NOT NULL)
      ORDER BY 1, 2, 3`,
  );

const grantStatement = (grant: ServerGrant): string =>
  `GRANT ${grant.privilege} ON ${grant.on} TO ${grantee(grant)}${grant.grantable ? ' WITH GRANT OPTION' : ''}`;

const grantee = ({ to }: ServerGrant): string => (to === null ? 'PUBLIC' : escapeIdentifier(to));

/** `ALTER ROLE … SET` or `ALTER DATABASE … SET`. */
interface SettingsOf {
  /** `null`: of every role. */
  readonly role: string | null;
  /** In the migrated database only; otherwise in every one. */
  readonly inDatabase: boolean;
  /** `name=value` each. */
  readonly settings: readonly string[];
}

/** https://www.postgresql.org/docs/17/catalog-pg-db-role-setting.html */
export const readSettings = (client: ClientBase): Promise<SettingsOf[]> =>
  queryRows(
    client,
    `SELECT r.rolname AS role, s.setdatabase <> 0 AS "inDatabase", ${withoutFenceSettings('s.setconfig')} AS settings
       FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = s.setrole
      WHERE s.setdatabase IN (0, ${currentDatabaseOid})
        AND (s.setrole = 0 OR r.rolname IS NOT NULL)
      ORDER BY r.rolname COLLATE "C" NULLS FIRST, s.setdatabase`,
  );

/**
 * Statements that make the settings of `roles`, and those for every role, the given ones and no others.
 */
function settingStatements(
  settings: readonly SettingsOf[],
  database: string,
  roles: ReadonlySet<string>,
): string[] {
  const targets = [null, ...roles].flatMap((role) =>
    [false, true].map((inDatabase) => ({ role, inDatabase })),
  );
  return targets.flatMap(({ role, inDatabase }) => {
    const target = targetOf(role, inDatabase, database);
    const wanted = settings.filter((s) => s.role === role && s.inDatabase === inDatabase);
    return [
      `${target} RESET ALL`,
      ...wanted.flatMap((s) => s.settings).map((setting) => `${target} SET ${assignment(setting)}`),
    ];
  });
}

function targetOf(role: string | null, inDatabase: boolean, database: string): string {
  if (role === null && inDatabase) return `ALTER DATABASE ${escapeIdentifier(database)}`;
  const name = role === null ? 'ALL' : escapeIdentifier(role);
  return `ALTER ROLE ${name}${inDatabase ? ` IN DATABASE ${escapeIdentifier(database)}` : ''}`;
}

/**
 * Settings that are lists of names are stored as they are read, each name quoted where it must be; as one literal such
 * a list would be one name. These are all of them, an extension cannot have one.
 */
const lists = new Set([
  'local_preload_libraries',
  'search_path',
  'session_preload_libraries',
  'shared_preload_libraries',
  'temp_tablespaces',
  'unix_socket_directories',
]);

function assignment(setting: string): string {
  const at = setting.indexOf('=');
  const [name, value] = [setting.slice(0, at), setting.slice(at + 1)];
  const values = lists.has(name.toLowerCase()) ? namesOf(value) : [value];
  return `${escapeIdentifier(name)} TO ${values.length === 0 ? "''" : values.map(escapeLiteral).join(', ')}`;
}

/** `a, "b c"` → a and b c. */
function namesOf(list: string): string[] {
  const names: string[] = [];
  const name = /\s*(?:"((?:[^"]|"")*)"|([^\s",]+))\s*(,|$)/y;
  while (list.slice(name.lastIndex).trim() !== '') {
    const match = name.exec(list);
    if (!match) throw new SyntaxError(`invalid list of identifiers: ${list}`);
    names.push(match[1]?.replaceAll('""', '"') ?? match[2] ?? '');
  }
  return names;
}

/** What of a database no dump of its schema carries. */
interface DatabaseProperties {
  readonly name: string;
  /** `null`: the superuser that the cluster was made with. */
  readonly owner: string | null;
  readonly connections: number;
  readonly comment: string | null;
  /** `null`: the rights that a new database has. */
  readonly grants: readonly Omit<ServerGrant, 'on'>[] | null;
}

/** https://www.postgresql.org/docs/17/catalog-pg-database.html */
export const readDatabase = (client: ClientBase): Promise<DatabaseProperties> =>
  queryRow(
    client,
    `SELECT d.datname AS name, CASE WHEN d.datdba <> 10 THEN o.rolname END AS owner,
            d.datconnlimit AS connections, shobj_description(d.oid, 'pg_database') AS comment,
            CASE WHEN d.datacl IS NOT NULL THEN
              (SELECT coalesce(json_agg(json_build_object(
                        'to', g.rolname, 'privilege', a.privilege_type, 'grantable', a.is_grantable)), '[]')
                 FROM aclexplode(d.datacl) a LEFT JOIN pg_roles g ON g.oid = a.grantee
                WHERE a.grantee = 0 OR (g.rolname IS NOT NULL AND g.oid <> d.datdba))
            END AS grants
       FROM pg_database d LEFT JOIN pg_roles o ON o.oid = d.datdba WHERE d.datname = current_database()`,
  );

/** Statements that give the database `name` these properties; what names a role that is not `known` is left out. */
function databaseStatements(
  { owner, connections, comment, grants }: DatabaseProperties,
  name: string,
  known: ReadonlySet<string>,
): string[] {
  const database = escapeIdentifier(name);
  return [
    ...(owner !== null && known.has(owner)
      ? [`ALTER DATABASE ${database} OWNER TO ${escapeIdentifier(owner)}`]
      : []),
    `ALTER DATABASE ${database} CONNECTION LIMIT ${connections}`,
    `COMMENT ON DATABASE ${database} IS ${nullableLiteral(comment)}`,
    `REVOKE ALL ON DATABASE ${database} FROM PUBLIC`,
    ...(grants ?? ['CONNECT', 'TEMPORARY'].map((privilege) => ({ to: null, privilege, grantable: false })))
      .filter(({ to }) => to === null || known.has(to) || to.startsWith('pg_'))
      .map((grant) => grantStatement({ ...grant, on: `DATABASE ${database}` })),
  ];
}
