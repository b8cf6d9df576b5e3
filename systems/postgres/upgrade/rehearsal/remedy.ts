import { type ClusterSpec, RollgateError } from '../../../../core/index.js';
import { type Conninfo, formatConninfo } from '../../server/conninfo.js';
import { primaryIfThere } from '../../server/primary.js';
import { columnOf } from '../../server/query.js';
import { isManaged, type Sessions } from '../../server/sessions.js';
import type { Failure, LogIn } from './log-ins.js';

interface Tried extends Pick<LogIn, 'connection'> {
  readonly follower: Pick<LogIn['follower'], 'id'>;
  readonly heir: Pick<LogIn['heir'], 'id' | 'hbaFile'>;
}

/** What lets a follower log in, and on which node it is to be done. The words are those of libpq and of the server. */
export async function remedyOf(
  sessions: Sessions,
  cluster: ClusterSpec,
  { follower, heir, connection: { conninfo } }: Tried,
  { words, elsewhere }: Failure,
): Promise<{ readonly node: string; readonly remedy: string }> {
  const host = conninfo.get('host') ?? conninfo.get('hostaddr') ?? 'localhost';
  const port = conninfo.get('port') ?? '5432';
  const machine = `the machine of ${follower.id}`;
  const here = (remedy: string) => ({ node: follower.id, remedy });
  const there = (remedy: string) => ({ node: heir.id, remedy });

  if (elsewhere) {
    return here(
      `Let ${host}:${port} lead to ${heir.id} on ${machine}: look at its /etc/hosts, and for hostaddr in its service file.`,
    );
  }
  // The server names this file whatever its language is.
  const line = words.includes('pg_hba.conf') ? await lineFor(sessions, cluster, conninfo, words) : undefined;
  if (line !== undefined) {
    const place = isManaged(cluster)
      ? `${heir.hbaFile} (where Patroni writes it: to postgresql.pg_hba)`
      : heir.hbaFile;
    return there(
      `Add this line to ${place} on ${heir.id}, above any that rejects it, and run SELECT pg_reload_conf() there: ${line}`,
    );
  }
  if (/password/.test(words)) {
    if (isManaged(cluster)) {
      return here(
        `Correct postgresql.authentication.replication in the configuration of Patroni on ${machine}.`,
      );
    }
    const file = conninfo.get('passfile') ?? 'the password file of its user (~/.pgpass or PGPASSFILE)';
    const entry = [host, port, 'replication', conninfo.get('user') ?? '*'].map(escaped).join(':');
    return here(
      words.includes('no password supplied')
        ? `Add this line to ${file} on ${machine}, with the password that it has for the present primary; the file belongs to the user of the server and has mode 0600: ${entry}:PASSWORD`
        : `Correct the password that ${machine} has for ${host}:${port}, in ${file} or in primary_conninfo.`,
    );
  }
  if (/root certificate file .* does not exist/.test(words)) {
    const file = conninfo.get('sslrootcert') ?? '~/.postgresql/root.crt';
    return here(
      `Copy the CA certificate of ${heir.id} to ${file} on the host of ${follower.id}, readable by the server's user. If that path comes from settings.tls.ca, settings.replication.sslrootcert overrides it.`,
    );
  }
  if (/verify failed|root certificate|does not match host name/.test(words)) {
    const file = conninfo.get('sslrootcert') ?? '~/.postgresql/root.crt of its user';
    return here(
      `Let ${file} on ${machine} have the authority of the certificate of ${heir.id} as well, and that certificate name ${host}.`,
    );
  }
  if (/certificate|alert/.test(words)) {
    const file = conninfo.get('sslcert') ?? '~/.postgresql/postgresql.crt';
    return there(
      `Let ssl_ca_file of ${heir.id} have the authority of the certificate that ${follower.id} shows (${file}), and pg_hba.conf its name; then run there: SELECT pg_reload_conf();`,
    );
  }
  const shown = new Map([...conninfo].filter(([key]) => !/password/.test(key)));
  return here(
    `Let ${follower.id} reach and log in on ${heir.id}. To try it as the user of its server, on its machine: psql "${formatConninfo(shown)} dbname=replication replication=true" -c IDENTIFY_SYSTEM`,
  );
}

/** https://www.postgresql.org/docs/17/libpq-pgpass.html */
const escaped = (part: string): string => part.replace(/[\\:]/g, '\\$&');

/** The rule by which the present primary lets replicas in: https://www.postgresql.org/docs/17/view-pg-hba-file-rules.html */
const rules = `
  SELECT type || ' ' || concat_ws(' ', auth_method, array_to_string(options, ' ')) FROM pg_hba_file_rules
   WHERE error IS NULL AND type <> 'local' AND auth_method <> 'reject' AND 'replication' = ANY(database)
     AND (user_name && ARRAY['all', $1])
   ORDER BY CASE WHEN address = 'all' THEN true
                 WHEN address !~ '^[0-9a-f.:]+$' OR family(address::inet) <> family($2::inet) THEN false
                 ELSE ($2::inet & netmask::inet) = (address::inet & netmask::inet) END DESC, line_number
   LIMIT 1`;

/** The line that pg_hba.conf lacks; `undefined`: the server has not said whom it does not let in. */
async function lineFor(
  sessions: Sessions,
  cluster: ClusterSpec,
  conninfo: Conninfo,
  words: string,
): Promise<string | undefined> {
  const told = words.slice(words.lastIndexOf('pg_hba.conf'));
  const address = /\d+(?:\.\d+){3}|[0-9a-f]*:[0-9a-f:]+/.exec(told)?.[0];
  if (address === undefined) return undefined;
  const user = conninfo.get('user') ?? /"([^"]+)"[^"]*$/.exec(told)?.[1] ?? 'all';
  const primary = await primaryIfThere(sessions, cluster);
  const [rule = 'host scram-sha-256'] =
    primary instanceof RollgateError
      ? []
      : await primary.on((client) => columnOf<string>(client, rules, [user, address]));
  const [type = 'host', ...method] = rule.split(' ');
  const isEncrypted = type === 'hostssl' && /SSL (encryption|on)/.test(told);
  const mask = address.includes(':') ? 128 : 32;
  const name = /^[a-z_][a-z0-9_]*$/.test(user) ? user : `"${user}"`;
  return `${isEncrypted ? type : 'host'} replication ${name} ${address}/${mask} ${method.join(' ')}`;
}
