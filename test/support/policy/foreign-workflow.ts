import {
  ActivityFailure,
  ApplicationFailure,
  condition,
  defineUpdate,
  scheduleActivity,
  setHandler,
} from '@temporalio/workflow';

/** Workflow code that is not rollgate's. It schedules any activity that an update names on rollgate's task queue. */
export async function foreignWorkflow(taskQueue: string): Promise<void> {
  setHandler(defineUpdate<unknown, [string, object]>('call'), (name, input) =>
    scheduleActivity(name, [input], {
      taskQueue,
      startToCloseTimeout: '1m',
      retry: { maximumAttempts: 1 },
    }).catch((error: unknown) => {
      throw error instanceof ActivityFailure && error.cause instanceof ApplicationFailure
        ? error.cause
        : error;
    }),
  );
  await condition(() => false);
}
