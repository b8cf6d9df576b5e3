import { listed, type Obstacle, RollgateError } from '../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { type HostContext, runUnchecked, summarizeStderr } from '../clone/host-context.js';
import type { Member } from '../clone/members.js';
import { queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { instanceEnvironment } from './instance.js';
import { instanceBytes, type SchemaSize } from './schema-size.js';

/* Restores a server's schema into a throwaway instance of a newer version, so that a plan reports incompatibilities. */

const script = loadScript(import.meta.url, './restore.sh');
const timeoutMs = 120_000;
const restoreRole = 'rollgate_throwaway';

const createDatabaseSql = `SELECT format('CREATE DATABASE %I TEMPLATE template0 ENCODING %L', :'name', :'source_encoding')
  WHERE :'name' NOT IN ('postgres', 'template1') \\gexec`;
const grantSql = `SELECT format('GRANT ALL ON SCHEMA %I TO ${restoreRole}', nspname) FROM pg_namespace WHERE nspname !~ '^pg_'
  UNION ALL SELECT format('GRANT USAGE ON FOREIGN SERVER %I TO ${restoreRole}', srvname) FROM pg_foreign_server
  UNION ALL SELECT format('GRANT REFERENCES ON %s TO ${restoreRole}', oid::regclass) FROM pg_class WHERE oid >= 16384 AND relkind = 'r' \\gexec`;

/** The digest of the last schemas that each installation restored without errors. A run repeats its plan. */
const restoredDigests = new Map<string, string>();

export interface Findings {
  readonly obstacles: readonly Obstacle[];
  readonly notes: readonly string[];
}

/** The binaries of the new version on a host that can connect to the source. */
export interface Installation {
  readonly hostCtx: HostContext;
  readonly bin: string;
  readonly major: number;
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
  installation: Installation,
): Promise<Findings> {
  const { hostCtx, bin } = installation;
  const key = `${hostCtx.id} ${bin}`;
  const databases = sizes.map((size) => size.database);
  const roles = await source.withClient((client) =>
    queryValues<string>(client, "SELECT format('CREATE ROLE %I;', rolname) FROM pg_roles WHERE oid >= 16384"),
  );
  const env = {
    ...(await instanceEnvironment(sessions, source, hostCtx, 2 * instanceBytes(sizes))),
    RESTORED_DIGEST: restoredDigests.get(key) ?? '',
    RESTORE_ROLE: restoreRole,
    CREATE_DATABASE_SQL: createDatabaseSql,
    GRANT_SQL: grantSql,
  };
  const input = [...roles, `CREATE ROLE ${restoreRole} LOGIN;`].join('\n');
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
    const [digest = '', ...outputs] = stdout.split(/^rollgate-database\n/m);
    const failures = outputs.flatMap((output, i) =>
      output === '' ? [] : [interpretErrors(databases[i] ?? '', output, installation)],
    );
    if (failures.length > 0)
      return { obstacles: failures.flatMap((f) => f.obstacles), notes: failures.flatMap((f) => f.notes) };
    restoredDigests.set(key, digest.trim());
    return {
      obstacles: [],
      notes: [
        `the schema was restored without errors into a throwaway instance of PostgreSQL ${installation.major} on ${hostCtx.id}`,
      ],
    };
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    return notRestored(error.message);
  }
}

/**
 * Matches errors that the throwaway instance itself can cause, through its unprivileged role, its resources, or an
 * extension that is not installed or configured there. `pg_restore` prints no SQLSTATE. For `pg_attver`, see
 * `withoutColumnVersion`.
 */
const inconclusive =
  /^(EXTENSION|SERVER) |permission denied|must be (superuser|owner)|only superuser|out of (shared )?memory|No space left|pg_attver/;

function interpretErrors(database: string, output: string, { major }: Installation): Findings {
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
        `the schema of database ${database} was only partly tested on PostgreSQL ${major}, because the throwaway instance could not create ${cause}`,
      ],
    };
  }
  const obstacle: Obstacle = {
    code: 'PG_SCHEMA_INCOMPATIBLE',
    subject: database,
    message: `PostgreSQL ${major} rejects objects in database ${database}: ${listed(certain, 5)}`,
    remedy:
      'Redefine these objects so that both versions accept them. Start with the first, on which the others may depend.',
    acceptAs: 'schema-incompatible',
  };
  return { obstacles: [obstacle], notes: [] };
}
