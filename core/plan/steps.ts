import type { GateName } from '../gates/gate.js';
import {
  activeGates,
  endCopies,
  endGates,
  gateNames,
  plannedSwitchover,
  replaceGates,
  savedGates,
  switchGates,
} from '../gates/of-step.js';
import {
  replacementOrder,
  switchBefore,
  switchByLast,
  switchStepId,
} from '../kinds/rolling-upgrade/next-step.js';
import { duration } from '../text.js';
import { type GroupView, type NodeId, unknown, valueOf } from '../view.js';
import { comparesAtEnd, savingEffects } from './capabilities.js';
import { acceptedStop, isByCaller, notLearned, type PlanInput, routersOf } from './input.js';
import type { Plan, PlanStep, SwitchKind } from './plan.js';
import { understoodLevels } from './understands.js';
import { compareVersions, runsLater, series } from './version-path.js';

/** The steps of a rolling upgrade, in order, as they look from here. */
export function stepsOf(input: PlanInput): PlanStep[] {
  return approved(input, [
    prepare(input),
    ...input.view.groups.flatMap((g) => groupSteps(input, g)),
    finish(input),
  ]);
}

/** The steps, each with whether it waits for an approval. */
export function approved(input: PlanInput, steps: readonly Draft[]): PlanStep[] {
  const { before } = input.change.approvals;
  return steps.map((step, i) => ({
    ...step,
    approval:
      before.includes(step.id) ||
      (i === 0 && before.includes('start')) ||
      (step.action.kind === 'switchover' && before.includes('switchover')) ||
      (step.action.kind === 'switch' && (input.change.switch.approval || before.includes('switch'))),
  }));
}

export type Draft = Omit<PlanStep, 'approval'>;

/** @param triesCanary whether the run stops nodes that serve today, so that a canary is tried first */
export function prepare({ change, capabilities }: PlanInput, triesCanary = true): Draft {
  const { probe } = change;
  const { probedGroups } = capabilities;
  const crowd = probe.writers === 1 ? '1 writer' : `${probe.writers} writers`;
  const writers =
    probedGroups === undefined
      ? crowd
      : `${Math.max(probe.writers, probedGroups)} writers spread over ${probedGroups} shards`;
  return {
    id: 'prepare',
    title: 'Prepare',
    action: { kind: 'prepare' },
    reversibility: 'free',
    gates: gateNames(savedGates(capabilities), triesCanary ? { canary: 'canary-replicated' } : {}),
    effects: [
      ...savingEffects(capabilities),
      'creates scratch objects of its own on the primary, for canaries and the write ledger',
      probe.enabled
        ? `starts the probe: ${writers}, one write each every ${duration(probe.interval)}`
        : 'starts no probe: nothing will be proven about the writes of clients',
    ],
  };
}

export function finish(input: PlanInput): Draft {
  const { change } = input;
  const levels = levelsOf(input);
  return {
    id: 'finish',
    title: 'Finish',
    action: { kind: 'finish' },
    reversibility: 'free',
    gates: gateNames({
      end: endGates(
        input.view.groups.map((g) => ({ group: g.id, versions: targetsOf(input, g) })),
        levels?.to,
      ),
      ...endCopies(input.capabilities),
    }),
    effects: [
      `verifies that every node reports ${change.to} and the cluster is healthy`,
      ...(levels ? [`verifies that every node is on feature level ${levels.to}`] : []),
      ...(comparesAtEnd(input.capabilities) ? ['compares the copies of all nodes'] : []),
      ...closing(input),
    ],
  };
}

/** The effects with which every run on a living cluster ends. */
export const closing = ({ change }: PlanInput): string[] => [
  ...(change.probe.enabled
    ? ['stops the probe and reads every write it had acknowledged back: one lost write fails the run']
    : []),
  'removes the scratch objects',
  'writes summary and report',
];

const targetsOf = ({ change }: PlanInput, group: GroupView): Record<NodeId, string> =>
  Object.fromEntries(group.nodes.map((n) => [n.id, change.to]));

function groupSteps(input: PlanInput, group: GroupView): Draft[] {
  const targets = targetsOf(input, group);
  const order = replacementOrder(group, targets);
  const level = series(input.change.to, input.rules);
  const before = input.rules.levels && switchBefore(group, level);
  return [
    ...(before && order.length > 0 ? [switchFirst(input, group, before.how)] : []),
    ...order.flatMap((id, i) => {
      const last = i === order.length - 1;
      const switchover = group.primaries.includes(id);
      const raised = last && raises(input, group, id);
      // A feature level that was cleared is up on every node when the last one is done.
      const active = last && (raised || before !== undefined) ? level : undefined;
      return [
        ...(switchover ? [switchOver(input, group, id)] : []),
        ...(raised ? [switchByLastNode(input, group, id)] : []),
        replaceReplica(input, group, id, active),
      ];
    }),
  ];
}

