import { CancellationScope } from '@temporalio/workflow';

/**
 * Wraps a workflow so that a Temporal cancellation cannot end it with nodes stopped or settings overridden.
 * The workflow's control handlers convert the cancellation to an orderly abort.
 */
export const nonCancellable =
  <Input, Result>(workflow: (input: Input) => Promise<Result>) =>
  (input: Input): Promise<Result> =>
    CancellationScope.nonCancellable(() => workflow(input));
