import { duration } from '../../format.js';
import { gateNames } from '../../gates/step-gates.js';
import { completePlan } from '../../plan/hash.js';
import {
  applicableRisks,
  type PlanFacts,
  type PlanInput,
  planNodes,
  unknownLabel,
} from '../../plan/input.js';
import type { Plan, PlanStep, Refusal } from '../../plan/plan.js';
import { stateRefusals, upToDateRefusals } from '../../plan/preconditions.js';
import { obstacleRefusals, unknownNodeRefusals } from '../../plan/refusals.js';
import { restartStep, switchBackStep } from '../../plan/restarts.js';
import { sameVersionInput, verificationRefusals } from '../../plan/same-software.js';
import {
  type Draft,
  draftFinish,
  draftPrepare,
  draftSwitchover,
  drainEffect,
  riskEffects,
  withApprovals,
} from '../../plan/steps.js';
import { decidePlan, interruptedGroups } from '../../plan/verdict.js';
import type { PendingRestarts } from '../../ports/restart.js';
import type { MaintenanceSpec } from './spec.js';
import { type GroupView, type NodeId, type Obstacle, valueOf } from '../../view.js';
import { primaryRestartGates } from './gates.js';
import { describeMaintenance } from './kind.js';
import { isDoneByElection, maintenanceOrder, type NodeWork, stepIdOf, titleOf, workOn } from './next-step.js';
import { choosesPrimary } from '../../plan/capabilities.js';
import { reportedVersion } from '../../gates/checks.js';
import { afterRestart } from '../../safety/candidate.js';
import { unknownTask } from './state.js';
import { asSingleServer, draftSingleServerStep } from '../../plan/single-server.js';

/** The result of the preflight checks of a task. `effects` describes its actions on each node. */
export interface TaskPreflight {
  readonly obstacles: readonly Obstacle[];
  readonly notes: readonly string[];
  readonly effects: Readonly<Record<NodeId, readonly string[]>>;
}

export interface MaintenancePlanInput {
  readonly facts: PlanFacts;
  readonly maintenance: MaintenanceSpec;
  /** `undefined` if the system cannot report pending restarts. */
  readonly restarts: PendingRestarts | undefined;
  /** `undefined` if the run only restarts, or if the cluster does not define the task. */
  readonly task: TaskPreflight | undefined;
}

/** A single server needs no special order for its settings. */
function withSingleServer(observed: MaintenancePlanInput): MaintenancePlanInput {
  const facts = asSingleServer(observed.facts);
  if (!facts) return observed;
  return {
    ...observed,
    facts,
    restarts: observed.restarts && { ...observed.restarts, first: [], notes: [] },
  };
}

export function planMaintenance(seen: MaintenancePlanInput): Plan {
  const observed = withSingleServer(seen);
  const { facts, maintenance, restarts, task } = observed;
  const selected = selectNodes(observed);
  const stopsPrimary = facts.view.groups.some((g) => g.primaries.some((id) => selected.includes(id)));
  const blockers = [restarts, task].flatMap((preflight) => preflight?.obstacles ?? []);
  const input = sameVersionInput(
    stopsPrimary
      ? facts
      : { ...facts, rehearsed: facts.rehearsed?.filter((o) => o.cause === afterRestart) ?? [] },
    maintenance,
    blockers,
    (obstacle) => !obstacle.resolvedByRestart && (stopsPrimary || !obstacle.switchoverOnly),
  );
  const nodes = planNodes(input).map((n) => ({
    ...n,
    to: n.from,
    pendingSettings: restarts ? describePending(observed, n.id) : '',
  }));
  const changes = nodes.filter(({ id }) => selected.includes(id));
  const steps = buildSteps(input, observed, selected);
  const isDone = selected.length === 0;
  const clusterRefusals = isDone
    ? [...obstacleRefusals(blockers, maintenance.accept), ...upToDateRefusals(input)]
    : [
        // `verificationRefusals` reports a missing switchover in terms of a restart.
        ...stateRefusals(input, changes).filter((r) => r.code !== 'SWITCHOVER_UNSUPPORTED'),
        ...verificationRefusals(withoutIdleApprovals(input, maintenance), nodes, steps, stopsPrimary),
        ...omittedNodeRefusals(observed, selected, stopsPrimary),
      ];
  const refusals = [
    ...requestRefusals(observed),
    ...changedVersionRefusals(facts),
    // The other failed checks explain why a node could not be queried.
    ...(clusterRefusals.length > 0 ? clusterRefusals : unknownRefusals(observed)),
  ];
  const cutOff = interruptedGroups(input, refusals, blockers);
  const plan = decidePlan({
    nodes,
    steps,
    refusals,
    windows: applicableRisks(input, changes),
    cutOff,
    isDone,
  });
  const notes =
    plan.kind === 'possible' ? [facts, restarts, task].flatMap((source) => source?.notes ?? []) : [];
  return completePlan(
    'Maintenance',
    input,
    plan,
    { target: describeMaintenance(maintenance), notes },
    {
      task: facts.cluster.tasks?.[maintenance.task ?? ''],
      pending: Object.fromEntries(nodes.map(({ id }) => [id, pendingOn(observed, id)])),
    },
  );
}

