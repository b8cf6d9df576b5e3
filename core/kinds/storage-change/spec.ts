import { z } from 'zod';
import { Duration, Name, NodeName } from '../../spec-values.js';
import { runFields } from '../../spec.js';
import { unknownNodes, nodeReferences, type RunDocument, type Mistake } from '../document.js';

const WantedStorage = z.strictObject({
  directory: z
    .string()
    .regex(
      /^(\/(?!\.\.?(\/|$))([A-Za-z0-9._@+-]|\{node\})+)+$/,
      'an absolute path without a trailing slash that uses only letters, digits and the characters ". _ @ + -"',
    )
    .optional()
    .describe(
      'The new data directory on each host. {node} is replaced with the node ID. Default: unchanged.',
    ),
  checksums: z
    .boolean()
    .optional()
    .describe('Whether data checksums are enabled on the new storage. Default: unchanged.'),
  engine: Name.optional().describe('The storage engine of a custom service, as named by its adapter.'),
});
export type WantedStorage = z.infer<typeof WantedStorage>;

/**
 * The Zod schema for a storage change. The input is one object with `name` and the keys from the `spec`
 * section of the document. The file key `approveFinalize` is named `acceptance` in this schema.
 */
export const StorageChangeSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document.'),
  to: WantedStorage.describe('The target storage configuration.'),
  nodes: z
    .array(NodeName)
    .min(1)
    .optional()
    .describe('The nodes to move to the new storage. Default: all nodes.'),
  feedFor: Duration.default(60_000).describe(
    "How long a node's old and new storage both receive changes before they are compared again. Default: 1m.",
  ),
  acceptance: z
    .boolean()
    .default(true)
    .describe(
      'Whether to require approval before the `finalize` step, which removes the old storage and makes rollback impossible. Default: true.',
    ),
  ...runFields,
});
/**
 * A parsed StorageChange document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type StorageChangeSpec = z.infer<typeof StorageChangeSpec>;

export const storageDocument = {
  schema: StorageChangeSpec,
  description: 'Moves a running cluster to new storage, one node at a time.',
  collection: 'storageChanges',
  example: 'postgres/storage-change.yaml',
  check: storageMistakes,
  checkAgainst: ({ nodes = [] }, cluster) => unknownNodes(nodeReferences({ nodes }), cluster),
} as const satisfies RunDocument<StorageChangeSpec>;

function* storageMistakes({ to }: StorageChangeSpec): Iterable<Mistake> {
  if ((to.directory ?? to.checksums ?? to.engine) === undefined)
    yield {
      path: ['to'],
      message: 'no storage change was specified',
      remedy: 'Specify at least one of "directory", "checksums" and "engine".',
    };
}
