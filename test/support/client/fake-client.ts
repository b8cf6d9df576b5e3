import {
  RollgateError,
  type ControlAction,
  type ControlInput,
  type ControlReply,
  type RunState,
} from '../../../core/index.js';
import type { RollgateClient, RunHandle } from '../../../client/index.js';
import { type RunSpec, specIn } from '../../../core/run/documents.js';
import { kindOfSpec } from '../../../core/kinds/registry.js';
import { kindShorthands } from '../../../client/shorthands.js';

/* Fakes of the rollgate client and its run handles for CLI tests. */

/** A control request that a fake run has received. */
export interface RecordedControl {
  readonly action: ControlAction;
  readonly input: ControlInput;
}

/**
 * Returns a run whose status queries yield `states` in order and then repeat the last one. An error in the
 * list is thrown. Control requests are appended to `controls`, or rejected with `refusal`.
 */
export function fakeRun(
  states: readonly (RunState | RollgateError)[],
  controls: RecordedControl[] = [],
  refusal?: RollgateError,
): RunHandle {
  let index = 0;
  const control =
    (action: ControlAction) =>
    (input: ControlInput = {}): Promise<ControlReply> => {
      if (refusal) return Promise.reject(refusal);
      controls.push({ action, input });
      return Promise.resolve({ accepted: true, effect: 'at once' });
    };
  const status = (): Promise<RunState> => {
    const state = states[Math.min(index, states.length - 1)];
    index++;
    if (!state) return new Promise(() => undefined);
    return state instanceof RollgateError ? Promise.reject(state) : Promise.resolve(structuredClone(state));
  };
  return {
    cluster: 'orders',
    workflowId: 'rollgate/orders',
    runId: '7f3c1c1e-0000-4000-8000-000000000001',
    status,
    result: status,
    wait: status,
    pause: control('pause'),
    resume: control('resume'),
    approve: control('approve'),
    reject: control('reject'),
    retry: control('retry'),
    skip: control('skip'),
    rollback: control('rollback'),
    abort: control('abort'),
    rejoin: control('rejoin'),
    proceed: control('proceed'),
    reschedule: control('reschedule'),
  };
}

const shorthands: Record<string, string> = {
  RollingUpgrade: '',
  VersionSwitch: 'Switch',
  ClusterFormation: 'Formation',
  ClusterGrowth: 'Growth',
  StorageMigration: 'Migration',
};

/** Returns a client with the given methods. All others, except `workers` and `close`, fail. */
export function fakeClient(methods: Partial<RollgateClient>): RollgateClient {
  const unexpected = (name: string) => (): Promise<never> =>
    Promise.reject(new Error(`the test did not expect ${name}`));
  // A test can supply the shorthand of one kind, and so verify which kind the command selected.
  const byKind = (verb: string) => (input: RunSpec) => {
    const { name } = kindOfSpec(input);
    const method = `${verb}${shorthands[name] ?? name}`;
    const stub = (methods[method as keyof RollgateClient] ?? unexpected(method)) as (
      ...args: unknown[]
    ) => never;
    return ['plan', 'planFormation'].includes(method)
      ? stub(...Object.values(specIn(kindOfSpec(input), input)))
      : stub(input);
  };
  return {
    ...kindShorthands(unexpected('a plan'), unexpected('a start')),
    planRun: byKind('plan'),
    startRun: byKind('start'),
    planPipeline: unexpected('planPipeline'),
    startPipeline: unexpected('startPipeline'),

    validate: unexpected('validate'),
    discardMigration: unexpected('discardMigration'),
    drain: unexpected('drain'),
    rejoin: unexpected('rejoin'),
    get: unexpected('get'),
    list: unexpected('list'),
    planTrain: unexpected('planTrain'),
    startTrain: unexpected('startTrain'),
    getTrain: unexpected('getTrain'),
    listTrains: unexpected('listTrains'),
    inspect: unexpected('inspect'),
    inspectFormation: unexpected('inspectFormation'),
    workers: () => Promise.resolve([{ identity: 'worker', lastSeen: '2026-01-01T00:00:00.000Z' }]),
    diagnose: unexpected('diagnose'),
    close: () => Promise.resolve(),
    ...methods,
  };
}
