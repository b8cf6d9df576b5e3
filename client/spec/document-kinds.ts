import type { z, ZodType } from 'zod';
import {
  type ClusterFormationSpec,
  type ClusterGrowthSpec,
  type ClusterSpec,
  type Kind,
  kinds,
  type PipelineSpec,
  type ReleaseTrainSpec,
  type RollingUpgradeSpec,
  type StorageChangeSpec,
  type StorageMigrationSpec,
  type VersionSwitchSpec,
} from '../../core/index.js';
import {
  clashesIn,
  contradictionsIn,
  installProblemsIn,
  misfitsOf,
  peerProblemsIn,
  strangersIn,
  strayStages,
} from './cross-checks.js';
import { problemAt, type SourceDocument } from './document-schemas.js';
import { growthMistakes, listedIn, placed, storageMistakes } from './node-lists.js';
import type { SpecProblem } from './spec-error.js';
import { trainProblems } from './train-problems.js';

/** The parsed documents from a set of files. Each map is keyed by `metadata.name`. */
export interface Specs {
  /** The Cluster documents. */
  readonly clusters: Map<string, ClusterSpec>;
  /** The RollingUpgrade documents. */
  readonly upgrades: Map<string, RollingUpgradeSpec>;
  /** The VersionSwitch documents. */
  readonly switches: Map<string, VersionSwitchSpec>;
  /** The ClusterFormation documents. */
  readonly formations: Map<string, ClusterFormationSpec>;
  /** The ClusterGrowth documents. */
  readonly growths: Map<string, ClusterGrowthSpec>;
  /** The StorageChange documents. */
  readonly storageChanges: Map<string, StorageChangeSpec>;
  /** The MajorUpgrade documents. */
  readonly migrations: Map<string, StorageMigrationSpec>;
  /** The Pipeline documents. */
  readonly pipelines: Map<string, PipelineSpec>;
  /** The ReleaseTrain documents. */
  readonly trains: Map<string, ReleaseTrainSpec>;
}

/** A document of files, beside what its schema says of it. */
interface DocumentKind<D> {
  readonly schema: ZodType<D>;
  /** Where those that were read are. */
  readonly kept: keyof Specs;
  /** Of a run: its clusters, by key; how one of several is named; and where one is to be seen. */
  readonly clusters: readonly (keyof D & string)[];
  readonly option?: string;
  readonly example?: string;
  /** What is wrong with it by itself. */
  check?(document: SourceDocument, value: D): SpecProblem[];
  /** What does not fit its cluster, or the other documents. */
  fit?(document: SourceDocument, value: D, cluster: ClusterSpec, specs: Specs): SpecProblem[];
  /** Of one that names no cluster and takes all: what does not fit them. */
  fitAll?(document: SourceDocument, value: D, clusters: readonly ClusterSpec[]): SpecProblem[];
}

const table: { readonly [K in Kind]: DocumentKind<z.infer<(typeof kinds)[K]>> } = {
  Cluster: {
    schema: kinds.Cluster,
    kept: 'clusters',
    clusters: [],
    check: (document, cluster) => [...clashesIn(document, cluster), ...peerProblemsIn(document, cluster)],
  },
  RollingUpgrade: {
    schema: kinds.RollingUpgrade,
    kept: 'upgrades',
    clusters: ['cluster'],
    option: '--upgrade',
    example: 'postgres/upgrade.yaml',
    check: installProblemsIn,
    fit: (document, upgrade, cluster) => strangersIn(document, replacedIn(upgrade), cluster),
  },
  VersionSwitch: {
    schema: kinds.VersionSwitch,
    kept: 'switches',
    clusters: ['cluster'],
    option: '--switch',
    example: 'version-switch.yaml',
  },
  ClusterFormation: {
    schema: kinds.ClusterFormation,
    kept: 'formations',
    clusters: ['cluster'],
    option: '--formation',
    example: 'etcd/formation.yaml',
    check: contradictionsIn,
    fit: misfitsOf,
  },
  ClusterGrowth: {
    schema: kinds.ClusterGrowth,
    kept: 'growths',
    clusters: ['cluster'],
    option: '--growth',
    example: 'postgres/growth.yaml',
    check: (document, growth) => placed(document, growthMistakes(growth)),
    fit: (document, { add, rebuild }, cluster) => strangersIn(document, listedIn({ add, rebuild }), cluster),
  },
  StorageChange: {
    schema: kinds.StorageChange,
    kept: 'storageChanges',
    clusters: ['cluster'],
    option: '--storage-change',
    example: 'postgres/storage-change.yaml',
    check: (document, change) => placed(document, storageMistakes(change)),
    fit: (document, { nodes = [] }, cluster) => strangersIn(document, listedIn({ nodes }), cluster),
  },
  StorageMigration: {
    schema: kinds.StorageMigration,
    kept: 'migrations',
    clusters: ['source', 'destination'],
    option: '--major-upgrade',
    example: 'postgres/migration.yaml',
  },
  Pipeline: {
    schema: kinds.Pipeline,
    kept: 'pipelines',
    clusters: ['cluster'],
    option: '--pipeline',
    example: 'etcd/pipeline.yaml',
    fit: (document, pipeline, _cluster, specs) => strayStages(document, pipeline, specs),
  },
  ReleaseTrain: {
    schema: kinds.ReleaseTrain,
    kept: 'trains',
    clusters: [],
    option: '--train',
    example: 'train/train.yaml',
    fitAll: (document, train, clusters) =>
      trainProblems({ train, clusters }).map(({ path, message, remedy }) =>
        problemAt(document, ['spec', ...path], { message, remedy }),
      ),
  },
};

/** As they are used where the kind is not known before: each with its own documents. */
export const documentKinds = table as unknown as Readonly<
  Record<Kind, DocumentKind<{ readonly name: string; readonly cluster: string }>>
>;

/** The nodes that an upgrade replaces by others, with their places. */
const replacedIn = ({ replacements }: RollingUpgradeSpec) =>
  Object.entries(replacements).flatMap(([old, fresh]) => {
    const path = ['spec', 'replacements', old];
    return [
      { path, id: old, onKey: true },
      { path, id: fresh, onKey: false },
    ];
  });
