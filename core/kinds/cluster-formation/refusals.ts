import type { Code } from '../../codes.js';
import type { Capabilities } from '../../plan/capabilities.js';
import type { ArtifactReport, PlanStep, Refusal, VersionRules } from '../../plan/plan.js';
import {
  artifactRefusals,
  notEmptyRefusals,
  obstacleRefusals,
  probeRefusals,
  severalGroupsRefusals,
  unknownStepRefusals,
  describeUnknowns,
} from '../../plan/refusals.js';
import { series } from '../../plan/version-path.js';
import type { StandaloneView } from '../../ports/data-system.js';
import type { FormationView } from './activities.js';
import { knownMembers, membersOf } from '../../run/members.js';
import type { ClusterFormationSpec, FormationStage } from './spec.js';
import type { ClusterSpec } from '../../spec.js';
import { type NodeId, type Obstacle, valueOf } from '../../view.js';
import type { PlannedSafety } from '../../safety/state.js';

export interface FormationPlanInput {
  readonly cluster: ClusterSpec;
  readonly formation: ClusterFormationSpec;
  readonly stages: readonly FormationStage[];
  readonly view: FormationView;
  readonly artifacts: readonly ArtifactReport[];
  readonly rehearsed?: readonly Obstacle[];
  /** A node that a service manager starts, so that rollgate cannot set its command line. */
  readonly serviceManagedNode?: NodeId | undefined;
  readonly capabilities: Capabilities & { readonly formation: boolean };
  readonly rules: VersionRules;
  readonly safety?: PlannedSafety;
  readonly notes?: readonly string[];
  /** The time of the observation, in ISO 8601 format. */
  readonly observedAt: string;
  /** Returns a cryptographic hash in hexadecimal. The caller supplies it so that planning stays pure. */
  readonly digest: (text: string) => string;
}

export function formationRefusals(input: FormationPlanInput, steps: readonly PlanStep[]): Refusal[] {
  const { view, formation } = input;
  if (!input.capabilities.formation) {
    return [
      {
        code: 'FORMATION_UNSUPPORTED',
        message: `cluster formation is not supported for ${input.cluster.system}`,
        remedy:
          'Use `rollgate grow` to add nodes. If a standalone server of a custom service must be converted first, pass `--seed NODE`.',
      },
    ];
  }
  const unsupported = severalGroupsRefusals(
    input.cluster,
    'cluster formation',
    'Use a separate cluster file for each replication group.',
  );
  if (unsupported.length > 0) return unsupported;
  if (input.serviceManagedNode !== undefined) {
    return [
      {
        code: 'FORMATION_UNSUPPORTED',
        node: input.serviceManagedNode,
        message: `cluster formation requires hosts of kind "local", but ${input.serviceManagedNode} is started by a service manager`,
        remedy: 'Use `rollgate grow` to add members to the running node.',
      },
    ];
  }
  if (view.mode.kind === 'unknown') {
    return [
      {
        code: 'MODE_UNKNOWN',
        node: formation.seed,
        message: `could not read the formation state of ${formation.seed}: ${view.mode.reason}`,
        remedy: 'Give the worker read access to the state file <data directory>.rollgate-mode.json.',
      },
    ];
  }
  const needsInit = nodesIn(steps, 'init').length > 0;
  // `nodeRefusals` reports invalid node names. Skip those nodes in the other checks to avoid follow-on
  // errors.
  const validSteps = steps.filter((s) => !isMisnamed(input, s));
  return [
    ...stageOrderRefusals(input),
    ...nodeRefusals(input),
    ...tooFewRefusals(input, validSteps),
    ...(needsInit ? standaloneRefusals(input, view.standalone) : []),
    ...memberRefusals(input),
    ...targetRefusals(input, validSteps),
    ...softwareRefusals(input, validSteps),
    ...obstacleRefusals(input.rehearsed ?? [], formation.accept),
    ...probeRefusals(formation.probe.enabled, input.cluster.system, input.capabilities),
    ...unknownApprovals(input, steps),
  ];
}

