import { type ClusterView, type GroupView, type NodeId, nodesOf, type NodeView, valueOf } from '../view.js';
import {
  answers,
  type Finding,
  followsRightly,
  type GateContext,
  healthy,
  hold,
  isDistance,
  notKnown,
  objecting,
  objectionTo,
  pass,
  roleIsKnown,
} from './facts.js';

/** The only node that takes writes, as seen; whether others are hidden is {@link onePrimary}'s question. */
export const solePrimary = (group: GroupView): NodeId | undefined =>
  group.primaries.length === 1 ? group.primaries[0] : undefined;

/** "no node takes writes", or who does. */
export const sayPrimaries = (group: GroupView): string =>
  group.primaries.length === 0
    ? `no node of ${group.id} takes writes`
    : group.primaries.length === 1
      ? `${group.primaries.join('')} takes writes`
      : `${group.primaries.join(' and ')} take writes at the same time`;

/** A node that does not answer, or does not say its role, could be a second primary: then nothing is known. */
export function onePrimary(group: GroupView): Finding {
  if (group.primaries.length > 1) return hold(sayPrimaries(group));
  const hidden = objecting(group.nodes.flatMap((n) => answers(n) ?? roleIsKnown(n) ?? []));
  if (hidden) return notKnown(`${sayPrimaries(group)}; ${hidden.observed}: another primary is possible`);
  const primary = solePrimary(group);
  if (primary === undefined) return hold(sayPrimaries(group));
  const claiming = group.nodes.filter((n) => valueOf(n.role) === 'primary').map((n) => n.id);
  if (!claiming.includes(primary)) return hold(`${primary} takes writes, but does not say it is the primary`);
  if (claiming.length > 1) return hold(`${claiming.join(' and ')} each say they are the primary`);
  return pass(`${primary} is the only primary`);
}

/** What speaks against a group as a whole: a node that is not healthy, then everything but one primary. */
export function unhealthyGroup(group: GroupView): Finding | undefined {
  const unwell = objecting(group.nodes.flatMap((n) => healthy(n) ?? []));
  if (unwell) return unwell;
  const primary = onePrimary(group);
  return primary.verdict === 'pass' ? undefined : primary;
}

export function epochGrew(group: GroupView, node: NodeId, above: number): Finding {
  if (solePrimary(group) !== node) return hold(`${sayPrimaries(group)}, ${node} should alone`);
  return (
    objectionTo(
      group.epoch,
      `the epoch of ${group.id}`,
      (epoch) => Number.isFinite(epoch) && epoch > above,
      (epoch) => `the epoch of ${group.id} is ${epoch}`,
    ) ?? pass(`${node} is the only primary, on epoch ${valueOf(group.epoch) ?? ''}`)
  );
}

/** Compared with the primary's own epoch: a replica on an older one follows a history that has ended. */
export function replicasFollow(group: GroupView, primary: NodeId, replicas: readonly NodeId[]): Finding {
  if (solePrimary(group) !== primary) return hold(`${sayPrimaries(group)}, ${primary} should alone`);
  const leading = group.nodes.find((n) => n.id === primary);
  if (!leading) return notKnown(`${primary} was not observed`);
  if (leading.epoch.kind === 'unknown') {
    return notKnown(`the epoch of ${primary} is unknown: ${leading.epoch.reason}`);
  }
  const wanted = leading.epoch.value;
  const objections = replicas.flatMap((id): Finding | readonly Finding[] => {
    const node = group.nodes.find((n) => n.id === id);
    if (!node) return notKnown(`${id} was not observed`);
    const epoch = () =>
      objectionTo(
        node.epoch,
        `the epoch of ${id}`,
        (e) => Number.isFinite(e) && e === wanted,
        (e) => `${id} is on epoch ${e}, ${primary} on ${wanted}`,
      );
    // One that receives late learns of the new epoch late.
    if (node.aside?.late) return answers(node) ?? [];
    return answers(node) ?? followsRightly(node, primary) ?? epoch() ?? [];
  });
  const followers = replicas.length === 0 ? 'no replica has to follow' : `${replicas.join(', ')} following`;
  return objecting(objections) ?? pass(`${followers} ${primary} on epoch ${wanted}`);
}

/** Nodes that the run has drained are known to be out even if the router says otherwise. */
export function nothingElseDrained(node: NodeId, view: ClusterView, ctx: GateContext): Finding {
  const routing = ctx.routing ?? {};
  const seen = [...nodesOf(view).map((n) => n.id), ...Object.keys(routing), ...ctx.drained];
  const others = [...new Set(seen)].filter((id) => id !== node);
  const out = others.filter((id) => ctx.drained.includes(id) || routing[id] === 'drained');
  if (out.length > 0) return hold(`${out.join(', ')} out of client routing`);
  const dark = others.filter((id) => (routing[id] ?? 'unknown') === 'unknown');
  if (dark.length > 0) return notKnown(`the client routing of ${dark.join(', ')} is unknown`);
  if (others.length === 0) return pass('there is no other node');
  const free = others.filter((id) => routing[id] === 'not-managed');
  const unmanaged = free.length > 0 ? `; the client routing of ${free.join(', ')} is not managed` : '';
  return pass(`none of ${others.join(', ')} is out of client routing${unmanaged}`);
}

/** Transactions begun after the drain are not waited for: they are not ours to end, and more always come. */
export function inFlightFinished(node: NodeView, since: string, view: ClusterView): Finding {
  const { inFlight, leads, id } = node;
  const leading =
    leads &&
    objectionTo(
      leads,
      `what ${id} leads`,
      (count) => count === 0,
      (count) => `${id} still leads ${count} ${count === 1 ? 'group' : 'groups'}`,
    );
  if (leading) return leading;
  if (inFlight.kind === 'unknown') {
    return notKnown(`the client transactions on ${id} are unknown: ${inFlight.reason}`);
  }
  const { count, oldestMs, counted } = inFlight.value;
  if (counted === false)
    return pass(`${id} does not count what its clients have begun; nothing was waited for`);
  if (count === 0) return pass(`no client transaction on ${id}`);
  const began = Date.parse(view.observedAt) - oldestMs;
  const drainedAt = Date.parse(since);
  if (!isDistance(count) || !isDistance(oldestMs) || Number.isNaN(drainedAt)) {
    return notKnown(`${count} client transactions on ${id}, the age of the oldest is not known`);
  }
  const said = `${count} client ${count === 1 ? 'transaction' : 'transactions'} on ${id}, the oldest ${oldestMs} ms old`;
  return began >= drainedAt ? pass(`${said}: begun since the drain`) : hold(said);
}
