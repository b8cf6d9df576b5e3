import { isDistance } from '../../gates/facts.js';
import type { SwitchKind } from '../../plan/plan.js';
import { compareVersions } from '../../plan/version-path.js';
import type { NodeProgress } from '../../run/state.js';
import type { ClusterView, GroupId, GroupView, NodeId, NodeView } from '../../view.js';
import { valueOf } from '../../view.js';

export type NextStep =
  /** Every node that is to change is on its target. */
  | { readonly kind: 'complete' }
  | {
      readonly kind: 'replace';
      readonly node: NodeId;
      readonly group: GroupId;
      readonly to: string;
      /** The node is already out of service by our own doing: only the way forward heals it. */
      readonly resume: boolean;
    }
  | {
      readonly kind: 'switchover';
      readonly group: GroupId;
      readonly from: NodeId;
      /** Replicas on the version the old primary is to get, the preferred first. */
      readonly candidates: readonly NodeId[];
    }
  | {
      readonly kind: 'switch';
      readonly group: GroupId;
      readonly how: SwitchKind;
      readonly to: string;
      /** by-last-node: the node whose replacement raises the feature level. */
      readonly last?: NodeId;
    }
  | { readonly kind: 'stuck'; readonly message: string; readonly remedy: string };

type Switch = Extract<NextStep, { kind: 'switch' }>;

/** States of a node that a step has taken out: only going on, or back, brings it to its version. */
export const outOfService: readonly NodeProgress['status'][] = [
  'drained',
  'upgrading',
  'restarting',
  'rejoining',
  'failed',
];

/**
 * The next safe step from *here*: decided from a fresh observation and from which nodes the run itself has
 * taken out of service, never from a script. A primary that moved by itself is thereby just another start.
 */
export function nextStep(input: {
  readonly view: ClusterView;
  /** Node → the version it shall run; forward the target, back the version it came from. */
  readonly targets: Readonly<Record<NodeId, string>>;
  readonly progress: readonly NodeProgress[];
  /** Nodes the operator has told us to leave alone. */
  readonly skipped: readonly NodeId[];
  /** The preferred primaries, where there is a choice: when rolling back, those of before. */
  readonly preferredPrimaries: readonly NodeId[];
  /** The feature level that the targets bring, where the system has feature levels. */
  readonly level?: string;
  /** Groups whose feature level has been cleared to rise with their last node. */
  readonly cleared?: readonly GroupId[];
}): NextStep {
  const { view, targets, progress, skipped } = input;
  const mine = progress.find((p) => outOfService.includes(p.status) && !skipped.includes(p.id));
  const target = mine && targets[mine.id];
  if (mine && target !== undefined) {
    // A node that was handed to its caller stays the caller's, also when it has become a primary.
    const primary = mine.withCaller === undefined && view.groups.some((g) => g.primaries.includes(mine.id));
    const group = view.groups.find((g) => g.id === mine.group);
    const down = group && input.level !== undefined ? switchBefore(group, input.level) : undefined;
    // The last node may have raised the feature level: no program that does not know that level is started.
    if (down?.how === 'lower') return down;
    // A node of ours that somebody has promoted meanwhile is no longer ours to stop: it goes the way of a primary.
    if (!primary) return { kind: 'replace', node: mine.id, group: mine.group, to: target, resume: true };
  }
  for (const group of view.groups) {
    const down = input.level === undefined ? undefined : switchBefore(group, input.level);
    if (down) return down;
    const step = nextInGroup(group, targets, skipped, input.preferredPrimaries);
    if (step?.kind === 'replace' && input.level !== undefined && !input.cleared?.includes(group.id)) {
      const up = switchByLast(group, step.node, targets, input.level);
      if (up) return up;
    }
    if (step) return step;
  }
  return { kind: 'complete' };
}

/**
 * The change of the feature level that must come before any node changes: lower it, or withdraw a downgrade.
 * A feature level that is not known asks for nothing here, unless every node allows a higher one: then it may
 * rise at any moment, and the step waits until it has.
 */
export function switchBefore(group: GroupView, level: string): Switch | undefined {
  if (!group.featureLevel) return undefined;
  const active = valueOf(group.featureLevel.active);
  const downgrade = valueOf(group.featureLevel.downgrade);
  const step = { kind: 'switch', group: group.id, to: level } as const;
  if (downgrade !== undefined) {
    return compareVersions(downgrade, level) < 0 ? { ...step, how: 'cancel' } : undefined;
  }
  const above = active !== undefined && compareVersions(active, level) > 0;
  return above || everyNodeAbove(group, level) ? { ...step, how: 'lower' } : undefined;
}

