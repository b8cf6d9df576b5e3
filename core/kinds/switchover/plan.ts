import { type PlanFacts, type PlanInput, planNodes, applicableRisks } from '../../plan/input.js';
import type { SwitchoverSpec } from './spec.js';
import type { Plan, PlanStep, Refusal, PlanNode } from '../../plan/plan.js';
import { selectedGroups, needsSwitchover, describeSelection, whySelectionInvalid } from './selection.js';
import { solePrimary } from '../../gates/primary.js';
import { sameVersionInput } from '../../plan/same-software.js';
import { upToDateRefusals, membershipRefusals, stateRefusals } from '../../plan/preconditions.js';
import { decidePlan, interruptedGroups } from '../../plan/verdict.js';
import { completePlan } from '../../plan/hash.js';
import { drainCandidates } from '../node-drain/plan.js';
import { type GroupView, type NodeId, valueOf, type NodeView } from '../../view.js';
import { reportedVersion } from '../../gates/checks.js';
import {
  withApprovals,
  draftPrepare,
  draftSwitchover,
  draftFinish,
  cleanupEffects,
} from '../../plan/steps.js';
import type { ClusterSpec } from '../../spec.js';
import { unknownNodeRefusals, probeRefusals, unknownStepRefusals } from '../../plan/refusals.js';
import { primarySoftwareRefusals } from '../../plan/node-refusals.js';
import { choosesPrimary } from '../../plan/capabilities.js';
import { series } from '../../plan/version-path.js';
import { type ObservedStage, projectCluster } from '../../pipeline/projection.js';

/** @param isStage Checks a switchover that is not needed now, because an earlier stage can transfer the primary role. */
export function planSwitchover(facts: PlanFacts, request: SwitchoverSpec, isStage = false): Plan {
  const [groupId] = selectedGroups(facts.cluster, request);
  const group = facts.view.groups.find(({ id }) => id === groupId);
  const primary = group && solePrimary(group);
  const move =
    group && primary !== undefined
      ? { group, from: primary, ...candidatesFor(group, primary, request.to) }
      : undefined;
  const base = sameVersionInput(facts, request, /* blockers */ [], () => true);
  const input: PlanInput = {
    ...base,
    change: { ...base.change, to: move?.version ?? '' },
    // The data is unchanged, so the nodes are not compared.
    capabilities: { ...base.capabilities, compare: false },
  };
  const nodes = planNodes(input).map((n) => ({ ...n, to: n.from }));
  const changes = nodes.filter(({ id }) => id === primary);
  const isDone = primary !== undefined && !needsSwitchover(primary, request);
  const needsChecks = isStage || !isDone;
  const steps = move ? buildSteps(input, move) : [];
  const refusals = [
    ...requestRefusals(facts.cluster, request),
    ...(needsChecks ? clusterRefusals(input, changes, steps) : upToDateRefusals(input)),
    ...(group && needsChecks
      ? [...candidateRefusals(input, group, request), ...mixedVersionRefusals(input, group)]
      : []),
  ];
  const windows = applicableRisks(input, changes);
  const plan = decidePlan({
    nodes,
    steps,
    refusals,
    windows,
    isDone,
    cutOff: interruptedGroups(input, refusals),
  });
  const notes =
    plan.kind === 'possible' ? [...(facts.notes ?? []), ...(group?.nodes ?? []).flatMap(replicaNote)] : [];
  return completePlan(
    'Switchover',
    input,
    plan,
    { target: describeSelection(request), notes },
    { to: request.to },
  );
}

function replicaNote({ id, aside, role }: NodeView): string[] {
  if (!aside || valueOf(role) === 'primary') return [];
  const upstream = aside.follows === undefined ? '' : `; it keeps ${aside.follows} as its upstream server`;
  const pause = aside.late
    ? ', and after a restart of that server may not reconnect until its delay has passed'
    : '';
  return [`${id} ${aside.reason}, so it is never promoted${upstream && upstream + pause}`];
}

type Candidates = ReturnType<typeof drainCandidates>;

export const candidatesFor = (group: GroupView, from: NodeId, to: NodeId | undefined): Candidates =>
  to === undefined
    ? drainCandidates(group, from)
    : { candidates: [to], version: reportedVersion(group.nodes.find(({ id }) => id === to)) ?? '' };

