import type { RunState } from '../run/state.js';
import { clusterFormation } from './cluster-formation/kind.js';
import { clusterGrowth } from './cluster-growth/kind.js';
import type { RunKind } from './kind.js';
import { nodeDrain } from './node-drain/kind.js';
import { rollingUpgrade } from './rolling-upgrade/kind.js';
import { storageChange } from './storage-change/kind.js';
import { storageMigration } from './major-upgrade/kind.js';
import { versionSwitch } from './version-switch/kind.js';

/** The descriptor of each kind of run. The compiler requires an entry for every member of `RunState`. */
export const runKinds = {
  RollingUpgrade: rollingUpgrade,
  VersionSwitch: versionSwitch,
  ClusterFormation: clusterFormation,
  StorageMigration: storageMigration,
  NodeDrain: nodeDrain,
  ClusterGrowth: clusterGrowth,
  StorageChange: storageChange,
} as const satisfies { [S in RunState as S['kind']]: RunKind<S> };

/** The kind of a run. */
export const kindOf = <S extends RunState>(state: S): RunKind<S> =>
  // The table has under each name the kind of that name.
  runKinds[state.kind] as unknown as RunKind<S>;

/** A kind, by the name that reports have for it. */
export const kindNamed = (
  name: string,
): Pick<RunKind<RunState>, 'title' | 'targetWords' | 'stage'> | undefined =>
  Object.entries(runKinds).find(([kind]) => kind === name)?.[1];

/** The name of the kind of a run that has not begun. */
export function nameOfKind(spec: RunState['spec']): RunState['kind'] {
  const found = Object.entries(runKinds).find(([, { document }]) => document in spec);
  if (!found)
    throw new RangeError(`could not determine the kind of run from the keys ${Object.keys(spec).join(', ')}`);
  return found[0] as RunState['kind'];
}

/** The kind of a run that has not begun. */
export const kindOfSpec = (spec: RunState['spec']): RunKind<RunState> =>
  runKinds[nameOfKind(spec)] as unknown as RunKind<RunState>;
