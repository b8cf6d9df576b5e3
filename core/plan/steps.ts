import { reportedVersion } from '../gates/checks.js';
import type { GateName } from '../gates/gate.js';
import { activeLevel } from '../gates/levels.js';
import {
  activeGates,
  finalComparisonGates,
  endGates,
  gateNames,
  plannedSwitchover,
  replaceGates,
  backupGates,
  switchGates,
} from '../gates/step-gates.js';
import {
  replacementOrder,
  initialLevelChange,
  levelRiseByLastNode,
  switchStepId,
} from '../kinds/rolling-upgrade/next-step.js';
import { counted, duration } from '../format.js';
import type { RunSettings } from '../spec.js';
import { type GroupView, type NodeId, valueOf } from '../view.js';
import { comparesAtEnd, backupEffects } from './capabilities.js';
import { acceptedStopRisk, usesExternalUpdater, unknownLabel, type PlanInput, routersOf } from './input.js';
import type { Plan, PlanStep, SwitchKind } from './plan.js';
import { supportedLevels } from './supported-levels.js';
import { compareVersions, mayBeLaterSeries, series } from './version-path.js';

/*
 * Builds the plan steps of a rolling upgrade, several of which other kinds of run reuse. A step lists its
 * gates (health conditions) and describes its actions (`effects`) for the operator. The workflow selects the
 * actual steps from fresh observations; see `kinds/rolling-upgrade/next-step.ts`.
 *
 * The order is `prepare`, then for each replication group its replicas, a switchover and the old primary, and
 * then `finish`. The stored action `replace` upgrades a node in place. The reversibility `re-roll` means that a
 * rollback repeats the procedure in reverse, and `free` means that it only cleans up.
 *
 * A `switch` step is unrelated to a switchover. It changes the feature level, which is the cluster-wide version
 * of behavior and formats, such as etcd's cluster version. If `rules.levels` is set, the level rises
 * automatically once every node runs the new release series. An upgrade therefore has its `switch` step before
 * the last node, whereas a downgrade must lower the level before the first node.
 */

/** Returns the expected steps of a rolling upgrade, in order. */
export function upgradeSteps(input: PlanInput): PlanStep[] {
  return withApprovals(input, [
    draftPrepare(input),
    ...input.view.groups.flatMap((g) => groupSteps(input, g)),
    draftFinish(input),
  ]);
}

/** Marks the steps that require approval. */
export function withApprovals(input: PlanInput, steps: readonly Draft[]): PlanStep[] {
  // `approvals.before` lists step IDs, `start` for the first step, or a kind of step.
  const { before: requested } = input.change.approvals;
  return steps.map((step, i) => ({
    ...step,
    approval:
      requested.includes(step.id) ||
      (i === 0 && requested.includes('start')) ||
      (step.action.kind === 'switchover' && requested.includes('switchover')) ||
      (step.action.kind === 'switch' && (input.change.switch.approval || requested.includes('switch'))),
  }));
}

/** A step before {@link withApprovals} has determined whether it requires approval. */
export type Draft = Omit<PlanStep, 'approval'>;

/** The fields that the first and last steps have in every kind of run. */
export const prepareStep = {
  id: 'prepare',
  title: 'Prepare the cluster',
  action: { kind: 'prepare' },
  reversibility: 'free',
} as const;
export const finishStep = {
  id: 'finish',
  title: 'Verify, clean up and write the report',
  action: { kind: 'finish' },
  reversibility: 'free',
} as const;

/** Describes the start of the write probe. `shards` is set if each replication group has its own writers. */
export function probeEffect({ enabled, writers, interval }: RunSettings['probe'], shards?: number): string {
  if (!enabled) return 'skips the write probe, so downtime and lost writes are not measured';
  const clients =
    shards === undefined
      ? counted(writers, 'writer')
      : `${Math.max(writers, shards)} writers across ${shards} shards`;
  return `starts the write probe (${clients}, write interval ${duration(interval)})`;
}

/**
 * Returns the first step. Set `triesCanary` if the run stops serving nodes, so that replication is verified
 * first.
 */
export function draftPrepare({ change, capabilities }: PlanInput, triesCanary = true): Draft {
  return {
    ...prepareStep,
    gates: gateNames(backupGates(capabilities), triesCanary ? { canary: 'canary-replicated' } : {}),
    effects: [
      ...backupEffects(capabilities),
      'creates temporary test tables or keys on the primary for canary writes and the write probe',
      probeEffect(change.probe, capabilities.probedGroups),
    ],
  };
}

