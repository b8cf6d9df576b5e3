import type { RunDocument, Mistake } from '../../core/kinds/document.js';
import type { ClusterSpec } from '../../core/spec.js';
import type { Specs, AnyDocument } from './specs.js';
import { clusterMistakes } from './cross-checks.js';
import { runDocuments } from '../../core/kinds/documents.js';
import type { Kind } from '../../core/schemas.js';
import { stageMistakes } from './stages.js';
import type { PipelineSpec } from '../../core/pipeline/spec.js';
import { trainProblems } from './train-problems.js';
import type { ReleaseTrainSpec } from '../../core/train/spec.js';

interface DocumentKind<D> extends Pick<
  RunDocument<D>,
  'collection' | 'description' | 'example' | 'clusters' | 'check' | 'whenMissing'
> {
  checkAgainst?(value: D, cluster: ClusterSpec, specs: Specs): Iterable<Mistake>;
  /** Checks a document that applies to all loaded clusters. */
  checkFleet?(value: D, clusters: readonly ClusterSpec[]): Iterable<Mistake>;
}

export const documentKinds = {
  Cluster: {
    collection: 'clusters',
    description: 'Describes the nodes of a cluster and how to connect to them.',
    example: 'postgres/cluster.yaml',
    clusters: {},
    check: clusterMistakes,
  } satisfies DocumentKind<ClusterSpec>,
  ...runDocuments,
  Pipeline: {
    collection: 'pipelines',
    description:
      'Runs several operations on a cluster in sequence, with one plan, one report and one rollback.',
    example: 'etcd/pipeline.yaml',
    checkAgainst: (pipeline, _cluster, specs) => stageMistakes(pipeline, specs),
  } satisfies DocumentKind<PipelineSpec>,
  ReleaseTrain: {
    collection: 'trains',
    description: 'Upgrades or maintains many clusters in waves, with a separate run for each cluster.',
    example: 'train/train.yaml',
    clusters: {},
    checkFleet: (train, clusters) => trainProblems({ train, clusters }),
  } satisfies DocumentKind<ReleaseTrainSpec>,
} as unknown as Readonly<Record<Kind, DocumentKind<AnyDocument>>>;