const nodesIn = (steps: readonly PlanStep[], ...stages: FormationStage[]): NodeId[] =>
  steps.flatMap(({ action }) => (action.kind === 'form' && stages.includes(action.stage) ? action.node : []));

function stageOrderRefusals({ view, stages, formation }: FormationPlanInput): Refusal[] {
  const mode = valueOf(view.mode)?.mode ?? 'standalone';
  const missing = mode === 'seeded' ? 'serve' : 'init';
  const onlyRepeatsInit = mode === 'seeded' && stages.every((s) => s === 'init');
  if (mode === 'cluster' || stages.includes(missing) || onlyRepeatsInit) return [];
  return [
    {
      code: 'STAGE_TOO_EARLY',
      node: formation.seed,
      message: `stage ${missing} must complete before ${stages.join(', ')} (${formation.seed} is in formation mode "${mode}")`,
      remedy: `Run \`rollgate form ${missing}\` first.`,
    },
  ];
}

function nodeRefusals({ cluster, formation }: FormationPlanInput): Refusal[] {
  const { seed, expand, remove, leader = [] } = formation;
  const unknown = Object.entries({ seed, expand, remove, leader })
    .flatMap(([key, ids]) => [ids].flat().map((id) => ({ key, id })))
    .filter(({ id }) => !cluster.nodes.some((n) => n.id === id));
  const after = [formation.seed, ...formation.expand].filter((id) => !formation.remove.includes(id));
  const refusals = unknown.map(({ key, id }): Refusal => ({
    code: 'UNKNOWN_NODE',
    node: id,
    message: `spec.${key} refers to node ${id}, which is not defined in cluster ${cluster.name}`,
    remedy: `Specify one of ${cluster.nodes.map((n) => n.id).join(', ')}, or add ${id} to the cluster file.`,
  }));
  if (expand.includes(seed))
    refusals.push({
      code: 'UNKNOWN_NODE',
      node: formation.seed,
      message: `spec.expand includes ${formation.seed}, which is already the first member (spec.seed)`,
      remedy: `Remove ${formation.seed} from spec.expand.`,
    });
  if (after.length === 0)
    refusals.push({
      code: 'NO_MEMBER_LEFT',
      message: 'spec.remove lists every member of the cluster',
      remedy: 'Edit spec.remove so that at least one member remains.',
    });
  return refusals;
}

/** Quorum needs both of two members, so the gate of such a removal would never pass. */
function tooFewRefusals({ view }: FormationPlanInput, steps: readonly PlanStep[]): Refusal[] {
  const voters = knownMembers(view).filter((m) => m.role === 'voter');
  // Before the cluster exists, the seed counts as its only member.
  const before = Math.max(1, voters.length) + nodesIn(steps, 'expand').length;
  return nodesIn(steps, 'remove-member').flatMap((node, i) => {
    if (before - i >= 3) return [];
    return {
      code: 'TOO_FEW_MEMBERS',
      node,
      message: `cannot remove ${node} from a ${before - i}-member cluster, because every member is required for quorum`,
      remedy: 'Expand the cluster to at least three members first.',
    };
  });
}

function isMisnamed({ cluster, formation }: FormationPlanInput, { action }: PlanStep): boolean {
  if (action.kind !== 'form') return false;
  const declared = cluster.nodes.some((n) => n.id === action.node);
  return !declared || (action.stage === 'expand' && action.node === formation.seed);
}

