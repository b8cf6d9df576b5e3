import type { NotifyTarget } from '../spec.js';
import type { TrainMessage, Undelivered } from '../state.js';
import { clipped } from '../words.js';
import { act, iso, note, type Turn } from './turn.js';

/** Of one receiver; those that are down share it, or weeks of that would fill the state. */
const mostUndelivered = 20;
const firstPauseMs = 10_000;
const longestPauseMs = 900_000;

const keyOf = (to: NotifyTarget): string => to.slack ?? to.webhook ?? '';

/** Without its path, which may be a secret. */
export const receiverOf = ({ slack, webhook = '' }: NotifyTarget): string =>
  slack === undefined ? `webhook ${webhook.replace(/^(https?:\/\/[^/?]+).*/, '$1')}` : 'Slack';

/** @param key tells it from other messages of its kind @param text goes on from the name of the train */
export function send(
  turn: Turn,
  kind: TrainMessage['kind'],
  key: string,
  text: string,
  commands: readonly string[] = [],
): void {
  const { train, progress, at } = turn;
  const { name } = train.spec;
  const message = {
    id: `${train.id}/${kind}/${key}`,
    kind,
    train: name,
    at,
    text: clipped(`Release train ${name} ${text}`, 1000),
    ...(commands.length > 0 && { commands }),
  };
  const down = progress.outbox.filter((m) => m.error !== undefined).length;
  for (const to of train.spec.notify) {
    const waiting = progress.outbox.filter((m) => keyOf(m.to) === keyOf(to));
    const most = waiting[0]?.error === undefined ? mostUndelivered : Math.floor(mostUndelivered / down);
    const dropped = waiting.length >= most ? waiting[1] : undefined;
    if (dropped)
      note(
        turn,
        `Dropped a notification for ${receiverOf(to)} because the queue is full: "${dropped.message.text}"`,
      );
    progress.outbox = [
      ...progress.outbox.filter((m) => m !== dropped),
      { message, to, tries: 0, nextAt: at },
    ];
  }
}

/** Take what came of messages, and send each receiver its oldest one. */
export function deliver(turn: Turn): void {
  const { train, progress, now } = turn;
  for (const { action, outcome } of train.outcomes) {
    if (action.kind !== 'notify') continue;
    progress.outbox = progress.outbox.flatMap((m): Undelivered[] => {
      if (m.message.id !== action.message.id || keyOf(m.to) !== keyOf(action.to)) return [m];
      if (outcome.kind !== 'unknown') return [];
      const pauseMs = Math.min(longestPauseMs, firstPauseMs * 2 ** m.tries);
      return [{ ...m, tries: m.tries + 1, nextAt: iso(now + pauseMs), error: outcome.why }];
    });
  }
  progress.outbox = progress.outbox.filter((m) => train.spec.notify.some((to) => keyOf(to) === keyOf(m.to)));
  const served = new Set(train.underway.flatMap((a) => (a.kind === 'notify' ? [keyOf(a.to)] : [])));
  for (const to of train.spec.notify) {
    const oldest = progress.outbox.find((m) => keyOf(m.to) === keyOf(to));
    if (!oldest || served.has(keyOf(to)) || Date.parse(oldest.nextAt) > now) continue;
    served.add(keyOf(to));
    act(turn, {
      kind: 'notify',
      title: `Notify ${receiverOf(to)} (${oldest.message.kind})`,
      message: oldest.message,
      to,
    });
  }
}
