import { setTimeout as delay } from 'node:timers/promises';
import {
  type ActivityInterceptorsFactory,
  DefaultLogger,
  NativeConnection,
  Runtime,
  type WorkerOptions,
} from '@temporalio/worker';
import { inCheckout } from '../../lab/checkout.js';

/* Configures the Temporal runtime and the workers that run inside the test process. */

Runtime.install({
  // Many tests make activities and replays fail on purpose, so suppress the warnings.
  logger: new DefaultLogger('ERROR'),
  telemetryOptions: { logging: { filter: { core: 'ERROR', other: 'ERROR' } } },
  // A signal should end the process immediately, without a graceful shutdown.
  shutdownSignals: [],
});

/** The options of every in-process worker. */
export const workerOptions = {
  workflowBundle: { codePath: inCheckout('dist/workflow-bundle.js') },
  // These match production. With the SDK's default of 30 s, a slow worker would miss heartbeat timeouts.
  maxHeartbeatThrottleInterval: '500ms',
  defaultHeartbeatThrottleInterval: '500ms',
} satisfies Partial<WorkerOptions>;

/** Connects without compression, which a local server does not need. */
export const connectWorker = (address: string): Promise<NativeConnection> =>
  NativeConnection.connect({ address, grpcCompression: { codec: 'none' } });

/** The number of activity starts and completions in this process, by workflow ID. */
const activities = new Map<string, number>();

/** Counts activities, so that {@link waitUntilIdle} can tell whether a run is busy without querying it. */
export const countActivities: ActivityInterceptorsFactory = ({ info }) => ({
  inbound: {
    execute: async (input, next) => {
      const count = (): void => {
        const id = info.workflowExecution?.workflowId ?? '';
        activities.set(id, (activities.get(id) ?? 0) + 1);
      };
      count();
      try {
        return await next(input);
      } finally {
        count();
      }
    },
  },
});

const quietMs = 50;
const busyMs = 1000;

/**
 * Waits until a run is probably idle, in order to save status queries. A query costs as much as an activity,
 * and replays the whole history if workflows are not cached.
 * @param polls the number of unsuccessful status queries so far
 */
export async function waitUntilIdle(workflowId: string, polls: number): Promise<void> {
  const deadline = Date.now() + busyMs;
  await delay(Math.min(quietMs * 1.3 ** polls, 250));
  for (let before = -1; Date.now() < deadline;) {
    const count = activities.get(workflowId) ?? 0;
    if (count === before) return;
    before = count;
    await delay(quietMs);
  }
}
