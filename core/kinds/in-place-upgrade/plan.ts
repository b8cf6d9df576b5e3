import { duration } from '../../format.js';
import { experimentalNote } from '../../plan/experimental.js';
import { completePlan } from '../../plan/hash.js';
import {
  applicableRisks,
  outageBlockers,
  type PlanFacts,
  type PlanInput,
  planNodes,
} from '../../plan/input.js';
import { installedRefusal } from '../../plan/node-refusals.js';
import type { Plan, PlanNode, PlanStep, Refusal } from '../../plan/plan.js';
import { membershipRefusals, stateRefusals, upToDateRefusals } from '../../plan/preconditions.js';
import {
  obstacleRefusals,
  probeRefusals,
  severalGroupsRefusals,
  unknownStepRefusals,
} from '../../plan/refusals.js';
import { decidePlan } from '../../plan/verdict.js';
import type { InPlaceLayout, InPlaceView, MethodOutages } from '../../ports/in-place.js';
import type { ClusterSpec } from '../../spec.js';
import type { InPlaceUpgradeSpec } from './spec.js';
import { findNode, type NodeId, type Obstacle } from '../../view.js';
import { isOfMajor } from './state.js';
import { inPlaceSteps } from './steps.js';
import { type ObservedStage, projectCluster, remainsAfter } from '../../pipeline/projection.js';

export interface InPlacePlanInput {
  readonly facts: PlanFacts;
  readonly inPlace: InPlaceUpgradeSpec;
  /** Undefined if the system does not support in-place upgrades. */
  readonly inspection: InPlaceView | undefined;
  /** Undefined if the inspection has no layout. */
  readonly upgraded: ClusterSpec | undefined;
  readonly hasBackupTool?: boolean;
  /** Whether a proxy can pause clients, and what would make a long pause fail. */
  readonly pause: { readonly isSupported: boolean; readonly obstacles: readonly Obstacle[] };
}

/** The hash does not cover `outages`. The plans of earlier releases lack it. */
export type InPlaceUpgradePlan = Plan & { readonly outages?: MethodOutages };

/** Plans an in-place major upgrade, or the recovery of one that an earlier run left unfinished. */
export function planInPlaceUpgrade(observed: InPlacePlanInput): InPlaceUpgradePlan {
  const { inPlace, inspection, upgraded, hasBackupTool = false } = observed;
  const { layout, unfinished, outages, from = '', notes = [] } = inspection ?? {};
  const input = planInput(observed);
  const nodes = planNodes(input).map((n) => ({
    ...n,
    from: unfinished ? from : n.from,
    conversion: layout ? conversionOf(layout, n.id) : '',
  }));
  const isDone = inspection !== undefined && nodes.every((n) => isOfMajor(n.from, inPlace.to));
  const details = layout && upgraded && { layout, upgraded, unfinished };
  const steps = details ? inPlaceSteps(input, inPlace, details, hasBackupTool) : [];
  const refusals = isDone ? upToDateRefusals(input) : findRefusals(input, inspection, nodes, steps);
  const plan = decidePlan({ nodes, steps, refusals, windows: applicableRisks(input, []), isDone });
  const isPossible = plan.kind === 'possible';
  return {
    ...completePlan(
      'InPlaceUpgrade',
      input,
      plan,
      {
        target: inPlace.to,
        notes: isPossible
          ? [...(unfinished ? [] : methodNotes(layout, nodes)), ...notes, ...(input.backupNotes ?? [])]
          : [],
      },
      details,
    ),
    ...(hasBackupTool && { hasBackupTool }),
    ...(outages && { outages }),
    ...(isPossible && { inPlace: details, clientImpact: unfinished ? undefined : clientImpact(observed) }),
  };
}

function planInput({ facts, inPlace, inspection, pause }: InPlacePlanInput): PlanInput {
  const { view, capabilities } = facts;
  // An unfinished upgrade can leave every node down, so only another run's lock blocks its recovery.
  const general = inspection?.unfinished
    ? view.obstacles.filter((o) => o.code === 'DATA_HELD')
    : [...view.obstacles.filter((o) => !o.switchoverOnly), ...pause.obstacles, ...outageBlockers(facts)];
  return {
    ...facts,
    view: { ...view, obstacles: [...general, ...(inspection?.obstacles ?? [])] },
    change: { ...inPlace, switch: { approval: false, burnIn: 0 } },
    capabilities: { ...capabilities, backup: false, compare: false },
  };
}

function findRefusals(
  input: PlanInput,
  inspection: InPlaceView | undefined,
  nodes: readonly PlanNode[],
  steps: readonly PlanStep[],
): Refusal[] {
  const { cluster, change, view, capabilities } = input;
  if (!inspection)
    return [
      {
        code: 'IN_PLACE_UNSUPPORTED',
        message: `in-place major upgrades are not supported for ${capabilities.service ?? cluster.system}`,
        remedy: 'Use a rolling upgrade: `rollgate upgrade FILE --to VERSION`',
      },
    ];
  if (inspection.unfinished) return obstacleRefusals(view.obstacles, change.accept);
  const running = nodes.filter((n) => findNode(view, n.id)?.version.kind === 'known');
  const stepIds = new Set(['start', ...steps.map((s) => s.id)]);
  return [
    ...severalGroupsRefusals(
      cluster,
      'an in-place major upgrade',
      'Use a separate cluster file for each group.',
    ),
    ...membershipRefusals(input),
    // All nodes stop together, so the checks for stopping a single node do not apply.
    ...stateRefusals(input, /* changed nodes */ []),
    // A rollback restarts the installed version.
    ...running.flatMap((n) => installedRefusal(input, n)),
    ...probeRefusals(change.probe.enabled, view.system, capabilities),
    ...(steps.length > 0 ? unknownStepRefusals(change.approvals.before, stepIds) : []),
  ];
}

const methodNotes = (layout: InPlaceLayout | undefined, nodes: readonly PlanNode[]): string[] => [
  experimentalNote('in-place upgrades'),
  ...(layout?.spare !== undefined && nodes.length === 2
    ? [`no replica runs from the cutover until finalization, because ${layout.spare} is the spare`]
    : []),
];

function conversionOf({ primary, replicas, spare, mode }: InPlaceLayout, node: NodeId): string {
  if (node === spare) return 'spare, rebuilt at finalize';
  return [primary, ...replicas].includes(node) ? `converted at cutover (${mode})` : 'rebuilt after cutover';
}

const clientImpact = ({ inPlace, pause }: InPlacePlanInput): string[] => [
  `All nodes stop during the cutover (limit: ${duration(inPlace.cutover.maxWritePause)}). The trial step predicts the duration.`,
  pause.isSupported
    ? 'Clients of the connection pooler are paused, and other connections are closed.'
    : 'No proxy can pause clients, so they receive errors until the cutover finishes.',
];

export const inPlaceStage = ({ inspection, ...seen }: InPlacePlanInput): ObservedStage => ({
  name: seen.inPlace.name,
  kind: 'InPlaceUpgrade',
  planAfter: (before) => ({
    plan: planInPlaceUpgrade({
      ...seen,
      facts: projectCluster(before, seen.facts),
      inspection: inspection && {
        ...inspection,
        obstacles: inspection.obstacles.filter(remainsAfter(before)),
      },
    }),
    after: {},
  }),
});