function buildSteps(
  input: PlanInput,
  { group, from, candidates }: Candidates & { group: GroupView; from: NodeId },
): PlanStep[] {
  const nodes = group.nodes.filter(({ id }) => candidates.includes(id));
  const step = draftSwitchover(input, { ...group, nodes }, from);
  return withApprovals(input, [
    draftPrepare(input),
    choosesPrimary(input.capabilities)
      ? { ...step, title: `${step.title} to ${candidates.toSorted().join(' or ')}` }
      : { ...step, reversibility: 'free' },
    { ...draftFinish(input), effects: ['verifies that the cluster is healthy', ...cleanupEffects(input)] },
  ]);
}

function requestRefusals(cluster: ClusterSpec, request: SwitchoverSpec): Refusal[] {
  const problem = whySelectionInvalid(cluster, request);
  return problem
    ? [{ code: 'SPEC_INVALID', ...problem }]
    : unknownNodeRefusals(cluster, [request.to ?? [], request.from ?? []].flat());
}

function clusterRefusals(
  input: PlanInput,
  changes: readonly PlanNode[],
  steps: readonly PlanStep[],
): Refusal[] {
  const { change, view, capabilities } = input;
  // A leadership transfer stops no node.
  const ignored = [
    'SWITCHOVER_UNSUPPORTED',
    ...(capabilities.switchover === 'transfer' ? ['NO_QUORUM'] : []),
  ];
  const stepIds = new Set(['start', 'switchover', ...steps.map(({ id }) => id)]);
  return [
    ...membershipRefusals(input),
    ...stateRefusals(input, changes).filter(({ code }) => !ignored.includes(code)),
    ...primarySoftwareRefusals(input, changes),
    ...probeRefusals(change.probe.enabled, view.system, capabilities),
    ...(steps.length > 0 ? unknownStepRefusals(change.approvals.before, stepIds) : []),
  ];
}

function candidateRefusals(
  { capabilities, view }: PlanInput,
  group: GroupView,
  { to }: SwitchoverSpec,
): Refusal[] {
  if (capabilities.switchover === undefined)
    return [
      {
        code: 'SWITCHOVER_UNSUPPORTED',
        message: `switchover is not supported for ${view.system}`,
        remedy: 'Implement switchover in the adapter.',
      },
    ];
  const node = group.nodes.find(({ id }) => id === to);
  if (!node) return [];
  if (!choosesPrimary(capabilities))
    return [
      {
        code: 'SWITCHOVER_UNSUPPORTED',
        message: `cannot promote ${node.id}, because ${view.system} does not let rollgate choose the new leader`,
        remedy: 'Omit `--to` or spec.to.',
      },
    ];
  const reason = valueOf(node.role) === 'learner' ? 'is a learner' : node.aside?.reason;
  if (reason === undefined) return [];
  return [
    {
      code: 'NO_SUCCESSOR',
      node: node.id,
      message: `${node.id} is not eligible for promotion: it ${reason}`,
      remedy: 'Select another node, or omit `--to` or spec.to.',
    },
  ];
}

/** Either version can lead only if the system permits a downgrade between them. */
function mixedVersionRefusals({ rules, capabilities }: PlanInput, { id, nodes }: GroupView): Refusal[] {
  const versions = [...new Set(nodes.flatMap((node) => reportedVersion(node) ?? []))];
  const isOneSeries = new Set(versions.map((version) => series(version, rules))).size === 1;
  const isReversible = rules.reversible === 'always' || (rules.reversible === 'within-series' && isOneSeries);
  if (versions.length <= 1 || (isReversible && choosesPrimary(capabilities))) return [];
  return [
    {
      code: 'VERSIONS_MIXED',
      message: `the nodes in group ${id} run different versions (${versions.join(', ')}), and an older version may be unable to replicate from a newer one`,
      remedy: 'Finish the upgrade, which includes the switchover: `rollgate upgrade FILE --to VERSION`',
    },
  ];
}

export const switchoverStage = (request: SwitchoverSpec, seen: PlanFacts): ObservedStage => ({
  name: request.name,
  kind: 'Switchover',
  planAfter(before) {
    const plan = planSwitchover(projectCluster(before, seen), request, true);
    const note = 'this stage performs a switchover if an earlier stage transfers the primary role';
    return { plan: plan.kind === 'done' ? { ...plan, notes: [...plan.notes, note] } : plan, after: before };
  },
});
