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
import { msOptionalToNumber } from '@temporalio/common/lib/time.js';
import type { ActivityOptions } from '@temporalio/workflow';

/** The part of the usual pause between two attempts that is waited here: models do not recover by themselves. */
const hurry = 1 / 4;

const workers = new AsyncLocalStorage<{ lose(): void }>();

/** The worker in whose activity this is called is gone, or frozen: Temporal gives the effect to another one. */
export const loseWorker = (): void => workers.getStore()?.lose();

type Handler = (...args: unknown[]) => unknown;

export type Activity = (input: unknown) => Promise<unknown>;

interface Wait {
  readonly holds: () => boolean;
  readonly settle: (held: true) => void;
}

/** As Temporal hands everything on: `undefined` fields are gone, and nothing is shared. */
export const copied = <T>(value: T): T =>
  value === undefined ? value : (JSON.parse(JSON.stringify(value)) as T);

/** The longest time that a timer of Node can take, ms. */
const longestMs = 2 ** 31 - 1;

/** One run of a workflow in this process: its activities, its timers, and what it waits for. */
export class Execution {
  readonly handlers = new Map<string, { handler: Handler; validator: Handler | undefined }>();
  readonly info;
  #calls = 0;
  #waits: Wait[] = [];
  #woken = false;
  #over = false;
  readonly #open = new Set<AbortController>();

  /**
   * @param most after so many activities its history is long
   * @param first the run id of the first execution of its chain; default: it is the first
   */
  constructor(
    workflowId: string,
    private readonly activities: Readonly<Record<string, Activity>>,
    most: number,
    first?: string,
  ) {
    const runId = randomUUID();
    const isLong = (): boolean => this.#calls >= most;
    this.info = {
      workflowId,
      runId,
      firstExecutionRunId: first ?? runId,
      get continueAsNewSuggested() {
        return isLong();
      },
    };
  }

  /** From now on nothing reaches the workflow any more. */
  end(): void {
    this.#over = true;
    for (const call of this.#open) call.abort(new CancelledFailure('the workflow has ended'));
  }

  await(wait: Wait): void {
    this.#waits.push(wait);
    this.wake();
  }

  /** @returns whether it was still waited for */
  forget(wait: Wait): boolean {
    const before = this.#waits.length;
    this.#waits = this.#waits.filter((w) => w !== wait);
    return this.#waits.length < before;
  }

  /** Something may have changed: look at what is waited for, once the workflow's code has come to rest. */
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

  /** Call an activity, and again as its options say. */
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
    const [most, least] = [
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
        heartbeatDetails = copied(details);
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
          asyncLocalStorage.run(context, () => activity(copied(args[0]))),
        );
        return copied(await Promise.race([running, lost]));
      } catch (error) {
        if (signal.aborted && error instanceof CancelledFailure) throw error;
        const failure = ensureApplicationFailure(error);
        if (failure.nonRetryable === true || attempt >= (retry.maximumAttempts ?? Infinity)) throw failure;
        const pause =
          hurry *
          Math.min(most ?? Infinity, (least ?? 1000) * (retry.backoffCoefficient ?? 2) ** (attempt - 1));
        await delay(pause, undefined, { signal }).catch(() => {
          throw new CancelledFailure('cancelled between two attempts');
        });
      }
    }
  }
}
