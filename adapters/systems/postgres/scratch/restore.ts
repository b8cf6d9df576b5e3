import { listed, type Obstacle, RollgateError } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { runUnchecked, summarizeStderr } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { instanceEnvironment } from './instance.js';
import { instanceBytes, type SchemaSize } from './schema-size.js';
import type { VersionChange } from '../compatibility/detect.js';
import type { Installation } from '../compatibility/installations.js';
import { executionEnvironment, interpretExecution } from './execute.js';
import { comparisonEnvironment, comparisonObstacles } from './compare.js';

/* Restores a server's schema into a throwaway instance of a newer version, so that a plan reports incompatibilities. */

const script = loadScript(import.meta.url, './restore.sh');
const timeoutMs = 120_000;
const restoreRole = 'rollgate_throwaway';

const createDatabaseSql = `SELECT format('CREATE DATABASE %I TEMPLATE template0 ENCODING %L', :'name', :'source_encoding')
  WHERE :'name' NOT IN ('postgres', 'template1') \\gexec`;
/** A network namespace does not keep dblink from reaching the production server's Unix socket. */
const grantSql = `CREATE SCHEMA ${restoreRole};
  SELECT format('GRANT ALL ON SCHEMA %I TO ${restoreRole}', nspname) FROM pg_namespace WHERE nspname !~ '^pg_'
  UNION ALL SELECT format('GRANT USAGE ON FOREIGN SERVER %I TO ${restoreRole}', srvname) FROM pg_foreign_server
  UNION ALL SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', oid::regprocedure) FROM pg_proc WHERE probin ~ 'dblink'
  UNION ALL SELECT format('GRANT SELECT, REFERENCES ON %s TO ${restoreRole}', oid::regclass) FROM pg_class WHERE oid >= 16384 AND relkind = 'r' \\gexec`;

/** Like the apply worker, the role fires no triggers and checks no foreign keys. */
const createRoleSql = `CREATE ROLE ${restoreRole} LOGIN BYPASSRLS;
  ALTER ROLE ${restoreRole} SET session_replication_role = replica; ALTER ROLE ${restoreRole} SET jit = off;`;

/** The last schemas that each installation tested without findings. A run repeats its plan. */
const passed = new Map<string, { readonly digest: string; readonly findings: Findings }>();

export interface Findings {
  readonly obstacles: readonly Obstacle[];
  readonly notes: readonly string[];
}

export const notRestored = (reason: string): Findings => ({
  obstacles: [],
  notes: [`the schema was not tested on the new version: ${reason}`],
});

/** Tests the schemas of the databases in `sizes`. If the test cannot run, the result has only a note. */
export async function testRestore(
  sessions: Sessions,
  source: Member,
  sizes: readonly SchemaSize[],
  upgrade: Installation & VersionChange,
): Promise<Findings> {
  const { hostCtx, bin, method, from, to } = upgrade;
  const key = `${hostCtx.id} ${bin} ${method} ${from} ${to}`;
  const previous = passed.get(key);
  const databases = sizes.map((size) => size.database);
  const roles = await source.withClient((client) =>
    queryValues<string>(client, "SELECT format('CREATE ROLE %I;', rolname) FROM pg_roles WHERE oid >= 16384"),
  );
  const env = {
    ...(await instanceEnvironment(sessions, source, hostCtx, 2 * instanceBytes(sizes))),
    RESTORED_DIGEST: previous?.digest ?? '',
    ...executionEnvironment(upgrade),
    ...comparisonEnvironment(upgrade),
    RESTORE_ROLE: restoreRole,
    CREATE_DATABASE_SQL: createDatabaseSql,
    GRANT_SQL: grantSql,
  };
  const input = [...roles, createRoleSql].join('\n');
  try {
    const { code, stdout, stderr } = await runUnchecked(hostCtx, {
      script,
      args: [bin, ...databases],
      env,
      input,
      timeoutMs,
    });
    // 124 is the exit code of `timeout`.
    if (code === 124) return notRestored(`the restore on ${hostCtx.id} took more than ${timeoutMs / 1000} s`);
    if (code !== 0) return notRestored(`on ${hostCtx.id}, ${summarizeStderr(stderr) || `exit code ${code}`}`);
    const [header = '', ...outputs] = stdout.split(/^rollgate-database\n/m);
    const [digest = '', isolation] = header.split('\n');
    if (digest === previous?.digest) return previous.findings;
    const results = outputs.flatMap((output, i) => interpret(databases[i] ?? '', output, upgrade));
    const [obstacles, gaps] = [results.flatMap((r) => r.obstacles), results.flatMap((r) => r.notes)];
    const objects = 'constraints, index expressions, generated columns and materialized views';
    const untried =
      isolation === 'not-isolated'
        ? [
            `${objects} were not run on the new version, because the PostgreSQL system user on ${hostCtx.id} cannot isolate them from the network with "unshare --user --net"`,
          ]
        : [];
    if (obstacles.length + gaps.length > 0) return { obstacles, notes: [...gaps, ...untried] };
    const success = `the schema was restored without errors into a throwaway instance of PostgreSQL ${to} on ${hostCtx.id}${untried.length > 0 ? '' : `, which ran its ${objects} on sample rows`}`;
    const findings = { obstacles, notes: [success, ...untried] };
    passed.set(key, { digest, findings });
    return findings;
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    return notRestored(error.message);
  }
}

function interpret(database: string, output: string, upgrade: VersionChange): Findings[] {
  const errors = output.match(/^pg_restore: .*\n/gm)?.join('');
  return [
    ...(errors === undefined ? [] : [interpretErrors(database, errors, upgrade)]),
    interpretExecution(database, output, upgrade, errors === undefined),
    { obstacles: comparisonObstacles(database, output), notes: [] },
  ];
}

/**
 * Matches errors that the throwaway instance itself can cause, through its unprivileged role, its resources, or an
 * extension that is not installed or configured there. `pg_restore` prints no SQLSTATE. For `pg_attver`, see
 * `withoutColumnVersion`.
 */
const inconclusive =
  /^(EXTENSION|SERVER) |permission denied|must be (superuser|owner)|only superuser|out of (shared )?memory|No space left|pg_attver/;

function interpretErrors(database: string, output: string, { to }: VersionChange): Findings {
  const errors = [...output.matchAll(/from TOC entry \d+; \d+ \d+ (.*) \S*\n.*?ERROR: +(.*)/g)].map(
    ([, entry = '', message = '']) => `${entry} (${message})`,
  );
  // Errors after an inconclusive one may be its consequences.
  const end = errors.findIndex((error) => inconclusive.test(error));
  const certain = end === -1 ? errors : errors.slice(0, end);
  if (certain.length === 0) {
    const cause = errors[0] ?? summarizeStderr(output);
    return {
      obstacles: [],
      notes: [
        `the schema of database ${database} was only partly tested on PostgreSQL ${to}, because the throwaway instance could not create ${cause}`,
      ],
    };
  }
  const obstacle: Obstacle = {
    code: 'PG_SCHEMA_INCOMPATIBLE',
    subject: database,
    message: `PostgreSQL ${to} rejects objects in database ${database}: ${listed(certain, 5)}`,
    remedy: certain[0]?.startsWith('ACL ')
      ? 'Revoke the privileges that were granted on these objects, with REVOKE ALL ON … FROM ….'
      : 'Redefine these objects so that both versions accept them. Start with the first, on which the others may depend.',
    acceptAs: 'schema-incompatible',
  };
  return { obstacles: [obstacle], notes: [] };
}
