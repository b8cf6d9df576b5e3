import { RollgateError } from '../../core/index.js';
import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  Kind,
  PipelineSpec,
  RollingUpgradeSpec,
  InPlaceUpgradeSpec,
  StorageChangeSpec,
  MaintenanceSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/index.js';
import type { StageSpec } from '../../core/run/state.js';
import { documentKinds, type Specs } from './document-kinds.js';
import { kindName } from './former-spellings.js';
import { didYouMean } from './problems.js';
import type { TrainSpecs } from './train-problems.js';

/**
 * Returns the document with the given name, or the only document of its kind if no name is given.
 * @param hint - Additional advice for the case that there is no document of this kind.
 * @throws `USAGE` if the document is missing or the selection is ambiguous.
 */
function selectDocument<D>(
  kind: Kind,
  documents: ReadonlyMap<string, D>,
  name: string | undefined,
  hint = '',
): D {
  const { option = '', example = '' } = documentKinds[kind];
  const names = [...documents.keys()];
  const selectedName = name ?? (names.length === 1 ? names[0] : undefined);
  if (selectedName === undefined) {
    const isMissing = names.length === 0;
    const message = isMissing
      ? `the input files contain no ${kindName(kind)} document`
      : `the input files contain ${names.length} ${kindName(kind)} documents: ${names.join(', ')}`;
    const remedy = isMissing
      ? `Also pass a file that contains a ${kindName(kind)} document. For an example, see docs/examples/${example}.${hint}`
      : `Select one document with ${option} NAME.`;
    throw new RollgateError('USAGE', message, remedy);
  }
  const document = documents.get(selectedName);
  if (!document) {
    throw new RollgateError(
      'USAGE',
      `the input files do not define ${kindName(kind)} "${selectedName}" (available: ${names.join(', ') || 'none'})`,
      didYouMean(selectedName, names) ?? 'Specify the name of a document in the input files.',
    );
  }
  return document;
}

function selectRun<D extends { readonly name: string; readonly cluster: string }>(
  { clusters }: Specs,
  kind: Kind,
  documents: ReadonlyMap<string, D>,
  name: string | undefined,
  hint = '',
): { cluster: ClusterSpec; document: D } {
  const document = selectDocument(kind, documents, name, hint);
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
 * Returns the only cluster in the files.
 * @throws `USAGE` with the given remedy unless there is exactly one.
 */
export function checkCluster({ clusters }: Specs, remedy: string): ClusterSpec {
  const [cluster, ...others] = [...clusters.values()];
  if (cluster && others.length === 0) return cluster;
  const count = cluster ? String(others.length + 1) : 'none';
  throw new RollgateError(
    'USAGE',
    `expected exactly one Cluster document in the input files, but found ${count}`,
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
  const hint =
    specs.upgrades.size === 0 ? '' : ' To run the RollingUpgrade in these files, use "rollgate start".';
  const { cluster, document } = selectRun(specs, 'ClusterFormation', specs.formations, name, hint);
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
  // `selectRun` needs a `cluster` key, so it receives copies in which that key names the source cluster. The
  // original document is returned.
  const documents = new Map([...specs.migrations].map(([key, m]) => [key, { ...m, cluster: m.source }]));
  const { cluster, document } = selectRun(specs, 'StorageMigration', documents, name);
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
  const { cluster, document } = selectRun(specs, 'Pipeline', specs.pipelines, name);
  const stages = document.stages.map((stage) => {
    if (specs.migrations.has(stage)) return checkMigration(specs, stage);
    if (specs.switches.has(stage)) return checkSwitch(specs, stage);
    if (specs.upgrades.has(stage)) return checkTarget(specs, stage);
    if (specs.maintenances.has(stage)) return checkMaintenance(specs, stage);
    return specs.growths.has(stage) ? checkGrowth(specs, stage) : checkStorageChange(specs, stage);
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
  const { cluster, document } = selectRun(specs, 'VersionSwitch', specs.switches, name);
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
  const hint =
    specs.formations.size === 0
      ? ' To upgrade with only a cluster file, use "rollgate plan FILE --to VERSION" or "rollgate upgrade FILE --to VERSION".'
      : ' To run the ClusterFormation in these files, use "rollgate form".';
  const { cluster, document } = selectRun(specs, 'RollingUpgrade', specs.upgrades, name, hint);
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
  const { cluster, document } = selectRun(specs, 'ClusterGrowth', specs.growths, name);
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
  const { cluster, document } = selectRun(specs, 'StorageChange', specs.storageChanges, name);
  return { cluster, storageChange: document };
}

/**
 * Selects a Maintenance document and its cluster. You can omit `name` if there is only one document of
 * this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export function checkMaintenance(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; maintenance: MaintenanceSpec } {
  const { cluster, document } = selectRun(specs, 'Maintenance', specs.maintenances, name);
  return { cluster, maintenance: document };
}

/**
 * Selects a ReleaseTrain document and returns it with all loaded clusters. You can omit `name` if there is
 * only one document of this kind.
 *
 * @throws A {@link RollgateError} with code `USAGE` if the document is missing or the selection is
 * ambiguous.
 */
export const checkTrain = (specs: Specs, name?: string): TrainSpecs => ({
  train: selectDocument('ReleaseTrain', specs.trains, name),
  clusters: [...specs.clusters.values()],
});

/**
 * Selects a MajorUpgrade document with `method: pg-upgrade`, and its cluster. You can omit `name` if there is only one
 * such document.
 *
 * @throws `USAGE` if the document or its cluster is missing, or if the selection is ambiguous.
 */
export function checkInPlaceUpgrade(
  specs: Specs,
  name?: string,
): { cluster: ClusterSpec; inPlace: InPlaceUpgradeSpec } {
  const { cluster, document } = selectRun(specs, 'InPlaceUpgrade', specs.inPlaceUpgrades, name);
  return { cluster, inPlace: document };
}

export const majorUpgrades = ({ migrations, inPlaceUpgrades }: Specs) =>
  new Map<string, StorageMigrationSpec | InPlaceUpgradeSpec>([...migrations, ...inPlaceUpgrades]);

export function checkMajorUpgrade(specs: Specs, name?: string) {
  const document = selectDocument('StorageMigration', majorUpgrades(specs), name);
  return (document.method === 'pg-upgrade' ? checkInPlaceUpgrade : checkMigration)(specs, document.name);
}
