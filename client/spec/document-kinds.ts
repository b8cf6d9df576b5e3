import type { z } from 'zod';
import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  Kind,
  kinds,
  PipelineSpec,
  ReleaseTrainSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/index.js';
import {
  clusterMistakes,
  formationMismatches,
  formationMistakes,
  growthMistakes,
  listedIn,
  type Mistake,
  replacedIn,
  stageMistakes,
  storageMistakes,
  unknownNodes,
  upgradeMistakes,
} from './cross-checks.js';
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
  /** Where those that were read are. */
  readonly kept: keyof Specs;
  /** Of a run: its clusters, by key; how one of several is named; and where one is to be seen. */
  readonly clusters: readonly (keyof D & string)[];
  readonly option?: string;
  readonly example?: string;
  /** What is wrong with it by itself. */
  check?(value: D): Iterable<Mistake>;
  /** What does not fit its cluster, or the other documents. */
  fit?(value: D, cluster: ClusterSpec, specs: Specs): Iterable<Mistake>;
  /** Of one that names no cluster and takes all: what does not fit them. */
  fitAll?(value: D, clusters: readonly ClusterSpec[]): Iterable<Mistake>;
}

const table: { readonly [K in Kind]: DocumentKind<z.infer<(typeof kinds)[K]>> } = {
  Cluster: {
    kept: 'clusters',
    clusters: [],
    check: clusterMistakes,
  },
  RollingUpgrade: {
    kept: 'upgrades',
    clusters: ['cluster'],
    option: '--upgrade',
    example: 'postgres/upgrade.yaml',
    check: upgradeMistakes,
    fit: (upgrade, cluster) => unknownNodes(replacedIn(upgrade), cluster),
  },
  VersionSwitch: {
    kept: 'switches',
    clusters: ['cluster'],
    option: '--switch',
    example: 'version-switch.yaml',
  },
  ClusterFormation: {
    kept: 'formations',
    clusters: ['cluster'],
    option: '--formation',
    example: 'etcd/formation.yaml',
    check: formationMistakes,
    fit: formationMismatches,
  },
  ClusterGrowth: {
    kept: 'growths',
    clusters: ['cluster'],
    option: '--growth',
    example: 'postgres/growth.yaml',
    check: growthMistakes,
    fit: ({ add, rebuild }, cluster) => unknownNodes(listedIn({ add, rebuild }), cluster),
  },
  StorageChange: {
    kept: 'storageChanges',
    clusters: ['cluster'],
    option: '--storage-change',
    example: 'postgres/storage-change.yaml',
    check: storageMistakes,
    fit: ({ nodes = [] }, cluster) => unknownNodes(listedIn({ nodes }), cluster),
  },
  StorageMigration: {
    kept: 'migrations',
    clusters: ['source', 'destination'],
    option: '--major-upgrade',
    example: 'postgres/migration.yaml',
  },
  Pipeline: {
    kept: 'pipelines',
    clusters: ['cluster'],
    option: '--pipeline',
    example: 'etcd/pipeline.yaml',
    fit: (pipeline, _cluster, specs) => stageMistakes(pipeline, specs),
  },
  ReleaseTrain: {
    kept: 'trains',
    clusters: [],
    option: '--train',
    example: 'train/train.yaml',
    fitAll: (train, clusters) => trainProblems({ train, clusters }),
  },
};

/** The type of a parsed document whose kind is known only at run time. */
export type AnyDocument = Readonly<Record<'name' | 'cluster', string>>;

/** As they are used where the kind is not known before: each with its own documents. */
export const documentKinds = table as unknown as Readonly<Record<Kind, DocumentKind<AnyDocument>>>;
