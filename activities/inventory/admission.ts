import { isDeepStrictEqual } from 'node:util';
import { isRecord } from '../../core/api/shapes.js';
import { type ArtifactSpec, type ClusterSpec, Sha256 } from '../../core/index.js';
import {
  absentNodeEntry,
  artifactEntry,
  type Definitions,
  type Entry,
  hasEntry,
  hooksOf,
} from './definitions.js';
import type { ReadInventory } from './directory.js';
import { differentCluster, unexpectedInput, unknownCluster, unknownEntry } from './rejections.js';

/**
 * Determines how a cluster in an input may differ from its definition:
 *
 * - `plan`: It must be complete, so that a run cannot start without a node or a change freeze. Only a
 *   pipeline can omit nodes, namely those that its own plan found absent.
 * - `downgrade`: `rollgate rollback` reuses the cluster of a finished run without its schedule, and with the
 *   artifacts that its plan found. The guard removes those artifacts, and the new plan finds them again.
 * - `step`: It may have a subset of the nodes. Steps do not read the cluster's schedule.
 */
export type ClusterUse = 'plan' | 'downgrade' | 'step';

/** Compares the values in one activity input with the trusted definitions, and collects those that it uses. */
export interface Admission extends Definitions {
  admitCluster(value: unknown, path: string, use: ClusterUse): Promise<void>;
  admitEntry(entry: Entry, path: string): Promise<void>;
}

/** The inventory is read only for values that are not pinned, so the steps of a run never wait for its files. */
export function createAdmission(pinned: Definitions, readInventory: ReadInventory): Admission {
  const clusters: ClusterSpec[] = [];
  const entries: Entry[] = [];
  let inventory: Promise<Definitions> | undefined;
  const current = (): Promise<Definitions> => (inventory ??= readInventory());
  return {
    clusters,
    entries,

    async admitCluster(value, path, use) {
      if (!isClusterShaped(value)) throw unexpectedInput(path, 'the value is not a cluster');
      const hasName = ({ name }: ClusterSpec): boolean => name === value.name;
      const differenceFrom = (definition: ClusterSpec): string | undefined =>
        firstDifference(value, expectedCluster(value, definition, pinned.entries, use), '');
      // An in-place upgrade pins a second definition, which only steps can use.
      const [original, ...derived] = pinned.clusters.filter(hasName);
      const trusted =
        derived.find((definition) => use === 'step' && differenceFrom(definition) === undefined) ??
        original ??
        (await current()).clusters.find(hasName);
      if (!trusted) throw unknownCluster(value.name);
      const difference = differenceFrom(trusted);
      if (difference !== undefined) throw differentCluster(value.name, difference.slice(1));
      if (!clusters.includes(trusted)) clusters.push(trusted);
    },

    async admitEntry(entry, path) {
      const own = [...pinned.entries, ...[...pinned.clusters, ...clusters].flatMap(hooksOf)];
      if (hasEntry(own, entry)) return;
      if (!hasEntry((await current()).entries, entry)) throw unknownEntry(entry.kind, path);
      entries.push(entry);
    },
  };
}

const isClusterShaped = (value: unknown): value is ClusterSpec =>
  isRecord(value) &&
  typeof value['name'] === 'string' &&
  Array.isArray(value['nodes']) &&
  value['nodes'].every(isRecord) &&
  isRecord(value['artifacts']) &&
  Object.values(value['artifacts']).every(isRecord);

/** Returns the trusted definition, with those differences of the `given` one that are allowed. */
function expectedCluster(
  given: ClusterSpec,
  trusted: ClusterSpec,
  pinned: readonly Entry[],
  use: ClusterUse,
): ClusterSpec {
  const isAllowed = ([version, artifact]: [string, ArtifactSpec]): boolean =>
    hasEntry(pinned, artifactEntry(trusted.name, version, artifact)) ||
    (Object.hasOwn(trusted.artifacts, version)
      ? onlyAddsDigest(artifact, trusted.artifacts[version])
      : use === 'downgrade');
  // A policy requires a signature to override the schedule.
  const ignoresSchedule = use === 'step' || (use === 'downgrade' && !('policy' in trusted));
  const mayOmit = (id: string): boolean =>
    use === 'step' || hasEntry(pinned, absentNodeEntry(trusted.name, id));
  return {
    ...trusted,
    labels: given.labels,
    nodes: trusted.nodes.filter(({ id }) => !mayOmit(id) || given.nodes.some((node) => node.id === id)),
    artifacts: {
      ...trusted.artifacts,
      ...Object.fromEntries(Object.entries(given.artifacts).filter(isAllowed)),
    },
    ...(ignoresSchedule && { windows: given.windows, freezes: given.freezes }),
  };
}

const onlyAddsDigest = ({ sha256, ...rest }: ArtifactSpec, trusted: ArtifactSpec | undefined): boolean =>
  Sha256.safeParse(sha256).success && isDeepStrictEqual(rest, trusted);

function firstDifference(a: unknown, b: unknown, path: string): string | undefined {
  const areLists = Array.isArray(a) && Array.isArray(b);
  if (!areLists && !(isRecord(a) && isRecord(b))) return a === b ? undefined : path;
  const [left, right] = [new Map(Object.entries(a as object)), new Map(Object.entries(b as object))];
  for (const key of new Set([...left.keys(), ...right.keys()])) {
    const found = firstDifference(
      left.get(key),
      right.get(key),
      areLists ? `${path}[${key}]` : `${path}.${key}`,
    );
    if (found !== undefined) return found;
  }
  return undefined;
}
