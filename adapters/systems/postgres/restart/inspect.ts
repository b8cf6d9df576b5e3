import {
  type ClusterSpec,
  known,
  listed,
  messageOf,
  type NodeId,
  type Observed,
  type Obstacle,
  unknown,
  valueOf,
} from '../../../../core/index.js';
import type { PendingRestarts } from '../../../../core/ports/restart.js';
import type { Sessions } from '../server/sessions.js';
import { loweredOn, nodesToRestartFirst, prematureLimits, type RestartNode } from '../server/limits.js';
import { memoryObstacles } from './memory.js';
import { readRestartNode } from './read-node.js';

/** @param adjust Adds what only the cluster manager knows about a node's next start. */
export async function inspectRestarts(
  sessions: Sessions,
  cluster: ClusterSpec,
  adjust: (node: RestartNode) => RestartNode = (node) => node,
): Promise<PendingRestarts> {
  const observed = await Promise.all(
    cluster.nodes.map(async ({ id }): Promise<[NodeId, Observed<RestartNode>]> => {
      try {
        return [id, known(adjust(await readRestartNode(sessions, cluster, id)))];
      } catch (error) {
        return [id, unknown(messageOf(error))];
      }
    }),
  );
  const nodes = observed.flatMap(([, node]) => valueOf(node) ?? []);
  const primary = nodes.find(({ isPrimary }) => isPrimary);
  const replicas = nodes.filter(({ isPrimary }) => !isPrimary);
  // A run cannot wait for a replay delay of hours, so a later run applies these limits.
  const postponedOn = (node: RestartNode): string[] =>
    primary && node.isDelayed ? prematureLimits(node, primary).map(({ name }) => name) : [];
  const pendingOn = (node: RestartNode): string[] =>
    node.pending.filter((name) => !postponedOn(node).includes(name)).sort();
  const changing = nodes.filter(({ pending }) => pending.length > 0).map(({ id }) => id);
  const first = primary ? nodesToRestartFirst(primary, replicas) : [];
  return {
    pending: Object.fromEntries(
      observed.map(([id, node]) => [id, node.kind === 'known' ? known(pendingOn(node.value)) : node]),
    ),
    first,
    obstacles:
      changing.length === 0
        ? []
        : [...nodes.flatMap(relocationObstacles), ...(await memoryObstacles(sessions, cluster, changing))],
    notes: [
      ...(primary ? orderNotes(primary, first) : []),
      ...replicas
        .filter((node) => postponedOn(node).length > 0)
        .map(
          (node) =>
            `delayed replica ${node.id} keeps its current ${listed(postponedOn(node))} until it has replayed the primary's restart; run \`rollgate restart FILE --if-pending\` again after the delay`,
        ),
    ],
  };
}

const relocationObstacles = ({ id, pending }: RestartNode): Obstacle[] =>
  pending
    .filter((name) => ['port', 'data_directory'].includes(name))
    .map((name) => ({
      code: 'PG_PENDING_LOCATION',
      node: id,
      message: `${id} has a pending change of ${name}, so it would no longer match the cluster file after a restart`,
      remedy: `Revert the change of ${name}. To move a node, reconfigure it outside a run and update the cluster file.`,
    }));

function orderNotes(primary: RestartNode, first: readonly NodeId[]): string[] {
  if (first.length === 0) return [];
  const lowered = listed(loweredOn(primary).map(({ name }) => name));
  const replicas = first.filter((id) => id !== primary.id);
  return [
    `primary ${primary.id} is restarted in place, because ${lowered} must be lowered on the primary before the replicas`,
    ...(replicas.length === 0
      ? []
      : [
          `the other pending settings are applied on ${listed(replicas)} before the primary, which takes an additional restart`,
        ]),
  ];
}