export function draftFinish(input: PlanInput): Draft {
  const { change } = input;
  const levels = plannedLevels(input);
  return {
    ...finishStep,
    gates: gateNames({
      end: endGates(
        input.view.groups.map((g) => ({ group: g.id, versions: targetsOf(input, g) })),
        levels?.to,
      ),
      ...finalComparisonGates(input.capabilities),
    }),
    effects: [
      `verifies that every node runs ${change.to} and the cluster is healthy`,
      ...(levels ? [`verifies that every node is at feature level ${levels.to}`] : []),
      ...(comparesAtEnd(input.capabilities) ? ['verifies that all nodes have identical data'] : []),
      ...cleanupEffects(input),
    ],
  };
}

/** Describes the final actions of every run on an existing cluster. */
export const cleanupEffects = ({ change }: PlanInput): string[] => [
  ...(change.probe.enabled
    ? ['stops the write probe and fails the run if any acknowledged write is missing']
    : []),
  'removes the temporary test data',
  'writes the report',
];

const targetsOf = ({ change }: PlanInput, group: GroupView): Record<NodeId, string> =>
  Object.fromEntries(group.nodes.map((n) => [n.id, change.to]));

/** Returns the steps that upgrade one replication group, with the primary last. */
function groupSteps(input: PlanInput, group: GroupView): Draft[] {
  const order = replacementOrder(group, targetsOf(input, group));
  const level = series(input.change.to, input.rules);
  const initialChange = input.rules.levels && initialLevelChange(group, level);
  return [
    ...(initialChange && order.length > 0 ? [draftInitialLevelChange(input, group, initialChange.how)] : []),
    ...order.flatMap((id, i) => {
      const isLast = i === order.length - 1;
      const levelRises = isLast && raisesLevel(input, group, id);
      // If the feature level changes, every node must report the new level after the last node is done.
      const finalLevel = isLast && (levelRises || initialChange !== undefined) ? level : undefined;
      return [
        ...(group.primaries.includes(id) ? [draftSwitchover(input, group, id)] : []),
        ...(levelRises ? [draftLevelRise(input, group, id)] : []),
        upgradeStep(input, group, id, finalLevel),
      ];
    }),
  ];
}

/** Whether upgrading the last node raises the feature level, which requires that it runs an older series. */
const raisesLevel = ({ change, rules }: PlanInput, group: GroupView, lastNode: NodeId): boolean =>
  rules.levels !== undefined &&
  // Only this node is given a target, so the others count as upgraded, as they will be by then.
  levelRiseByLastNode(group, lastNode, { [lastNode]: change.to }, series(change.to, rules)) !== undefined;

/**
 * Returns the feature levels of the oldest running version and of the target, or `undefined` if no level
 * changes. A partial downgrade by another run counts as a change, because each node's level must still be
 * checked.
 */
export function plannedLevels({ change, rules, view }: PlanInput): Plan['levels'] {
  if (!rules.levels) return undefined;
  const to = series(change.to, rules);
  const versions = view.groups.flatMap((g) => g.nodes.flatMap((n) => valueOf(n.version) ?? []));
  const runningLevels = versions.map((version) => series(version, rules)).sort(compareVersions);
  const active = view.groups.map(activeLevel);
  const downgrade = view.groups.map((g) => g.featureLevel && valueOf(g.featureLevel.downgrade));
  const changesLevel =
    downgrade.some((level) => level !== undefined) ||
    [...runningLevels, ...active].some((level) => level !== undefined && level !== to);
  const [from] = runningLevels;
  return changesLevel && from !== undefined ? { from, to } : undefined;
}

/**
 * Returns the checks and approval that precede the last node, whose upgrade raises the feature level
 * automatically.
 */
export function draftLevelRise(input: PlanInput, group: GroupView, lastNode: NodeId): Draft {
  const { change, rules, capabilities } = input;
  const from = activeLevel(group) ?? unknownLabel;
  const to = series(change.to, rules);
  const isReversible = rules.levels?.lowered === 'by-command';
  const { burnIn } = change.switch;
  return {
    id: switchStepId('by-last-node', group.id),
    title: `Allow the feature level to rise from ${from} to ${to}`,
    action: { kind: 'switch', group: group.id, from, to, how: 'by-last-node', last: lastNode },
    reversibility: isReversible ? 're-roll' : 'none',
    gates: switchGateNames(input, group, { how: 'by-last-node', from, to, last: lastNode }),
    effects: [
      `runs the final checks before ${lastNode}, the last node, is upgraded; ${input.view.system} then raises the feature level automatically`,
      ...backupEffects(capabilities),
      ...(burnIn > 0 ? [`requires all nodes to stay healthy for ${duration(burnIn)} (burn-in)`] : []),
      isReversible
        ? `can still be rolled back after ${lastNode} is upgraded, using ${input.view.system}'s downgrade procedure to return to ${from}`
        : `cannot be rolled back after ${lastNode} is upgraded`,
    ],
  };
}

