import { declaredSpecialReplicas } from '../../special-replicas.js';
import { gateNames, growthGates } from '../../gates/step-gates.js';
import { completePlan } from '../../plan/hash.js';
import { applicableRisks, type PlanFacts, type PlanInput, planNodes, routersOf } from '../../plan/input.js';
import type { Plan, PlanNode, PlanStep, Refusal } from '../../plan/plan.js';
import { upToDateRefusals, stateRefusals } from '../../plan/preconditions.js';
import {
  artifactRefusals,
  notEmptyRefusals,
  obstacleRefusals,
  unknownNodeRefusals,
} from '../../plan/refusals.js';
import { restartStep, restartSteps, withNodes } from '../../plan/restarts.js';
import { clientNotes, verificationRefusals, sameVersionInput } from '../../plan/same-software.js';
import { withApprovals, type Draft, draftFinish, draftPrepare } from '../../plan/steps.js';
import { interruptedGroups, decidePlan } from '../../plan/verdict.js';
import type { GrowthPreflight, GrowthRequest } from '../../ports/growth.js';
import type { ClusterGrowthSpec } from './spec.js';
import type { ClusterSpec } from '../../spec.js';
import { duration } from '../../format.js';
import { type NodeId, type Obstacle, valueOf } from '../../view.js';
import { describeGrowth } from './kind.js';
import { type GrowthStart, hasStartSteps, needsConversion, startSteps } from './start.js';
import type { JoinersView } from './classify-nodes.js';

export interface GrowthPlanInput extends JoinersView {
  /** The observed state of the existing members. `installed` and `artifacts` also cover the joining nodes. */
  readonly facts: PlanFacts;
  /** The whole cluster, including the joining nodes. */
  readonly cluster: ClusterSpec;
  readonly growth: ClusterGrowthSpec;
  readonly wanted: GrowthRequest;
  readonly start: GrowthStart;
  /** The result of the system's preflight checks, or `undefined` if the system cannot add nodes. */
  readonly prospect: GrowthPreflight | undefined;
  readonly hostObstacles: readonly Obstacle[];
  /** The nodes that are unreachable and empty, but are not listed to be added or rebuilt. */
  readonly unlistedEmptyNodes: readonly NodeId[];
}

/** See R-FORM 5 in test/RULES.md. */
export function planGrowth(observed: GrowthPlanInput): Plan {
  const { facts, cluster, growth, wanted, prospect, hostObstacles, modes, start } = observed;
  const joining = [...wanted.rebuild, ...wanted.add];
  const restartsAll = restartsEveryNode(growth);
  const input = sameVersionInput(
    // The blockers from the switchover preflight checks matter only if the primary restarts.
    restartsAll ? facts : { ...facts, rehearsed: [] },
    growth,
    [
      ...hostObstacles,
      ...start.obstacles,
      ...(prospect?.obstacles ?? []).filter((o) => !isExpected(observed, o)),
    ],
    (o) =>
      !joining.includes(o.node ?? '') &&
      !isExpected(observed, o) &&
      prospect?.cures.includes(o.code) !== true &&
      (restartsAll || !o.switchoverOnly),
  );
  const install = joining.filter(
    (id) => (facts.installed[id] && valueOf(facts.installed[id])) !== wanted.version,
  );
  const nodes = nodesOf(input, observed);
  // A node at checkpoint `admitted` is a full member, but still needs its final restart.
  const isDone =
    !hasStartSteps(start) &&
    joining.length === 0 &&
    Object.values(modes).every((m) => valueOf(m)?.checkpoint !== 'admitted');
  const steps = prospect && !isDone ? buildSteps(input, observed, prospect, install) : [];
  const invalid = documentRefusals(observed);
  // Members restart only after the new nodes have joined, so the current topology cannot show whether stopping
  // them is safe. The gates of each restart check that.
  const stoppedNodes: readonly PlanNode[] = [];
  const clusterRefusals = (): readonly Refusal[] =>
    isDone
      ? upToDateRefusals(input)
      : [
          ...joinerRefusals(observed, install),
          ...(hasStartSteps(start)
            ? obstacleRefusals(input.view.obstacles, growth.accept)
            : stateRefusals(input, stoppedNodes)),
          ...verificationRefusals(withoutSeedApprovals(input, growth), nodes, steps, restartsAll),
        ];
  const refusals = invalid.length > 0 ? invalid : clusterRefusals();
  // Recovery from an interrupted run must observe every node that has data, so skip it if a joining node has
  // any.
  const cutOff =
    wanted.rebuild.length + wanted.begun.length === 0
      ? interruptedGroups(input, refusals, prospect?.obstacles)
      : undefined;
  const windows = applicableRisks(input, stoppedNodes);
  const plan = decidePlan({ nodes, steps, refusals, windows, cutOff, isDone });
  const notes = [
    ...(facts.notes ?? []),
    ...(prospect?.notes ?? []),
    ...(restartsAll ? clientNotes(input) : []),
  ];
  const summary = { target: describeGrowth(growth), notes: plan.kind === 'possible' ? notes : [] };
  const { begun } = wanted;
  const complete = completePlan('ClusterGrowth', { ...input, cluster }, plan, summary, {
    install,
    begun,
    joinsAs: prospect?.joinsAs,
  });
  return {
    ...complete,
    ...(complete.clientImpact && { clientImpact: withOutages(observed, complete.clientImpact) }),
    growth: prospect && {
      joinsAs: prospect.joinsAs,
      before: prospect.before,
      install,
      begun,
      seed: start.seed,
      removesPrimary: prospect.removesPrimary,
      enrolls: prospect.effects.enroll && true,
      ...(!restartsAll && { primaryStays: true }),
    },
  };
}

