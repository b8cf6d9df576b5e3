import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect } from 'vitest';
import type { Definitions } from '../../../activities/inventory/definitions.js';
import { guardActivities } from '../../../activities/inventory/guard.js';
import { createSealer } from '../../../activities/inventory/sealer.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

export interface CallOptions {
  readonly result?: object;
  readonly firstRunId?: string;
  readonly key?: string;
  readonly workflowType?: string;
  readonly workflowInput?: object;
  readonly heartbeatDetails?: object;
}

/** Returns a function that calls a guarded activity, and the inputs that passed the guard. */
export function guardOver(read: () => Definitions) {
  const executed: unknown[] = [];
  function call(name: string, input: object, options: CallOptions = {}): Promise<Record<string, unknown>> {
    const {
      result = {},
      firstRunId = 'run-1',
      key = 'a',
      workflowType = 'rollingUpgrade',
      heartbeatDetails,
    } = options;
    const activity = (passed: unknown) => {
      executed.push(passed);
      return Promise.resolve<Record<string, unknown>>({ ...result });
    };
    const guarded = guardActivities(
      { [name]: activity },
      {
        read: () => Promise.resolve(read()),
        sealer: createSealer(key.repeat(32)),
        secrets: createSecretResolver({}),
        callers: {
          identify: () => Promise.resolve({ workflowId: 'w', firstRunId }),
          readInput: () => Promise.resolve(options.workflowInput),
        },
      },
    );
    const workflowExecution = { workflowId: 'w', runId: 'continued' };
    return new MockActivityEnvironment(
      { workflowType, workflowExecution, heartbeatDetails },
      { logger: new DefaultLogger('ERROR') },
    ).run(() => (guarded[name] ?? expect.unreachable())(JSON.parse(JSON.stringify(input))));
  }
  return { call, executed };
}
