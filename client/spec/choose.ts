import { RollgateError } from '../../core/index.js';
import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  Kind,
  PipelineSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/index.js';
import type { StageSpec } from '../../core/run/state.js';
import { documentKinds, type Specs } from './document-kinds.js';
import { kindName } from './former-spellings.js';
import { didYouMean } from './problems.js';
import type { TrainSpecs } from './train-problems.js';

/**
 * One document of a kind: the one of this name, or the only one there is.
 * @param other what else may have been meant where there is none
 * @throws USAGE naming those there are
 */
function named<D>(kind: Kind, documents: ReadonlyMap<string, D>, name: string | undefined, other = ''): D {
  const { option = '', example = '' } = documentKinds[kind];
  const names = [...documents.keys()];
  const wanted = name ?? (names.length === 1 ? names[0] : undefined);
  if (wanted === undefined) {
    throw names.length === 0
      ? new RollgateError(
          'USAGE',
          `the input files contain no ${kindName(kind)} document`,
          `Also pass a file that contains a ${kindName(kind)} document. For an example, see docs/examples/${example}.${other}`,
        )
      : new RollgateError(
          'USAGE',
          `the input files contain ${names.length} ${kindName(kind)} documents: ${names.join(', ')}`,
          `Select one document with ${option} NAME.`,
        );
  }
  const document = documents.get(wanted);
  if (!document) {
    throw new RollgateError(
      'USAGE',
      `the input files do not define ${kindName(kind)} "${wanted}" (available: ${names.join(', ') || 'none'})`,
      didYouMean(wanted, names) ?? 'Specify the name of a document in the input files.',
    );
  }
  return document;
}

/** As {@link named}, of a kind that runs on a cluster; and its cluster. */
function choose<D extends { readonly name: string; readonly cluster: string }>(
  { clusters }: Specs,
  kind: Kind,
  documents: ReadonlyMap<string, D>,
  name: string | undefined,
  other = '',
): { cluster: ClusterSpec; document: D } {
  const document = named(kind, documents, name, other);
  const cluster = clusters.get(document.cluster);
  if (!cluster) {
    throw new RollgateError(
      'USAGE',
      `the input files do not define Cluster "${document.cluster}", which ${kindName(kind)} "${document.name}" refers to`,
      'Also pass the file that defines the cluster.',
    );
  }
  return { cluster, document };
}

/**
 * The only cluster in the files.
 * @param remedy what to do where there is another number of them
 * @throws USAGE
 */
export function checkCluster({ clusters }: Specs, remedy: string): ClusterSpec {
  const [cluster, ...others] = [...clusters.values()];
  if (cluster && others.length === 0) return cluster;
  const found = cluster ? String(others.length + 1) : 'none';
  throw new RollgateError(
    'USAGE',
    `expected exactly one Cluster document in the input files, but found ${found}`,
    remedy,
  );
}

/**
 * Selects a ClusterFormation document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkFormation(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; formation: ClusterFormationSpec } {
  const other =
    specs.upgrades.size === 0 ? '' : ' To run the RollingUpgrade in these files, use "rollgate start".';
  const { cluster, document } = choose(specs, 'ClusterFormation', specs.formations, name, other);
  return { cluster, formation: document };
}

/**
 * Selects a MajorUpgrade document and its source and target clusters. You can omit `name` if there is only
 * one document of this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkMigration(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; destination: ClusterSpec; migration: StorageMigrationSpec } {
  const documents = new Map([...specs.migrations].map(([of, m]) => [of, { ...m, cluster: m.source }]));
  const { cluster, document } = choose(specs, 'StorageMigration', documents, name);
  const destination = specs.clusters.get(document.destination);
  const migration = specs.migrations.get(document.name);
  if (!destination || !migration) {
    throw new RollgateError(
      'USAGE',
      `the input files do not define Cluster "${document.destination}", which MajorUpgrade "${document.name}" refers to`,
      'Also pass the file that defines the target cluster.',
    );
  }
  return { cluster, destination, migration };
}

/**
 * Selects a Pipeline document, its cluster and the documents for its stages. You can omit `name` if there is
 * only one document of this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkPipeline(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; pipeline: PipelineSpec; stages: StageSpec[] } {
  const { cluster, document } = choose(specs, 'Pipeline', specs.pipelines, name);
  const stages = document.stages.map((stage) => {
    if (specs.migrations.has(stage)) return checkMigration(specs, stage);
    return specs.switches.has(stage) ? checkSwitch(specs, stage) : checkTarget(specs, stage);
  });
  return { cluster, pipeline: document, stages };
}

/**
 * Selects a VersionSwitch document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkSwitch(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; versionSwitch: VersionSwitchSpec } {
  const { cluster, document } = choose(specs, 'VersionSwitch', specs.switches, name);
  return { cluster, versionSwitch: document };
}

/**
 * Selects a RollingUpgrade document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 *
 * @example
 * ```ts
 * const { cluster, upgrade } = checkTarget(specs, 'orders-17.10');
 * ```
 */
export function checkTarget(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; upgrade: RollingUpgradeSpec } {
  const other =
    specs.formations.size === 0
      ? ' To plan and run an upgrade with only a cluster file, use: rollgate upgrade FILE --to VERSION'
      : ' To run the ClusterFormation in these files, use "rollgate form".';
  const { cluster, document } = choose(specs, 'RollingUpgrade', specs.upgrades, name, other);
  return { cluster, upgrade: document };
}

/**
 * Selects a ClusterGrowth document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkGrowth(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; growth: ClusterGrowthSpec } {
  const { cluster, document } = choose(specs, 'ClusterGrowth', specs.growths, name);
  return { cluster, growth: document };
}

/**
 * Selects a StorageChange document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkStorageChange(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; storageChange: StorageChangeSpec } {
  const { cluster, document } = choose(specs, 'StorageChange', specs.storageChanges, name);
  return { cluster, storageChange: document };
}

/**
 * Selects a ReleaseTrain document and returns it with all loaded clusters. You can omit `name` if there is
 * only one document of this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export const checkTrain = (specs: Specs, name?: string): TrainSpecs => ({
  train: named('ReleaseTrain', specs.trains, name),
  clusters: [...specs.clusters.values()],
});