/** Whether a blocker only reflects a state that the growth resolves. */
export function isExpected(
  { start, cluster, wanted }: GrowthPlanInput,
  { code, acceptAs, cause }: Obstacle,
): boolean {
  // The system inspects only the members, so it does not know the nodes to rebuild or resume.
  if (cause === 'disconnected-replica') return wanted.rebuild.length + wanted.begun.length > 0;
  if (code === 'MEMBERS_UNKNOWN') return acceptAs === undefined && hasStartSteps(start);
  // A standalone server can be converted now and grown later.
  if (code === 'TOO_FEW_MEMBERS') return needsConversion(start) && cluster.nodes.length === 1;
  if (code === 'HOST_SERVICE') return start.isSeedStopped === true;
  return code === 'HOST_PREPARING' && needsConversion(start);
}

/** The approvals of a finished conversion stay valid, so that the document can be run again. */
function withoutSeedApprovals(input: PlanInput, { seed, approvals }: ClusterGrowthSpec): PlanInput {
  const seedSteps = seed === undefined ? [] : [`init/${seed}`, `serve/${seed}`];
  const before = approvals.before.filter((step) => !seedSteps.includes(step));
  return { ...input, change: { ...input.change, approvals: { ...approvals, before } } };
}

function withOutages(
  { start, growth, cluster, wanted, facts }: GrowthPlanInput,
  usual: readonly string[],
): readonly string[] {
  const { noLearners, restartsAfterMembershipChange } = facts.capabilities;
  const joining = [...wanted.rebuild, ...wanted.add];
  const peersOf = (id: NodeId, ids: readonly NodeId[]) =>
    ids.filter((other) => groupOf(cluster, other) === groupOf(cluster, id));
  const secondVoters = joining.filter(
    (id) => noLearners && peersOf(id, [...wanted.members, ...joining])[1] === id,
  );
  const conversion = needsConversion(start)
    ? [`${growth.seed ?? ''} is unavailable while its data is copied, converted and verified.`]
    : [];
  if (joining.length === 0) return conversion.length > 0 ? conversion : usual;
  return [
    ...conversion,
    ...secondVoters.map((id) => `Writes stop while the data is copied to ${id}.`),
    ...(restartsAfterMembershipChange
      ? ['Writes pause while the members restart after each membership change.']
      : []),
    ...usual,
  ];
}

/** Release 0.1.0 always restarted every node, so a document that names those steps still gets them. */
const restartsEveryNode = ({ restart, approvals }: ClusterGrowthSpec): boolean =>
  restart ?? approvals.before.some((step) => /^(switchover$|(restart|restart-primary|return)\/)/.test(step));

const groupOf = ({ nodes }: ClusterSpec, id: NodeId): string => nodes.find((n) => n.id === id)?.group ?? '';

function nodesOf(input: PlanInput, { cluster, wanted, start }: GrowthPlanInput): PlanNode[] {
  const { version } = wanted;
  return [
    ...planNodes(input).map((n): PlanNode => ({
      ...n,
      role: needsConversion(start) ? 'standalone' : n.role,
      to: n.from,
      joins: 'no',
    })),
    ...(['rebuild', 'add'] as const).flatMap((joins) =>
      wanted[joins].map((id) => ({
        id,
        group: groupOf(cluster, id),
        role: 'none',
        from: version,
        to: version,
        joins,
        aside: declaredSpecialReplicas(cluster)[id],
      })),
    ),
  ];
}

