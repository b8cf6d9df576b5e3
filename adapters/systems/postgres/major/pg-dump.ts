import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import {
  type EffectContext,
  messageOf,
  type MigrationView,
  type Obstacle,
  type Pair,
  RollgateError,
} from '../../../../core/index.js';
import { errorCode } from '../../../util/errors.js';
import { poll } from '../../../util/poll.js';
import { parseConninfo } from '../server/conninfo.js';
import { bookkeeping } from '../server/objects.js';
import { majorVersion } from '../server/query.js';
import { applicationName, type Sessions, settingsOf } from '../server/sessions.js';
import type { Servers } from './servers.js';
import { subscriptionConninfo } from './stream/subscription.js';

const run = promisify(execFile);

/** https://www.postgresql.org/docs/17/libpq-envars.html */
const variables: Readonly<Record<string, string>> = {
  host: 'PGHOST',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
};

/** `pg_dump` inherits only these variables, because the others may contain secrets. */
const inheritedVariables = ['PATH', 'HOME', 'LANG', 'LC_ALL', 'TMPDIR', 'LD_LIBRARY_PATH', 'PGPASSFILE'];

const heartbeatMs = 1000;

/** The lock timeout is short, because other sessions can queue behind a waiting `pg_dump`. */
const lockTimeoutMs = 2000;
/** How long a dump is retried after lock timeouts. */
const retryTimeoutMs = 120_000;

export type DumpSection = 'pre-data' | 'post-data';

const binaryOf = ({ source, destination }: Pair): string =>
  settingsOf(destination).pgDump ?? settingsOf(source).pgDump ?? 'pg_dump';

const inheritedEnv = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => inheritedVariables.includes(name)));

/**
 * Returns a blocker if this worker's `pg_dump` is missing or has an unsuitable version. `dumpSchema` checks
 * again, because it may run on another worker.
 */
export async function checkPgDump(
  pair: Pair,
  versions: MigrationView['versions'],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const range = versionRange(parseInt(versions.source, 10), parseInt(versions.destination, 10));
  // If the server versions are unknown or incompatible, another blocker reports the cause.
  const isSatisfiable = range.min <= range.max;
  if (!isSatisfiable) return [];
  try {
    await requireVersion(binaryOf(pair), range, ctx);
    return [];
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError)) throw error;
    return [{ code: 'PG_DUMP_UNUSABLE', message: error.message, remedy: error.remedy }];
  }
}

/**
 * Dumps a section of the source's schema at an exported snapshot, without publications, subscriptions and
 * rollgate's bookkeeping schema. The binary is the target's `settings.pgDump`, then the source's, then
 * `pg_dump` on the worker's PATH. https://www.postgresql.org/docs/17/app-pgdump.html
 * @throws SYSTEM_REFUSED if the binary is missing, has an unsuitable version or fails
 */
export async function dumpSchema(
  sessions: Sessions,
  servers: Servers,
  snapshot: string,
  section: DumpSection,
  ctx: EffectContext,
): Promise<string> {
  const { source, destination } = servers;
  const binary = binaryOf({ source: source.cluster, destination: destination.cluster });
  const range = versionRange(
    await source.withClient(majorVersion),
    await destination.withClient(majorVersion),
  );
  await requireVersion(binary, range, ctx);
  const conninfo = parseConninfo(await subscriptionConninfo(sessions, source.cluster, source.node));
  const env = {
    ...inheritedEnv(),
    ...Object.fromEntries([...conninfo].map(([key, value]) => [variables[key] ?? '', value])),
    PGAPPNAME: `${applicationName} dump`,
    // The retry below matches the English text of the server's error.
    PGOPTIONS: '-c lc_messages=C',
  };
  const args = [
    '--schema-only',
    `--section=${section}`,
    `--snapshot=${snapshot}`,
    '--encoding=UTF8',
    // The target's version may have keywords that would otherwise be left unquoted.
    '--quote-all-identifiers',
    `--lock-wait-timeout=${lockTimeoutMs}`,
    '--no-publications',
    '--no-subscriptions',
    `--exclude-schema=${bookkeeping}`,
    '--no-password',
  ];
  // Retry only lock timeouts, which `pg_dump` implements with `statement_timeout`.
  const dump = await poll(
    () => execute(binary, args, env, ctx).catch((error: unknown) => ({ error })),
    (result) =>
      typeof result === 'string' ||
      !messageOf(result.error).includes('canceling statement due to statement timeout'),
    { timeoutMs: retryTimeoutMs, pollMs: lockTimeoutMs },
    ctx,
  );
  if (typeof dump === 'string') return dump;
  throw dump.error;
}

async function execute(
  binary: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  ctx: EffectContext,
): Promise<string> {
  const heartbeat = setInterval(() => ctx.heartbeat(), heartbeatMs);
  try {
    // The limit is about the longest string that Node.js can hold.
    const { stdout } = await run(binary, args, { env, signal: ctx.signal, maxBuffer: 2 ** 29 - 1 });
    return stdout;
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (errorCode(error) === 'ENOENT') {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `cannot dump the schema: ${binary} was not found on the worker host`,
        'Install the PostgreSQL client tools on the worker host, or set settings.pgDump in the target cluster file to the path of pg_dump.',
        { cause: error },
      );
    }
    const { stderr } = error as { stderr?: string };
    const output = stderr === undefined || stderr.trim() === '' ? messageOf(error) : stderr.trim();
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${binary} failed: ${output.slice(0, 1000)}`,
      'Fix the error that pg_dump reported, then retry.',
      { cause: error },
    );
  } finally {
    clearInterval(heartbeat);
  }
}

/**
 * `pg_dump` must be at least as new as the source and no newer than the target. It must also be version 15 or
 * later, because older ones omit the owner and privileges of the `public` schema, whose defaults changed in
 * 15.
 */
const versionRange = (sourceMajor: number, targetMajor: number) => ({
  min: Math.max(15, sourceMajor),
  max: targetMajor,
});

async function requireVersion(
  binary: string,
  { min, max }: ReturnType<typeof versionRange>,
  ctx: EffectContext,
): Promise<void> {
  const output = (await execute(binary, ['--version'], inheritedEnv(), ctx)).trim();
  const major = /\(PostgreSQL\) (\d+)/.exec(output)?.[1];
  if (major !== undefined && Number(major) >= min && Number(major) <= max) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${binary} reports "${output}", but version ${min === max ? min : `${min} to ${max}`} is required`,
    `Install the PostgreSQL ${max} client tools on the worker host, or set settings.pgDump in the target cluster file to the path of pg_dump ${max}.`,
  );
}