function standaloneRefusals(
  { formation, rules }: FormationPlanInput,
  standalone?: StandaloneView,
): Refusal[] {
  const { seed } = formation;
  if (!standalone)
    return [
      {
        code: 'SEED_UNKNOWN',
        node: seed,
        message: `standalone node ${seed} could not be inspected`,
        remedy: 'Run the plan again.',
      },
    ];
  const unknowns = describeUnknowns([
    ['data integrity', standalone.coherent],
    ['stored member list', standalone.members],
    ['storage version', standalone.series],
    ['data size', standalone.bytes],
    ['free disk space', standalone.freeBytes],
    ['process state', standalone.running],
  ]);
  const refusals: Refusal[] = [];
  const refuse = (code: Code, message: string, remedy: string): void =>
    void refusals.push({ code, node: seed, message, remedy });
  if (unknowns.length > 0) {
    refuse(
      'SEED_UNKNOWN',
      `could not determine the following for ${seed}: ${unknowns.join('; ')}`,
      'Give the worker read access to the data directory.',
    );
  }
  if (valueOf(standalone.coherent) === false) {
    refuse(
      'SEED_INCOHERENT',
      `the data directory of ${seed} is incomplete or corrupt`,
      'Restore the data directory from a backup.',
    );
  }
  const members = valueOf(standalone.members);
  if (members && members.length !== 1) {
    refuse(
      'NOT_STANDALONE',
      `${seed} is not a standalone node: its data lists ${members.length} members (${members.join(', ')})`,
      'Add members to the existing cluster instead, or correct the data directory in the cluster file.',
    );
  }
  const actualSeries = valueOf(standalone.series);
  const expectedSeries = series(formation.version, rules);
  if (actualSeries !== undefined && actualSeries !== expectedSeries) {
    refuse(
      'VERSION_MISMATCH',
      `${seed} has storage version ${actualSeries}, but the formation specifies version ${formation.version}`,
      `Set spec.version to a ${actualSeries} release, and upgrade the cluster after it is formed.`,
    );
  }
  const [bytes, free] = [valueOf(standalone.bytes), valueOf(standalone.freeBytes)];
  // The data directory copy, the snapshot and the restored member exist at the same time.
  if (bytes !== undefined && free !== undefined && free < 3 * bytes) {
    refuse(
      'DISK_TOO_SMALL',
      `${seed} has ${free} bytes of free disk space, but cluster formation needs about ${3 * bytes} bytes (three times the data size)`,
      'Free up disk space or enlarge the volume.',
    );
  }
  return refusals;
}

function memberRefusals({ view, cluster }: FormationPlanInput): Refusal[] {
  if (!view.members) return [];
  if (view.members.kind === 'unknown') {
    return [
      {
        code: 'NO_QUORUM',
        message: `could not read the member list: ${view.members.reason}`,
        remedy: 'Wait until the members have elected a leader.',
      },
    ];
  }
  const foreign = view.members.value.filter((m) => m.node === undefined);
  return foreign.map((m) => ({
    code: 'FOREIGN_MEMBER',
    message: `member ${m.id} is not listed in the cluster file of ${cluster.name}`,
    remedy: 'Add the member to the cluster file, or remove it from the cluster.',
  }));
}

/** An interrupted run may already have added a node. */
function targetRefusals({ view }: FormationPlanInput, steps: readonly PlanStep[]): Refusal[] {
  return nodesIn(steps, 'expand')
    .filter((node) => !membersOf(view).includes(node))
    .flatMap((node) => notEmptyRefusals(node, view.empty[node]));
}

function softwareRefusals(
  { artifacts, formation }: FormationPlanInput,
  steps: readonly PlanStep[],
): Refusal[] {
  const needed = new Set(nodesIn(steps, 'init', 'serve', 'expand'));
  const { version } = formation;
  return [...needed].flatMap((node) => artifactRefusals(artifacts, { node, version, purpose: 'upgrade' }));
}

/** Any stage step is allowed, so that the spec stays valid after the step is done. */
function unknownApprovals({ formation }: FormationPlanInput, steps: readonly PlanStep[]): Refusal[] {
  const known = new Set(['start', 'prepare', ...steps.map((s) => s.id), 'finish']);
  const stage = /^(init|serve|expand|transfer-leader|remove-member)\/.+$/;
  return unknownStepRefusals(
    formation.approvals.before.filter((name) => !stage.test(name)),
    known,
  );
}
