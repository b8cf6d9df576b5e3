import type { NodeId } from '../../../../../core/index.js';
import type { Sessions } from '../../server/sessions.js';
import { recordOf, type Repmgr } from './metadata.js';

/**
 * The state that repmgrd keeps in its server's shared memory. After a server restart, the daemon counts as
 * not running until it has reconnected.
 */
interface Daemon {
  readonly node: NodeId;
  /** `null` if the library is not preloaded, so that repmgrd cannot run. */
  readonly paused: boolean | null;
  readonly running: boolean | null;
  /** The ID of the node that it monitors. */
  readonly upstream: number | null;
}

export async function readDaemon(sessions: Sessions, { cluster }: Repmgr, node: NodeId): Promise<Daemon> {
  const { rows } = await sessions.withClient(cluster, node, (client) =>
    client.query<Omit<Daemon, 'node'>>(
      `SELECT repmgr.repmgrd_is_paused() AS paused, repmgr.repmgrd_is_running() AS running, repmgr.get_upstream_node_id() AS upstream
        WHERE current_setting('shared_preload_libraries') ~ 'repmgr'`,
    ),
  );
  return { node, paused: null, running: null, upstream: null, ...rows[0] };
}

export const readDaemons = (sessions: Sessions, repmgr: Repmgr): Promise<Daemon[]> =>
  Promise.all(repmgr.cluster.nodes.map(({ id }) => readDaemon(sessions, repmgr, id)));

/** Whether the daemon has noticed the last switchover. The daemon of a primary reports a negative ID. */
export const monitorsUpstream = (repmgr: Repmgr, { node, upstream }: Daemon): boolean =>
  Math.max(upstream ?? 0, 0) === (recordOf(repmgr, node)?.upstream ?? 0);
