import { describeStorage } from './kind.js';
import { type StoragePlanInput, planStorageChange } from './plan.js';
import { changingNodes } from './run.js';
import { compareVersions } from '../../plan/version-path.js';
import type { ChangingNode, StorageView } from '../../ports/storage.js';
import type { WantedStorage } from './spec.js';
import { findNode, known, type Obstacle, valueOf } from '../../view.js';
import { type ObservedStage, type Projection, projectCluster } from '../../pipeline/projection.js';

export const storageStage = (seen: StoragePlanInput): ObservedStage => ({
  name: seen.storageChange.name,
  kind: 'StorageChange',
  planAfter(before) {
    const changed = changingNodes({ cluster: seen.facts.cluster, storageChange: seen.storageChange });
    const storages = [...(before.storages ?? []), ...changed];
    const cures = [...(before.cures ?? []), ...(seen.prospect?.cures ?? [])];
    return { plan: planStorageChange(projectStorage(before, seen)), after: { ...before, storages, cures } };
  },
});

function projectStorage(projection: Projection, seen: StoragePlanInput): StoragePlanInput {
  const { storageChange, prospect } = seen;
  const facts = projectCluster(projection, seen.facts);
  const nodes = changingNodes({ cluster: facts.cluster, storageChange });
  const deferred = (prospect?.obstacles ?? []).filter((o) => isPremature(projection, seen, o));
  const unchecked = deferred.map((o) => o.node);
  const note = `the storage of ${unchecked.join(', ')} cannot be fully checked until the earlier stages complete (current result: ${deferred[0]?.message ?? ''})`;
  const storages = nodes.map((target) => {
    const observed = seen.storages[target.node];
    const isDeferred = !observed || (observed.kind === 'unknown' && unchecked.includes(target.node));
    const current = isDeferred
      ? known<StorageView>({ serves: 'old', name: 'not checked yet', hasOther: false })
      : observed;
    return [
      target.node,
      current.kind === 'known' ? known(afterChanges(projection, target, current.value)) : current,
    ] as const;
  });
  return {
    storageChange,
    facts,
    storages: Object.fromEntries(storages),
    prospect: prospect && {
      ...prospect,
      obstacles: prospect.obstacles.filter((o) => !deferred.includes(o)),
      notes: [...prospect.notes, ...(deferred.length > 0 ? [note] : [])],
    },
  };
}

/** Whether a storage check failed for lack of something that an earlier stage provides. */
function isPremature(
  { version, joined }: Projection,
  { facts: { view }, prospect }: StoragePlanInput,
  { code, node: id = '' }: Obstacle,
): boolean {
  // A single server has no replication login yet, and a standalone server may not answer at all.
  const isSingle = view.groups.some(({ nodes }) => nodes.length === 1 && nodes[0]?.id === id);
  if (joined && isSingle) return code === 'REPLICATION_LOGIN' || code === 'NODE_STATE_UNKNOWN';
  // A version that predates the target engine may not implement the storage operations.
  const node = findNode(view, id);
  const current = node && valueOf(node.version);
  if (current === undefined || version === undefined || current === version) return false;
  const hasEngine = compareVersions(current, prospect?.minVersion ?? '') >= 0;
  return code === 'NODE_STATE_UNKNOWN' && !hasEngine;
}

/** Returns a node's storage after the earlier storage changes, relative to the target of this one. */
function afterChanges(
  { storages = [] }: Projection,
  { node, to }: ChangingNode,
  current: StorageView,
): StorageView {
  const changes = storages.filter((change) => change.node === node);
  if (changes.length === 0) return current;
  const result = changes.reduce<WantedStorage>((all, change) => ({ ...all, ...change.to }), {});
  const isOnTarget = (['engine', 'directory', 'checksums'] as const)
    .filter((key) => to[key] !== undefined)
    .every((key) => (result[key] === undefined ? current.serves === 'new' : result[key] === to[key]));
  return {
    serves: isOnTarget ? 'new' : 'old',
    name: result.engine ?? describeStorage(result),
    hasOther: false,
  };
}
