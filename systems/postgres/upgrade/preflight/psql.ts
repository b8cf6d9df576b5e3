import { dirname, isAbsolute, join } from 'node:path';
import { type ClusterSpec, type EffectContext, messageOf, RollgateError } from '../../../../core/index.js';
import { DataDirectory } from '../../../data-directory.js';
import { type Conninfo, formatConninfo } from '../../server/conninfo.js';
import { serverProgram } from '../replica.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import type { Answering } from './node.js';

export interface LogInResult {
  readonly kind: 'ended';
  readonly code: number;
  readonly stdout: string;
  /** The last words of libpq, in one line. */
  readonly words: string;
}

/** A log-in that could not be tried. */
export interface Untried {
  readonly kind: 'untried';
  readonly why: string;
  readonly isHostError?: true;
}

/** Runs statements on a connection for replication, as a server would open it. */
export type Psql = (conninfo: Conninfo, statements: readonly string[]) => Promise<LogInResult | Untried>;

/** How long a log-in may take, s. */
const connectTimeout = 5;
const timeoutMs = 20_000;
/** Exit codes of `timeout`, and of a shell, when the program could not be run. */
const notRun = [125, 126, 127];

/**
 * `psql` beside the server's own program, on the machine of the server and as its user. A server connects to its primary by the
 * same library, with what its own environment says:
 * https://www.postgresql.org/docs/17/libpq-envars.html
 */
export async function psqlOf(
  deps: Pick<SwitchoverDependencies, 'host' | 'launch'>,
  cluster: ClusterSpec,
  { id, spec, pid }: Answering,
  ctx: EffectContext,
): Promise<Psql> {
  const host = deps.host(spec);
  try {
    const { artifact, executable } = await serverProgram(deps, cluster, id, ctx);
    if (executable === '' || (artifact === '' && !isAbsolute(executable))) {
      return () =>
        Promise.resolve({ kind: 'untried', why: 'the location of the PostgreSQL binaries is unknown' });
    }
    const program = { artifact, executable: join(dirname(executable), 'psql') };
    const env = host.lifecycle.usesServiceConfig ? await environmentOf(pid) : deps.launch(cluster, id).env;
    return (conninfo, statements) => run(program, env, conninfo, statements);
  } catch (error) {
    return () => Promise.resolve(untried(error));
  }

  /** The server's environment, which `ps` cannot show. After a change of user, ours has the former HOME. */
  async function environmentOf(server: number): Promise<Readonly<Record<string, string>>> {
    const wanted = '^(HOME|PG[A-Z]*|KRB5[A-Z_]*|SSL_CERT_[A-Z]*|OPENSSL_CONF|LD_LIBRARY_PATH)=';
    const tool = {
      artifact: '',
      executable: 'grep',
      args: ['-zaE', wanted, `/proc/${server}/environ`],
      timeoutMs,
    };
    const { stdout } = await host.exec.run(tool, ctx);
    const set = stdout.split('\0').flatMap((line) => {
      const at = line.indexOf('=');
      return at < 0 ? [] : [[line.slice(0, at), line.slice(at + 1)] as const];
    });
    // Empty: libpq then asks the system where the user is at home.
    return { HOME: '', ...Object.fromEntries(set) };
  }

  async function run(
    program: { readonly artifact: string; readonly executable: string },
    env: Readonly<Record<string, string>>,
    conninfo: Conninfo,
    statements: readonly string[],
  ): Promise<LogInResult | Untried> {
    const { password, sslpassword, ...shown } = Object.fromEntries(conninfo);
    if (sslpassword !== undefined) {
      // The sslpassword could only be an argument, which every user of the machine may read.
      return {
        kind: 'untried',
        why: 'primary_conninfo contains sslpassword, which cannot be passed to psql securely',
      };
    }
    const wanted = {
      ...atHome(shown, DataDirectory.parse(spec.host) ?? '/'),
      // A server asks for its log like this: https://www.postgresql.org/docs/17/protocol-replication.html
      dbname: 'replication',
      replication: 'true',
      connect_timeout: String(connectTimeout),
      // The successor is no primary yet.
      target_session_attrs: 'any',
      application_name: 'rollgate',
    };
    const args = [
      '-X',
      '-w',
      '-A',
      '-t',
      ...statements.flatMap((s) => ['-c', s]),
      '-d',
      formatConninfo(new Map(Object.entries(wanted))),
    ];
    const secret: Readonly<Record<string, string>> = password === undefined ? {} : { PGPASSWORD: password };
    try {
      const tool = { ...program, args, env: { ...env, ...secret }, timeoutMs };
      const { code, stdout, stderr } = await host.exec.run(tool, ctx);
      const words = wordsOf(stderr);
      return notRun.includes(code)
        ? { kind: 'untried', why: words }
        : { kind: 'ended', code, stdout, words: words || `no response within ${timeoutMs} ms` };
    } catch (error) {
      return untried(error);
    }
  }

  function untried(error: unknown): Untried {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError) return { kind: 'untried', why: messageOf(error), isHostError: true };
    throw error;
  }
}

/** Options of a connection that name a file. */
export const fileOptions = ['passfile', 'sslcert', 'sslkey', 'sslrootcert', 'sslcrl', 'sslcrldir'];

/** A server works in its data directory, and finds its files from there. */
const atHome = (
  options: Readonly<Record<string, string>>,
  directory: string,
): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(options).map(([key, value]) => {
      const isName = fileOptions.includes(key) && value !== '' && value !== 'system' && !isAbsolute(value);
      return [key, isName ? join(directory, value) : value];
    }),
  );

/** The last words of libpq. Where TLS is only preferred, both attempts have a line. */
const wordsOf = (stderr: string): string =>
  stderr
    .replaceAll(/^psql: (error: )?/gm, '')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join('; ')
    .slice(-1000);