const activeLevel = (group: GroupView): string | undefined =>
  group.featureLevel && valueOf(group.featureLevel.active);

/** Whether the last node raises the feature level: only if its own version brings an earlier one. */
const raises = ({ change, rules }: PlanInput, group: GroupView, last: NodeId): boolean =>
  rules.levels !== undefined &&
  switchByLast(group, last, { [last]: change.to }, series(change.to, rules)) !== undefined;

/**
 * The feature levels that the former versions and the target bring; `undefined`: all are on that of the
 * target. A downgrade that another run has half done counts: each node must still be asked for its own level.
 */
export function levelsOf({ change, rules, view }: PlanInput): Plan['levels'] {
  if (!rules.levels) return undefined;
  const to = series(change.to, rules);
  const versions = view.groups.flatMap((g) => g.nodes.flatMap((n) => valueOf(n.version) ?? []));
  const brought = versions.map((version) => series(version, rules)).sort(compareVersions);
  const active = view.groups.map(activeLevel);
  const downgrade = view.groups.map((g) => g.featureLevel && valueOf(g.featureLevel.downgrade));
  const concerned =
    downgrade.some((level) => level !== undefined) ||
    [...brought, ...active].some((level) => level !== undefined && level !== to);
  const [from] = brought;
  return concerned && from !== undefined ? { from, to } : undefined;
}

/** The system raises the feature level when this node changes: whoever may say no must say it before. */
export function switchByLastNode(input: PlanInput, group: GroupView, last: NodeId): Draft {
  const { change, rules, capabilities } = input;
  const from = activeLevel(group) ?? notLearned;
  const to = series(change.to, rules);
  const back = rules.levels?.lowered === 'by-command';
  const { burnIn } = change.switch;
  return {
    id: switchStepId('by-last-node', group.id),
    title: `Let the feature level go ${from} → ${to}, with ${last} as the last node`,
    action: { kind: 'switch', group: group.id, from, to, how: 'by-last-node', last },
    reversibility: back ? 're-roll' : 'none',
    gates: switchNames(input, group, { how: 'by-last-node', from, to, last }),
    effects: [
      `${view(input)} raises its feature level by itself as soon as its last node changes: this is the last moment at which nothing has been switched`,
      ...savingEffects(capabilities),
      ...(burnIn > 0 ? [`lets every node hold for ${duration(burnIn)}`] : []),
      back
        ? `after ${last} the rollback is the downgrade of ${view(input)} to ${from}, one feature level only: rollback takes it`
        : `after ${last} there is no rollback`,
    ],
  };
}

export function switchFirst(input: PlanInput, group: GroupView, how: SwitchKind): Draft {
  const { change, rules, capabilities } = input;
  // A feature level that is to be lowered may still be on its way up.
  const from = (how === 'lower' ? levelsOf(input)?.from : activeLevel(group)) ?? notLearned;
  const to = series(change.to, rules);
  return {
    id: switchStepId(how, group.id),
    title:
      how === 'cancel'
        ? `Cancel the downgrade of ${group.id}`
        : `Downgrade the feature level ${from} → ${to}`,
    action: { kind: 'switch', group: group.id, from, to, how },
    reversibility: 're-roll',
    gates: switchNames(input, group, { how, from, to, last: undefined }),
    effects: [
      ...savingEffects(capabilities),
      how === 'cancel'
        ? `withdraws the downgrade that is under way, so that the feature level can be ${to}`
        : `lets ${view(input)} validate the downgrade to ${to}, then enables it; every node must be on ${to} itself before it is replaced`,
    ],
  };
}

const switchNames = (
  input: PlanInput,
  group: GroupView,
  step: Pick<Parameters<typeof switchGates>[0], 'how' | 'from' | 'to' | 'last'>,
): GateName[] =>
  gateNames(
    switchGates(
      {
        ...{ ...step, group: group.id, versions: targetsOf(input, group) },
        ...{ members: group.nodes.map((n) => n.id) },
        ...{ burnIn: input.change.switch.burnIn, means: input.capabilities },
      },
      input.change,
    ),
  );

const view = (input: PlanInput): string => input.view.system;

function replace(
  input: PlanInput,
  group: GroupView,
  node: NodeId,
): Pick<Draft, 'id' | 'title' | 'action' | 'reversibility'> {
  const seen = group.nodes.find((n) => n.id === node);
  const from = (seen && valueOf(seen.version)) ?? notLearned;
  const { to } = input.change;
  return {
    id: `replace/${node}`,
    title: `Replace ${node}: ${from} → ${to}`,
    action: { kind: 'replace', node, from, to },
    reversibility: 're-roll',
  };
}

