import { type Delivery, describeReceiver, messageId, receiverKey } from '../../hooks/delivery.js';
import type { TrainMessage, Undelivered } from '../state.js';
import { clipText } from '../text.js';
import { addAction, type Draft, iso, logEvent } from './draft.js';

/* Each receiver gets its messages in order, and failed deliveries are retried with exponential backoff. */

/**
 * The queue limit per receiver. Failing receivers share one limit, so that a long outage cannot fill the
 * train's state.
 */
const maxUndelivered = 20;
const initialDelayMs = 10_000;
const maxDelayMs = 900_000;

/**
 * Queues a notification for every receiver. A full queue drops its second message, because the first may be
 * in flight.
 * @param key Distinguishes the message from others of the same kind.
 * @param text Completes the sentence "Release train NAME …".
 */
export function queueNotification(
  draft: Draft,
  kind: TrainMessage['kind'],
  key: string,
  text: string,
  commands: readonly string[] = [],
): void {
  const { train, progress, at } = draft;
  const { name } = train.spec;
  const message = {
    id: messageId(train.id, kind, key),
    kind,
    train: name,
    at,
    text: clipText(`Release train ${name} ${text}`, 1000),
    ...(commands.length > 0 && { commands }),
  };
  // Only a receiver's oldest message is ever attempted, so this counts the failing receivers.
  const failingCount = progress.outbox.filter((m) => m.error !== undefined).length;
  for (const to of train.spec.notify) {
    const queue = progress.outbox.filter((m) => receiverKey(m.to) === receiverKey(to));
    const limit = queue[0]?.error === undefined ? maxUndelivered : Math.floor(maxUndelivered / failingCount);
    const dropped = queue.length >= limit ? queue[1] : undefined;
    if (dropped)
      logEvent(
        draft,
        `Dropped a notification for ${describeReceiver(to)} because the queue is full: "${dropped.message.text}"`,
      );
    progress.outbox = [
      ...progress.outbox.filter((m) => m !== dropped),
      { message, to, tries: 0, nextAt: at },
    ];
  }
}

/** Applies the outcomes of earlier deliveries, then schedules each receiver's oldest message if it is due. */
export function deliverNotifications(draft: Draft): void {
  const { train, progress, now } = draft;
  for (const { action, outcome } of train.outcomes) {
    if (action.kind !== 'notify') continue;
    progress.outbox = progress.outbox.flatMap((m): Undelivered[] => {
      if (m.message.id !== action.message.id || receiverKey(m.to) !== receiverKey(action.to)) return [m];
      return outcome.kind === 'unknown' ? afterFailure(draft, m, outcome) : [];
    });
  }
  // Drop the messages for receivers that were removed from the configuration.
  progress.outbox = progress.outbox.filter((m) =>
    train.spec.notify.some((to) => receiverKey(to) === receiverKey(m.to)),
  );
  const inFlight = new Set(
    draft.actionsInFlight.flatMap((a) => (a.kind === 'notify' ? [receiverKey(a.to)] : [])),
  );
  for (const to of train.spec.notify) {
    const oldest = progress.outbox.find((m) => receiverKey(m.to) === receiverKey(to));
    if (!oldest || inFlight.has(receiverKey(to)) || Date.parse(oldest.nextAt) > now) continue;
    inFlight.add(receiverKey(to));
    addAction(draft, {
      kind: 'notify',
      title: `Notify ${describeReceiver(to)} (${oldest.message.kind})`,
      message: oldest.message,
      to,
    });
  }
}

/** Reschedules a message whose delivery failed, or drops it if the receiver rejected it permanently. */
function afterFailure(
  draft: Draft,
  entry: Undelivered,
  { why, isPermanent, retryAfterMs = 0 }: Extract<Delivery, { kind: 'unknown' }>,
): Undelivered[] {
  if (isPermanent !== true) {
    const delayMs = Math.max(retryAfterMs, Math.min(maxDelayMs, initialDelayMs * 2 ** entry.tries));
    return [{ ...entry, tries: entry.tries + 1, nextAt: iso(draft.now + delayMs), error: why }];
  }
  const { progress } = draft;
  // The workflow uses the last event of an ended train as its closing message.
  const closing = progress.endedAt === undefined ? [] : progress.events.splice(-1);
  logEvent(draft, `Could not deliver a notification (giving up): ${why}`);
  progress.events.push(...closing);
  return [];
}