/** Whether no node is left whose version keeps the group down on this feature level. */
const everyNodeAbove = (group: GroupView, level: string): boolean =>
  group.nodes.every((n) => {
    const version = valueOf(n.version);
    return version !== undefined && compareVersions(levelLike(version, level), level) > 0;
  });

/** The feature level that a version brings, with as many components as another feature level has. */
const levelLike = (version: string, level: string): string =>
  version.split('.').slice(0, level.split('.').length).join('.');

/** A withdrawn downgrade has a step of its own: approving it does not approve that the level rises later. */
export const switchStepId = (how: SwitchKind, group: GroupId): string =>
  how === 'cancel' ? `cancel/${group}` : `switch/${group}`;

/**
 * Whether replacing this node, the last that is not on its target, raises the feature level of the group. The
 * level that the group reports does not matter here: where it reports none, the approval must not be skipped.
 */
export function switchByLast(
  group: GroupView,
  node: NodeId,
  targets: Readonly<Record<NodeId, string>>,
  level: string,
): Switch | undefined {
  const old = group.nodes.filter((n) => valueOf(n.version) !== (targets[n.id] ?? valueOf(n.version)));
  const [last] = old;
  if (old.length !== 1 || last?.id !== node) return undefined;
  const version = valueOf(last.version);
  // A version that is not known may be the one that keeps the feature level down.
  if (version !== undefined && !(compareVersions(version, level) < 0)) return undefined;
  return { kind: 'switch', group: group.id, how: 'by-last-node', to: level, last: node };
}

function nextInGroup(
  group: GroupView,
  targets: Readonly<Record<NodeId, string>>,
  skipped: readonly NodeId[],
  preferred: readonly NodeId[],
): NextStep | undefined {
  const pending = replacementOrder(group, targets).filter((id) => !skipped.includes(id));
  const first = pending[0];
  if (first === undefined) return undefined;
  const to = targets[first] ?? '';
  if (!group.primaries.includes(first)) {
    return { kind: 'replace', node: first, group: group.id, to, resume: false };
  }
  const ready = group.nodes
    .filter(
      (n) =>
        n.id !== first &&
        !skipped.includes(n.id) &&
        !n.aside &&
        valueOf(n.role) === 'replica' &&
        valueOf(n.version) === targets[n.id],
    )
    .map((n) => n.id)
    .sort((a, b) => rank(preferred, a) - rank(preferred, b) || (a < b ? -1 : 1));
  if (ready.length === 0 && group.primaries.length > 1) {
    return {
      kind: 'stuck',
      message: `group ${group.id} has more than one primary: ${group.primaries.join(', ')}`,
      remedy:
        'Determine which node receives client writes, reconfigure the others as its replicas, then retry.',
    };
  }
  if (ready.length === 0) {
    return {
      kind: 'stuck',
      message: `cannot switch over from ${first}, because no eligible replica in group ${group.id} runs the target version${exceptAside(group)}`,
      remedy: 'Upgrade a replica to the target version and retry, or roll back.',
    };
  }
  return { kind: 'switchover', group: group.id, from: first, candidates: ready };
}

/** For messages: the nodes that cannot take over, each with the reason. */
const exceptAside = ({ nodes, primaries }: GroupView): string =>
  nodes
    .flatMap(({ id, aside }) => (aside && !primaries.includes(id) ? `; ${id} ${aside.reason}` : []))
    .join('');

const rank = (preferred: readonly NodeId[], id: NodeId): number => {
  const at = preferred.indexOf(id);
  return at < 0 ? preferred.length : at;
};

/**
 * The order in which the nodes of a group are replaced (R-ROLL 1): replicas that are in sync first, then the
 * others, then those that stand aside, each by lag and then by id, the primary last. Nodes that report their target are left out; a node
 * whose version is unknown is not.
 */
export function replacementOrder(
  group: GroupView,
  targets: Readonly<Record<NodeId, string>>,
): readonly NodeId[] {
  return group.nodes
    .filter((n) => targets[n.id] !== undefined && valueOf(n.version) !== targets[n.id])
    .sort(
      (a, b) =>
        replacedRank(group, a) - replacedRank(group, b) || compare(lag(a), lag(b)) || compare(a.id, b.id),
    )
    .map((n) => n.id);
}

function replacedRank(group: GroupView, node: NodeView): number {
  if (group.primaries.includes(node.id) || valueOf(node.role) === 'primary') return 3;
  if (node.aside) return 2;
  return valueOf(node.inSync) === true ? 0 : 1;
}

function lag(node: NodeView): number {
  const seen = valueOf(node.lag);
  return seen !== undefined && isDistance(seen) ? seen : Number.POSITIVE_INFINITY;
}

/** The order does not depend on the locale: replayed code must sort alike on every worker. */
const compare = <T extends string | number>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);
