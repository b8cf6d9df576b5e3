import { reportedVersion } from '../../gates/facts.js';
import { activeLevel } from '../../gates/levels.js';
import {
  activeGates,
  fittingGates,
  gateNames,
  joinGates,
  leaveGates,
  plannedSwitchover,
  type StepGates,
} from '../../gates/of-step.js';
import { finished } from '../../plan/hash.js';
import { notLearned, type PlanInput, removed } from '../../plan/input.js';
import type { Plan, PlanNode, PlanStep, Refusal } from '../../plan/plan.js';
import { refusalsOf } from '../../plan/preconditions.js';
import { artifactRefusals, notEmptyRefusals, severalGroupsRefusals } from '../../plan/refusals.js';
import { withNodes, withRestarts } from '../../plan/restarts.js';
import { type Draft, routingEffects } from '../../plan/steps.js';
import { approved, finish, levelsOf, prepare, switchByLastNode, switchFirst } from '../../plan/steps.js';
import { understoodLevels } from '../../plan/understands.js';
import { decidePlan } from '../../plan/verdict.js';
import { compareVersions, series } from '../../plan/version-path.js';
import type { MembersView } from '../../run/activities.js';
import { membersOf } from '../../run/members.js';
import type { ClusterSpec, RollingUpgradeSpec } from '../../spec.js';
import { findNode, type GroupId, type GroupView, type NodeId, nodesOf, valueOf } from '../../view.js';
import { type Pair, type PairState, pairStates } from './next-replacement.js';
import { switchBefore } from './next-step.js';
import type { UpgradePlanInput } from './plan.js';

/** The version of a node that has not joined yet. */
const none = 'none';

const pairsOf = (replacements: Readonly<Record<NodeId, NodeId>>): Pair[] =>
  Object.entries(replacements).map(([old, fresh]) => ({ old, fresh }));

type Input = PlanInput & { readonly change: RollingUpgradeSpec };

export interface MembershipPlanInput extends UpgradePlanInput {
  readonly seen: MembersView;
  /** All nodes of the cluster file; `cluster` and `view` are of the members alone. */
  readonly declared: readonly NodeId[];
  /** The cluster with all of them; default: its members. */
  readonly file?: ClusterSpec;
}

/**
 * A rolling upgrade in which no node is swapped: new members on the target join, and old ones are removed
 * (R-ROLL 11).
 */
export function planByMembership({ upgrade, file, ...facts }: MembershipPlanInput): Plan {
  const input = { ...facts, change: upgrade };
  const { change, view, seen, declared } = input;
  const [group] = view.groups;
  const states = pairStates(pairsOf(change.replacements), seen);
  const open = states.filter((s) => !s.joined || !s.left);
  const planNode = (id: NodeId, to: string): PlanNode => {
    const node = findNode(view, id);
    const role = (node && valueOf(node.role)) ?? none;
    return { id, group: groupOf(input), role, from: reportedVersion(node) ?? notLearned, to };
  };
  const nodes = states.flatMap(({ old, fresh, joined, left }): PlanNode[] => [
    ...(left ? [] : [planNode(old, removed)]),
    { ...planNode(fresh, change.to), ...(!joined && { from: none }) },
  ]);
  // A member that leaves is checked like one that is replaced: quorum, version path and rollback.
  const changes = open.filter((s) => !s.left).map(({ old }) => planNode(old, removed));
  const steps = group && open.length > 0 ? stepsOf(input, group, open) : [];
  const unfit = severalGroupsRefusals(
    file ?? facts.cluster,
    'strategy by-membership',
    'Set spec.strategy to in-place, or use a separate cluster file for each replication group.',
  );
  const found = [
    ...pairRefusals(input, states),
    ...downRefusals(input, group),
    ...targetRefusals(input, states),
    ...(open.length === 0 ? [] : refusalsOf(input, changes, [...steps, ...everyStep(input, states)])),
  ];
  const refusals = unfit.length > 0 ? unfit : found;
  const plan = decidePlan({ nodes, steps, refusals, windows: [], isDone: open.length === 0 });
  return finished(input, plan, {
    target: change.to,
    notes: [
      ...(input.notes ?? []),
      ...declared
        .filter((id) => !nodes.some((n) => n.id === id) && !findNode(view, id))
        .map((id) => `${id} is not a cluster member and is not affected by this upgrade`),
    ],
    levels: plan.kind === 'possible' ? levelsOf(input) : undefined,
    understands: plan.kind === 'possible' ? understoodLevels(input, changes) : undefined,
  });
}

