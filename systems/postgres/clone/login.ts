import { resolve } from 'node:path';
import type { Obstacle, SecretResolver } from '../../../core/index.js';
import { type Conninfo, endpointOf, formatConninfo, withTargets } from '../server/conninfo.js';
import type { Sessions } from '../server/sessions.js';
import type { PostgresSettings } from '../settings.js';
import { remedyOf } from '../upgrade/preflight/remedy.js';
import { failing, type Machine, runOn, wordsOf } from './machine.js';
import type { Member } from './members.js';
import { backupName } from './slot.js';

/** How programs on the machine of a node that joins log in for replication. */
export interface Login {
  readonly bin: string;
  readonly conninfo: Conninfo;
  /** What its service gives the server. */
  readonly env: Readonly<Record<string, string>>;
}

/** For psql and pg_basebackup. Every user of a machine can read arguments, so no password is among them. */
export function connectionFor({ conninfo, env }: Login, to: Member) {
  const { host, port } = endpointOf(to.spec);
  const options = new Map([
    ...[...withTargets(conninfo, [{ host, hostaddr: '', port: String(port) }])].filter(
      ([key]) => !key.includes('password'),
    ),
    ...Object.entries({ application_name: backupName, target_session_attrs: 'any', connect_timeout: '10' }),
  ]);
  const password = conninfo.get('password');
  const given = Object.entries(env).filter(([name]) =>
    /^(HOME|PG[A-Z]*|KRB5\w*|SSL_CERT_\w*|OPENSSL_CONF|LD_LIBRARY_PATH)$/.test(name),
  );
  // Without HOME libpq asks the system: after a change of user, ours is that of the former one.
  return {
    options,
    env: { HOME: '', ...Object.fromEntries(given), ...(password !== undefined && { PGPASSWORD: password }) },
  };
}

/** Log in from the machine of a node that joins, on each member that it may have to follow. */
export async function loginObstacles(
  sessions: Sessions,
  machine: Machine,
  login: Login,
  members: readonly Member[],
): Promise<Obstacle[]> {
  const { id } = machine;
  const found: Obstacle[] = [];
  for (const member of members) {
    const { options, env } = connectionFor(login, member);
    const conninfo = `${formatConninfo(options)} dbname=replication replication=true`;
    const args = [`${login.bin}/psql`, '-XwAt', '-c', 'IDENTIFY_SYSTEM', '-d', conninfo];
    const { code, stdout, stderr } = await runOn(machine, { script: '"$@"', args, env });
    if (code === 0 && stdout.startsWith(`${member.identity}|`)) continue;
    const failure =
      code === 0
        ? { words: 'the address belongs to a server of a different cluster', elsewhere: true as const }
        : { words: wordsOf(stderr) };
    const heir = { id: member.node, hbaFile: member.settings['hba_file'] ?? '' };
    const tried = { follower: { id }, heir, connection: { conninfo: options } };
    found.push({
      code: 'REPLICATION_LOGIN',
      message: `${id} could not open a replication connection to ${member.node}: ${failure.words}`,
      ...(await remedyOf(sessions, member.cluster, tried, { kind: 'failed', ...failure })),
    });
  }
  return found;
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
  machine: Machine,
  { tls, replication }: Pick<PostgresSettings, 'tls' | 'replication'>,
): Promise<Readonly<Record<string, string>>> {
  const verifyWith = (sslrootcert: string) => ({ sslmode: 'verify-full', sslrootcert });
  if (replication?.sslrootcert !== undefined) return verifyWith(replication.sslrootcert);
  if (!tls) return {};
  if (!tls.rejectUnauthorized) return { sslmode: 'require' };
  if (tls.ca !== undefined) return verifyWith(resolve(tls.ca));
  const missing = await failing(machine, '[ -r "$each" ]', trustStores);
  return verifyWith(trustStores.find((path) => !missing.includes(path)) ?? 'system');
}

/** Builds the replication login from the cluster file: `settings.replication`, or else rollgate's own role. */
export async function configuredLogin(
  secrets: SecretResolver,
  machine: Machine,
  settings: PostgresSettings,
): Promise<Conninfo> {
  const { user, password } = settings.replication ?? settings;
  const secret = password === undefined ? {} : { password: await secrets.resolve(password) };
  return new Map(Object.entries({ user, ...secret, ...(await tlsOptionsFor(machine, settings)) }));
}
