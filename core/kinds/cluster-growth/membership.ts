import { type ClusterView, type GroupId, type NodeId, valueOf } from '../../view.js';

/** The last observed state of one consensus group. A value that could not be determined is omitted. */
export interface GroupMembership {
  readonly group: GroupId;
  readonly leader?: NodeId;
  readonly term?: number;
  readonly members: readonly { readonly node: NodeId; readonly applied?: number }[];
}

export const membershipOf = ({ groups }: ClusterView, members: readonly NodeId[]): GroupMembership[] =>
  groups.map(({ id, primaries, epoch, nodes }) => ({
    group: id,
    leader: primaries.length === 1 ? primaries[0] : undefined,
    term: valueOf(epoch),
    members: nodes
      .filter((n) => members.includes(n.id))
      .map((n) => ({ node: n.id, applied: valueOf(n.position)?.offset })),
  }));

export const describeMembership = (groups: readonly GroupMembership[] = []): string[] =>
  groups.map(({ group, leader = 'unknown', term = 'unknown', members }) => {
    const list = members.map(({ node, applied = 'unknown' }) => `${node} (applied index ${applied})`);
    return `${groups.length > 1 ? `${group}: ` : ''}leader ${leader}, term ${term}, members ${list.join(', ')}`;
  });