/** Every step, also those already taken: the spec of a run that is started again stays valid. */
const everyStep = (input: Input, states: PairState[]): PlanStep[] =>
  approved(
    input,
    states.flatMap(({ old, fresh }) => [add(input, fresh), remove(input, old)]),
  );

function stepsOf(input: Input, group: GroupView, open: PairState[]): PlanStep[] {
  const { change, rules } = input;
  const level = series(change.to, rules);
  const active = activeLevel(group);
  const before = rules.levels && switchBefore(group, level);
  const raised = rules.levels !== undefined && compareVersions(level, active ?? level) > 0;
  const cleared = raised || before !== undefined;
  const newMembers = open.map((s) => s.fresh);
  const drafts: Draft[] = [
    prepare(input),
    ...(before ? [switchFirst(input, group, before.how)] : []),
    ...open.flatMap(({ old, fresh, joined, left }, i) => [
      ...(joined ? [] : [add(input, fresh)]),
      ...(group.primaries.includes(old) ? [switchOver(input, group, old, newMembers)] : []),
      ...(raised && i === open.length - 1 ? [lastSwitch(input, group, old)] : []),
      ...(left ? [] : [remove(input, old, cleared && i === open.length - 1 ? level : undefined)]),
    ]),
    finish(input),
  ];
  const members = new Set([...group.nodes.map((n) => n.id), ...newMembers]);
  const staying = [...members].filter((id) => !open.some((s) => s.old === id));
  return withRestarts(input, approved(input, drafts), [withNodes(group, staying)]);
}

/** The last old member raises the feature level, as in place; a rollback needs that older ones can join. */
function lastSwitch(input: Input, group: GroupView, old: NodeId): Draft {
  const draft = switchByLastNode(input, group, old);
  if (input.rules.levels?.joinsWhileDowngrading === true) return draft;
  return {
    ...draft,
    reversibility: 'none',
    effects: [
      ...draft.effects.slice(0, -1),
      `cannot be rolled back after ${old} is removed, because members that run the older version cannot join during a downgrade; to downgrade, start a separate run with strategy in-place (${input.rules.levels?.source ?? ''})`,
    ],
  };
}

const groupOf = ({ view }: Input): GroupId => view.groups[0]?.id ?? 'default';

const add = (input: Input, node: NodeId): Draft => ({
  id: `add/${node}`,
  title: `Add ${node} with version ${input.change.to}`,
  action: { kind: 'form', stage: 'expand', node },
  reversibility: 're-roll',
  gates: gateNames(joining(input, node), {
    fitting: fittingGates(groupOf(input), input.change.to, understoodLevels(input, [])),
  }),
  effects: [
    `installs ${input.change.to} on ${node}, adds it as a learner, and starts it with an empty data directory`,
    `promotes ${node} to a voting member when it lags by at most ${input.change.learnerLag} log entries; removes the learner if the step is interrupted`,
    'verifies the new membership, and verifies replication with a canary write',
    ...routingEffects(input, (routers) => `enables ${node} in ${routers}`),
  ],
});

function joining(input: Input, node: NodeId): StepGates {
  const { to, learnerLag } = input.change;
  const levels = levelsOf(input);
  const down = levels !== undefined && compareVersions(levels.to, levels.from) < 0;
  return joinGates(
    {
      node,
      group: groupOf(input),
      version: to,
      learnerLag,
      joined: false,
      members: nodesOf(input.view).map((n) => n.id),
      level: down ? levels.to : undefined,
    },
    input.change,
  );
}

