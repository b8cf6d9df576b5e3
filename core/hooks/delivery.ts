import { urlOrigin } from './hide-urls.js';
import type { NotifyTarget } from './spec.js';

interface RetryAdvice {
  /** Whether the receiver rejected the message in a way that a retry cannot fix. */
  readonly isPermanent?: boolean;
  /** The delay that the receiver requested with `Retry-After`. */
  readonly retryAfterMs?: number;
}

/** The result of one delivery attempt. Trains of earlier releases treat every kind but `unknown` as delivered. */
export type Delivery =
  { readonly kind: 'done' } | ({ readonly kind: 'unknown'; readonly why: string } & RetryAdvice);

/** The receiver responded, but did not accept the notification. */
export class DeliveryError extends Error {
  constructor(
    message: string,
    readonly advice: RetryAdvice,
  ) {
    super(message);
  }
}

/** Converts a `DeliveryError` to a result, so that Temporal does not retry against the receiver's advice. */
export async function deliveryOutcome(sending: Promise<void>): Promise<Delivery> {
  try {
    await sending;
    return { kind: 'done' };
  } catch (error) {
    if (!(error instanceof DeliveryError)) throw error;
    return { kind: 'unknown', why: error.message, ...error.advice };
  }
}

/** Periods separate the signed fields in Standard Webhooks. */
export const messageId = (...parts: readonly string[]): string => parts.join('/').replaceAll('.', '_');

export const receiverKey = (to: NotifyTarget): string => to.slack ?? to.webhook ?? '';

/** The URL path is omitted because it may contain a secret. */
export const describeReceiver = ({ slack, webhook = '' }: NotifyTarget): string =>
  slack === undefined ? `webhook ${urlOrigin(webhook)}` : 'Slack';
