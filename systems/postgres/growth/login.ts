import type { Obstacle } from '../../../core/index.js';
import { type Conninfo, endpointOf, formatConninfo, withTargets } from '../server/conninfo.js';
import { runScript } from '../server/job.js';
import type { Sessions } from '../server/sessions.js';
import { remedyOf } from '../upgrade/preflight/remedy.js';
import { type Machine, wordsOf } from './machine.js';
import type { Member } from './members.js';
import { backupName } from './slots.js';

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
  { id, host, spec, ctx }: Machine,
  login: Login,
  members: readonly Member[],
): Promise<Obstacle[]> {
  const found: Obstacle[] = [];
  for (const member of members) {
    const { options, env } = connectionFor(login, member);
    const args = [
      `${login.bin}/psql`,
      '-XwAt',
      '-c',
      'IDENTIFY_SYSTEM',
      '-d',
      `${formatConninfo(options)} dbname=replication replication=true`,
    ];
    const { code, stdout, stderr } = await runScript(host, spec, { script: '"$@"', args, env }, ctx);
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
