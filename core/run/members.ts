import type { Member } from '../ports/data-system.js';
import { type GroupId, type NodeId, valueOf } from '../view.js';
import type { MembersView } from './activities.js';
import type { RunState } from './state.js';

/* Helpers for the member list that a consensus system, such as etcd, reports. */

/** Returns the member list, which is empty if it could not be read or the cluster does not exist yet. */
export const knownMembers = ({ members }: MembersView): readonly Member[] =>
  (members && valueOf(members)) ?? [];

/** Returns the nodes of the cluster file that appear in the member list. */
export const membersOf = (view: MembersView): NodeId[] => knownMembers(view).flatMap((m) => m.node ?? []);

/** Returns the nodes of the cluster file that are voting members. */
export const votersOf = (view: MembersView): NodeId[] =>
  knownMembers(view).flatMap((m) => (m.role === 'voter' ? (m.node ?? []) : []));

/** Describes the failure of a step that needs the member list from a single leader. */
export function unreadableMemberList({ members }: MembersView): { message: string; remedy: string } {
  const reason =
    members?.kind === 'unknown' ? members.reason : 'the cluster does not have exactly one reachable leader';
  return {
    message: `could not read the member list: ${reason}`,
    remedy: 'Check the server logs, and retry after the members have elected a leader.',
  };
}

/** Returns the replication groups that a run covers, in plan order. */
export const groupsOf = ({ nodes }: RunState): GroupId[] => [...new Set(nodes.map((n) => n.group))];
