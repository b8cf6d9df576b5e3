import type { Member } from '../ports/data-system.js';
import { type GroupId, type NodeId, valueOf } from '../view.js';
import type { MembersView } from './activities.js';
import type { RunState } from './state.js';

/** Returns the member list, which is empty if it could not be read or the cluster does not exist yet. */
export const knownMembers = ({ members }: MembersView): readonly Member[] =>
  (members && valueOf(members)) ?? [];

export const membersOf = (view: MembersView): NodeId[] => knownMembers(view).flatMap((m) => m.node ?? []);

export const votersOf = (view: MembersView): NodeId[] =>
  knownMembers(view).flatMap((m) => (m.role === 'voter' ? (m.node ?? []) : []));

export function unreadableMemberList({ members }: MembersView): { message: string; remedy: string } {
  const reason =
    members?.kind === 'unknown' ? members.reason : 'the cluster does not have exactly one reachable leader';
  return {
    message: `could not read the member list: ${reason}`,
    remedy: 'Check the server logs, and retry after the members have elected a leader.',
  };
}

export const groupsOf = ({ nodes }: RunState): GroupId[] => [...new Set(nodes.map((n) => n.group))];
