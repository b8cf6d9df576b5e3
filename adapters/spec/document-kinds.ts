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
  InPlaceUpgradeSpec,
  StorageChangeSpec,
  MaintenanceSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/index.js';
import {
  clusterMistakes,
  formationMismatches,
  formationMistakes,
  growthMistakes,
  nodeReferences,
  type Mistake,
  replacementReferences,
  stageMistakes,
  taskMistakes,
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
  /** The MajorUpgrade documents with `method: pg-upgrade`, which `migrations` does not include. */
  readonly inPlaceUpgrades: Map<string, InPlaceUpgradeSpec>;
  /** The Maintenance documents. */
  readonly maintenances: Map<string, MaintenanceSpec>;
  /** The Pipeline documents. */
  readonly pipelines: Map<string, PipelineSpec>;
  /** The ReleaseTrain documents. */
  readonly trains: Map<string, ReleaseTrainSpec>;
}

interface DocumentKind<D> {
  readonly collection: keyof Specs;
  /** The keys of the document that contain cluster names. */
  readonly clusters: readonly (keyof D & string)[];
  /** The CLI flag that selects a document of this kind by name. */
  readonly option?: string;
  /** The path of an example, relative to `docs/examples`. */
  readonly example?: string;
  /** Checks the document in isolation. */
  check?(value: D): Iterable<Mistake>;
  /** Checks the document against a cluster that it names, and against the other documents. */
  checkAgainst?(value: D, cluster: ClusterSpec, specs: Specs): Iterable<Mistake>;
  /** Checks a document that applies to all loaded clusters, such as a release train. */
  checkFleet?(value: D, clusters: readonly ClusterSpec[]): Iterable<Mistake>;
}

const table: { readonly [K in Kind]: DocumentKind<z.infer<(typeof kinds)[K]>> } = {
  Cluster: {
    collection: 'clusters',
    clusters: [],
    check: clusterMistakes,
  },
  RollingUpgrade: {
    collection: 'upgrades',
    clusters: ['cluster'],
    option: '--upgrade',
    example: 'postgres/upgrade.yaml',
    check: upgradeMistakes,
    checkAgainst: (upgrade, cluster) => unknownNodes(replacementReferences(upgrade), cluster),
  },
  VersionSwitch: {
    collection: 'switches',
    clusters: ['cluster'],
    option: '--switch',
    example: 'version-switch.yaml',
  },
  ClusterFormation: {
    collection: 'formations',
    clusters: ['cluster'],
    option: '--formation',
    example: 'etcd/formation.yaml',
    check: formationMistakes,
    checkAgainst: formationMismatches,
  },
  ClusterGrowth: {
    collection: 'growths',
    clusters: ['cluster'],
    option: '--growth',
    example: 'postgres/growth.yaml',
    check: growthMistakes,
    checkAgainst: ({ seed, add, rebuild }, cluster) =>
      unknownNodes(nodeReferences({ seed: seed ?? [], add, rebuild }), cluster),
  },
  StorageChange: {
    collection: 'storageChanges',
    clusters: ['cluster'],
    option: '--storage-change',
    example: 'postgres/storage-change.yaml',
    check: storageMistakes,
    checkAgainst: ({ nodes = [] }, cluster) => unknownNodes(nodeReferences({ nodes }), cluster),
  },
  Maintenance: {
    collection: 'maintenances',
    clusters: ['cluster'],
    option: '--maintenance',
    example: 'postgres/maintenance.yaml',
    checkAgainst: (document, cluster) => [
      ...taskMistakes(document, cluster),
      ...unknownNodes(nodeReferences({ nodes: document.nodes ?? [] }), cluster),
    ],
  },
  StorageMigration: {
    collection: 'migrations',
    clusters: ['source', 'destination'],
    option: '--major-upgrade',
    example: 'postgres/migration.yaml',
  },
  InPlaceUpgrade: {
    collection: 'inPlaceUpgrades',
    clusters: ['cluster'],
    option: '--major-upgrade',
    example: 'postgres/in-place.yaml',
  },
  Pipeline: {
    collection: 'pipelines',
    clusters: ['cluster'],
    option: '--pipeline',
    example: 'etcd/pipeline.yaml',
    checkAgainst: (pipeline, _cluster, specs) => stageMistakes(pipeline, specs),
  },
  ReleaseTrain: {
    collection: 'trains',
    clusters: [],
    option: '--train',
    example: 'train/train.yaml',
    checkFleet: (train, clusters) => trainProblems({ train, clusters }),
  },
};

/** The type of a parsed document whose kind is known only at run time. */
export type AnyDocument = Readonly<Record<'name' | 'cluster', string>>;

/** The table without its per-kind types, for callers that know the kind only at run time. */
export const documentKinds = table as unknown as Readonly<Record<Kind, DocumentKind<AnyDocument>>>;
