import { resolve } from 'node:path';
import type { Obstacle, SecretResolver } from '../../../../core/index.js';
import { type Conninfo, endpointOf, formatConninfo, verifyingMode, withTargets } from '../server/conninfo.js';
import type { Sessions } from '../server/sessions.js';
import type { PostgresSettings } from '../settings.js';
import { loginRemedy } from '../upgrade/preflight/remedy.js';
import { filterFailing, type HostContext, runUnchecked, summarizeStderr } from './host-context.js';
import type { Member } from './members.js';
import { backupName } from './slot.js';

export interface Login {
  readonly bin: string;
  readonly conninfo: Conninfo;
  /** The environment that the node's service passes to the server. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * The password goes into the environment, because every user of the host can read arguments. `sslpassword` is
 * omitted, because it has no environment variable.
 */
export function connectionFor({ conninfo, env }: Login, upstream: Member) {
  const { host, port } = endpointOf(upstream.spec);
  const options = new Map([
    ...[...withTargets(conninfo, [{ host, hostaddr: '', port: String(port) }])].filter(
      ([key]) => !key.includes('password'),
    ),
    ...Object.entries({ application_name: backupName, target_session_attrs: 'any', connect_timeout: '10' }),
  ]);
  const password = conninfo.get('password');
  const libpqEnv = Object.entries(env).filter(([name]) =>
    /^(HOME|PG[A-Z]*|KRB5\w*|SSL_CERT_\w*|OPENSSL_CONF|LD_LIBRARY_PATH)$/.test(name),
  );
  // The inherited HOME may belong to the SSH user. With an empty HOME, libpq looks up the current user's
  // directory.
  const baseEnv = { HOME: '', ...Object.fromEntries(libpqEnv) };
  return { options, env: { ...baseEnv, ...(password !== undefined && { PGPASSWORD: password }) } };
}

/**
 * Tests a replication connection from the new node's host to each member from which it may have to stream.
 */
export async function loginObstacles(
  sessions: Sessions,
  hostCtx: HostContext,
  login: Login,
  members: readonly Member[],
): Promise<Obstacle[]> {
  const { id } = hostCtx;
  const obstacles: Obstacle[] = [];
  for (const member of members) {
    const { options, env } = connectionFor(login, member);
    const conninfo = `${formatConninfo(options)} dbname=replication replication=true`;
    const args = [`${login.bin}/psql`, '-XwAt', '-c', 'IDENTIFY_SYSTEM', '-d', conninfo];
    const { code, stdout, stderr } = await runUnchecked(hostCtx, { script: '"$@"', args, env });
    // The first column of IDENTIFY_SYSTEM is the system identifier.
    if (code === 0 && stdout.startsWith(`${member.identity}|`)) continue;
    if (code !== 0 && login.conninfo.has('sslpassword')) {
      obstacles.push({
        code: 'REPLICATION_LOGIN',
        message: `${id} could not open a replication connection to ${member.node} without the sslpassword in primary_conninfo, which rollgate does not pass to client tools: ${summarizeStderr(stderr)}`,
        remedy: `If the client key is encrypted, define a service with sslpassword in ~/.pg_service.conf of the PostgreSQL system user on every host. Then replace sslpassword with service=NAME in primary_conninfo.`,
      });
      continue;
    }
    const failure =
      code === 0
        ? { message: 'the address belongs to a server of a different cluster', elsewhere: true as const }
        : { message: summarizeStderr(stderr) };
    const candidate = { id: member.node, hbaFile: member.settings['hba_file'] ?? '' };
    const attempt = { follower: { id }, candidate, connection: { conninfo: options } };
    obstacles.push({
      code: 'REPLICATION_LOGIN',
      message: `${id} could not open a replication connection to ${member.node}: ${failure.message}`,
      ...(await loginRemedy(sessions, member.cluster, attempt, { kind: 'failed', ...failure })),
    });
  }
  return obstacles;
}

/** The trust stores of Debian, Red Hat and SUSE. libpq supports `sslrootcert=system` only from version 16. */
const trustStores = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/**
 * The libpq options with which a host verifies a server as strictly as the worker does. The worker's client
 * certificate identifies `settings.user`, and is not passed on.
 */
async function tlsOptionsFor(
  hostCtx: HostContext,
  { tls, replication }: Pick<PostgresSettings, 'tls' | 'replication'>,
): Promise<Readonly<Record<string, string>>> {
  const verifyWith = (sslrootcert: string) => ({ sslmode: verifyingMode(tls), sslrootcert });
  if (replication?.sslrootcert !== undefined) return verifyWith(replication.sslrootcert);
  if (!tls) return {};
  if (!tls.rejectUnauthorized) return { sslmode: 'require' };
  if (tls.ca !== undefined) return verifyWith(resolve(tls.ca));
  const missing = await filterFailing(hostCtx, '[ -r "$item" ]', trustStores);
  return verifyWith(trustStores.find((path) => !missing.includes(path)) ?? 'system');
}

export async function configuredLogin(
  secrets: SecretResolver,
  hostCtx: HostContext,
  settings: PostgresSettings,
): Promise<Conninfo> {
  const { user, password } = settings.replication ?? settings;
  const secret = password === undefined ? {} : { password: await secrets.resolve(password) };
  return new Map(Object.entries({ user, ...secret, ...(await tlsOptionsFor(hostCtx, settings)) }));
}
