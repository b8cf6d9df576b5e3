import { counted, namesAre } from '../format.js';
import { type ClusterView, type GroupView, type NodeId, nodesOf, type NodeView, valueOf } from '../view.js';
import {
  type Finding,
  type GateContext,
  hold,
  isNonNegative,
  notKnown,
  mergeObjections,
  pass,
  whyRoleUnknown,
  whyUnhealthy,
  whyUnmet,
  whyUnreachable,
  whyWrongUpstream,
} from './checks.js';
import { isDelayedReplica } from './node-traits.js';

/** Use {@link checkOnePrimary} to also rule out an undetected primary. */
export const solePrimary = (group: GroupView): NodeId | undefined =>
  group.primaries.length === 1 ? group.primaries[0] : undefined;

export function describePrimaries({ id, primaries }: GroupView): string {
  if (primaries.length === 0) return `no node in group ${id} is accepting writes`;
  if (primaries.length === 1) return `${primaries.join('')} is accepting writes`;
  return `multiple nodes (${primaries.join(', ')}) are accepting writes`;
}

/**
 * The result is unknown if a node is unreachable or reports no role, because that node could be a second
 * primary.
 */
export function checkOnePrimary(group: GroupView): Finding {
  if (group.primaries.length > 1) return hold(describePrimaries(group));
  const hidden = mergeObjections(group.nodes.flatMap((n) => whyUnreachable(n) ?? whyRoleUnknown(n) ?? []));
  if (hidden)
    return notKnown(
      `${describePrimaries(group)}, but an undetected primary cannot be ruled out: ${hidden.observed}`,
    );
  const primary = solePrimary(group);
  if (primary === undefined) return hold(describePrimaries(group));
  const claiming = group.nodes.filter((n) => valueOf(n.role) === 'primary').map((n) => n.id);
  if (!claiming.includes(primary))
    return hold(`${primary} is accepting writes but does not report the primary role`);
  if (claiming.length > 1) return hold(`multiple nodes (${claiming.join(', ')}) report the primary role`);
  return pass(`${primary} is the only primary`);
}

export function whyGroupUnhealthy(group: GroupView): Finding | undefined {
  const unhealthy = mergeObjections(group.nodes.flatMap((n) => whyUnhealthy(n) ?? []));
  if (unhealthy) return unhealthy;
  const primary = checkOnePrimary(group);
  return primary.verdict === 'pass' ? undefined : primary;
}

/** `above` is the epoch before the switchover. */
export function checkEpochGrew(group: GroupView, node: NodeId, above: number): Finding {
  if (solePrimary(group) !== node)
    return hold(`${node} should be the only primary, but ${describePrimaries(group)}`);
  return (
    whyUnmet(group.epoch, `the epoch (timeline or term) of group ${group.id}`, (epoch) =>
      Number.isFinite(epoch) && epoch > above
        ? undefined
        : `group ${group.id} is in epoch ${epoch} (timeline or term)`,
    ) ?? pass(`${node} is the only primary (epoch ${valueOf(group.epoch) ?? ''})`)
  );
}

export function checkReplicasFollow(group: GroupView, primary: NodeId, replicas: readonly NodeId[]): Finding {
  if (solePrimary(group) !== primary)
    return hold(`${primary} should be the only primary, but ${describePrimaries(group)}`);
  const primaryNode = group.nodes.find((n) => n.id === primary);
  if (!primaryNode) return notKnown(`no status is available for ${primary}`);
  if (primaryNode.epoch.kind === 'unknown') {
    return notKnown(
      `could not determine the epoch (timeline or term) of ${primary}: ${primaryNode.epoch.reason}`,
    );
  }
  const primaryEpoch = primaryNode.epoch.value;
  const objections = replicas.flatMap((id): Finding | readonly Finding[] => {
    const node = group.nodes.find((n) => n.id === id);
    if (!node) return notKnown(`no status is available for ${id}`);
    const epoch = () =>
      whyUnmet(node.epoch, `the epoch (timeline or term) of ${id}`, (e) =>
        Number.isFinite(e) && e === primaryEpoch
          ? undefined
          : `${id} is in epoch ${e}, but primary ${primary} is in epoch ${primaryEpoch}`,
      );
    // A delayed replica reaches the new epoch later, so it only has to be reachable.
    if (isDelayedReplica(node)) return whyUnreachable(node) ?? [];
    return whyUnreachable(node) ?? whyWrongUpstream(node, primary) ?? epoch() ?? [];
  });
  const followers =
    replicas.length === 0 ? 'no replica is required to replicate' : `${namesAre(replicas)} replicating`;
  return mergeObjections(objections) ?? pass(`${followers} from ${primary} (epoch ${primaryEpoch})`);
}

/** A node that this run drained counts even if the proxy reports otherwise. */
export function checkNothingElseDrained(node: NodeId, view: ClusterView, ctx: GateContext): Finding {
  const routing = ctx.routing ?? {};
  const ids = [...nodesOf(view).map((n) => n.id), ...Object.keys(routing), ...ctx.drained];
  const others = [...new Set(ids)].filter((id) => id !== node);
  const drained = others.filter((id) => ctx.drained.includes(id) || routing[id] === 'drained');
  if (drained.length > 0) return hold(`${namesAre(drained)} drained`);
  const undetermined = others.filter((id) => (routing[id] ?? 'unknown') === 'unknown');
  if (undetermined.length > 0)
    return notKnown(`could not determine whether client traffic is routed to ${undetermined.join(', ')}`);
  if (others.length === 0) return pass('the cluster has no other nodes');
  const unmanagedIds = others.filter((id) => routing[id] === 'not-managed');
  const unmanaged =
    unmanagedIds.length > 0 ? `; rollgate does not manage client routing for ${unmanagedIds.join(', ')}` : '';
  return pass(`${namesAre(others)} not drained${unmanaged}`);
}

/** Transactions that started after the drain are ignored, because clients may keep starting new ones. */
export function checkInFlightFinished(node: NodeView, since: string, view: ClusterView): Finding {
  const { inFlight, leads, id } = node;
  const leading =
    leads &&
    whyUnmet(leads, `how many consensus groups ${id} leads`, (count) =>
      count === 0 ? undefined : `${id} is still the leader of ${counted(count, 'group')}`,
    );
  if (leading) return leading;
  if (inFlight.kind === 'unknown') {
    return notKnown(`could not count the open client transactions on ${id}: ${inFlight.reason}`);
  }
  const { count, oldestMs } = inFlight.value;
  if (inFlight.value.counted === false)
    return pass(`${id} does not report in-flight client requests, so the run did not wait for them`);
  if (count === 0) return pass(`${id} has no open client transactions`);
  const oldestStart = Date.parse(view.observedAt) - oldestMs;
  const drainedAt = Date.parse(since);
  if (!isNonNegative(count) || !isNonNegative(oldestMs) || Number.isNaN(drainedAt)) {
    return notKnown(`could not determine the age of the oldest client transaction on ${id} (${count} open)`);
  }
  const summary = `${id} has ${counted(count, 'open client transaction')} (oldest: ${oldestMs} ms)`;
  return oldestStart >= drainedAt
    ? pass(`${summary}, none of which started before the drain`)
    : hold(summary);
}
