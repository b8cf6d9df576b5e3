import { type ClusterSpec, type NodeSpec, nodeSpec, type Obstacle } from '../../../../../core/index.js';
import { senders } from '../../server/objects.js';
import type { Sessions } from '../../server/sessions.js';
import { queryAllNodes } from './query-nodes.js';

/** The facts about a reachable server that the switchover preflight checks use. */
export interface PreflightNode {
  readonly id: string;
  readonly spec: NodeSpec;
  readonly isReplica: boolean;
  /**
   * The value of `primary_conninfo`. It may contain a password, so never log it or return it from an
   * activity.
   */
  readonly conninfo: string;
  readonly identity: string;
  readonly port: string;
  readonly pid: number;
  readonly hbaFile: string;
  /**
   * The value of `synchronous_standby_names`, or empty if `synchronous_commit` does not wait for standbys.
   */
  readonly standbyNames: string;
  /** The standbys that stream from this node. `applies` is false for clients that only store WAL. */
  readonly standbys: readonly { readonly name: string; readonly applies: boolean }[];
}

/**
 * A missing `replay_lsn` identifies clients such as `pg_receivewal`.
 * https://www.postgresql.org/docs/17/app-pgreceivewal.html
 */
const statement = `
  SELECT pg_is_in_recovery() AS "isReplica", current_setting('primary_conninfo') AS conninfo,
         (SELECT system_identifier::text FROM pg_control_system()) AS identity,
         current_setting('port') AS port, current_setting('hba_file') AS "hbaFile",
         split_part(pg_read_file('postmaster.pid'), E'\\n', 1)::int AS pid,
         CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') THEN ''
              ELSE current_setting('synchronous_standby_names') END AS "standbyNames",
         (SELECT coalesce(json_agg(json_build_object('name', application_name, 'applies', replay_lsn IS NOT NULL)), '[]')
            FROM ${senders} WHERE state = 'streaming') AS standbys
   WHERE (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)`;

/** Nodes on which the role is not a superuser are omitted, because `PG_PRIVILEGES` reports them. */
export async function readPreflightNodes(
  sessions: Sessions,
  cluster: ClusterSpec,
): Promise<{ readonly nodes: readonly PreflightNode[]; readonly unreachable: readonly Obstacle[] }> {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, async (client) => {
    const { rows } = await client.query<Omit<PreflightNode, 'id' | 'spec'>>(statement);
    return rows[0];
  });
  const nodes = results.flatMap(([id, row]) => (row ? [{ ...row, id, spec: nodeSpec(cluster, id) }] : []));
  return { nodes, unreachable };
}
