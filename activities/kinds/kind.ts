import type { KeysOf, Rule } from '../inventory/rules/rule.js';
import type { RunSpec } from '../../core/run/documents.js';
import type { ActivityDependencies } from '../effect.js';
import type { EffectContext } from '../../core/ports/context.js';
import type { Plan } from '../../core/plan/plan.js';
import type { ObservedStage } from '../../core/pipeline/projection.js';
import type { Activities } from '../../core/run/all-activities.js';
import type { GrantKind, Grant } from '../inventory/policy/grant.js';
import type { Permission, PolicyRules } from '../inventory/policy/requirements.js';
import type { RunSettings, ClusterSpec } from '../../core/spec.js';
import type { ClusterGrowthSpec } from '../../core/kinds/cluster-growth/spec.js';
import type { PlanFacts } from '../../core/plan/input.js';

/** What a worker needs for one kind of run. */
export interface KindActivities<Spec extends RunSpec = RunSpec> {
  /** Inspects the clusters and makes the plan. The caller adds the maintenance windows. */
  plan(deps: ActivityDependencies, spec: Spec, ctx: EffectContext): Promise<Plan>;
  /** Required if the kind can be a pipeline stage. */
  inspectStage?(stage: StageContext, spec: Spec): Promise<ObservedStage>;
  /** Creates the activities that only this kind uses. */
  activities?(deps: ActivityDependencies): Partial<Activities>;
  /** Validates the fields of the document that other kinds do not have. */
  readonly document: Readonly<Record<OwnFields<Spec>, Rule>>;
  /** Validates the input keys that only this kind's activities have. */
  readonly inputs?: Readonly<Record<string, Rule>>;
  /** The shared activities that a policy permits, for each `kind` that the grant of such a run can have. */
  readonly permissions: Partial<Record<GrantKind, readonly Permission[]>>;
  /** What a policy requires for the kind's own activities, in addition to a grant for this kind. */
  readonly policy?: Partial<PolicyRules>;
  /** Otherwise, only a switchover from the planned primary needs the approval that a policy requires. */
  readonly approvesEverySwitchover?: true;
  /** Returns the facts of the plan that `policy` needs. */
  grant?(spec: Spec, plan: Plan): Partial<Grant>;
}

type OwnFields<Spec> = Exclude<KeysOf<Extract<Spec[keyof Spec], RunSettings>>, keyof RunSettings | 'cluster'>;

export interface StageContext {
  readonly deps: ActivityDependencies;
  readonly ctx: EffectContext;
  /** The versions that any stage installs on the cluster, and the last one that an earlier stage installs. */
  readonly versions: { readonly all: readonly string[]; readonly earlier: string | undefined };
  /** The growths of this stage and the earlier ones, combined. */
  readonly growth: ClusterGrowthSpec | undefined;
  /** Returns the cluster without the nodes that an earlier stage has yet to add. */
  members(): Promise<ClusterSpec>;
  /** Inspects the members, and checks the given versions on all hosts. */
  facts(versions?: readonly string[]): Promise<PlanFacts>;
}
