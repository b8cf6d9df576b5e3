import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type EffectContext, messageOf, RollgateError } from '../../../core/index.js';
import { errorCode } from '../../../util/errors.js';
import { poll } from '../../../util/poll.js';
import { parseConninfo } from '../server/conninfo.js';
import { bookkeeping } from '../server/objects.js';
import { majorVersion } from '../server/query.js';
import { applicationName, type Sessions, settingsOf } from '../server/sessions.js';
import type { Servers } from './servers.js';
import { subscriptionConninfo } from './stream/subscription.js';

const run = promisify(execFile);

/** How libpq is configured by its environment: https://www.postgresql.org/docs/17/libpq-envars.html */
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

/** What a program needs of our environment; our secrets may be in the rest. */
const passedOn = ['PATH', 'HOME', 'LANG', 'LC_ALL', 'TMPDIR', 'LD_LIBRARY_PATH', 'PGPASSFILE'];

const beatMs = 1000;

/** Everybody who comes behind a lock that pg_dump waits for would wait as well: it gives up after this time, ms. */
const lockMs = 2000;
/** How long it is tried again, ms. */
const patienceMs = 120_000;

export type DumpSection = 'pre-data' | 'post-data';

/**
 * A section of the source's schema as it is at a held snapshot, as SQL: without publications and subscriptions, and
 * without what is ours. The program is `settings.pgDump` of the destination or else of the source, or else `pg_dump`
 * on the PATH of the worker. https://www.postgresql.org/docs/17/app-pgdump.html
 * @throws SYSTEM_REFUSED when the program is absent, of a version that does not fit, or fails
 */
export async function dumpSchema(
  sessions: Sessions,
  servers: Servers,
  snapshot: string,
  section: DumpSection,
  ctx: EffectContext,
): Promise<string> {
  const { source, destination } = servers;
  const program = settingsOf(destination.cluster).pgDump ?? settingsOf(source.cluster).pgDump ?? 'pg_dump';
  const own = Object.fromEntries(
    passedOn.flatMap((name) => (process.env[name] === undefined ? [] : [[name, process.env[name]]])),
  );
  await requireVersion(servers, program, own, ctx);
  const conninfo = parseConninfo(await subscriptionConninfo(sessions, source.cluster, source.node));
  const env = {
    ...own,
    ...Object.fromEntries([...conninfo].map(([key, value]) => [variables[key] ?? '', value])),
    PGAPPNAME: `${applicationName} dump`,
    PGOPTIONS: '-c lc_messages=C',
  };
  const args = [
    '--schema-only',
    `--section=${section}`,
    `--snapshot=${snapshot}`,
    '--encoding=UTF8',
    // The source quotes what it takes for a keyword, and the destination may know more of them.
    '--quote-all-identifiers',
    `--lock-wait-timeout=${lockMs}`,
    '--no-publications',
    '--no-subscriptions',
    `--exclude-schema=${bookkeeping}`,
    '--no-password',
  ];
  const dump = await poll(
    () => execute(program, args, env, ctx).catch((error: unknown) => ({ error })),
    (result) =>
      typeof result === 'string' ||
      !messageOf(result.error).includes('canceling statement due to statement timeout'),
    { timeoutMs: patienceMs, pollMs: lockMs },
    ctx,
  );
  if (typeof dump === 'string') return dump;
  throw dump.error;
}

async function execute(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  ctx: EffectContext,
): Promise<string> {
  const beat = setInterval(() => ctx.heartbeat(), beatMs);
  try {
    const { stdout } = await run(program, args, { env, signal: ctx.signal, maxBuffer: 2 ** 29 - 1 });
    return stdout;
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (errorCode(error) === 'ENOENT') {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not dump the schema: ${program} was not found on the worker host`,
        'Install the PostgreSQL client tools on the worker host, or set settings.pgDump in the target cluster file to the path of pg_dump.',
        { cause: error },
      );
    }
    const { stderr } = error as { stderr?: string };
    const said = stderr === undefined || stderr.trim() === '' ? messageOf(error) : stderr.trim();
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${program} failed: ${said.slice(0, 1000)}`,
      'Fix the error that pg_dump reported, then retry.',
      { cause: error },
    );
  } finally {
    clearInterval(beat);
  }
}

/**
 * It reads servers up to its own version, and what it writes is made for servers from its own version on. One before 15 does
 * not know that a new schema public has another owner and other privileges since, and would leave these out.
 */
async function requireVersion(
  { source, destination }: Servers,
  program: string,
  env: NodeJS.ProcessEnv,
  ctx: EffectContext,
): Promise<void> {
  const said = (await execute(program, ['--version'], env, ctx)).trim();
  const found = /\(PostgreSQL\) (\d+)/.exec(said)?.[1];
  const least = Math.max(15, await source.on(majorVersion));
  const most = await destination.on(majorVersion);
  if (found !== undefined && Number(found) >= least && Number(found) <= most) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${program} reports "${said}", but version ${least === most ? least : `${least} to ${most}`} is required`,
    `Install the PostgreSQL ${most} client tools on the worker host, or set settings.pgDump in the target cluster file to the path of pg_dump ${most}.`,
  );
}
