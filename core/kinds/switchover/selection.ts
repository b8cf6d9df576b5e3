import type { NodeId, GroupId } from '../../view.js';
import type { ClusterSpec } from '../../spec.js';
import type { Refusal } from '../../plan/plan.js';
import { listed } from '../../format.js';

interface Selection {
  readonly to?: NodeId;
  readonly from?: NodeId;
}

export const describeSelection = ({ from, to = 'a replica' }: Selection): string =>
  from === undefined ? to : `${to} (from ${from})`;

export function selectedGroups({ nodes }: ClusterSpec, { to, from }: Selection): GroupId[] {
  const selected = (to ?? from) === undefined ? nodes : nodes.filter(({ id }) => id === to || id === from);
  return [...new Set(selected.map(({ group }) => group))];
}

export function whySelectionInvalid(
  cluster: ClusterSpec,
  { to, from }: Selection,
): Pick<Refusal, 'message' | 'remedy'> | undefined {
  if (to !== undefined && to === from)
    return {
      message: `"from" and "to" both name ${to}`,
      remedy: 'Specify two different nodes, or omit one of them.',
    };
  const groups = selectedGroups(cluster, { to, from });
  if (groups.length <= 1) return undefined;
  return {
    message: `a switchover applies to one replication group, but the request covers ${listed(groups)}`,
    remedy: 'Select one group by naming its new primary with "to", or its current primary with "from".',
  };
}

export const needsSwitchover = (primary: NodeId, { to, from = primary }: Selection): boolean =>
  primary === from && primary !== to;
