import { reportedVersion } from '../../gates/facts.js';
import { compareVersions } from '../../plan/version-path.js';
import type { MembersView } from '../../run/activities.js';
import { membersOf, unreadableMemberList, votersOf } from '../../run/members.js';
import { type GroupId, type GroupView, type NodeId, valueOf } from '../../view.js';
import { type NextStep, switchBefore } from './next-step.js';

export type NextReplacement =
  | { readonly kind: 'add'; readonly node: NodeId }
  | { readonly kind: 'remove'; readonly node: NodeId }
  | Extract<NextStep, { kind: 'switch' | 'switchover' | 'stuck' | 'complete' }>;

/**
 * The next safe step of a replacement by membership, from the member list alone: a new member joins before an old
 * one is removed, one at a time, and the one that leads goes last, after it has switched over to a new one.
 */
export function nextReplacement(input: {
  readonly seen: MembersView;
  readonly pairs: readonly Pair[];
  readonly level?: string;
  readonly cleared?: readonly GroupId[];
}): NextReplacement {
  const { seen, pairs, level } = input;
  const group = seen.view?.groups[0];
  const members = seen.members && valueOf(seen.members);
  if (!members || group?.primaries.length !== 1) return { kind: 'stuck', ...unreadableMemberList(seen) };
  const before = level === undefined ? undefined : switchBefore(group, level);
  if (before?.how === 'lower') {
    return {
      kind: 'stuck',
      message: `the feature level is already higher than ${level ?? ''}, and members that run the older version cannot join during a downgrade`,
      remedy:
        'Abort this run, which leaves the members unchanged. To downgrade, start a new run with strategy in-place.',
    };
  }
  if (before) return before;
  const states = pairStates(pairs, seen);
  const open = states.find((s) => !s.joined || !s.left);
  if (!open) return { kind: 'complete' };
  if (!open.joined) return { kind: 'add', node: open.fresh };

  if (group.primaries.includes(open.old)) {
    const candidates = states.filter((s) => s.joined).map((s) => s.fresh);
    return { kind: 'switchover', group: group.id, from: open.old, candidates };
  }
  const lastOld = states.filter((s) => !s.left).length === 1;
  const raises = level !== undefined && lastOld && holdsDown(group, open.old, level);
  if (raises && input.cleared?.includes(group.id) !== true) {
    return { kind: 'switch', group: group.id, how: 'by-last-node', to: level, last: open.old };
  }
  return { kind: 'remove', node: open.old };
}

/** A member whose version is not known may be the one that keeps the feature level down. */
function holdsDown(group: GroupView, id: NodeId, level: string): boolean {
  const version = reportedVersion(group.nodes.find((n) => n.id === id));
  return group.featureLevel !== undefined && (version === undefined || compareVersions(version, level) < 0);
}

/** One member that goes, and the node that takes its place. */
export interface Pair {
  readonly old: NodeId;
  readonly fresh: NodeId;
}

/** Where each pair stands, by the member list alone. */
export interface PairState extends Pair {
  /** The new node has its vote. */
  readonly joined: boolean;
  /** The old one is no member any more. */
  readonly left: boolean;
}

/** Pairs in the order of their names. The pair whose old member leads comes last (R-ROLL 11). */
export function pairStates(pairs: readonly Pair[], seen: MembersView): PairState[] {
  const leads = seen.view?.groups[0]?.primaries[0];
  return [...pairs]
    .sort((a, b) => Number(a.old === leads) - Number(b.old === leads) || (a.old < b.old ? -1 : 1))
    .map((pair) => ({
      ...pair,
      joined: votersOf(seen).includes(pair.fresh),
      left: !membersOf(seen).includes(pair.old),
    }));
}
