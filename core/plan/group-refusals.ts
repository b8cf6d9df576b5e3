import { answers, roleIsKnown } from '../gates/facts.js';
import { sayPrimaries } from '../gates/primary.js';
import { type GroupView, valueOf } from '../view.js';
import { notLearned, type PlanInput } from './input.js';
import type { PlanNode, Refusal } from './plan.js';
import { unlearned } from './refusals.js';
import { isCommanded } from './understands.js';
import { versionPath } from './version-path.js';

/** Why a replication group as a whole forbids a run. `changes`: the nodes of the cluster that would be replaced. */
export function groupRefusals(
  input: PlanInput,
  group: GroupView,
  changes: readonly PlanNode[],
): readonly Refusal[] {
  const changing = changes.filter((c) => group.nodes.some((n) => n.id === c.id));
  return [
    ...(changing.length > 0 ? takeOverRefusals(group) : []),
    ...primaryRefusals(group),
    ...identityRefusals(group),
    ...unknownRefusals(input, group),
    ...switchoverRefusals(input, group, changing),
  ];
}

/** A learner has no vote and cannot take over. */
function takeOverRefusals(group: GroupView): Refusal[] {
  const voters = group.nodes.filter((n) => valueOf(n.role) !== 'learner');
  const aside = voters.filter((n) => n.aside && !group.primaries.includes(n.id));
  if (voters.length - aside.length >= 2) return [];
  if (aside.length > 0) {
    return [
      {
        code: 'NO_SUCCESSOR',
        message: `no node of group ${group.id} could take over: ${aside.map((n) => `${n.id} ${n.aside?.reason ?? ''}`).join('; ')}`,
        remedy: 'Stand up a replica that may lead, or let one of these, then plan again.',
      },
    ];
  }
  const ids = group.nodes.map((n) => n.id).join(', ');
  return [
    {
      code: 'SINGLE_NODE',
      node: group.nodes[0]?.id,
      message: `group ${group.id} has only ${ids || 'no node'}: no other node could take over`,
      remedy:
        'Stand up replicas first: write them into the cluster file, then rollgate grow FILE --add NODE NODE',
    },
  ];
}

function primaryRefusals(group: GroupView): Refusal[] {
  if (group.primaries.length > 1) {
    return [
      {
        code: 'TWO_PRIMARIES',
        message: `${sayPrimaries(group)} in group ${group.id}: a split brain`,
        remedy:
          'Find out which one clients have written to, rebuild the other as its replica, then plan again.',
      },
    ];
  }
  // A silent node may be the primary: it is refused for its silence, and NO_PRIMARY would be a guess.
  const silent = group.nodes.some((n) => answers(n) ?? roleIsKnown(n));
  if (group.primaries.length === 1 || silent) return [];
  return [
    {
      code: 'NO_PRIMARY',
      message: `${sayPrimaries(group)}, although ${group.nodes.map((n) => n.id).join(', ')} answer`,
      remedy: 'Bring the group to one writable primary, then plan again.',
    },
  ];
}

function identityRefusals(group: GroupView): Refusal[] {
  const identities = new Map<string, string[]>();
  for (const node of group.nodes) {
    const identity = valueOf(node.identity);
    if (identity !== undefined) identities.set(identity, [...(identities.get(identity) ?? []), node.id]);
  }
  if (identities.size < 2) return [];
  const seen = [...identities].map(([identity, ids]) => `${ids.join(', ')}: ${identity}`).join('; ');
  return [
    {
      code: 'FOREIGN_NODE',
      message: `the nodes of group ${group.id} do not hold the data of one cluster (${seen})`,
      remedy: 'Correct the addresses in the cluster file, then plan again.',
    },
  ];
}

function unknownRefusals(input: PlanInput, group: GroupView): Refusal[] {
  // A node that does not answer, or says nothing of itself, is refused by its own name already.
  if (group.nodes.some((n) => answers(n) || n.role.kind === 'unknown')) return [];
  return [...darkRefusals(group), ...(input.rules.levels || isCommanded(input) ? levelRefusals(group) : [])];
}

/** The feature level decides which way a run has to go, and which steps ask for an approval. */
function levelRefusals({ id, featureLevel: level }: GroupView): Refusal[] {
  const dark = level
    ? unlearned([
        ['the feature level it is on', level.active],
        ['whether it is being downgraded', level.downgrade],
      ])
    : ['the feature level it is on (it reports none)'];
  if (dark.length === 0) return [];
  return [
    {
      code: 'FEATURE_LEVEL_UNKNOWN',
      message: `not known of group ${id}: ${dark.join('; ')}`,
      remedy:
        "Let the group come to one feature level and the observing user read it (the system's page in the docs says how), then plan again.",
    },
  ];
}

function darkRefusals(group: GroupView): Refusal[] {
  const dark = unlearned([
    ['its epoch', group.epoch],
    ['whether others must have a write before it is acknowledged', group.durability],
  ]);
  if (dark.length === 0) return [];
  return [
    {
      code: 'NODE_STATE_UNKNOWN',
      node: group.primaries[0],
      message: `not known of group ${group.id}: ${dark.join('; ')}`,
      remedy:
        "Let the observing user read it (the system's page in the docs lists the privileges), then plan again.",
    },
  ];
}

function switchoverRefusals(input: PlanInput, group: GroupView, changing: readonly PlanNode[]): Refusal[] {
  const primary = changing.find((n) => group.primaries.includes(n.id));
  if (!primary || input.capabilities.switchover !== undefined) return [];
  return [
    {
      code: 'SWITCHOVER_UNSUPPORTED',
      node: primary.id,
      message: `${primary.id} is the primary and must be replaced, and ${input.view.system} has no switchover`,
      remedy: `Upgrade the replicas by hand, move the primary to one on ${input.change.to}, then plan again.`,
    },
  ];
}

/** Why the target cannot be reached from what the nodes run, by the system's table. */
export function versionRefusals(input: PlanInput, changes: readonly PlanNode[]): readonly Refusal[] {
  const { to } = input.change;
  const sources = [...new Set(changes.map((n) => n.from))].filter((from) => from !== notLearned);
  return sources.flatMap((from): Refusal[] => {
    const ids = changes.filter((n) => n.from === from).map((n) => n.id);
    const step = `${ids.join(', ')}: ${from} → ${to}`;
    const path = versionPath(from, to, input.rules, { wantsDowngrade: input.change.downgrade });
    switch (path.kind) {
      case 'direct':
        return [];
      case 'same':
        return [
          {
            code: 'VERSION_SPELLING',
            message: `${ids.join(', ')} report ${from}, which is ${to} written differently`,
            remedy: `Write the target as the nodes report it: to: "${from}".`,
          },
        ];
      case 'refused':
        return [
          { code: path.code, message: `${step}: ${path.reason} (${path.source})`, remedy: path.remedy },
        ];
      case 'via':
        return [
          {
            code: 'MISSING_WAYPOINT',
            message: `${step} must go by way of ${path.waypoints.join(', ')}: ${path.reason} (${path.source})`,
            remedy: `Upgrade in these steps, each a run of its own: ${[from, ...path.waypoints, to].join(' → ')}.`,
          },
        ];
    }
  });
}
