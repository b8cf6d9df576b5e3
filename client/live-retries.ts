import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { LoadedDataConverter } from '@temporalio/common';
import type { RunState } from '../core/index.js';
import { decodePayload } from './heartbeat-details.js';

/** Adds the errors after which Temporal is retrying activities. The workflow receives only the last attempt's error. */
export async function withLiveRetries(
  state: RunState,
  { raw }: Pick<WorkflowExecutionDescription, 'raw'>,
  converter: LoadedDataConverter,
): Promise<RunState> {
  const errors = await Promise.all(
    (raw.pendingActivities ?? [])
      .filter(({ lastFailure }) => lastFailure?.applicationFailureInfo)
      .map(
        async ({ lastFailure }) =>
          (await decodePayload<{ message: string }>(lastFailure?.encodedAttributes, converter)) ??
          lastFailure,
      ),
  );
  const retriedErrors = [...new Set(errors.flatMap((error) => error?.message ?? []))];
  return retriedErrors.length > 0 ? { ...state, retriedErrors } : state;
}
