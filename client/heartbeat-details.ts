import type { WorkflowExecutionDescription } from '@temporalio/client';
import type { LoadedDataConverter, Payload } from '@temporalio/common';

export type PendingActivity = NonNullable<WorkflowExecutionDescription['raw']['pendingActivities']>[number];

export const heartbeatDetailsOf = <T>(
  activity: PendingActivity | undefined,
  converter: LoadedDataConverter,
): Promise<T | undefined> => decodePayload(activity?.heartbeatDetails?.payloads?.[0], converter);

export async function decodePayload<T>(
  payload: Payload | null | undefined,
  { payloadCodecs, payloadConverter }: LoadedDataConverter,
): Promise<T | undefined> {
  if (!payload) return undefined;
  let payloads = [payload];
  // The description contains raw payloads. Codecs decode in the reverse order of encoding.
  for (const codec of payloadCodecs.toReversed()) payloads = await codec.decode(payloads);
  return payloads[0] && payloadConverter.fromPayload<T | undefined>(payloads[0]);
}
