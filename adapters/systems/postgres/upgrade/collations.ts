import type { ClusterSpec, Obstacle } from '../../../../core/index.js';
import { scalar } from '../server/query.js';
import { inDatabase, type Sessions } from '../server/sessions.js';
import type { NodeReport } from './facts.js';

/** Returns whether any database, column or partition key in a cluster uses an ICU collation. */
export type IcuUse = (cluster: ClusterSpec, node: string) => Promise<boolean>;

/**
 * Reports nodes whose C library or ICU versions differ. A text index is valid only for the collation version
 * that built it, so a switchover could change query results. See the notes in
 * https://www.postgresql.org/docs/17/sql-altercollation.html
 */
export async function collationObstacles(
  usesIcu: IcuUse,
  cluster: ClusterSpec,
  reports: readonly NodeReport[],
): Promise<Obstacle[]> {
  const nodes = reports.flatMap(({ spec, facts }) =>
    facts?.start ? [{ node: spec.id, primary: !facts.inRecovery, versions: facts.start.collations }] : [],
  );
  const differs = (library: string): boolean => new Set(nodes.map((n) => n.versions[library])).size > 1;
  // The C library is the default provider, so it always matters. ICU matters only if it is used.
  const reference = nodes.find((n) => n.primary) ?? nodes[0];
  const matters =
    differs('C library') ||
    (differs('ICU') && reference !== undefined && (await usesIcu(cluster, reference.node)));
  if (!matters) return [];
  const details = nodes.map(({ node, versions }) => {
    const named = Object.entries(versions).map(([library, version]) => `${library} ${version}`);
    return `${node}: ${named.join(', ') || 'none'}`;
  });
  return [
    {
      code: 'PG_COLLATIONS',
      message: `collation library versions differ between the nodes (${details.join('; ')}), so indexes on text columns could return wrong results after a switchover`,
      remedy:
        'Install the same C library and ICU versions on all hosts. If you acknowledge the risk instead, run REINDEX on the indexes on text columns immediately after the switchover.',
      acceptAs: 'collation-versions',
      blocksSwitchover: true,
      followUp: {
        what: 'A collation library version changed. Once the primary uses the new version, rebuild the indexes on text columns and refresh the recorded collation versions',
        command: 'reindexdb --all --concurrently',
      },
    },
  ];
}

/** The result is cached because the check queries every database and observations are frequent. */
const cacheMs = 60_000;

/** A database that cannot be queried is assumed to use ICU. */
export function createIcuUse(sessions: Sessions): IcuUse {
  const cache = new Map<string, { readonly until: number; readonly result: Promise<boolean> }>();
  return (cluster, node) => {
    const key = JSON.stringify([cluster.name, cluster.nodes.map((n) => n.address)]);
    const cached = cache.get(key);
    if (cached && performance.now() < cached.until) return cached.result;
    const result = usesIcu(sessions, cluster, node).catch(() => {
      cache.delete(key);
      return true;
    });
    cache.set(key, { until: performance.now() + cacheMs, result });
    return result;
  };
}

async function usesIcu(sessions: Sessions, cluster: ClusterSpec, node: string): Promise<boolean> {
  // `datlocprovider` exists since PostgreSQL 15. Before that, ICU could not be a database's default.
  const databases = await sessions.withClient(cluster, node, (client) =>
    client.query<{ name: string; isIcu: boolean }>(
      `SELECT datname AS name, coalesce(to_jsonb(d) ->> 'datlocprovider' = 'i', false) AS "isIcu"
         FROM pg_database d WHERE datallowconn`,
    ),
  );
  if (databases.rows.some((d) => d.isIcu)) return true;
  for (const { name } of databases.rows) {
    const uses = await sessions.withClient(
      inDatabase(cluster, name),
      node,
      (client) =>
        scalar<boolean>(
          client,
          `SELECT EXISTS (SELECT FROM pg_collation l WHERE l.collprovider = 'i'
                           AND (l.oid IN (SELECT attcollation FROM pg_attribute)
                             OR l.oid IN (SELECT unnest(partcollation) FROM pg_partitioned_table)))`,
        ),
      { fresh: true },
    );
    if (uses !== false) return true;
  }
  return false;
}
