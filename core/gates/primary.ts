import { counted, namesAre } from '../format.js';
import { type ClusterView, type GroupView, type NodeId, nodesOf, type NodeView, valueOf } from '../view.js';
import {
  type Finding,
  type GateContext,
  hold,
  isDistance,
  notKnown,
  objecting,
  pass,
  whyRoleUnknown,
  whyUnhealthy,
  whyUnmet,
  whyUnreachable,
  whyWrongUpstream,
} from './facts.js';

/** The only node that takes writes, as seen; whether others are hidden is {@link checkOnePrimary}'s question. */
export const solePrimary = (group: GroupView): NodeId | undefined =>
  group.primaries.length === 1 ? group.primaries[0] : undefined;

/** "no node takes writes", or who does. */
export const sayPrimaries = (group: GroupView): string =>
  group.primaries.length === 0
    ? `no node in group ${group.id} is accepting writes`
    : group.primaries.length === 1
      ? `${group.primaries.join('')} is accepting writes`
      : `multiple nodes (${group.primaries.join(', ')}) are accepting writes`;

/** A node that does not answer, or does not say its role, could be a second primary: then nothing is known. */
export function checkOnePrimary(group: GroupView): Finding {
  if (group.primaries.length > 1) return hold(sayPrimaries(group));
  const hidden = objecting(group.nodes.flatMap((n) => whyUnreachable(n) ?? whyRoleUnknown(n) ?? []));
  if (hidden)
    return notKnown(
      `${sayPrimaries(group)}, but an undetected primary cannot be ruled out: ${hidden.observed}`,
    );
  const primary = solePrimary(group);
  if (primary === undefined) return hold(sayPrimaries(group));
  const claiming = group.nodes.filter((n) => valueOf(n.role) === 'primary').map((n) => n.id);
  if (!claiming.includes(primary))
    return hold(`${primary} is accepting writes but does not report the primary role`);
  if (claiming.length > 1) return hold(`multiple nodes (${claiming.join(', ')}) report the primary role`);
  return pass(`${primary} is the only primary`);
}

/** What speaks against a group as a whole: a node that is not healthy, then everything but one primary. */
export function whyGroupUnhealthy(group: GroupView): Finding | undefined {
  const unwell = objecting(group.nodes.flatMap((n) => whyUnhealthy(n) ?? []));
  if (unwell) return unwell;
  const primary = checkOnePrimary(group);
  return primary.verdict === 'pass' ? undefined : primary;
}

export function checkEpochGrew(group: GroupView, node: NodeId, above: number): Finding {
  if (solePrimary(group) !== node)
    return hold(`${node} should be the only primary, but ${sayPrimaries(group)}`);
  return (
    whyUnmet(group.epoch, `the epoch (timeline or term) of group ${group.id}`, (epoch) =>
      Number.isFinite(epoch) && epoch > above
        ? undefined
        : `group ${group.id} is in epoch ${epoch} (timeline or term)`,
    ) ?? pass(`${node} is the only primary (epoch ${valueOf(group.epoch) ?? ''})`)
  );
}

/** Compared with the primary's own epoch: a replica on an older one follows a history that has ended. */
export function checkReplicasFollow(group: GroupView, primary: NodeId, replicas: readonly NodeId[]): Finding {
  if (solePrimary(group) !== primary)
    return hold(`${primary} should be the only primary, but ${sayPrimaries(group)}`);
  const leading = group.nodes.find((n) => n.id === primary);
  if (!leading) return notKnown(`no status is available for ${primary}`);
  if (leading.epoch.kind === 'unknown') {
    return notKnown(
      `could not determine the epoch (timeline or term) of ${primary}: ${leading.epoch.reason}`,
    );
  }
  const wanted = leading.epoch.value;
  const objections = replicas.flatMap((id): Finding | readonly Finding[] => {
    const node = group.nodes.find((n) => n.id === id);
    if (!node) return notKnown(`no status is available for ${id}`);
    const epoch = () =>
      whyUnmet(node.epoch, `the epoch (timeline or term) of ${id}`, (e) =>
        Number.isFinite(e) && e === wanted
          ? undefined
          : `${id} is in epoch ${e}, but primary ${primary} is in epoch ${wanted}`,
      );
    // One that receives late learns of the new epoch late.
    if (node.aside?.late) return whyUnreachable(node) ?? [];
    return whyUnreachable(node) ?? whyWrongUpstream(node, primary) ?? epoch() ?? [];
  });
  const followers =
    replicas.length === 0 ? 'no replica is required to replicate' : `${namesAre(replicas)} replicating`;
  return objecting(objections) ?? pass(`${followers} from ${primary} (epoch ${wanted})`);
}

/** Nodes that the run has drained are known to be out even if the router says otherwise. */
export function checkNothingElseDrained(node: NodeId, view: ClusterView, ctx: GateContext): Finding {
  const routing = ctx.routing ?? {};
  const seen = [...nodesOf(view).map((n) => n.id), ...Object.keys(routing), ...ctx.drained];
  const others = [...new Set(seen)].filter((id) => id !== node);
  const out = others.filter((id) => ctx.drained.includes(id) || routing[id] === 'drained');
  if (out.length > 0) return hold(`${namesAre(out)} drained`);
  const dark = others.filter((id) => (routing[id] ?? 'unknown') === 'unknown');
  if (dark.length > 0)
    return notKnown(`could not determine whether client traffic is routed to ${dark.join(', ')}`);
  if (others.length === 0) return pass('the cluster has no other nodes');
  const free = others.filter((id) => routing[id] === 'not-managed');
  const unmanaged = free.length > 0 ? `; rollgate does not manage client routing for ${free.join(', ')}` : '';
  return pass(`${namesAre(others)} not drained${unmanaged}`);
}

/** Transactions begun after the drain are not waited for: they are not ours to end, and more always come. */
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
  const began = Date.parse(view.observedAt) - oldestMs;
  const drainedAt = Date.parse(since);
  if (!isDistance(count) || !isDistance(oldestMs) || Number.isNaN(drainedAt)) {
    return notKnown(`could not determine the age of the oldest client transaction on ${id} (${count} open)`);
  }
  const said = `${id} has ${counted(count, 'open client transaction')} (oldest: ${oldestMs} ms)`;
  return began >= drainedAt ? pass(`${said}, none of which started before the drain`) : hold(said);
}
