import { type ClusterSpec, type NodeSpec, nodeSpec, type Obstacle } from '../../../../core/index.js';
import { senders } from '../../server/objects.js';
import type { Sessions } from '../../server/sessions.js';
import { toldBy } from './told.js';

/** What a server says of itself that a rehearsal needs. */
export interface Answering {
  readonly id: string;
  readonly spec: NodeSpec;
  readonly isReplica: boolean;
  /** The string may hold a password: never log or return it. */
  readonly conninfo: string;
  readonly identity: string;
  readonly port: string;
  readonly pid: number;
  readonly hbaFile: string;
  /** synchronous_standby_names, empty where commits do not wait at all. */
  readonly standbyNames: string;
  /** Standbys that stream from the node. `applies`: a server, and no program that only keeps the log. */
  readonly standbys: readonly { readonly name: string; readonly applies: boolean }[];
}

/** pg_receivewal reports no position of replay: https://www.postgresql.org/docs/17/app-pgreceivewal.html */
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

/** All nodes that answer, and obstacles for the others. A role that is no superuser is refused for that (`PG_PRIVILEGES`). */
export async function askAll(
  sessions: Sessions,
  cluster: ClusterSpec,
): Promise<{ readonly nodes: readonly Answering[]; readonly silent: readonly Obstacle[] }> {
  const ids = cluster.nodes.map((n) => n.id);
  const { told, silent } = await toldBy(sessions, cluster, ids, async (client) => {
    const { rows } = await client.query<Omit<Answering, 'id' | 'spec'>>(statement);
    return rows[0];
  });
  const nodes = told.flatMap(([id, row]) => (row ? [{ ...row, id, spec: nodeSpec(cluster, id) }] : []));
  return { nodes, silent };
}
