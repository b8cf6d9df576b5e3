import { z } from 'zod';
import { Name, NodeName } from '../../spec-values.js';
import { type ClusterSpec, runFields } from '../../spec.js';
import { unknownTask } from './state.js';
import { setByTrain, unknownNodes, nodeReferences, type RunDocument, type Mistake } from '../document.js';
import { shortList } from '../../train/text.js';

/**
 * The Zod schema for a rolling restart or maintenance task. The input is one object with `name` and the keys
 * from the `spec` section of the document.
 */
export const MaintenanceSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  task: Name.optional().describe(
    'The task to run on each node, from `tasks` in the Cluster document. Default: only restart the nodes.',
  ),
  nodes: z.array(NodeName).min(1).optional().describe('The nodes to include. Default: all nodes.'),
  ifPending: z
    .boolean()
    .default(false)
    .describe('Whether to include only the nodes with settings that await a restart. Default: false.'),
  switchBack: z
    .boolean()
    .default(false)
    .describe(
      'Whether to return the primary role to its original node at the end, which requires a second switchover. Default: false.',
    ),
  ...runFields,
});
/** A parsed Maintenance document. Defaults are applied, durations are in milliseconds, and sizes are in bytes. */
export type MaintenanceSpec = z.infer<typeof MaintenanceSpec>;

const TrainSettings = MaintenanceSpec.omit({ ...setByTrain, nodes: true })
  .optional()
  .describe(
    'Maintenance settings that apply to every cluster. If set, the release train restarts the nodes or runs a task instead of upgrading.',
  );

export const maintenanceDocument = {
  schema: MaintenanceSpec,
  description: 'Restarts a running cluster or runs a maintenance task on its hosts, one node at a time.',
  collection: 'maintenances',
  example: 'postgres/maintenance.yaml',
  checkAgainst: (document, cluster) => [
    ...taskMistakes(document, cluster),
    ...unknownNodes(nodeReferences({ nodes: document.nodes ?? [] }), cluster),
  ],
  train: { fields: { maintenance: TrainSettings }, check: fleetMistakes },
} as const satisfies RunDocument<MaintenanceSpec>;

function* fleetMistakes({ task }: MaintenanceSpec, clusters: readonly ClusterSpec[]): Iterable<Mistake> {
  if (task === undefined) return;
  const names = clusters.filter((c) => !Object.hasOwn(c.tasks ?? {}, task)).map((c) => c.name);
  if (names.length > 0)
    yield {
      path: ['task'],
      message: `task "${task}" is not defined for ${shortList(names)}`,
      remedy:
        'Define the task under spec.tasks in each Cluster document, or exclude clusters with spec.only.',
    };
}

function* taskMistakes({ task }: MaintenanceSpec, cluster: ClusterSpec): Iterable<Mistake> {
  if (task !== undefined && !Object.hasOwn(cluster.tasks ?? {}, task))
    yield { path: ['task'], ...unknownTask(cluster, task) };
}
