import { ClusterSpec } from './spec.js';
import { PipelineSpec } from './pipeline/spec.js';
import { ReleaseTrainSpec } from './train/spec.js';
import { type DocumentedKind, type RunDocuments, documentedKinds, runDocuments } from './kinds/documents.js';

type Schemas = { readonly [K in DocumentedKind]: RunDocuments[K]['schema'] } & {
  readonly Cluster: typeof ClusterSpec;
  readonly Pipeline: typeof PipelineSpec;
  readonly ReleaseTrain: typeof ReleaseTrainSpec;
};

/** The schema of each kind of document. */
export const kinds = {
  Cluster: ClusterSpec,
  ...Object.fromEntries(documentedKinds.map((kind) => [kind, runDocuments[kind].schema])),
  Pipeline: PipelineSpec,
  ReleaseTrain: ReleaseTrainSpec,
} as Schemas;

export type Kind = keyof Schemas;
