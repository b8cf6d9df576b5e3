import { RollgateError } from '../../core/index.js';
import type { StageSpec } from '../../core/pipeline/state.js';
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
import { documentKinds, type Specs } from './document-kinds.js';
import { nearestWord } from './problems.js';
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
          `the files hold no ${kind}`,
          `give the file of the ${kind} as well; docs/examples/${example} shows one${other}`,
        )
      : new RollgateError(
          'USAGE',
          `the files hold ${names.length} ${kind}${kind.endsWith('ch') ? 'es' : 's'}: ${names.join(', ')}`,
          `name the one to run with ${option}`,
        );
  }
  const document = documents.get(wanted);
  if (!document) {
    const near = nearestWord(wanted, names);
    throw new RollgateError(
      'USAGE',
      `there is no ${kind} "${wanted}" in the files; there is ${names.join(', ') || 'none'}`,
      near === undefined ? 'name one that is there' : `did you mean "${near}"?`,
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
      `the Cluster "${document.cluster}" of ${kind} "${document.name}" is not in the files`,
      'give the file of the cluster as well',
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
  const found = cluster ? `${others.length + 1} Clusters` : 'no Cluster';
  throw new RollgateError('USAGE', `the files hold ${found}; needs one`, remedy);
}

/**
 * The formation to run, with its cluster: the one of this name, or the only one there is.
 * @throws USAGE naming the formations there are
 */
export function checkFormation(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; formation: ClusterFormationSpec } {
  const other = specs.upgrades.size === 0 ? '' : '; the RollingUpgrade in the files is run by rollgate start';
  const { cluster, document } = choose(specs, 'ClusterFormation', specs.formations, name, other);
  return { cluster, formation: document };
}

/**
 * The migration to run, with both of its clusters: the one of this name, or the only one there is.
 * @throws USAGE naming the migrations there are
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
      `the Cluster "${document.destination}" of StorageMigration "${document.name}" is not in the files`,
      'give the file of the cluster as well',
    );
  }
  return { cluster, destination, migration };
}

/**
 * The pipeline to run, with its cluster and what its stages name, in order.
 * @throws USAGE naming the pipelines there are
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
 * The version switch to run, with its cluster: the one of this name, or the only one there is.
 * @throws USAGE naming the version switches there are
 */
export function checkSwitch(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; versionSwitch: VersionSwitchSpec } {
  const { cluster, document } = choose(specs, 'VersionSwitch', specs.switches, name);
  return { cluster, versionSwitch: document };
}

/**
 * The upgrade to run, with its cluster: the one of this name, or the only one there is.
 * @throws USAGE naming the upgrades there are
 */
export function checkTarget(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; upgrade: RollingUpgradeSpec } {
  const other =
    specs.formations.size === 0
      ? '; or go without one: rollgate upgrade FILE --to VERSION shows the plan, and asks'
      : '; the ClusterFormation in the files is run by rollgate form';
  const { cluster, document } = choose(specs, 'RollingUpgrade', specs.upgrades, name, other);
  return { cluster, upgrade: document };
}

/**
 * The growth to run, with its cluster: the one of this name, or the only one there is.
 * @throws USAGE naming those there are
 */
export function checkGrowth(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; growth: ClusterGrowthSpec } {
  const { cluster, document } = choose(specs, 'ClusterGrowth', specs.growths, name);
  return { cluster, growth: document };
}

/**
 * The change of storage to run, with its cluster: the one of this name, or the only one there is.
 * @throws USAGE naming those there are
 */
export function checkStorageChange(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; storageChange: StorageChangeSpec } {
  const { cluster, document } = choose(specs, 'StorageChange', specs.storageChanges, name);
  return { cluster, storageChange: document };
}

/**
 * The release train to run, with all clusters of the files: the one of this name, or the only one there is.
 * @throws USAGE naming those there are
 */
export const checkTrain = (specs: Specs, name?: string): TrainSpecs => ({
  train: named('ReleaseTrain', specs.trains, name),
  clusters: [...specs.clusters.values()],
});
