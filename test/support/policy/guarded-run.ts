import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { toFailure } from '../../../activities/effect.js';
import { type ActivityDependencies, createActivities } from '../../../activities/index.js';
import { signControl } from '../../../client/index.js';
import {
  type ClusterSpec,
  type ControlAction,
  type ControlInput,
  isOver,
  phaseOf,
  type RunState,
} from '../../../core/index.js';
import { waitingPhases } from '../../../core/run/status.js';
import { currentExecution } from '../../../activities/inventory/caller.js';
import type { GuardedCall } from '../../../activities/inventory/guarded-call.js';
import { createPolicyActivities } from '../../../activities/inventory/policy/activities.js';
import { guardPolicy } from '../../../activities/inventory/policy/guard.js';
import { createSealer } from '../../../activities/inventory/sealer.js';
import { createClient } from '../../fakes/temporal/client.js';
import { queryStatus } from '../../../adapters/temporal/executions.js';

type Activity = (input: GuardedCall['input']) => Promise<unknown>;
export type WorkflowType = Parameters<ReturnType<typeof createClient>>[0];

/** Runs a real workflow in this process, with the policies of `clusters` enforced on all its activities. */
export async function startGuarded(
  type: WorkflowType,
  input: object,
  {
    deps,
    clusters,
    keyFile,
  }: { deps: ActivityDependencies; clusters: readonly ClusterSpec[]; keyFile: string },
) {
  const sealer = createSealer(randomUUID());
  const key = { workflowId: `rollgate/${clusters[0]?.name ?? ''}`, runId: '' };
  const caller = () => Promise.resolve({ ...key, firstRunId: key.runId });
  const calls: GuardedCall[] = [];
  const guard =
    (activity: string, next: Activity): Activity =>
    (given) => {
      key.runId ||= currentExecution().runId;
      const call = { activity, input: given, clusters, sealer, caller };
      calls.push(call);
      return guardPolicy(call, next).catch((error: unknown) => {
        throw toFailure(error, deps.secrets);
      });
    };
  const all = { ...createActivities(deps), ...createPolicyActivities() } as unknown as Record<
    string,
    Activity
  >;
  const activities = Object.fromEntries(Object.entries(all).map(([name, next]) => [name, guard(name, next)]));
  const handle = await createClient(activities as never)(type, key.workflowId, input);
  const status = () => queryStatus<RunState>(handle);
  const sign = (action: ControlAction, request: ControlInput) =>
    signControl({ ...key, status }, action, request, keyFile);
  const send = (action: ControlAction, request: ControlInput = {}) =>
    handle.executeUpdate(action, { args: [request] });
  return {
    calls,
    sign,
    send,
    sendSigned: async (action: ControlAction, request: ControlInput = {}) =>
      send(action, await sign(action, request)),
    /** Returns the state when the run next waits or ends. */
    async idle(): Promise<RunState> {
      for (;;) {
        await delay(20);
        const state = await status();
        if (isOver(state) || waitingPhases.includes(phaseOf(state))) return state;
      }
    },
  };
}
