import { AsyncLocalStorage } from 'node:async_hooks';
import { CancelledFailure } from '@temporalio/common';
import { type Duration, msToNumber } from '@temporalio/common/time';
import type { ActivityOptions } from '@temporalio/workflow';
import type { Execution } from './execution.js';

/**
 * Replaces the parts of `@temporalio/workflow` that rollgate uses, so that tests can run workflows without a
 * server or worker. There is no history or replay. The `full-saga` project runs the same tests against a real
 * server.
 */

export { ActivityFailure, ApplicationFailure } from '@temporalio/common';

interface WorkflowContext {
  readonly execution: Execution;
  readonly scope: CancellationScope | undefined;
}

const storage = new AsyncLocalStorage<WorkflowContext>();

function currentContext(): WorkflowContext {
  const found = storage.getStore();
  if (!found) throw new Error('called outside of a workflow');
  return found;
}

/** Runs `body` in the context of a workflow execution. */
export const runInExecution = <T>(execution: Execution, body: () => T): T =>
  storage.run({ execution, scope: undefined }, body);

export class CancellationScope {
  readonly cancellable: boolean;
  readonly cancelRequested: Promise<never>;
  #requested = false;
  #reject!: (error: Error) => void;

  constructor({ cancellable = true }: { cancellable?: boolean } = {}) {
    this.cancellable = cancellable;
    this.cancelRequested = new Promise((_, reject) => {
      this.#reject = (error) => {
        this.#requested = true;
        reject(error);
      };
    });
    this.cancelRequested.catch(() => undefined);
    const parent = currentContext().scope;
    if (parent?.cancellable !== true) return;
    this.#requested = parent.#requested;
    parent.cancelRequested.catch((error: unknown) => {
      this.#reject(error as Error);
    });
  }

  get consideredCancelled(): boolean {
    return this.#requested && this.cancellable;
  }

  run<T>(body: () => Promise<T>): Promise<T> {
    return storage.run({ execution: currentContext().execution, scope: this }, async () => body());
  }

  cancel(): void {
    this.#reject(new CancelledFailure('Cancellation scope cancelled'));
  }

  static current(): CancellationScope {
    const { scope } = currentContext();
    if (!scope) throw new Error('called outside of a scope');
    return scope;
  }

  static nonCancellable<T>(body: () => Promise<T>): Promise<T> {
    return new this({ cancellable: false }).run(body);
  }
}

/** Calls `cancelled` when the current scope is canceled, even if that has already happened. */
function onCancel(cancelled: (error: Error) => void): void {
  const { scope } = currentContext();
  if (scope?.cancellable === true) scope.cancelRequested.catch(cancelled);
}

export function isCancellation(error: unknown): boolean {
  if (error instanceof CancelledFailure) return true;
  return error instanceof Error && error.cause !== undefined && isCancellation(error.cause);
}

export const ActivityCancellationType = {
  TRY_CANCEL: 'TRY_CANCEL',
  WAIT_CANCELLATION_COMPLETED: 'WAIT_CANCELLATION_COMPLETED',
} as const;

export const proxyActivities = (options: ActivityOptions): object =>
  new Proxy(
    {},
    {
      get: (_, name) => ({
        executeWithOptions: (_own: ActivityOptions, args: readonly unknown[]) =>
          new Promise((resolve, reject) => {
            const { execution, scope } = currentContext();
            if (scope?.consideredCancelled === true) {
              scope.cancelRequested.catch(reject);
              return;
            }
            const call = execution.call(String(name), options, args, { resolve, reject });
            onCancel((error) => {
              call.cancel(error, options.cancellationType !== 'WAIT_CANCELLATION_COMPLETED');
            });
          }),
      }),
    },
  );

/** Resolves to whether the condition became true before the timeout. Waits indefinitely without a timeout. */
export const condition = (holds: () => boolean, timeout?: Duration): Promise<boolean | undefined> =>
  new Promise((resolve, reject) => {
    const { execution } = currentContext();
    const wait = { holds: AsyncLocalStorage.bind(holds), settle: resolve };
    execution.await(wait);
    onCancel((error) => {
      execution.forget(wait);
      reject(error);
    });
    if (timeout === undefined) return;
    execution.after(msToNumber(timeout), () => {
      if (execution.forget(wait)) resolve(false);
    });
  });

export const sleep = (time: Duration): Promise<void> =>
  new Promise((resolve, reject) => {
    onCancel(reject);
    currentContext().execution.after(msToNumber(time), resolve);
  });

export const workflowInfo = (): Execution['info'] => currentContext().execution.info;

export const allHandlersFinished = (): boolean => true;

/** Ends the current execution, and makes the client start a new one with this input. */
export class ContinueAsNew extends Error {
  constructor(readonly input: unknown) {
    super('the workflow continues as new');
  }
}

export const continueAsNew = (input: unknown): Promise<never> => Promise.reject(new ContinueAsNew(input));

type Definition = `${'update' | 'signal' | 'query'} ${string}`;

export const defineUpdate = (name: string): Definition => `update ${name}`;
export const defineSignal = (name: string): Definition => `signal ${name}`;
export const defineQuery = (name: string): Definition => `query ${name}`;

type Handler = (...args: unknown[]) => unknown;

export function setHandler(name: Definition, handler: Handler, options?: { validator?: Handler }): void {
  currentContext().execution.handlers.set(name, { handler, validator: options?.validator });
}

export const upsertSearchAttributes = (): void => undefined;

export const setCurrentDetails = (): void => undefined;

/** Returns true, because in-process workflows never replay the history of an earlier release. */
export const patched = (): boolean => true;
