import { hostname } from 'node:os';
import { ApplicationFailure, Context } from '@temporalio/activity';
import type { ProbeLocation, SecretResolver } from '../core/index.js';
import { toFailure } from './effect.js';

/** The limit of most activities. */
const maxAttempts = 8;

/** Ends the long retries of `actOnProbeHost`, unless the call failed because this worker is on another host. */
export async function withProbeRetries<T>(
  secrets: SecretResolver,
  place: ProbeLocation | undefined,
  call: Promise<T>,
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    const { attempt, heartbeatDetails } = Context.current().info as {
      attempt: number;
      heartbeatDetails?: { place?: ProbeLocation };
    };
    const { host = hostname() } = place ?? heartbeatDetails?.place ?? {};
    const failure = toFailure(error, secrets);
    const isFinal = attempt >= maxAttempts && host === hostname();
    throw isFinal && failure instanceof ApplicationFailure
      ? Object.assign(failure, { nonRetryable: true })
      : failure;
  }
}