function pendingOn({ restarts }: MaintenancePlanInput, node: NodeId): readonly string[] | undefined {
  const pending = restarts?.pending[node];
  return pending && valueOf(pending);
}

function describePending(observed: MaintenancePlanInput, node: NodeId): string {
  const settings = pendingOn(observed, node);
  return settings?.length === 0 ? 'none' : (settings?.join(', ') ?? unknownLabel);
}

const awaitsRestart = (observed: MaintenancePlanInput, node: NodeId): boolean =>
  (pendingOn(observed, node) ?? []).length > 0 || observed.restarts?.first.includes(node) === true;

function selectNodes(observed: MaintenancePlanInput): NodeId[] {
  const { nodes = observed.facts.cluster.nodes.map(({ id }) => id), ifPending } = observed.maintenance;
  return nodes.filter((id) => !ifPending || awaitsRestart(observed, id));
}

/** With `ifPending`, the steps vary between runs of one document, so an approval may name a step that is absent. */
function withoutIdleApprovals(input: PlanInput, maintenance: MaintenanceSpec): PlanInput {
  const possible = input.cluster.nodes.flatMap(({ id, group }) => [
    'switchover',
    `switchover/${group}`,
    `restart-first/${id}`,
    stepIdOf(workOn(maintenance, id)),
  ]);
  const before = maintenance.approvals.before.filter((step) => !possible.includes(step));
  return { ...input, change: { ...input.change, approvals: { ...maintenance.approvals, before } } };
}

/** Recovery starts the nodes that an earlier run left stopped, and its task may have replaced their binaries. */
function changedVersionRefusals({ view, installed, cutOff = [] }: PlanFacts): Refusal[] {
  return view.groups
    .filter(({ id, primaries }) => cutOff.includes(id) && primaries.length > 0)
    .flatMap(({ nodes }) => {
      const running = nodes.flatMap((node) => reportedVersion(node) ?? []);
      return nodes.flatMap((node) => {
        const observation = installed[node.id];
        const version = observation && valueOf(observation);
        if (reportedVersion(node) !== undefined || version === undefined || running.includes(version))
          return [];
        return {
          code: 'TASK_CHANGED_VERSION',
          node: node.id,
          message: `${node.id} is stopped and has version ${version} installed, but its group runs ${[...new Set(running)].join(', ')}`,
          remedy: 'Reinstall the previous version on the host, or use `rollgate upgrade FILE --to VERSION`.',
        };
      });
    });
}

function requestRefusals({
  facts: { cluster, capabilities },
  maintenance,
  restarts,
  task,
}: MaintenancePlanInput): Refusal[] {
  const refusals = unknownNodeRefusals(cluster, maintenance.nodes ?? []);
  if (maintenance.task !== undefined && !task)
    refusals.push({ code: 'TASK_UNKNOWN', ...unknownTask(cluster, maintenance.task) });
  if (maintenance.ifPending && !restarts)
    refusals.push({
      code: 'PENDING_UNSUPPORTED',
      message: `${capabilities.service ?? cluster.system} does not report which nodes have a pending restart`,
      remedy: 'Omit `--if-pending` to restart all nodes, or select nodes with `--nodes`.',
    });
  if (maintenance.switchBack && !choosesPrimary(capabilities))
    refusals.push({
      code: 'SWITCHOVER_UNSUPPORTED',
      message:
        'cannot switch back to the original leader, because the service cannot transfer leadership to a specific node',
      remedy: 'Omit `--switch-back` or spec.switchBack.',
    });
  return refusals;
}

