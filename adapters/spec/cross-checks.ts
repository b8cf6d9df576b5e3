import { join } from 'node:path';
import { z } from 'zod';
import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  PipelineSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  MaintenanceSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../../core/spec.js';
import { hostSettings } from '../registry/settings.js';
import type { Path } from './document-schemas.js';
import { didYouMean } from './problems.js';
import { unknownTask } from '../../core/kinds/maintenance/plan.js';

// These checks compare several values or documents, which a schema cannot do.

/** A problem in a parsed document. The path is relative to `spec`. */
export interface Mistake {
  readonly path: Path;
  /** Points to the last key of the path instead of its value. */
  readonly onKey?: boolean;
  readonly message: string;
  readonly remedy: string;
}

type NodeReference = Pick<Mistake, 'path' | 'onKey'> & { readonly id: string };

/** Matches settings that map each node ID to its peer address, as those of etcd do. */
const Peers = z.looseObject({ peers: z.record(z.string(), z.string()) });

export function clusterMistakes(cluster: ClusterSpec): Mistake[] {
  const peers = Peers.safeParse(cluster.settings).data?.peers;
  const owners = new Map<string, string>();
  const mistakes: Mistake[] = [];
  for (const [i, { id, address, host }] of cluster.nodes.entries()) {
    // Records that this node uses a value, or reports a mistake if the value is taken. `normalized` is
    // compared, and `text` is displayed.
    const claim = (label: string, text: string, path: Path, normalized = text): void => {
      const owner = owners.get(`${label} ${normalized}`);
      if (owner === undefined) owners.set(`${label} ${normalized}`, id);
      // A shared directory implies a shared default data directory, so report each path once.
      else if (!mistakes.some((mistake) => mistake.path.join('/') === path.join('/'))) {
        // For a duplicate ID, naming the owner would only repeat that ID.
        const message = `${label} "${text}" is already used by ${owner === text ? 'another node' : `node ${owner}`}`;
        mistakes.push({ path, message, remedy: `Use a unique ${label} for each node.` });
      }
    };
    // Directories conflict only on the same host. `join` normalizes the path, including a trailing slash.
    const claimDirectory = (label: string, directory: string, key: string, hostKey = ''): void =>
      claim(label, directory, ['nodes', i, 'host', key], `${hostKey} ${join(directory, '.')}`);

    // Replication slot names are derived from node IDs. They ignore case, and "-" becomes "_".
    claim('id', id, ['nodes', i, 'id'], id.toLowerCase().replaceAll('_', '-'));
    claim('address', address.toLowerCase(), ['nodes', i, 'address']);
    if (peers?.[id] !== undefined) claim('address', peers[id].toLowerCase(), ['settings', 'peers', id]);
    // Parsing succeeds only for the matching kind of host. All `local` nodes run on the worker's host,
    // whereas an `installed` node identifies its host in `machine`.
    const local = hostSettings.local.safeParse(host).data;
    if (local) {
      claimDirectory('directory', local.directory, 'directory');
      const key = local.dataDir === undefined ? 'directory' : 'dataDir';
      claimDirectory('data directory', local.dataDir ?? join(local.directory, 'data'), key);
    }
    const installed = hostSettings.installed.safeParse(host).data;
    if (installed)
      claimDirectory('data directory', installed.dataDir, 'dataDir', JSON.stringify(installed.machine));
  }
  return peers ? [...mistakes, ...peerMistakes(cluster, Object.keys(peers))] : mistakes;
}

function* peerMistakes(cluster: ClusterSpec, peers: readonly string[]): Iterable<Mistake> {
  const nodes = [...new Set(cluster.nodes.map((n) => n.id))];
  for (const id of nodes.filter((node) => !peers.includes(node)))
    yield {
      path: ['settings', 'peers'],
      message: `the peer address of node "${id}" is missing`,
      remedy: `Add "${id}: host:port", using the peer address from the cluster's member list.`,
    };
  for (const id of peers.filter((peer) => !nodes.includes(peer)))
    yield {
      path: ['settings', 'peers', id],
      onKey: true,
      message: `this cluster has no node named "${id}" (nodes: ${nodes.join(', ')})`,
      remedy: didYouMean(id, nodes) ?? 'Remove the peer entry, or add the node to spec.nodes.',
    };
}

/** A new member starts from an empty directory, which the user's own installation tools cannot arrange. */
export function* upgradeMistakes({ strategy, install }: RollingUpgradeSpec): Iterable<Mistake> {
  if (strategy === 'by-membership' && install === 'by-caller')
    yield {
      path: ['install'],
      message: '"install: by-caller" cannot be combined with "strategy: by-membership"',
      remedy: 'Remove spec.install, or use "strategy: in-place".',
    };
}

export function* growthMistakes({ seed, add, rebuild }: ClusterGrowthSpec): Iterable<Mistake> {
  const references = nodeReferences({ seed: seed ?? [], add, rebuild });
  if (references.length === 0)
    yield {
      path: [],
      message: 'no nodes to add or rebuild were specified',
      remedy: 'Specify new nodes with "add", or existing replicas with "rebuild".',
    };
  for (const [i, { path, id }] of references.entries())
    if (references.findIndex((other) => other.id === id) < i)
      yield { path, message: `node "${id}" is listed more than once`, remedy: 'Remove the duplicate entry.' };
}

export function* taskMistakes({ task }: MaintenanceSpec, cluster: ClusterSpec): Iterable<Mistake> {
  if (task !== undefined && !Object.hasOwn(cluster.tasks ?? {}, task))
    yield { path: ['task'], ...unknownTask(cluster, task) };
}

