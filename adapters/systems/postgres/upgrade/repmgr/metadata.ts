import type { ClientBase } from 'pg';
import { type ClusterSpec, type NodeChange, type NodeId } from '../../../../../core/index.js';
import { ifReachable, isPrimaryServer, locatePrimary } from '../../server/primary.js';
import { queryValues, yieldsRows, transaction } from '../../server/query.js';
import { inDatabase, isManaged, type Sessions } from '../../server/sessions.js';
import { queryAllNodes } from '../preflight/query-nodes.js';

/*
 * Reads repmgr's table of nodes, and updates it after a switchover so that repmgr agrees with the actual
 * topology.
 */

/** A row of `repmgr.nodes`. repmgr uses `name` as the `application_name` of a standby, as rollgate does the node ID. */
interface NodeRecord {
  readonly id: number;
  readonly name: string;
  readonly type: 'primary' | 'standby';
  readonly active: boolean;
  readonly upstream: number | null;
  readonly priority: number;
  readonly slot: string | null;
}

export interface Repmgr {
  /** The cluster, with its sessions in repmgr's database. */
  readonly cluster: ClusterSpec;
  /**
   * The rows of `repmgr.nodes`, except witnesses, which cannot be promoted and copy the metadata themselves.
   */
  readonly records: readonly NodeRecord[];
}

/**
 * repmgrd needs the preloaded library. Without it, only likely databases are searched, because this runs
 * before every step. A connection limit of -2 marks a database whose `DROP DATABASE` was interrupted.
 */
const databasesToSearch = `
  SELECT datname::text FROM pg_database
   WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2
     AND (datname ~ 'repmgr' OR pg_get_userbyid(datdba) ~ 'repmgr'
          OR EXISTS (SELECT FROM pg_settings WHERE name = 'shared_preload_libraries' AND setting ~ 'repmgr'))
   ORDER BY datname !~ 'repmgr', datname`;

async function readRecords(client: ClientBase): Promise<NodeRecord[]> {
  if (!(await yieldsRows(client, "SELECT FROM pg_extension WHERE extname = 'repmgr'"))) return [];
  const { rows } = await client.query<NodeRecord>(
    `SELECT node_id AS id, node_name AS name, type, active, upstream_node_id AS upstream, priority, slot_name AS slot
       FROM repmgr.nodes WHERE type IN ('primary', 'standby') ORDER BY node_id`,
  );
  return rows;
}

/** Returns `undefined` if the cluster does not use repmgr. */
export async function findRepmgr(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: NodeId,
): Promise<Repmgr | undefined> {
  if (isManaged(cluster)) return undefined;
  const names = await sessions.withClient(cluster, node, (client) =>
    queryValues<string>(client, databasesToSearch),
  );
  for (const name of names) {
    const repmgrCluster = inDatabase(cluster, name);
    const records = await sessions.withClient(repmgrCluster, node, readRecords, { fresh: name !== names[0] });
    if (records.length > 0) return { cluster: repmgrCluster, records };
  }
  return undefined;
}

export const recordOf = ({ records }: Repmgr, node: string): NodeRecord | undefined =>
  records.find(({ name }) => name.toLowerCase() === node.toLowerCase());

/** Returns the records that differ from the replication topology, with their correct values. */
export async function findCorrections(
  sessions: Sessions,
  repmgr: Repmgr,
  primary: NodeId,
): Promise<NodeRecord[]> {
  const { cluster, records } = repmgr;
  const { results } = await queryAllNodes(sessions, cluster, (client) =>
    client.query<{ name: string; slot: string | null }>(
      `SELECT application_name AS name, slot_name AS slot FROM pg_stat_replication
         LEFT JOIN pg_replication_slots ON active_pid = pid AND NOT temporary WHERE slot_type IS DISTINCT FROM 'logical'`,
    ),
  );
  const senders = results.flatMap(([node, { rows }]) => rows.map((row) => ({ ...row, node })));
  const corrected = (record: NodeRecord): NodeRecord => {
    if (record === recordOf(repmgr, primary))
      return { ...record, type: 'primary', active: true, upstream: null };
    const sender = senders.find(({ name }) => recordOf(repmgr, name) === record);
    // As after `repmgr standby promote`, a former primary is inactive until it has rejoined.
    if (!sender) return record.type === 'primary' ? { ...record, active: false } : record;
    const upstream = recordOf(repmgr, sender.node)?.id ?? null;
    const active = record.active || record.type === 'primary';
    return { ...record, type: 'standby', active, upstream, slot: sender.slot ?? record.slot };
  };
  return records.map(corrected).filter((record, i) => JSON.stringify(record) !== JSON.stringify(records[i]));
}

/**
 * Updates `repmgr.nodes` to the current topology, as `repmgr standby switchover` does. This is idempotent.
 */
export async function registerTopology(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
): Promise<NodeChange[]> {
  const repmgr = await findRepmgr(sessions, cluster, primary);
  if (!repmgr || !recordOf(repmgr, primary)) return [];
  if (!(await sessions.withClient(cluster, primary, isPrimaryServer))) return [];
  const changed = await findCorrections(sessions, repmgr, primary);
  if (changed.length === 0) return [];
  await sessions.withClient(repmgr.cluster, primary, (client) =>
    transaction(client, async () => {
      // The synchronous standby may be the node that the next step starts.
      await client.query('SET LOCAL synchronous_commit = local');
      for (const { id, type, active, upstream, slot } of changed) {
        await client.query(
          'UPDATE repmgr.nodes SET type = $2, active = $3, upstream_node_id = $4, slot_name = $5 WHERE node_id = $1',
          [id, type, active, upstream, slot],
        );
      }
    }),
  );
  return [
    {
      node: primary,
      text: `is registered as the primary in repmgr.nodes (updated: ${changed.map((r) => r.name).join(', ')})`,
    },
  ];
}

/**
 * repmgrd marks its node as inactive when the server stops, and reverts that only if it is still running when the server
 * returns. After a reboot, it can refuse to start for an inactive node.
 */
export async function reactivateNode(sessions: Sessions, cluster: ClusterSpec, node: NodeId): Promise<void> {
  if (isManaged(cluster)) return;
  // A single server is stopped, and the gates report any other missing primary.
  const primary = await ifReachable(locatePrimary(sessions, cluster));
  if (!primary) return;
  const repmgr = await findRepmgr(sessions, cluster, primary.node);
  const record = repmgr && recordOf(repmgr, node);
  if (!repmgr || record?.type !== 'standby' || record.active) return;
  await sessions.withClient(repmgr.cluster, primary.node, (client) =>
    transaction(client, async () => {
      await client.query('SET LOCAL synchronous_commit = local');
      await client.query('UPDATE repmgr.nodes SET active = true WHERE node_id = $1', [record.id]);
    }),
  );
}