/** Returns the step that lowers the feature level or cancels a downgrade before any node changes. */
export function draftInitialLevelChange(input: PlanInput, group: GroupView, how: SwitchKind): Draft {
  const { change, rules, capabilities } = input;
  // Derive the level to lower from the versions, because the reported level may not have risen yet.
  const from = (how === 'lower' ? plannedLevels(input)?.from : activeLevel(group)) ?? unknownLabel;
  const to = series(change.to, rules);
  return {
    id: switchStepId(how, group.id),
    title:
      how === 'cancel'
        ? `Cancel the downgrade of group ${group.id}`
        : `Downgrade the feature level from ${from} to ${to}`,
    action: { kind: 'switch', group: group.id, from, to, how },
    reversibility: 're-roll',
    gates: switchGateNames(input, group, { how, from, to, last: undefined }),
    effects: [
      ...backupEffects(capabilities),
      how === 'cancel'
        ? `cancels the downgrade in progress, so that the feature level can return to ${to}`
        : `validates and enables the downgrade to ${to}; each node must report that feature level before its binary is downgraded`,
    ],
  };
}

/**
 * Returns the gates of a feature level change. `last` is the node whose upgrade raises the level, and the
 * capabilities (`means`) determine whether the data is compared and backed up first.
 */
const switchGateNames = (
  input: PlanInput,
  group: GroupView,
  step: Pick<Parameters<typeof switchGates>[0], 'how' | 'from' | 'to' | 'last'>,
): GateName[] =>
  gateNames(
    switchGates(
      {
        ...step,
        group: group.id,
        versions: targetsOf(input, group),
        members: group.nodes.map((n) => n.id),
        burnIn: input.change.switch.burnIn,
        means: input.capabilities,
      },
      input.change,
    ),
  );

/**
 * Returns the step that drains a node, upgrades it in place and returns it to service. If `finalLevel` is
 * set, the whole group must reach that feature level afterward.
 */
function upgradeStep(input: PlanInput, group: GroupView, node: NodeId, finalLevel?: string): Draft {
  const { change, capabilities } = input;
  const isExternal = usesExternalUpdater(change);
  const { to } = change;
  const observed = group.nodes.find((n) => n.id === node);
  const from = reportedVersion(observed) ?? unknownLabel;
  const isDelayed = observed?.aside?.late === true;
  const level = series(to, input.rules);
  // An older binary cannot open data at a higher feature level, so the node must lower its level first.
  const lowersLevel = input.rules.levels !== undefined && mayBeLaterSeries(reportedVersion(observed), level);
  const gates = replaceGates(
    {
      node,
      group: group.id,
      to,
      versions: [to],
      since: input.view.observedAt,
      level: lowersLevel ? level : undefined,
      // If a command sets the feature level, the level must be one that the target version supports.
      understood: supportedLevels(input, []),
    },
    change,
  );
  return {
    id: `replace/${node}`,
    title: `${compareVersions(to, from) < 0 ? 'Downgrade' : 'Upgrade'} ${node} from ${from} to ${to}`,
    action: { kind: 'replace', node, from, to },
    reversibility: 're-roll',
    // An external updater supplies its own installation files (`artifact`), so rollgate does not verify them.
    gates: gateNames(isExternal ? { ...gates, artifact: [] } : gates, {
      active: activeGates(group.id, finalLevel),
    }),
    effects: [
      ...riskEffects(input, node),
      drainEffect(input, node),
      // With `handsOver`, even a replica can lead additional consensus groups, which it gives up when
      // drained.
      ...(capabilities.handsOver ? [`transfers leadership of every consensus group that ${node} leads`] : []),
      `waits up to ${duration(change.timeouts.drain)} for open transactions to finish${isDelayed ? '' : ' and replication lag to reach zero'}`,
      isExternal
        ? `waits for the external updater to install ${change.to} on ${node} and run \`rollgate rejoin\``
        : `shuts down ${node} cleanly, verifies and installs ${change.to}, and starts the node`,
      // With `attaches`, replicas do not find the primary automatically.
      ...(capabilities.attaches ? [`configures ${node} to replicate from the primary`] : []),
      `waits up to ${duration(change.timeouts.rejoin)} for ${node} to ${isDelayed ? 'accept connections' : 'catch up and receive a canary write'}`,
      ...routingEffects(input, (routers) => `enables ${node} in ${routers}`),
      `requires ${node} to stay healthy for ${duration(change.soak)} (soak period)`,
    ],
  };
}

