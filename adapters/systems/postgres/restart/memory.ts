import type { ClusterSpec, NodeId, Obstacle } from '../../../../core/index.js';
import type { Sessions } from '../server/sessions.js';
import { firstColumn, queryNodes } from '../upgrade/preflight/query-nodes.js';

/**
 * Compares the next `shared_buffers` with the host's memory, or with its huge pages if they are required. A value
 * without a unit counts blocks. Without /proc/meminfo, or if neither setting is pending, there is no row.
 */
const statement = String.raw`
  WITH files AS (
    SELECT DISTINCT ON (1) lower(name) AS name, setting, error FROM pg_file_settings
     WHERE lower(name) IN ('shared_buffers', 'huge_pages') ORDER BY 1, seqno DESC),
  next AS (
    SELECT coalesce((SELECT setting FROM files WHERE name = 'shared_buffers'), current_setting('shared_buffers')) AS buffers,
           EXISTS (SELECT FROM files WHERE name = 'huge_pages' AND lower(setting) IN ('on', 'true', 'yes', '1')) AS huge,
           pg_read_file('/proc/meminfo', 0, 65536, true) AS info
     WHERE EXISTS (SELECT FROM files WHERE error IS NOT NULL)),
  sizes AS (
    SELECT huge, 1024 * substring(info, CASE WHEN huge THEN 'Hugetlb' ELSE 'MemTotal' END || ':\s+(\d+)')::numeric AS available,
           CASE WHEN buffers ~ '^\d+$' THEN buffers::numeric * current_setting('block_size')::int
                WHEN buffers ~ '^\d{1,6}(\.\d+)? *[kMGT]B$' THEN pg_size_bytes(buffers) END AS required
      FROM next)
  SELECT format('shared_buffers needs %s, but the host has %s of %s', pg_size_pretty(required), pg_size_pretty(available),
                CASE WHEN huge THEN 'huge pages, which huge_pages = on requires' ELSE 'memory' END)
    FROM sizes WHERE required > available`;

/** The trial start exits before it allocates shared memory. */
export async function memoryObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const { results, unreachable } = await queryNodes(sessions, cluster, nodes, firstColumn(statement));
  const shortages = results.flatMap(([node, reasons]) =>
    reasons.map((reason): Obstacle => ({
      code: 'PG_SHARED_MEMORY',
      node,
      message: `${node} is unlikely to start with its pending settings: ${reason}`,
      remedy: 'Correct shared_buffers or huge_pages, or give the host more memory or huge pages.',
      acceptAs: 'shared-memory',
    })),
  );
  return [...unreachable, ...shortages];
}
