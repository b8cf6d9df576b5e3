import { type ClusterSpec, RollgateError } from '../../../../core/index.js';
import { type Conninfo, formatConninfo } from '../../server/conninfo.js';
import { primaryIfThere } from '../../server/primary.js';
import { columnOf } from '../../server/query.js';
import { isManaged, type Sessions } from '../../server/sessions.js';
import type { Answering } from './node.js';

/** Why a log-in fails. `elsewhere`: it succeeds on another server. */
export interface Failure {
  readonly kind: 'failed';
  readonly words: string;
  readonly elsewhere?: true;
}

interface Tried {
  readonly connection: { readonly conninfo: Conninfo };
  readonly follower: Pick<Answering, 'id'>;
  readonly heir: Pick<Answering, 'id' | 'hbaFile'>;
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
  const machine = `the host of ${follower.id}`;
  const here = (remedy: string) => ({ node: follower.id, remedy });
  const there = (remedy: string) => ({ node: heir.id, remedy });

  if (elsewhere) {
    return here(
      `Make sure that ${host}:${port} reaches ${heir.id} from ${machine}. Check /etc/hosts and any hostaddr in the connection service file.`,
    );
  }
  // The server names this file whatever its language is.
  const line = words.includes('pg_hba.conf') ? await lineFor(sessions, cluster, conninfo, words) : undefined;
  if (line !== undefined) {
    const place = isManaged(cluster)
      ? `${heir.hbaFile} (or to postgresql.pg_hba if Patroni manages that file)`
      : heir.hbaFile;
    return there(
      `On ${heir.id}, add this line to ${place} above any matching reject entry, then run SELECT pg_reload_conf(): ${line}`,
    );
  }
  if (/password/.test(words)) {
    if (isManaged(cluster)) {
      return here(
        `Correct postgresql.authentication.replication in the Patroni configuration on ${machine}.`,
      );
    }
    const file = conninfo.get('passfile') ?? 'the password file (~/.pgpass or PGPASSFILE)';
    const entry = [host, port, 'replication', conninfo.get('user') ?? '*'].map(escaped).join(':');
    return here(
      words.includes('no password supplied')
        ? `Edit ${file} on ${machine}. The file must be owned by the PostgreSQL system user and have mode 0600. Add this line, using the same password as for the current primary: ${entry}:PASSWORD`
        : `On ${machine}, correct the password for ${host}:${port} in ${file} or in primary_conninfo.`,
    );
  }
  if (/root certificate file .* does not exist/.test(words)) {
    const file = conninfo.get('sslrootcert') ?? '~/.postgresql/root.crt';
    return here(
      `Copy the CA certificate for ${heir.id} to ${file} on ${machine}, and make it readable by the PostgreSQL system user. If that path comes from settings.tls.ca, you can override it with settings.replication.sslrootcert.`,
    );
  }
  if (/verify failed|root certificate|does not match host name/.test(words)) {
    const file = conninfo.get('sslrootcert') ?? "the PostgreSQL system user's ~/.postgresql/root.crt";
    return here(
      `Add the CA that signed the server certificate of ${heir.id} to ${file} on ${machine}. Also check that the server certificate is valid for ${host}.`,
    );
  }
  if (/certificate|alert/.test(words)) {
    const file = conninfo.get('sslcert') ?? '~/.postgresql/postgresql.crt';
    return there(
      `On ${heir.id}, add the CA that signed the client certificate of ${follower.id} (${file}) to ssl_ca_file, and allow the certificate's name in pg_hba.conf. Then run SELECT pg_reload_conf().`,
    );
  }
  const shown = new Map([...conninfo].filter(([key]) => !/password/.test(key)));
  return here(
    `Make sure that ${follower.id} can connect and authenticate to ${heir.id}. To test the connection, run as the PostgreSQL system user on ${follower.id}: psql "${formatConninfo(shown)} dbname=replication replication=true" -c IDENTIFY_SYSTEM`,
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