export function* storageMistakes({ to }: StorageChangeSpec): Iterable<Mistake> {
  if ((to.directory ?? to.checksums ?? to.engine) === undefined)
    yield {
      path: ['to'],
      message: 'no storage change was specified',
      remedy: 'Specify at least one of "directory", "checksums" and "engine".',
    };
}

export function* formationMistakes({
  seed,
  leader,
  expand,
  remove,
}: ClusterFormationSpec): Iterable<Mistake> {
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

export function* formationMismatches(
  formation: ClusterFormationSpec,
  cluster: ClusterSpec,
): Iterable<Mistake> {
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

export const nodeReferences = (keys: Readonly<Record<string, string | readonly string[]>>): NodeReference[] =>
  Object.entries(keys).flatMap(([key, ids]): NodeReference[] =>
    typeof ids === 'string' ? [{ path: [key], id: ids }] : ids.map((id, i) => ({ path: [key, i], id })),
  );

export const replacementReferences = ({ replacements }: RollingUpgradeSpec): NodeReference[] =>
  Object.entries(replacements).flatMap(([old, replacement]) => [
    { path: ['replacements', old], id: old, onKey: true },
    { path: ['replacements', old], id: replacement },
  ]);

export function unknownNodes(references: readonly NodeReference[], cluster: ClusterSpec): Mistake[] {
  const nodes = cluster.nodes.map((n) => n.id);
  return references
    .filter(({ id }) => !nodes.includes(id))
    .map(({ id, ...location }) => ({
      ...location,
      message: `cluster "${cluster.name}" has no node named "${id}" (nodes: ${nodes.join(', ')})`,
      remedy:
        didYouMean(id, nodes) ??
        `Specify an existing node, or add "${id}" to spec.nodes in the cluster file.`,
    }));
}

interface StageDocuments {
  readonly upgrades: ReadonlyMap<string, RollingUpgradeSpec>;
  readonly switches: ReadonlyMap<string, VersionSwitchSpec>;
  readonly migrations: ReadonlyMap<string, StorageMigrationSpec>;
  readonly growths: ReadonlyMap<string, ClusterGrowthSpec>;
  readonly storageChanges: ReadonlyMap<string, StorageChangeSpec>;
  readonly maintenances: ReadonlyMap<string, MaintenanceSpec>;
  readonly inPlaceUpgrades: ReadonlyMap<string, unknown>;
}

/** Checks that each stage names one document for the current cluster. A major upgrade makes its target current. */
export function stageMistakes(
  { cluster: start, stages }: PipelineSpec,
  { upgrades, switches, migrations, growths, storageChanges, maintenances, inPlaceUpgrades }: StageDocuments,
): Mistake[] {
  const upgradeKinds = Object.entries({
    RollingUpgrade: upgrades,
    VersionSwitch: switches,
    MajorUpgrade: migrations,
  });
  const otherKinds = Object.entries({
    ClusterGrowth: growths,
    StorageChange: storageChanges,
    Maintenance: maintenances,
  });
  const mistakes: Mistake[] = [];
  let cluster = start;
  for (const [i, name] of stages.entries()) {
    const report = (message: string, remedy: string): void =>
      void mistakes.push({ path: ['stages', i], message, remedy });
    // Files for earlier releases can use the name of a stage for a document of another kind too.
    const kinds = upgradeKinds.some(([, documents]) => documents.has(name)) ? upgradeKinds : otherKinds;
    const matches = kinds.filter(([, documents]) => documents.has(name)).map(([kind]) => kind);
    const migration = migrations.get(name);
    const upgrade = upgrades.get(name);
    const inPlace =
      upgrade ??
      switches.get(name) ??
      growths.get(name) ??
      storageChanges.get(name) ??
      maintenances.get(name);
    if (matches.length > 1) {
      report(
        `stage name "${name}" is ambiguous: it matches a ${matches.join(' and a ')}`,
        'Give each document a unique name.',
      );
    } else if (migration) {
      if (migration.source !== cluster)
        report(
          `MajorUpgrade "${name}" has source cluster ${migration.source}, but ${describeStageCluster(cluster, start)}`,
          `Specify a MajorUpgrade whose source is ${cluster}.`,
        );
      cluster = migration.destination;
    } else if (inPlace) {
      const kind = matches.join();
      if (inPlace.cluster !== cluster)
        report(
          `${kind} "${name}" applies to cluster ${inPlace.cluster}, but ${describeStageCluster(cluster, start)}`,
          `Specify a ${kind} for cluster ${cluster}.`,
        );
      if (upgrade && upgrade.strategy !== 'in-place')
        report(
          `RollingUpgrade "${name}" uses strategy ${upgrade.strategy}, but pipelines support only in-place upgrades`,
          'Run the upgrade outside the pipeline, or use "strategy: in-place".',
        );
    } else if (inPlaceUpgrades.has(name)) {
      report(
        `MajorUpgrade "${name}" uses method pg-upgrade, which pipelines do not support`,
        'Run the upgrade outside the pipeline.',
      );
    } else {
      const names = [...upgradeKinds, ...otherKinds].flatMap(([, documents]) => [...documents.keys()]);
      report(
        `the input files do not define an operation named "${name}" that can be a stage (available: ${names.join(', ') || 'none'})`,
        didYouMean(name, names) ?? 'Also pass the file that defines the stage.',
      );
    }
  }
  return mistakes;
}

const describeStageCluster = (cluster: string, start: string): string =>
  cluster === start
    ? `the pipeline applies to cluster ${start}`
    : `an earlier stage cuts over to cluster ${cluster}`;