/** A primary's new settings can stop replication on a node that keeps its old ones, and the reverse. */
function omittedNodeRefusals(
  observed: MaintenancePlanInput,
  selected: readonly NodeId[],
  stopsPrimary: boolean,
): Refusal[] {
  const required = stopsPrimary
    ? observed.facts.cluster.nodes.map(({ id }) => id)
    : (observed.restarts?.first ?? []);
  return required
    .filter((node) => awaitsRestart(observed, node) && !selected.includes(node))
    .map((node) => ({
      code: 'RESTART_PENDING',
      node,
      message: `${node} must apply its pending settings (${describePending(observed, node)}) together with the selected nodes`,
      remedy: `Add ${node} to \`--nodes\`, or first run \`rollgate restart FILE --if-pending\`.`,
    }));
}

const unknownRefusals = ({ restarts }: MaintenancePlanInput): Refusal[] =>
  Object.entries(restarts?.pending ?? {}).flatMap(([node, pending]) =>
    pending.kind === 'known'
      ? []
      : {
          code: 'NODE_STATE_UNKNOWN',
          node,
          message: `could not determine the pending settings of ${node}: ${pending.reason}`,
          remedy: 'Fix the reported error, then run the plan again.',
        },
  );

function buildSteps(
  input: PlanInput,
  observed: MaintenancePlanInput,
  selected: readonly NodeId[],
): PlanStep[] {
  const { maintenance, restarts } = observed;
  const drafts = input.view.groups.flatMap((group) => {
    const first = (restarts?.first ?? []).filter((id) => group.nodes.some((n) => n.id === id));
    const isPrimary = (node: NodeId): boolean => group.primaries.includes(node);
    // A primary that is restarted in place needs a switchover only for a task.
    const remaining = selected.filter(
      (id) => maintenance.task !== undefined || !(isPrimary(id) && first.includes(id)),
    );
    return [
      ...first.map((node) =>
        isPrimary(node)
          ? inPlaceStep(input, group, node)
          : nodeStep(input, observed, group, { kind: 'restart-first', node }),
      ),
      ...maintenanceOrder(group, remaining).flatMap((node): Draft[] => {
        if (input.restartsInPlace) return [singleServerStep(input, observed, group, node)];
        const step = nodeStep(input, observed, group, workOn(maintenance, node));
        if (!isPrimary(node)) return [step];
        const switchover: Draft = { ...draftSwitchover(input, group, node), reversibility: 'free' };
        return isDoneByElection(maintenance, input.capabilities) ? [switchover] : [switchover, step];
      }),
    ];
  });
  const switchBacks = input.view.groups
    .filter(({ id }) => maintenance.switchBack && drafts.some((step) => step.id === `switchover/${id}`))
    .map((group) => switchBackStep(input, group));
  return withApprovals(input, [
    draftPrepare(input, !input.restartsInPlace),
    ...drafts,
    ...switchBacks,
    draftFinish(input),
  ]);
}

function nodeStep(
  input: PlanInput,
  { maintenance, task }: MaintenancePlanInput,
  group: GroupView,
  work: NodeWork,
): Draft {
  const { kind, node } = work;
  return {
    ...restartStep(input, group, node),
    id: stepIdOf(work),
    title: titleOf(maintenance, work),
    effects: [
      ...riskEffects(input, node),
      drainEffect(input, node),
      `stops ${node}`,
      ...(kind === 'maintain' ? (task?.effects[node] ?? []) : []),
      `starts ${node} and verifies that its version is unchanged`,
      `waits for ${node} to catch up and stay healthy for ${duration(maintenance.soak)}`,
    ],
  };
}

function singleServerStep(
  input: PlanInput,
  { maintenance, task }: MaintenancePlanInput,
  { id: group }: GroupView,
  node: NodeId,
): Draft {
  const work = workOn(maintenance, node);
  return draftSingleServerStep(
    input,
    { node, group },
    {
      id: stepIdOf(work),
      title: `${titleOf(maintenance, work)}, with an outage`,
      reversibility: 'free',
      effects: [...(task?.effects[node] ?? []), `starts ${node} on the same version`],
    },
  );
}

const inPlaceStep = (input: PlanInput, group: GroupView, node: NodeId): Draft => ({
  ...restartStep(input, group, node),
  id: stepIdOf({ kind: 'restart-first', node }),
  type: 'restart-primary',
  title: `Restart primary ${node} in place`,
  gates: gateNames(
    primaryRestartGates({ node, group: group.id, to: '', replicas: [], versions: [] }, input.change),
  ),
  action: { kind: 'restart-primary', group: group.id, node },
  effects: [
    `stops and starts ${node} without a switchover, because the primary must apply the pending settings first`,
    'pauses writes until the primary has started; a proxy that supports pausing queues client requests',
  ],
});
