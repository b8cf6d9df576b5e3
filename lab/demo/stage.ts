import { awaitedApproval, currentFailure, type RunFailure } from '../../core/run/status.js';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createEventTracker } from '../../client/cli/run-lines.js';
import { createRollgateClient, type RollgateClient, type RunHandle } from '../../client/index.js';
import { isOver, RollgateError, type Outcome, type Plan, type RunState } from '../../core/index.js';
import { describePlan } from '../../core/plan/describe.js';
import { stepName } from '../../core/plan/step-name.js';
import { writeArtifacts } from '../../activities/report/write-artifacts.js';
import { connectTemporal } from '../../adapters/temporal/connection.js';
import { faultFiles, firedFaults, type PlannedFault } from '../faults.js';
import { createSweptDirectory } from '../sweep.js';
import { startTemporal, type TemporalServer } from '../temporal.js';
import { statusOrNothing, superviseWorker } from '../worker-process.js';
import { describeFault, printResult, printHeading } from './print.js';

/** The expected result of a demo run, and how the demo handles approvals. */
interface FollowOptions {
  readonly expected: Outcome;
  readonly kills: number;
  /** The kills that the demo performs itself, instead of through `DemoStage.plan`. */
  readonly faults?: RunState['faults'];
  /** Runs when a step needs approval. If it returns false, the demo approves the step. */
  readonly onApproval?: (handle: RunHandle, state: RunState) => Promise<boolean>;
  /** Runs once for each failure that blocks the run, and must retry, roll back or abort. */
  readonly onBlocked?: (handle: RunHandle, failure: RunFailure) => Promise<void>;
}

/** The environment of a demo: a Temporal server with its UI, and a worker with fault injection. */
export interface DemoStage {
  readonly temporal: TemporalServer;
  readonly client: RollgateClient;
  /** The temporary directory of the demo, which is removed at the end. */
  readonly work: string;
  /** The output directory for summaries and reports. */
  readonly artifacts: string;
  readonly interrupt: AbortSignal;
  /** Returns the worker kills so far. */
  faults(): RunState['faults'];
  /** Registers a cleanup action. The actions run in reverse order at the end. */
  onCleanup(step: () => Promise<void>): void;
  /** Starts a worker that is killed and restarted at the given points. */
  plan(kills: readonly PlannedFault[], env?: Readonly<Record<string, string>>): void;
  /** Requests a plan as soon as the worker is ready, and prints it. */
  show(plan: () => Promise<Plan>): Promise<Plan>;
  /** Prints a run's progress and result, approving steps as needed. Returns true if all checks pass. */
  follow(handle: RunHandle, options: FollowOptions): Promise<boolean>;
}

interface DemoOptions {
  /** Leaves the environment running after a successful demo until `interrupt` is aborted. */
  readonly keep: boolean;
  readonly interrupt: AbortSignal;
}

