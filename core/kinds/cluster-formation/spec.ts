import { z } from 'zod';
import { formationStages } from '../../spec-constants.js';
import { Name, NodeName, VersionText } from '../../spec-values.js';
import { type ClusterSpec, learnerLag, runFields } from '../../spec.js';
import { type RunDocument, type Mistake, nodeReferences, unknownNodes } from '../document.js';

/** The name of a cluster formation stage. */
export type FormationStage = (typeof formationStages)[number];

/**
 * The Zod schema for a cluster formation. The input is one object with `name` and the keys from the `spec`
 * section of the document.
 */
export const ClusterFormationSpec = z.strictObject({
  name: Name,
  cluster: Name.describe('The `metadata.name` of the Cluster document, which must list all future members.'),
  seed: NodeName.describe('The standalone node whose data is used to initialize the cluster.'),
  version: VersionText.describe(
    'The version that all members run, such as "3.6.16". The version must be listed under `artifacts` in the Cluster document.',
  ),
  expand: z
    .array(NodeName)
    .default([])
    .describe('The nodes to add as members, one at a time in the listed order. Default: none.'),
  leader: NodeName.optional().describe(
    'The node to transfer leadership to after the new members are added. Default: keep the current leader.',
  ),
  remove: z.array(NodeName).default([]).describe('The members to remove in the last stage. Default: none.'),
  learnerLag: learnerLag.describe(
    'The maximum lag at which a learner is promoted to a voting member (in Raft log entries for etcd). Default: 100.',
  ),
  ...runFields,
});
/**
 * A parsed ClusterFormation document. Defaults are applied, durations are in milliseconds, and sizes are in
 * bytes.
 */
export type ClusterFormationSpec = z.infer<typeof ClusterFormationSpec>;

export const formationDocument = {
  schema: ClusterFormationSpec,
  description: 'Converts a standalone node to a cluster while keeping its data, and adds or removes members.',
  collection: 'formations',
  example: 'etcd/formation.yaml',
  check: formationMistakes,
  checkAgainst: formationMismatches,
  defaults: { stages: formationStages },
} as const satisfies RunDocument<ClusterFormationSpec>;

function* formationMistakes({ seed, leader, expand, remove }: ClusterFormationSpec): Iterable<Mistake> {
  for (const { path } of nodeReferences({ expand }).filter(({ id }) => id === seed))
    yield {
      path,
      message: `cannot add "${seed}" because it is the seed node (spec.seed), which is already a member`,
      remedy: 'Remove the node named in spec.seed from spec.expand.',
    };
  for (const [key, ids] of Object.entries({ expand, remove }))
    for (const [i, id] of ids.entries())
      if (ids.indexOf(id) < i)
        yield {
          path: [key, i],
          message: `node "${id}" is already listed at spec.${key}[${ids.indexOf(id)}]`,
          remedy: 'Remove the duplicate entry.',
        };
  if (leader !== undefined && remove.includes(leader))
    yield {
      path: ['leader'],
      message: `node "${leader}" cannot be the leader because it is listed in spec.remove`,
      remedy: `Choose a different leader, or delete "${leader}" from spec.remove.`,
    };
}

function* formationMismatches(formation: ClusterFormationSpec, cluster: ClusterSpec): Iterable<Mistake> {
  const { seed, leader = [], expand, remove, version } = formation;
  yield* unknownNodes(nodeReferences({ seed, expand, leader, remove }), cluster);
  const versions = Object.keys(cluster.artifacts);
  if (!versions.includes(version))
    yield {
      path: ['version'],
      message: `version ${version} is not listed in spec.artifacts of Cluster "${cluster.name}" (available: ${versions.join(', ') || 'none'})`,
      remedy: `Add "${version}" to spec.artifacts in the cluster file, with its path and sha256.`,
    };
}
