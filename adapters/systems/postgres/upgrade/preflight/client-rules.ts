import type { ClientBase } from 'pg';
import { type ClusterSpec, listed, type Obstacle } from '../../../../../core/index.js';
import { endpointOf } from '../../server/conninfo.js';
import { queryValues, scalar } from '../../server/query.js';
import { isManaged, type Sessions } from '../../server/sessions.js';
import type { PreflightNode } from './node.js';

const loopback = "'^(127\\.|::1$|samehost$)'";

/**
 * The rules that admit clients. Rules for rollgate's role, and loopback rules that no application session uses, are left out.
 * https://www.postgresql.org/docs/17/view-pg-hba-file-rules.html
 */
const rulesQuery = `
  SELECT coalesce(json_agg(rules), '[]')::text FROM (SELECT concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask,
                   auth_method, array_to_string(options, ' ')) AS rule,
         type, database, user_name AS users, address, netmask
    FROM pg_hba_file_rules
   WHERE error IS NULL AND type <> 'local' AND auth_method <> 'reject' AND database <> '{replication}'
     AND user_name <> ARRAY[current_user::text] AND (address !~ ${loopback} OR EXISTS (
           SELECT FROM pg_stat_activity a
            WHERE a.backend_type = 'client backend' AND a.application_name !~ '^(rollgate|Patroni)'
              AND host(a.client_addr) ~ ${loopback} AND (address = 'samehost' OR (family(a.client_addr) = 6) = (address = '::1'))
              AND (user_name && ARRAY['all', a.usename::text] OR user_name::text ~ '[+/]')))
   ORDER BY line_number) rules`;

interface ClientRule {
  readonly type: string;
  readonly database: readonly string[];
  readonly users: readonly string[];
  readonly address: string;
  readonly netmask: string | null;
}

export const clientRules = async (client: ClientBase): Promise<ClientRule[]> =>
  JSON.parse((await scalar<string>(client, rulesQuery)) ?? '[]') as ClientRule[];

/**
 * Selects the rules in `$1` that no rule on this server covers. Rules for the server's own address, `$2`, are
 * skipped.
 *
 * A rule covers another if its connection type, databases, users and network include the other's. For
 * networks, the mask must be no longer and the addresses must agree under it. Host names and keywords have no
 * mask, and must be equal. Rule order and authentication methods are not compared.
 */
const uncoveredQuery = `
  SELECT p.rule FROM json_to_recordset($1) AS p(rule text, type text, database text[], users text[], address text, netmask text)
   WHERE (p.address <> $2 OR p.address ~ ${loopback}) AND NOT EXISTS (
     SELECT FROM pg_hba_file_rules c
      WHERE c.error IS NULL AND c.auth_method <> 'reject' AND c.type IN ('host', p.type)
        AND ('all' = ANY (c.database) OR array_remove(p.database, 'replication') <@ c.database)
        AND ('all' = ANY (c.user_name) OR p.users <@ c.user_name)
        AND CASE WHEN c.address = 'all' OR (c.address, c.netmask) IS NOT DISTINCT FROM (p.address, p.netmask) THEN true
                 WHEN c.netmask IS NULL OR p.netmask IS NULL OR family(c.netmask::inet) <> family(p.netmask::inet) THEN false
                 ELSE (c.netmask::inet & p.netmask::inet) = c.netmask::inet
                  AND (c.address::inet & c.netmask::inet) = (p.address::inet & c.netmask::inet) END)`;

/**
 * Reports candidates that would reject clients that the primary accepts. This is common on Debian, where
 * `pg_hba.conf` is outside the data directory and `pg_basebackup` does not copy it.
 */
export async function clientRuleObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly PreflightNode[],
  candidateIds: readonly string[],
): Promise<readonly Obstacle[]> {
  const primaries = nodes.filter((n) => !n.isReplica);
  const [primary] = primaries;
  // Another check rejects a cluster without exactly one primary.
  if (!primary || primaries.length > 1) return [];
  const rules = await sessions.withClient(cluster, primary.id, (client) =>
    scalar<string>(client, rulesQuery),
  );
  const candidates = nodes.filter((n) => n.isReplica && candidateIds.includes(n.id));
  const obstacles = candidates.map(async ({ id, spec, hbaFile }): Promise<Obstacle[]> => {
    const values = [rules, endpointOf(spec).host];
    const missing = await sessions.withClient(cluster, id, (client) =>
      queryValues<string>(client, uncoveredQuery, values),
    );
    if (missing.length === 0) return [];
    const file = isManaged(cluster)
      ? `${hbaFile} (or to postgresql.pg_hba if Patroni manages that file)`
      : hbaFile;
    return [
      {
        code: 'PG_HOST_RULES',
        node: id,
        message: `after promotion, ${id} would reject clients that ${primary.id} accepts, because its pg_hba.conf has no entry for: ${listed(missing)}`,
        remedy: `On ${id}, add the missing entries to ${file}, then run SELECT pg_reload_conf().`,
        acceptAs: 'host-rules',
      },
    ];
  });
  return (await Promise.all(obstacles)).flat();
}