/** Sets up the environment, runs the demo and cleans up. Returns the exit code. */
export async function runDemo(
  play: (stage: DemoStage) => Promise<boolean>,
  { keep, interrupt }: DemoOptions,
): Promise<number> {
  const artifacts = resolve('artifacts');
  // The write probe outlives its worker. After an interruption, the sweep finds it by `ROLLGATE_FAULTS`.
  const { path: work, sweep } = createSweptDirectory();
  const faults = join(work, 'faults');
  mkdirSync(faults);
  mkdirSync(artifacts, { recursive: true });
  const cleanUp: (() => Promise<void>)[] = [];
  let code = 1;
  try {
    printHeading('Temporal');
    const temporal = await startTemporal({
      ui: true,
      outlive: true,
      onProgress: (line) => console.log(`  ${line}`),
    });
    cleanUp.push(() => temporal.stop());
    process.env.TEMPORAL_ADDRESS = temporal.address;
    process.env.TEMPORAL_NAMESPACE = temporal.namespace;
    console.log(
      `  Server ${temporal.address}${temporal.uiUrl === undefined ? '' : `, UI ${temporal.uiUrl}`}`,
    );
    const { connection, namespace } = await connectTemporal();
    cleanUp.push(() => connection.close());
    const client = createRollgateClient({ connection, namespace });
    let reportedKills = 0;
    const kills = () =>
      firedFaults(faults).map((f) => ({
        kind: 'worker killed with SIGKILL',
        during: describeFault(f),
        at: f.firedAt,
      }));

    const passed = await play({
      temporal,
      client,
      work,
      artifacts,
      interrupt,
      faults: kills,
      onCleanup: (step) => void cleanUp.push(step),
      plan: (planned, env = {}) => {
        writeFileSync(join(faults, faultFiles.planFile), JSON.stringify(planned));
        const worker = superviseWorker({
          log: join(work, 'worker.log'),
          env: {
            ROLLGATE_FAULTS: faults,
            ROLLGATE_TASK_QUEUE: 'rollgate',
            ROLLGATE_ARTIFACTS: artifacts,
            ...env,
          },
          onDeath: (how) => console.log(`  ✗ Worker exited (${how}), restarting it`),
        });
        cleanUp.push(() => worker.stop());
      },
      show: async (plan) => {
        printHeading('Plan');
        const result = await retryUntilWorkerReady(plan);
        console.log(describePlan(result).replace(/^/gm, '  '));
        return result;
      },
      follow: async (handle, options) => {
        if (temporal.uiUrl !== undefined) {
          const path = `namespaces/${namespace}/workflows/${encodeURIComponent(`rollgate/${handle.cluster}`)}`;
          console.log(`  Temporal UI: ${temporal.uiUrl}/${path}`);
        }
        const ended = await followToEnd(handle, interrupt, options);
        const fired = kills();
        const state = { ...ended, faults: options.faults ?? fired.slice(reportedKills) };
        reportedKills = fired.length;
        const { directory } = await writeArtifacts(state, artifacts);
        const ok = printResult(state, options);
        console.log(`\n${join(directory, 'summary.json')}\n${join(directory, 'report.html')}`);
        return ok;
      },
    });
    code = passed ? 0 : 1;
    while (keep && passed && !interrupt.aborted) await delay(200);
    return code;
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    console.error(`error ${error.code}: ${error.message}\n  Fix: ${error.remedy}`);
    return error.exitCode;
  } finally {
    for (const step of cleanUp.reverse()) await step();
    await sweep();
  }
}

/** Retries while the newly started worker is not polling yet. */
export async function retryUntilWorkerReady<T>(plan: () => Promise<T>): Promise<T> {
  for (let tries = 0; ; tries++) {
    try {
      return await plan();
    } catch (error) {
      if (!(error instanceof RollgateError) || error.code !== 'NO_WORKER' || tries >= 30) throw error;
      await delay(500);
    }
  }
}

export async function followToEnd(
  handle: RunHandle,
  interrupt: AbortSignal,
  { onApproval, onBlocked }: Partial<FollowOptions>,
): Promise<RunState> {
  const newEvents = createEventTracker();
  let handledStep: string | undefined;
  let handledFailureAt: string | undefined;
  for (;;) {
    if (interrupt.aborted) throw new RollgateError('WAIT_TIMED_OUT', 'interrupted', 'Start the demo again.');
    const state = await statusOrNothing(handle);
    if (state) {
      for (const { at, text } of newEvents(state.timeline)) console.log(`  ${at.slice(11, 23)}  ${text}`);
      if (isOver(state)) return handle.result();
      const failure = state.status.kind === 'blocked' ? currentFailure(state) : undefined;
      if (failure && failure.at !== handledFailureAt) {
        handledFailureAt = failure.at;
        await onBlocked?.(handle, failure);
      }
      const waiting = awaitedApproval(state);
      if (waiting && waiting.step !== handledStep) {
        handledStep = waiting.step;
        if ((await onApproval?.(handle, state)) !== true) await approve(handle, state);
      }
    }
    await delay(200);
  }
}

/** Approves the waiting step and prints the command that an operator would use. */
async function approve(handle: RunHandle, state: RunState): Promise<void> {
  const { plan } = state;
  const waiting = awaitedApproval(state);
  if (!waiting || !plan) return;
  const { step } = waiting;
  console.log(
    `  → Approving: rollgate approve ${handle.cluster} --step ${stepName(step)} --plan-hash ${plan.hash}`,
  );
  await handle.approve({ by: 'the demo', reason: 'reviewed the plan', step, planHash: plan.hash });
}