const remove = (input: Input, node: NodeId, active?: string): Draft => ({
  id: `remove/${node}`,
  title: `Remove ${node}`,
  action: { kind: 'form', stage: 'remove-member', node },
  reversibility: 're-roll',
  gates: gateNames({
    before: leaveGates(node, input.change),
    active: activeGates(groupOf(input), active),
  }),
  effects: [
    ...routingEffects(input, (routers) => `disables ${node} in ${routers}`),
    `removes ${node} from the member list and verifies that it no longer serves clients`,
    `retains the data directory of ${node}; a rollback adds the node back as a new member`,
  ],
});

const switchOver = (
  { change }: Input,
  group: GroupView,
  from: NodeId,
  candidates: readonly NodeId[],
): Draft => ({
  id: `switchover/${group.id}`,
  title: `Transfer leadership from ${from}`,
  action: { kind: 'switchover', group: group.id, from, candidates },
  reversibility: 're-roll',
  gates: gateNames(
    plannedSwitchover({ group: group.id, from, candidates, version: change.to, how: 'transfer' }, change),
  ),
  effects: [
    `transfers leadership from ${from} to a member that has caught up (candidates: ${candidates.join(', ')})`,
    'verifies that every member reports the new leader',
  ],
});

function downRefusals({ change, rules }: Input, group: GroupView | undefined): Refusal[] {
  const active = activeLevel(group);
  const to = series(change.to, rules);
  if (active === undefined || !(compareVersions(to, active) < 0)) return [];
  if (rules.levels?.joinsWhileDowngrading === true) return [];
  return [
    {
      code: 'DOWNGRADE_IN_PLACE_ONLY',
      message: `cannot downgrade from ${active} to ${to} by replacing members, because members that run the older version cannot join during a downgrade (${rules.levels?.source ?? ''})`,
      remedy: 'Set spec.strategy to in-place.',
    },
  ];
}

/** Every member is replaced or on the target already, and no node is named twice. */
function pairRefusals(
  { change, cluster, view, capabilities, declared }: Input & { declared: readonly NodeId[] },
  states: PairState[],
): Refusal[] {
  if (!capabilities.membership) {
    return [
      {
        code: 'STRATEGY_UNSUPPORTED',
        message: `strategy by-membership is not supported for ${view.system}`,
        remedy: 'Set spec.strategy to in-place.',
      },
    ];
  }
  const named = states.flatMap((s) => [s.old, s.fresh]);
  const twice = named.filter((id, i) => named.indexOf(id) !== i);
  const unknown = named.filter((id) => !declared.includes(id));
  const missing = cluster.nodes.filter(
    ({ id }) => !named.includes(id) && reportedVersion(findNode(view, id)) !== change.to,
  );
  return [
    ...twice.map((id) => ({
      code: 'REPLACEMENT_CLASH',
      node: id,
      message: `${id} appears more than once in spec.replacements`,
      remedy: 'Map each existing member to a different new node.',
    })),
    ...unknown.map((id) => ({
      code: 'UNKNOWN_NODE',
      node: id,
      message: `spec.replacements refers to node ${id}, which is not defined in cluster ${cluster.name}`,
      remedy: `Add ${id} to the cluster file, with its address and host.`,
    })),
    ...missing.map((n) => ({
      code: 'REPLACEMENT_MISSING',
      node: n.id,
      message: `member ${n.id} is not running ${change.to} and has no entry in spec.replacements`,
      remedy: `Add "${n.id}: <new node>" to spec.replacements.`,
    })),
  ];
}

/** A new node brings no data, and its host has the target. */
function targetRefusals(
  { change, artifacts, seen }: Input & { seen: MembersView },
  states: PairState[],
): Refusal[] {
  return states
    .filter((s) => !membersOf(seen).includes(s.fresh))
    .flatMap(({ fresh }) => [
      ...notEmptyRefusals(fresh, seen.empty[fresh]),
      ...artifactRefusals(artifacts, { node: fresh, version: change.to, purpose: 'upgrade' }),
    ]);
}