/** A program of the target knows no later feature level than its own: the node's data must not be on one. */
function goesDown({ change, rules }: PlanInput, group: GroupView, node: NodeId): boolean {
  const version = valueOf(group.nodes.find((n) => n.id === node)?.version ?? unknown('not observed'));
  return rules.levels !== undefined && runsLater(version, series(change.to, rules));
}

function replaceReplica(input: PlanInput, group: GroupView, node: NodeId, active: string | undefined): Draft {
  const { change, cluster, capabilities } = input;
  const routers = routersOf(cluster).join(', ');
  const byCaller = isByCaller(change);
  const late = group.nodes.some((n) => n.id === node && n.aside?.late);
  const { before, artifact, ...later } = replaceGates(
    {
      ...{ node, group: group.id, to: change.to, versions: [change.to], since: input.view.observedAt },
      level: goesDown(input, group, node) ? series(change.to, input.rules) : undefined,
      understood: understoodLevels(input, []),
    },
    change,
  );
  return {
    ...replace(input, group, node),
    gates: gateNames(
      { before, ...(byCaller ? {} : { artifact }), ...later },
      { active: activeGates(group.id, active) },
    ),
    effects: [
      ...windowEffects(input, node),
      routers === '' ? unmanaged : `takes ${node} out of client routing (${routers})`,
      ...(capabilities.handsOver ? [`lets ${node} hand over every group that it leads`] : []),
      `waits up to ${duration(change.timeouts.drain)} for its client transactions${late ? '' : ' and for lag 0'}`,
      byCaller
        ? `leaves ${node} to its caller, who installs ${change.to} and says when it is up again`
        : `stops ${node} cleanly, verifies and installs ${change.to}, starts it`,
      ...(capabilities.attaches ? ['tells it to follow the primary'] : []),
      `waits up to ${duration(change.timeouts.rejoin)} until it ${late ? 'serves' : 'has caught up and shows a canary'}`,
      ...(routers === '' ? [] : [`puts ${node} back into client routing`]),
      `lets it hold for ${duration(change.soak)}`,
    ],
  };
}

export function switchOver(input: PlanInput, group: GroupView, from: NodeId): Draft {
  const { change, cluster } = input;
  const routers = routersOf(cluster).join(', ');
  const candidates = group.nodes
    .filter((n) => n.id !== from && valueOf(n.role) !== 'learner' && !n.aside)
    .map((n) => n.id);
  return {
    id: `switchover/${group.id}`,
    title: `Switch over from ${from}`,
    action: { kind: 'switchover', group: group.id, from, candidates },
    reversibility: 're-roll',
    gates: gateNames(
      plannedSwitchover(
        {
          ...{ group: group.id, from, candidates, version: change.to, versions: [change.to] },
          how: input.capabilities.switchover,
        },
        change,
      ),
    ),
    effects: [
      ...windowEffects(input, from),
      `proves replication with a canary from ${from}`,
      ...movingEffects(input, group, from, [...candidates].sort().join(', ')),
      ...(input.capabilities.attaches ? ['tells the other nodes to follow it'] : []),
      routers === ''
        ? unmanaged
        : `sends clients to the new primary (${routers}); where a router can hold them, they wait until then and see no error`,
    ],
  };
}

function movingEffects(
  { capabilities, change }: PlanInput,
  group: GroupView,
  from: NodeId,
  candidates: string,
): string[] {
  switch (capabilities.switchover) {
    case 'transfer':
      return [
        valueOf(group.durability) === 'asynchronous'
          ? `transfers the primary to one of ${candidates} that is in sync and runs ${change.to}: ${from} has to hold writes until that one has the last`
          : `transfers the primary to the one of ${candidates} that has every entry and runs ${change.to}: one committed operation, whose new epoch fences ${from}`,
        'verifies by asking every node that it leads; clients write again',
      ];
    case 'handover':
      return [
        `lets the manager of the cluster move the primary to one of ${candidates} that runs ${change.to}: it stops ${from}, and clients cannot write until it has promoted that one, as it is`,
        'verifies the new epoch, the only primary and its replicas',
      ];
    case 'fence':
    case undefined:
      return [
        `fences ${from}: stops it cleanly and records its final position; from here clients cannot write`,
        `promotes the one of ${candidates} that has applied exactly that position and runs ${change.to}; clients write again`,
        `starts ${from} again, as a replica`,
        'verifies the new epoch, the only primary and its replicas',
        `puts both sides back as they were if this takes longer than ${duration(change.timeouts.switchover)}`,
      ];
  }
}

export const unmanaged = 'client routing is not managed: clients must find the primary themselves';

export function windowEffects(input: PlanInput, node: NodeId): string[] {
  const window = acceptedStop(input, node);
  if (!window) return [];
  return [
    `opens the window ${window.name}, which the spec accepts`,
    ...window.borrow.map(
      (b) => `borrows ${b.setting} of ${b.node}: "${b.value}" for the time, the former value afterwards`,
    ),
  ];
}
