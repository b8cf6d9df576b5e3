import { Context } from '@temporalio/activity';
import { toFailure } from '../effect.js';
import type { WorkflowStart } from '../../core/api/launch.js';
import { isRecord } from '../../core/api/shapes.js';
import {
  type ClusterSpec,
  type Plan,
  RollgateError,
  type SecretResolver,
  workflowTypes,
} from '../../core/index.js';
import { type TrainDocuments, trainWorkflowType } from '../../core/train/state.js';
import { type ClusterUse, createAdmission } from './admission.js';
import type { CallerLookup } from './caller.js';
import { asJson } from './definitions.js';
import type { GuardedCall } from './guarded-call.js';
import type { Inventory } from './open.js';
import { nothingPinned, openPin, sealPin } from './pin.js';
import { guardPolicy } from './policy/guard.js';
import { planActivities, inputRuleOf } from './rules/activities.js';
import { runSpecRules } from './rules/documents.js';
import { requireRecord, type Scope } from './rules/rule.js';
import { issuesPath, withSealedPath } from './rules/run-values.js';
import { admitTrain } from './rules/trains.js';

/*
 * Anyone in the Temporal namespace can run workflow code that schedules any activity with any input. The guard
 * therefore wraps every activity. It opens the run's pin, checks each input key against its rule in `rules/`, applies
 * the cluster's policy, and only then calls the activity. Finally, it seals the results that later calls rely on.
 */

interface GuardDeps extends Inventory {
  readonly callers: CallerLookup;
  readonly secrets: SecretResolver;
}

type Input = GuardedCall['input'];
type Activity = (input: Input) => Promise<unknown>;

export const guardActivities = <A extends object>(activities: A, deps: GuardDeps): A =>
  Object.fromEntries(
    Object.entries(activities as Record<string, Activity>).map(([name, activity]) => [
      name,
      (input: unknown) =>
        callGuarded(deps, name, activity, input).catch((error: unknown) => {
          throw error instanceof RollgateError ? toFailure(error, deps.secrets) : error;
        }),
    ]),
  ) as A;

async function callGuarded(
  deps: GuardDeps,
  activity: string,
  next: Activity,
  value: unknown,
): Promise<unknown> {
  const { sealer, callers } = deps;
  const caller = callers.identify;
  const rule = inputRuleOf(activity);
  const given = requireRecord(value, 'input');
  const { pin } = given;
  const pinned = pin === undefined ? nothingPinned : openPin(sealer, (await caller()).firstRunId, pin);
  const isPlan = planActivities.some((name) => name === activity);
  const use = activity === 'makePlan' ? useInPlan(given) : isPlan ? 'plan' : 'step';
  const scope: Scope = { ...createAdmission(pinned, deps.read), use, caller, sealer };

  await rule(given, 'input', scope);
  const clusters = [...scope.clusters];
  // A pipeline plans one stage at a time, but its first plan must check and pin the later stages too.
  if (isPlan && pin === undefined && Context.current().info.workflowType === workflowTypes.pipeline)
    await admitRun(requireRecord(await callers.readInput(), 'input'), scope);

  const input = use === 'downgrade' ? withListedArtifacts(given, clusters[0]) : given;
  const result = await guardPolicy({ activity, input, clusters, caller, sealer }, next);

  if (activity === 'resolveRequest') await admitStart(asJson(result as WorkflowStart), scope);
  if (issuesPath(activity)) return withSealedPath(sealer, activity, result);
  // A workflow that only plans returns the result to its caller, which has no use for a pin.
  if (!isPlan || Context.current().info.workflowType?.startsWith('plan')) return result;
  const plan = result as Plan;
  return { ...plan, pin: sealPin(sealer, (await caller()).firstRunId, pinned, scope, plan) };
}

const useInPlan = ({ upgrade }: Input): ClusterUse =>
  isRecord(upgrade) && upgrade['downgrade'] === true ? 'downgrade' : 'plan';

function withListedArtifacts(input: Input, trusted: ClusterSpec | undefined): Input {
  const cluster = input['cluster'] as ClusterSpec;
  const listed = Object.entries(cluster.artifacts).filter(([version]) =>
    Object.hasOwn(trusted?.artifacts ?? {}, version),
  );
  return { ...input, cluster: { ...cluster, artifacts: Object.fromEntries(listed) } };
}

async function admitRun(input: Input, scope: Scope): Promise<void> {
  for (const [key, rule] of Object.entries(runSpecRules))
    if (input[key] !== undefined) await rule(input[key], `input.${key}`, { ...scope, use: useInPlan(input) });
}

/** Rejects a request before its run starts and occupies the workflow ID of the cluster. */
const admitStart = ({ type, input }: WorkflowStart, scope: Scope): Promise<void> =>
  type === trainWorkflowType ? admitTrain(input as TrainDocuments, scope) : admitRun(input as Input, scope);