/** Returns the step that moves the primary role away from the node `from`. */
export function draftSwitchover(input: PlanInput, group: GroupView, from: NodeId): Draft {
  const { change, cluster, capabilities } = input;
  const routers = routersOf(cluster).join(', ');
  // Learners (non-voting members) and special-purpose replicas (`aside`) are never promoted.
  const candidates = group.nodes
    .filter((n) => n.id !== from && valueOf(n.role) !== 'learner' && !n.aside)
    .map((n) => n.id);
  const how = capabilities.switchover;
  const move = { group: group.id, from, candidates };
  return {
    id: `switchover/${group.id}`,
    title: how === 'transfer' ? `Transfer leadership from ${from}` : `Switch over from ${from}`,
    action: { kind: 'switchover', ...move },
    reversibility: 're-roll',
    gates: gateNames(plannedSwitchover({ ...move, version: change.to, versions: [change.to], how }, change)),
    effects: [
      ...riskEffects(input, from),
      `verifies replication with a canary write on ${from}`,
      ...switchoverEffects(input, group, from, [...candidates].sort().join(', ')),
      ...(capabilities.attaches ? ['configures the other nodes to replicate from the new primary'] : []),
      routers === ''
        ? noProxyEffect
        : `redirects ${routers} to the new primary; a proxy that supports pausing queues client requests during the switchover`,
    ],
  };
}

function switchoverEffects(
  { capabilities, change }: PlanInput,
  group: GroupView,
  from: NodeId,
  candidates: string,
): string[] {
  switch (capabilities.switchover) {
    case 'transfer':
      return [
        valueOf(group.durability) === 'asynchronous'
          ? `promotes an in-sync replica that runs ${change.to} (candidates: ${candidates}); ${from} must pause writes until that replica has caught up`
          : `transfers leadership from ${from} to a node that has caught up and runs ${change.to} (candidates: ${candidates})`,
        'verifies that every node reports the new leader',
      ];
    case 'handover':
      return [
        `requests a switchover from the cluster manager, which stops ${from} and promotes a replica that runs ${change.to} (candidates: ${candidates}); rollgate cannot verify beforehand that the replica has every write`,
        'verifies that there is exactly one primary and that the replicas replicate from it',
      ];
    case 'fence':
    // A plan that needs an unsupported switchover is refused, which discards its steps.
    case undefined:
      return [
        `fences ${from} by shutting it down cleanly, and records its final log position; writes pause here`,
        `promotes a replica that has replayed up to the final log position of ${from} and runs ${change.to} (candidates: ${candidates}); writes resume here`,
        `restarts ${from} as a replica`,
        'verifies that there is exactly one primary and that the replicas replicate from it',
        `restores ${from} as the primary if no replica is promoted within ${duration(change.timeouts.switchover)}`,
      ];
  }
}

const noProxyEffect =
  'does not redirect clients, because no connection pooler or load balancer is configured';

/** Describes a change to the cluster's proxies. The result is empty if none is configured. */
export function routingEffects({ cluster }: PlanInput, describe: (routers: string) => string): string[] {
  const routers = routersOf(cluster).join(', ');
  return routers === '' ? [] : [describe(routers)];
}

export const drainEffect = (input: PlanInput, node: NodeId): string =>
  routingEffects(input, (routers) => `disables ${node} in ${routers}`)[0] ?? noProxyEffect;

/** Describes the acknowledged risk of stopping a node and the temporary overrides (`borrow`) that it requires. */
export function riskEffects(input: PlanInput, node: NodeId): string[] {
  const risk = acceptedStopRisk(input, node);
  if (!risk) return [];
  return [
    `incurs the acknowledged risk ${risk.name}`,
    ...risk.borrow.map((b) => `temporarily sets ${b.setting} to "${b.value}" on ${b.node}`),
  ];
}
