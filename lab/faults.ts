import { spawn } from 'node:child_process';
import { appendFileSync, existsSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  ActivityExecuteInput,
  ActivityInboundCallsInterceptor,
  Next,
  WorkerInterceptors,
} from '@temporalio/worker';
import type { Context } from '@temporalio/activity';

/** Something goes wrong at one boundary of one activity, once. */
export interface PlannedFault {
  readonly activity: string;
  /**
   * The worker is killed, or lives on: at `reply` the activity has taken effect, and Temporal does not learn of it;
   * `frozen` the worker stops in its middle, and wakes up when another one has gone on.
   */
  readonly at: 'before' | 'during' | 'after' | 'reply' | 'frozen';
  /** Which call of this activity, counted over all workers of the run, from 1; retries of a call count as it. */
  readonly nth: number;
  /** Only calls whose input names this node count. */
  readonly node?: string;
  /** Only calls about a node of this replication group count. */
  readonly group?: string;
  /** Of `during` and `frozen`: directly before the effect takes this step of its own, which it has told as alive sign. */
  readonly step?: string;
}

export interface FiredFault extends PlannedFault {
  /** ISO 8601. */
  readonly firedAt: string;
}

const planFile = 'plan.json';
const firedFile = 'fired.ndjson';
const callsFile = 'calls.ndjson';

export const faultFiles = { planFile, firedFile, callsFile };

/** Faults that have fired so far; each is on disk before the worker dies. */
export function firedFaults(directory: string): FiredFault[] {
  return lines(join(directory, firedFile)).map((line) => JSON.parse(line) as FiredFault);
}

type StartedCall = Pick<PlannedFault, 'activity' | 'node' | 'group'> & { readonly call: string };

/** Calls that began, one line each: the activity's name and its id within the run. */
export const startedCalls = (directory: string): StartedCall[] =>
  lines(join(directory, callsFile)).map((line) => JSON.parse(line) as StartedCall);

/**
 * An interceptor that sends SIGKILL to its own process directly before, during or directly after an activity,
 * or loses its reply, as `plan.json` in `directory` says. What has fired and which calls have begun is kept there, so that a restarted
 * worker goes on counting.
 */
export function faultInterceptors(directory: string): WorkerInterceptors {
  return {
    activity: [
      (context: Context) => ({
        inbound: createInterceptor(directory, context),
      }),
    ],
  };
}

function createInterceptor(directory: string, context: Context): ActivityInboundCallsInterceptor {
  return {
    async execute(input: ActivityExecuteInput, next: Next<ActivityInboundCallsInterceptor, 'execute'>) {
      const { activityType: activity, activityId } = context.info;
      const call = `${context.info.workflowExecution?.runId ?? ''}/${activityId}`;
      const node = nodeOf(input.args[0]);
      const group = groupOf(input.args[0], node);
      const known = startedCalls(directory);
      if (!known.some((c) => c.call === call))
        append(join(directory, callsFile), { activity, call, node, group });
      const mine = plannedFor(directory, activity, call);
      const before = mine.find((f) => f.at === 'before');
      if (before) die(directory, before);
      const during = mine.find((f) => f.at === 'during');
      if (during?.step !== undefined) beforeStep(context, during, () => die(directory, during));
      const frozen = mine.find((f) => f.at === 'frozen');
      if (frozen?.step !== undefined) beforeStep(context, frozen, () => freeze(directory, frozen));
      else if (frozen) setTimeout(() => freeze(directory, frozen), frozenAfterMs);
      const timer = during?.step === undefined && during && setTimeout(() => die(directory, during), 30);
      const result: unknown = await next(input);
      if (timer) clearTimeout(timer);
      if (during && during.step === undefined) die(directory, during);
      const after = mine.find((f) => f.at === 'after');
      if (after) die(directory, after);
      const reply = mine.find((f) => f.at === 'reply');
      if (reply) {
        fire(directory, reply);
        throw new Error(`the reply of ${activity} is lost`);
      }
      return result;
    },
  };
}

function beforeStep(context: Context, { step }: PlannedFault, happens: () => void): void {
  const heartbeat = context.heartbeat.bind(context);
  let before = true;
  const watched = (details?: unknown): void => {
    if (before && (details as { kind?: string } | undefined)?.kind === step) {
      before = false;
      happens();
    }
    heartbeat(details);
  };
  Object.defineProperty(context, 'heartbeat', { value: watched });
}

/** Faults of the plan that are for this call and have not fired. */
function plannedFor(directory: string, activity: string, call: string): PlannedFault[] {
  const file = join(directory, planFile);
  if (!existsSync(file)) return [];
  const plan = JSON.parse(readFileSync(file, 'utf8')) as PlannedFault[];
  const fired = firedFaults(directory);
  const calls = startedCalls(directory);
  return plan.filter((fault) => {
    const counted = calls.filter(
      (c) =>
        c.activity === fault.activity &&
        (fault.node === undefined || c.node === fault.node) &&
        (fault.group === undefined || c.group === fault.group),
    );
    if (fault.activity !== activity || counted[fault.nth - 1]?.call !== call) return false;
    return !fired.some(
      (f) =>
        f.activity === fault.activity &&
        f.at === fault.at &&
        f.nth === fault.nth &&
        f.node === fault.node &&
        f.group === fault.group &&
        f.step === fault.step,
    );
  });
}

const fire = (directory: string, fault: PlannedFault): void =>
  append(join(directory, firedFile), { ...fault, firedAt: new Date().toISOString() });

function die(directory: string, fault: PlannedFault): never {
  fire(directory, fault);
  killSelf();
}

/** As a crash would: nothing of this process runs after it. */
export function killSelf(): never {
  process.kill(process.pid, 'SIGKILL');
  // SIGKILL is not delivered to the calling thread before the call returns; nothing may run meanwhile.
  for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
}

/** When an effect has looked, and not changed anything yet, ms. */
const frozenAfterMs = 4;
/** Longer than any heartbeat timeout, s. */
const frozenForS = 6;

/** All threads of this process stop, as on a machine that hangs, or whose hypervisor moves it. */
function freeze(directory: string, fault: PlannedFault): void {
  fire(directory, fault);
  const thaw = `sleep ${frozenForS}; kill -CONT ${process.pid}`;
  spawn('sh', ['-c', thaw], { detached: true, stdio: 'ignore' }).unref();
  process.kill(process.pid, 'SIGSTOP');
}

function append(file: string, value: unknown): void {
  appendFileSync(file, `${JSON.stringify(value)}\n`);
  fsyncSync(openSync(file, 'r'));
}

function lines(file: string): string[] {
  if (!existsSync(file)) return [];
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '');
}

function groupOf(input: unknown, node: string | undefined): string | undefined {
  const { cluster } = (input ?? {}) as { cluster?: { nodes?: { id: string; group: string }[] } };
  return cluster?.nodes?.find((n) => n.id === node)?.group;
}

function nodeOf(input: unknown): string | undefined {
  const { node, from, move, borrowed } = (input ?? {}) as {
    node?: string;
    from?: string;
    move?: { from?: string };
    borrowed?: { node?: string };
  };
  return node ?? from ?? move?.from ?? borrowed?.node;
}
