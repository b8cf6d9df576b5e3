import { gateNames, rejoinGates, nodeUpgradeGates } from '../../gates/step-gates.js';
import { completePlan } from '../../plan/hash.js';
import {
  type PlanFacts,
  type PlanInput,
  applicableRisks,
  planNodes,
  withSwitchoverPreflight,
} from '../../plan/input.js';
import { primarySoftwareRefusals } from '../../plan/node-refusals.js';
import type { Plan, PlanNode, PlanStep, Refusal } from '../../plan/plan.js';
import { membershipRefusals, stateRefusals } from '../../plan/preconditions.js';
import { unknownNodeRefusals } from '../../plan/refusals.js';
import {
  withApprovals,
  type Draft,
  drainEffect,
  draftPrepare,
  routingEffects,
  draftSwitchover,
  riskEffects,
} from '../../plan/steps.js';
import { interruptedGroups, decidePlan } from '../../plan/verdict.js';
import { compareVersions } from '../../plan/version-path.js';
import type { NodeDrainSpec } from './spec.js';
import { duration } from '../../format.js';
import { type GroupView, type NodeId, valueOf } from '../../view.js';
import { isSpecialReplica } from '../../gates/node-traits.js';

interface DrainPlanInput extends PlanFacts {
  readonly drain: NodeDrainSpec;
}

/**
 * The drain is expressed as an upgrade request, so that the safety checks of a rolling upgrade can be reused.
 */
export function planNodeDrain({ drain, ...facts }: DrainPlanInput): Plan {
  const { node } = drain;
  const group = facts.view.groups.find((g) => g.nodes.some((n) => n.id === node));
  const baseInput: PlanInput = {
    ...facts,
    // A drain installs nothing. The target version only selects the promotion candidates.
    change: {
      ...drain,
      to: group ? drainCandidates(group, node).version : '',
      install: 'by-caller',
      switch: { approval: false, burnIn: 0 },
    },
    // A drain changes no data, so it needs no backup or comparison.
    capabilities: { ...facts.capabilities, backup: false, compare: false },
  };
  const input = withSwitchoverPreflight(baseInput, group?.primaries.includes(node) === true);
  const nodes = planNodes(input).map((n) => ({ ...n, to: n.from }));
  const changes = nodes.filter((n) => n.id === node);
  const refusals = findRefusals(input, changes, node);
  const steps = refusals.length === 0 && group ? buildSteps(input, group, node) : [];
  const windows = applicableRisks(input, changes);
  const plan = decidePlan({ nodes, steps, refusals, windows, cutOff: interruptedGroups(input, refusals) });
  return completePlan('NodeDrain', input, plan, { target: node, notes: input.notes ?? [] });
}

/**
 * Only replicas on the lowest version qualify, because an older replica may be unable to replicate from a
 * newer primary.
 */
export function drainCandidates(
  group: GroupView,
  from: NodeId,
): { readonly version: string; readonly candidates: readonly NodeId[] } {
  const others = group.nodes.filter(
    (n) => n.id !== from && valueOf(n.role) === 'replica' && !isSpecialReplica(n),
  );
  const [version = ''] = others.flatMap((n) => valueOf(n.version) ?? []).sort(compareVersions);
  const candidates = others
    .filter((n) => valueOf(n.version) === version)
    .sort((a, b) => Number(valueOf(b.inSync) === true) - Number(valueOf(a.inSync) === true))
    .map((n) => n.id);
  return { version, candidates };
}

function findRefusals(input: PlanInput, changes: readonly PlanNode[], node: NodeId): Refusal[] {
  const unknown = unknownNodeRefusals(input.cluster, [node]);
  if (unknown.length > 0) return unknown;
  return [
    ...membershipRefusals(input),
    ...stateRefusals(input, changes)
      // Lag on the drained node is allowed, because the drain waits for it to catch up.
      .filter((r) => r.code !== 'NOT_IN_SYNC' || r.node !== node)
      .map((r) => (r.code === 'SWITCHOVER_UNSUPPORTED' ? noSwitchover(input, node) : r)),
    ...primarySoftwareRefusals(input, changes),
  ];
}

const noSwitchover = ({ view }: PlanInput, node: NodeId): Refusal => ({
  code: 'SWITCHOVER_UNSUPPORTED',
  node,
  message: `cannot drain primary ${node}, because switchover is not supported for ${view.system}`,
  remedy: `Switch over to another node manually, then drain ${node}.`,
});

function buildSteps(input: PlanInput, group: GroupView, node: NodeId): PlanStep[] {
  const { change, view } = input;
  const versions = group.nodes.flatMap((n) => valueOf(n.version) ?? []);
  const step = { node, group: group.id, to: change.to, versions, level: undefined, since: view.observedAt };
  const { before, draining } = nodeUpgradeGates(step, change);
  const { caughtUp, canary } = rejoinGates({ node, to: change.to, soak: 0 });
  const drain: Draft = {
    id: `drain/${node}`,
    type: 'stop',
    title: `Drain ${node}`,
    action: { kind: 'drain', node },
    reversibility: 'free',
    gates: gateNames({ before, draining }),
    effects: [
      ...riskEffects(input, node),
      drainEffect(input, node),
      `waits up to ${duration(change.timeouts.drain)} for open transactions to finish and replication lag to reach zero`,
      `keeps ${node} out of service until \`rollgate rejoin\` is run`,
    ],
  };
  const rejoin: Draft = {
    id: `rejoin/${node}`,
    type: 'rejoin',
    title: `Return ${node} to service`,
    reversibility: 'free',
    action: { kind: 'rejoin', node },
    gates: gateNames({ caughtUp, canary }),
    effects: [
      `waits up to ${duration(change.timeouts.rejoin)} for ${node} to catch up and receive a canary write`,
      ...routingEffects(input, (routers) => `restores the previous routing state of ${node} in ${routers}`),
    ],
  };
  const move = group.primaries.includes(node) ? [draftSwitchover(input, group, node)] : [];
  return withApprovals(input, [draftPrepare(input), ...move, drain, rejoin]);
}
