import type { RunState } from '../run/state.js';
import { clusterFormation } from './cluster-formation/kind.js';
import { clusterGrowth } from './cluster-growth/kind.js';
import type { RunKind } from './kind.js';
import { nodeDrain } from './node-drain/kind.js';
import { rollingUpgrade } from './rolling-upgrade/kind.js';
import { storageChange } from './storage-change/kind.js';
import { maintenance } from './maintenance/kind.js';
import { storageMigration } from './major-upgrade/kind.js';
import { versionSwitch } from './version-switch/kind.js';
import { inPlaceUpgrade } from './in-place-upgrade/kind.js';

export const runKinds = {
  RollingUpgrade: rollingUpgrade,
  VersionSwitch: versionSwitch,
  ClusterFormation: clusterFormation,
  StorageMigration: storageMigration,
  NodeDrain: nodeDrain,
  ClusterGrowth: clusterGrowth,
  StorageChange: storageChange,
  Maintenance: maintenance,
  InPlaceUpgrade: inPlaceUpgrade,
} as const satisfies { [S in RunState as S['kind']]: RunKind<S> };

export const kindOf = <S extends RunState>(state: S): RunKind<S> =>
  // The `satisfies` clause above guarantees that the entry matches the state type.
  runKinds[state.kind] as unknown as RunKind<S>;

export const kindNamed = (
  name: string,
): Pick<RunKind<RunState>, 'title' | 'formatTarget' | 'stage'> | undefined =>
  Object.entries(runKinds).find(([kind]) => kind === name)?.[1];

export function nameOfKind(spec: RunState['spec']): RunState['kind'] {
  const entry = Object.entries(runKinds).find(([, { document }]) => document in spec);
  if (!entry)
    throw new RangeError(`could not determine the kind of run from the keys ${Object.keys(spec).join(', ')}`);
  return entry[0] as RunState['kind'];
}

/** Returns the descriptor for a run that has no state yet. */
export const kindOfSpec = (spec: RunState['spec']): RunKind<RunState> =>
  runKinds[nameOfKind(spec)] as unknown as RunKind<RunState>;
