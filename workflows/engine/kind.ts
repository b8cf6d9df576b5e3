import type { RunState } from '../../core/run/state.js';
import type { Procedure, Run } from './run.js';
import { installControls } from './controls.js';
import { ensurePlan } from './prepare.js';
import { finish } from './finish.js';
import { type RunSpec, clusterInputOf } from '../../core/run/documents.js';
import type { Target } from '../../core/run/activities.js';
import type { Plan } from '../../core/plan/plan.js';
import { kindOfSpec } from '../../core/kinds/registry.js';
import { actToPlan } from './activities.js';
import type { PlanActivities } from '../../core/run/all-activities.js';

/** How one kind of run executes, both as its own workflow and as a pipeline stage. */
export interface KindLoop<S extends RunState = RunState> {
  readonly procedure: Procedure<S>;
  initialState(spec: S['spec']): S;
  /** Makes the plan, and passes it to `acceptPlan`. */
  plan(run: Run<S>, expectedHash: string | undefined): Promise<void>;
  /** Executes the steps and cleans up. The outcome is left in `run.state`. */
  execute(run: Run<S>): Promise<void>;
  /** Rolls back a completed stage. Omitted if the stage is irreversible. */
  undo?(run: Run<S>): Promise<void>;
  /** Starts the run in the backward direction without a plan, if the input has `rollback`. */
  startBackward?(run: Run<S>): void;
}

export async function executeRun<S extends RunState>(
  kind: KindLoop<S>,
  run: Run<S>,
  { expectPlan, rollback }: { readonly expectPlan?: string; readonly rollback?: boolean } = {},
): Promise<void> {
  installControls(run);
  if (rollback === true && run.state.direction === 'forward') kind.startBackward?.(run);
  const needsPlan = run.state.direction === 'forward' || !kind.startBackward;
  const ending = needsPlan ? await ensurePlan(run, () => kind.plan(run, expectPlan)) : undefined;
  await (ending === undefined ? kind.execute(run) : finish(run, ending));
}

export function requestPlan(spec: RunSpec, run: Omit<Target, 'cluster'>): Promise<Plan> {
  const { planActivity, title } = kindOfSpec(spec);
  const { runId, identities } = run;
  const input = {
    ...spec,
    cluster: undefined,
    destination: undefined,
    ...clusterInputOf(spec),
    runId,
    identities,
  };
  return actToPlan(
    planActivity as keyof PlanActivities,
    `Plan the ${title} of ${spec.cluster.name}`,
    input as never,
  );
}