/** If one of these checks fails, the other checks are meaningless and are skipped. */
function documentRefusals(input: GrowthPlanInput): Refusal[] {
  const { cluster, growth, wanted, prospect, facts, unlistedEmptyNodes } = input;
  if (!prospect) {
    const message = `adding nodes is not supported for ${cluster.system}`;
    return [
      {
        code: 'GROWTH_UNSUPPORTED',
        message,
        remedy: `Add the node with the tools that ${cluster.system} provides.`,
      },
    ];
  }
  const joiningPrimaries = facts.view.groups
    .flatMap((g) => g.primaries)
    .filter((id) => !wanted.members.includes(id));
  const groupsWithoutSource = [...new Set(cluster.nodes.map((n) => n.group))].filter((group) =>
    cluster.nodes.every((n) => n.group !== group || !wanted.members.includes(n.id)),
  );
  return [
    ...unknownNodeRefusals(cluster, [growth.seed ?? [], growth.rebuild, growth.add].flat()),
    ...unlistedEmptyNodes.map((node): Refusal => ({
      code: 'NODE_UNREACHABLE',
      node,
      message: `${node} is unreachable and has no data, but is not listed as a node to add or rebuild`,
      remedy: `Pass \`--add ${node}\`, or \`--rebuild ${node}\` if it was a member before. To add the node later, remove it from the cluster file for now.`,
    })),
    ...joiningPrimaries.map((node): Refusal => ({
      code: 'JOINER_LEADS',
      node,
      message: `cannot add or rebuild ${node}, because it accepts writes and may have data that exists on no other node`,
      remedy: `If ${node} is the primary, switch over to another node first. If it is an unused server, stop it.`,
    })),
    ...(joiningPrimaries.length > 0 ? [] : groupsWithoutSource).map((group): Refusal => ({
      code: 'NO_PRIMARY',
      message: `every node in group ${group} is listed to be added or rebuilt, so there is no node to copy data from`,
      remedy: 'Leave at least the primary out of `--add` and `--rebuild`, so that its data can be copied.',
    })),
  ];
}

function joinerRefusals(
  { wanted, empty, modes, facts }: GrowthPlanInput,
  install: readonly NodeId[],
): Refusal[] {
  const { version } = wanted;
  return [
    ...Object.entries(modes).flatMap<Refusal>(([node, mode]) =>
      mode.kind === 'known'
        ? []
        : {
            code: 'HOST_UNKNOWN',
            node,
            message: `could not read rollgate's state file on the host of ${node}: ${mode.reason}`,
            remedy:
              'Check the host settings in the cluster file, and that the worker can connect to the host.',
          },
    ),
    ...wanted.add
      .filter((id) => !wanted.begun.includes(id) && modes[id]?.kind === 'known')
      .flatMap((id) =>
        notEmptyRefusals(id, empty[id]).map((refusal) => ({
          ...refusal,
          remedy: `${refusal.remedy} Alternatively, stop the server and use \`--rebuild ${id}\` instead of \`--add\`, which moves the existing data aside.`,
        })),
      ),
    // The version is unknown if there is no primary, which another check reports.
    ...(version === '' ? [] : install).flatMap((node) =>
      artifactRefusals(facts.artifacts, { node, version, purpose: 'upgrade' }),
    ),
  ];
}

/**
 * A rollback removes an added node but cannot undo a rebuild.
 * @param install The joining nodes that do not have the cluster's version installed yet.
 */
function buildSteps(
  input: PlanInput,
  observed: GrowthPlanInput,
  prospect: GrowthPreflight,
  install: readonly NodeId[],
): PlanStep[] {
  const { cluster, growth, wanted } = observed;
  const routers = routersOf(cluster).join(', ');
  const join = (action: 'add' | 'rebuild', node: NodeId): Draft => ({
    id: `${action}/${node}`,
    type: action,
    title: action === 'add' ? `Add ${node}` : `Rebuild ${node}`,
    action: { kind: 'join', node },
    reversibility: action === 'add' ? 'take-out' : 'none',
    gates: gateNames(
      growthGates(
        { node, group: groupOf(cluster, node), to: wanted.version, joinsAs: prospect.joinsAs },
        growth,
      ),
    ),
    effects: [
      ...(wanted.begun.includes(node) ? ['resumes where a previous run stopped'] : []),
      ...(action === 'rebuild'
        ? [`stops ${node} and moves its data directory aside without deleting it`]
        : []),
      ...(install.includes(node) ? [`installs ${wanted.version} on ${node}`] : []),
      ...prospect.effects.fill,
      ...(prospect.effects.enroll
        ? [
            `starts ${node}`,
            ...prospect.effects.enroll,
            `waits up to ${duration(growth.catchUp)} for ${node} to catch up`,
          ]
        : [`starts ${node} and waits up to ${duration(growth.catchUp)} for it to catch up`]),
      ...prospect.effects.admit,
      `verifies replication with a canary write${routers === '' ? '' : ` and enables ${node} in ${routers}`}`,
    ],
  });
  const grown = input.view.groups.map((group) =>
    withNodes(
      group,
      cluster.nodes.filter((n) => n.group === group.id).map((n) => n.id),
    ),
  );
  return withApprovals(input, [
    ...startSteps(observed.start, growth.seed),
    // `false` omits the initial canary write, which tests replication.
    draftPrepare(input, false),
    ...wanted.rebuild.map((id) => join('rebuild', id)),
    ...wanted.add.map((id) => join('add', id)),
    // `false` states that no earlier step switches over, so the primary is known.
    ...grown.flatMap((group) =>
      restartsEveryNode(growth)
        ? restartSteps(input, group, false)
        : group.nodes
            .filter(
              ({ id }) => [...growth.rebuild, ...growth.add].includes(id) && !group.primaries.includes(id),
            )
            .map(({ id }) => restartStep(input, group, id)),
    ),
    draftFinish(input),
  ]);
}
