import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { asyncLocalStorage, Context, type Info } from '@temporalio/activity';
import {
  ActivityFailure,
  ApplicationFailure,
  CancelledFailure,
  ensureApplicationFailure,
  noopMetricMeter,
  RetryState,
} from '@temporalio/common';
import { msOptionalToNumber } from '@temporalio/common/time';
import type { ActivityOptions } from '@temporalio/workflow';

/** Shortens the delay between activity attempts, because waiting does not help a model recover. */
const retryDelayFactor = 1 / 4;

const workers = new AsyncLocalStorage<{ lose(): void }>();

/**
 * Simulates the loss of the calling activity's worker. The activity is retried while this attempt continues.
 */
export const loseWorker = (): void => workers.getStore()?.lose();

type Handler = (...args: unknown[]) => unknown;

export type Activity = (input: unknown) => Promise<unknown>;

interface Wait {
  readonly holds: () => boolean;
  readonly settle: (held: true) => void;
}

/** Copies a value through JSON, as Temporal does with payloads. This drops `undefined` properties. */
export const copyPayload = <T>(value: T): T =>
  value === undefined ? value : (JSON.parse(JSON.stringify(value)) as T);

/** The maximum delay that a Node.js timer supports. */
const longestMs = 2 ** 31 - 1;

/** An in-process workflow execution. Runs activities, timers and conditions in place of a Temporal server. */
export class Execution {
  readonly handlers = new Map<string, { handler: Handler; validator: Handler | undefined }>();
  readonly info;
  #calls = 0;
  #waits: Wait[] = [];
  #woken = false;
  #over = false;
  readonly #open = new Set<AbortController>();

  /**
   * @param maxActivities the number of activities after which continue-as-new is suggested
   * @param firstRunId the run ID of the first execution in the chain; defaults to this execution's
   */
  constructor(
    workflowId: string,
    private readonly activities: Readonly<Record<string, Activity>>,
    maxActivities: number,
    firstRunId?: string,
  ) {
    const runId = randomUUID();
    const calls = (): number => this.#calls;
    this.info = {
      workflowId,
      runId,
      firstExecutionRunId: firstRunId ?? runId,
      historySize: 0,
      /** An activity and the workflow task that follows it add three events each. */
      get historyLength() {
        return 6 * calls();
      },
      get continueAsNewSuggested() {
        return calls() >= maxActivities;
      },
    };
  }

  /** Cancels the running activities and stops delivering events to the workflow. */
  end(): void {
    this.#over = true;
    for (const call of this.#open) call.abort(new CancelledFailure('the workflow has ended'));
  }

  await(wait: Wait): void {
    this.#waits.push(wait);
    this.wake();
  }

  /** Removes a condition, and returns whether it was still pending. */
  forget(wait: Wait): boolean {
    const before = this.#waits.length;
    this.#waits = this.#waits.filter((w) => w !== wait);
    return this.#waits.length < before;
  }

  /** Reevaluates the pending conditions after the workflow's microtasks have run. */
  wake(): void {
    if (this.#woken) return;
    this.#woken = true;
    setImmediate(() => {
      this.#woken = false;
      const held = this.#over ? [] : this.#waits.filter((w) => w.holds());
      for (const wait of held) {
        this.forget(wait);
        wait.settle(true);
      }
      if (held.length > 0) this.wake();
    });
  }

  after(ms: number, then: () => void): void {
    setTimeout(() => this.#deliver(then), Math.min(ms, longestMs)).unref();
  }

  #deliver(what: () => void): void {
    if (this.#over) return;
    what();
    this.wake();
  }

  /** Calls an activity, and retries it according to its retry policy. */
  call(
    name: string,
    options: ActivityOptions,
    args: readonly unknown[],
    reply: { resolve: (value: unknown) => void; reject: (error: Error) => void },
  ): { cancel(error: Error, atOnce: boolean): void } {
    this.#calls += 1;
    const abort = new AbortController();
    this.#open.add(abort);
    const failed = (cause: Error): void =>
      this.#deliver(() => {
        const state = RetryState.MAXIMUM_ATTEMPTS_REACHED;
        reply.reject(new ActivityFailure('Activity task failed', name, '1', state, undefined, cause));
      });
    this.#attempts(name, options, args, abort.signal).then(
      (value) => this.#deliver(() => reply.resolve(value)),
      failed,
    );
    return {
      cancel: (error, atOnce) => {
        abort.abort(error);
        if (atOnce) failed(error);
      },
    };
  }

  async #attempts(
    name: string,
    { retry = {}, startToCloseTimeout }: ActivityOptions,
    args: readonly unknown[],
    signal: AbortSignal,
  ): Promise<unknown> {
    const activity = this.activities[name];
    if (!activity) throw ApplicationFailure.nonRetryable(`no activity ${name}`);
    const [maxMs, initialMs] = [
      msOptionalToNumber(retry.maximumInterval),
      msOptionalToNumber(retry.initialInterval),
    ];
    const scheduledTimestampMs = Date.now();
    let heartbeatDetails: unknown;
    for (let attempt = 1; ; attempt += 1) {
      const info = {
        activityId: '1',
        activityType: name,
        attempt,
        heartbeatDetails,
        scheduledTimestampMs,
        workflowExecution: this.info,
        currentAttemptScheduledTimestampMs: Date.now(),
        startToCloseTimeoutMs: msOptionalToNumber(startToCloseTimeout) ?? longestMs,
      };
      const heartbeat = (details: unknown): void => {
        heartbeatDetails = copyPayload(details);
      };
      const context = new Context(
        info as unknown as Info,
        new Promise(() => undefined),
        signal,
        heartbeat,
        undefined,
        console,
        noopMetricMeter,
        {},
      );
      try {
        let lose = (): void => undefined;
        const lost = new Promise<never>((_, reject) => {
          lose = () => reject(new Error('activity Heartbeat timeout'));
        });
        const running = workers.run({ lose }, () =>
          asyncLocalStorage.run(context, () => activity(copyPayload(args[0]))),
        );
        return copyPayload(await Promise.race([running, lost]));
      } catch (error) {
        if (signal.aborted && error instanceof CancelledFailure) throw error;
        const failure = ensureApplicationFailure(error);
        if (failure.nonRetryable === true || attempt >= (retry.maximumAttempts ?? Infinity)) throw failure;
        const pause =
          retryDelayFactor *
          Math.min(maxMs ?? Infinity, (initialMs ?? 1000) * (retry.backoffCoefficient ?? 2) ** (attempt - 1));
        await delay(pause, undefined, { signal }).catch(() => {
          throw new CancelledFailure('cancelled between two attempts');
        });
      }
    }
  }
}
