import { dirname, isAbsolute, join } from 'node:path';
import { type ClusterSpec, type EffectContext, messageOf, RollgateError } from '../../../../../core/index.js';
import { DataDirectory } from '../../../data-directory.js';
import { type Conninfo, formatConninfo } from '../../server/conninfo.js';
import { findServerBinary } from '../replica.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import type { PreflightNode } from './node.js';

export interface LoginResult {
  readonly kind: 'ended';
  readonly code: number;
  readonly stdout: string;
  /** The error output of libpq, on one line. */
  readonly message: string;
}

/** The result of a login that could not be attempted. */
export interface UntestedLogin {
  readonly kind: 'untried';
  readonly reason: string;
  readonly isHostError?: true;
}

/** Runs statements on a replication connection that is opened as the node's server would open it. */
export type Psql = (
  conninfo: Conninfo,
  statements: readonly string[],
) => Promise<LoginResult | UntestedLogin>;

const connectTimeoutSeconds = 5;
const timeoutMs = 20_000;
/** `timeout` and the shell use these exit codes when a command cannot be run. */
const cannotRunCodes = [125, 126, 127];

/**
 * Returns a function that runs the `psql` next to the server's binary, with the server's system user and
 * environment. The server connects to its primary through the same libpq, so the results match.
 * https://www.postgresql.org/docs/17/libpq-envars.html
 */
export async function createPsql(
  deps: Pick<SwitchoverDependencies, 'host' | 'launch'>,
  cluster: ClusterSpec,
  { id, spec, pid }: PreflightNode,
  ctx: EffectContext,
): Promise<Psql> {
  const host = deps.host(spec);
  try {
    // `artifact` is the installation directory, or empty if `executable` is a path on the host.
    const { artifact, executable } = await findServerBinary(deps, cluster, id, ctx);
    if (executable === '' || (artifact === '' && !isAbsolute(executable))) {
      return () =>
        Promise.resolve({ kind: 'untried', reason: 'the location of the PostgreSQL binaries is unknown' });
    }
    const binary = { artifact, executable: join(dirname(executable), 'psql') };
    // A service such as a systemd unit sets its own environment. Otherwise, rollgate starts the server with
    // that of `launch`.
    const env = host.lifecycle.usesServiceConfig ? await readEnvironment(pid) : deps.launch(cluster, id).env;
    return (conninfo, statements) => run(binary, env, conninfo, statements);
  } catch (error) {
    return () => Promise.resolve(untried(error));
  }

  /**
   * Reads the variables that affect libpq from the server process. After switching users, rollgate's shell
   * still has the previous `HOME`.
   */
  async function readEnvironment(serverPid: number): Promise<Readonly<Record<string, string>>> {
    const pattern = '^(HOME|PG[A-Z]*|KRB5[A-Z_]*|SSL_CERT_[A-Z]*|OPENSSL_CONF|LD_LIBRARY_PATH)=';
    const args = ['-zaE', pattern, `/proc/${serverPid}/environ`];
    const { stdout } = await host.exec.run({ artifact: '', executable: 'grep', args, timeoutMs }, ctx);
    const variables = stdout.split('\0').flatMap((line) => {
      const index = line.indexOf('=');
      return index < 0 ? [] : [[line.slice(0, index), line.slice(index + 1)] as const];
    });
    // An empty `HOME` makes libpq look up the user's home directory.
    return { HOME: '', ...Object.fromEntries(variables) };
  }

  async function run(
    binary: { readonly artifact: string; readonly executable: string },
    env: Readonly<Record<string, string>>,
    conninfo: Conninfo,
    statements: readonly string[],
  ): Promise<LoginResult | UntestedLogin> {
    const { password, sslpassword, ...publicOptions } = Object.fromEntries(conninfo);
    if (sslpassword !== undefined) {
      // `sslpassword` has no environment variable, and every user on the host can read command-line
      // arguments.
      return {
        kind: 'untried',
        reason: 'primary_conninfo contains sslpassword, which cannot be passed to psql securely',
      };
    }
    const options = {
      ...resolvePaths(publicOptions, DataDirectory.parse(spec.host) ?? '/'),
      // These options open a physical replication connection.
      // https://www.postgresql.org/docs/17/protocol-replication.html
      dbname: 'replication',
      replication: 'true',
      connect_timeout: String(connectTimeoutSeconds),
      // The candidate is not a primary yet.
      target_session_attrs: 'any',
      application_name: 'rollgate',
    };
    const connection = formatConninfo(new Map(Object.entries(options)));
    // The flags skip psqlrc, disable password prompts, and print unaligned rows without headers.
    const args = ['-X', '-w', '-A', '-t', ...statements.flatMap((s) => ['-c', s]), '-d', connection];
    const secret: Readonly<Record<string, string>> = password === undefined ? {} : { PGPASSWORD: password };
    try {
      const tool = { ...binary, args, env: { ...env, ...secret }, timeoutMs };
      const { code, stdout, stderr } = await host.exec.run(tool, ctx);
      const message = formatLibpqError(stderr);
      return cannotRunCodes.includes(code)
        ? { kind: 'untried', reason: message }
        : { kind: 'ended', code, stdout, message: message || `no response within ${timeoutMs} ms` };
    } catch (error) {
      return untried(error);
    }
  }

  function untried(error: unknown): UntestedLogin {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError)
      return { kind: 'untried', reason: messageOf(error), isHostError: true };
    throw error;
  }
}

export const fileOptions = ['passfile', 'sslcert', 'sslkey', 'sslrootcert', 'sslcrl', 'sslcrldir'];

/** The data directory is the server's working directory. */
const resolvePaths = (
  options: Readonly<Record<string, string>>,
  directory: string,
): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(options).map(([key, value]) => {
      // `sslrootcert=system` selects the system trust store and is not a path.
      const isRelative =
        fileOptions.includes(key) && value !== '' && value !== 'system' && !isAbsolute(value);
      return [key, isRelative ? join(directory, value) : value];
    }),
  );

/** With `sslmode=prefer`, libpq reports both connection attempts. */
const formatLibpqError = (stderr: string): string =>
  stderr
    .replaceAll(/^psql: (error: )?/gm, '')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join('; ')
    .slice(-1000);
