import type { ClusterSpec, NodeId, Obstacle } from '../../../../../core/index.js';
import type { Consumer } from '../../../../../core/ports/consumers.js';
import { ifReachable } from '../../server/primary.js';
import type { Sessions } from '../../server/sessions.js';
import { queryNodes } from '../preflight/query-nodes.js';
import { monitorsUpstream, readDaemon, readDaemons } from './daemon.js';
import { findCorrections, findRepmgr, recordOf, type Repmgr } from './metadata.js';

/*
 * Checks a repmgr cluster. Before a switchover, its metadata must match the cluster file. Afterward, the
 * metadata and the daemons must reflect the new primary.
 */

function mismatches(repmgr: Repmgr, candidates: readonly NodeId[]): Pick<Obstacle, 'message' | 'remedy'>[] {
  const ids = repmgr.cluster.nodes.map((n) => n.id);
  const unregistered = ids
    .filter((id) => !recordOf(repmgr, id))
    .map((id) => ({
      message: `repmgr.nodes has no node named ${id} (found: ${repmgr.records.map((r) => r.name).join(', ')}), so its role could not be updated in repmgr after a switchover`,
      remedy: `Use the repmgr node_name as the node ID in the cluster file, or run "repmgr standby register" on ${id}.`,
    }));
  const unlisted = repmgr.records
    .filter((record) => record.active && !ids.some((id) => recordOf(repmgr, id) === record))
    .map(({ id, name }) => ({
      message: `${name} is active in repmgr.nodes but not in the cluster file, so its repmgrd would not be paused during the switchover`,
      remedy: `Add ${name} to the cluster file. If it no longer exists, run: repmgr standby unregister --node-id=${id}`,
    }));
  const barred = candidates
    .filter((id) => recordOf(repmgr, id)?.priority === 0 && recordOf(repmgr, id)?.type === 'standby')
    .map((id) => ({
      message: `${id} has priority 0 in repmgr, but the cluster file allows its promotion`,
      remedy: `Set promote: never for ${id} in the cluster file.`,
    }));
  return [...unregistered, ...unlisted, ...barred];
}

export async function repmgrObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  candidates: readonly NodeId[],
): Promise<Obstacle[]> {
  // `repmgr.nodes` is replicated, so one node is enough.
  const [node] = candidates;
  if (node === undefined) return [];
  const { results, unreachable } = await queryNodes(sessions, cluster, [node], () =>
    findRepmgr(sessions, cluster, node),
  );
  const problems = results.flatMap(([, repmgr]) => (repmgr ? mismatches(repmgr, candidates) : []));
  return [
    ...unreachable,
    ...problems.map((problem): Obstacle => ({
      ...problem,
      code: 'REPMGR_MISMATCH',
      acceptAs: 'failover-manager',
    })),
  ];
}

/** An in-place major upgrade needs repmgrd to be stopped, because its pause does not carry over to the new version. */
export async function repmgrInPlaceObstacles(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  const queryDaemon = async (id: NodeId) => {
    const repmgr = await findRepmgr(sessions, cluster, id);
    return repmgr && readDaemon(sessions, repmgr, id);
  };
  // Another check reports unreachable nodes.
  const daemons = await Promise.all(cluster.nodes.map(({ id }) => ifReachable(queryDaemon(id))));
  if (!daemons.some(Boolean)) return [];
  const running = daemons.flatMap((daemon) => (daemon?.running ? daemon.node : []));
  return [
    running.length > 0
      ? {
          code: 'REPMGR_IN_PLACE',
          message: `repmgrd is running on ${running.join(', ')}, and could promote a replica while pg_upgrade runs`,
          remedy: 'Stop and disable repmgrd on every node until the upgrade is finalized.',
        }
      : {
          code: 'REPMGR_IN_PLACE',
          message: `repmgr manages ${cluster.name}, and an in-place upgrade updates neither repmgr.conf nor repmgr.nodes`,
          remedy:
            'Keep repmgrd disabled during the run. Afterward, update data_directory, pg_bindir and the commands in repmgr.conf, check "repmgr cluster show", and start repmgrd.',
          acceptAs: 'failover-manager',
        },
  ];
}

/** An unreachable node has no note, because the plan rejects it. */
export async function repmgrNotes(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const notes = cluster.nodes.map(async ({ id }) => {
    const { results } = await queryNodes(sessions, cluster, [id], async () => {
      const repmgr = await findRepmgr(sessions, cluster, id);
      if (!repmgr) return [];
      const { paused } = await readDaemon(sessions, repmgr, id);
      return paused
        ? `repmgrd on ${id} is already paused and will remain paused. To enable automatic failover, run "repmgr service unpause"`
        : 'repmgr manages this cluster. During a switchover, rollgate pauses repmgrd and updates repmgr.nodes. rollgate does not register new nodes with repmgr';
    });
    return results.flatMap(([, note]) => note);
  });
  return [...new Set((await Promise.all(notes)).flat())];
}

/**
 * Returns repmgr as a consumer to verify after the switchover. Metadata that names none of the nodes is a
 * leftover, which the operator has acknowledged.
 */
export async function repmgrConsumers(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
): Promise<Consumer[]> {
  const repmgr = await findRepmgr(sessions, cluster, primary);
  if (!repmgr || !cluster.nodes.some(({ id }) => recordOf(repmgr, id))) return [];
  const daemons = (await readDaemons(sessions, repmgr)).filter((d) => d.running).map((d) => d.node);
  return [{ kind: 'failover-manager', daemons }];
}

/**
 * Returns what is outdated, or `undefined` if the metadata is correct and repmgrd on each of `daemons`
 * monitors its current upstream.
 */
export async function whyRepmgrIsBehind(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
  daemons: readonly NodeId[],
): Promise<string | undefined> {
  const repmgr = await findRepmgr(sessions, cluster, primary);
  if (!repmgr || !recordOf(repmgr, primary)) return `the primary ${primary} is not registered in repmgr`;
  const [outdated] = await findCorrections(sessions, repmgr, primary);
  if (outdated) return `repmgr.nodes has an outdated record for ${outdated.name}`;
  for (const node of daemons) {
    const daemon = await readDaemon(sessions, repmgr, node);
    if (!daemon.running) return `repmgrd is not running on ${node}`;
    if (!monitorsUpstream(repmgr, daemon)) return `repmgrd on ${node} has not detected the new primary`;
    if (recordOf(repmgr, node)?.active === false) return `${node} is inactive in repmgr.nodes`;
  }
  return undefined;
}
