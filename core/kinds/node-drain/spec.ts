import { z } from 'zod';
import { Duration, Name, NodeName } from '../../spec-values.js';
import { runFields } from '../../spec.js';
import { unknownNodes, nodeReferences, type RunRequest } from '../document.js';

/** These settings come from command-line options and defaults instead of a document. */
export const NodeDrainSpec = z.strictObject({
  name: z.string().min(1),
  cluster: Name,
  node: NodeName.describe('The node to drain.'),
  ...runFields,
});
export type NodeDrainSpec = z.infer<typeof NodeDrainSpec>;

const DrainRequest = z.strictObject({
  cluster: Name.describe('The name of the cluster.'),
  node: NodeName.describe('The node to take out of service.'),
  within: Duration.optional().describe(
    'The time limit for in-flight requests to finish and replication lag to reach zero. Default: 30s.',
  ),
  accept: z.array(z.string()).optional().describe('The risks that you acknowledge.'),
});

type DrainRequest = z.infer<typeof DrainRequest>;

export const drainRequest = {
  schema: DrainRequest,
  example: '{ "cluster": "orders", "node": "pg-2" }',
  checkAgainst: ({ node }, cluster) => unknownNodes(nodeReferences({ node }), cluster),
  toDocument: ({ cluster, node, within = 30_000, accept }, pollMs: number = 100): NodeDrainSpec =>
    NodeDrainSpec.parse({
      name: `drain of ${node}`,
      cluster,
      node,
      accept,
      poll: `${pollMs}ms`,
      timeouts: { drain: `${within}ms`, gate: `${within}ms` },
      soak: '0ms',
      // A failed drain is undone, so that the node stays in service.
      onFailure: 'rollback',
      probe: { enabled: false },
    }),
} satisfies RunRequest<DrainRequest>;
