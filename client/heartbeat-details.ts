import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { LoadedDataConverter } from '@temporalio/common';

export type PendingActivity = NonNullable<WorkflowExecutionDescription['raw']['pendingActivities']>[number];

/** Decodes the details of an activity's latest heartbeat. */
export async function heartbeatDetailsOf<T>(
  activity: PendingActivity | undefined,
  { payloadCodecs, payloadConverter }: LoadedDataConverter,
): Promise<T | undefined> {
  let payloads = activity?.heartbeatDetails?.payloads;
  if (!payloads?.length) return undefined;
  // The description contains raw payloads. Codecs decode in the reverse order of encoding.
  for (const codec of payloadCodecs.toReversed()) payloads = await codec.decode(payloads);
  return payloads[0] && payloadConverter.fromPayload<T | undefined>(payloads[0]);
}
