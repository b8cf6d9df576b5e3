import { type EffectContext, messageOf } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';

/** The candidate is polled frequently because writes are blocked. */
const pollMs = 5;

/**
 * Sends a promotion request to Patroni and polls the candidate's server. Patroni's response arrives about a
 * second after the promotion and does not prove its outcome.
 * @returns Why the candidate does not accept writes, or `undefined` if it does.
 */
export async function requestPromotion(
  request: () => Promise<void>,
  takesWrites: () => Promise<boolean>,
  { timeoutMs, onPoll }: { readonly timeoutMs: number; readonly onPoll?: () => void },
  ctx: EffectContext,
): Promise<string | undefined> {
  let rejection: string | undefined;
  void request().catch((error: unknown) => (rejection = messageOf(error)));
  const isDone = (): Promise<boolean> => {
    onPoll?.();
    return rejection === undefined ? takesWrites() : Promise.resolve(true);
  };
  if (!(await waitUntil(isDone, { timeoutMs, pollMs }, ctx)))
    return `the promotion candidate is still in recovery after ${timeoutMs} ms`;
  if (rejection === undefined) return undefined;
  // The request may have taken effect even though it failed or timed out.
  return (await takesWrites()) ? undefined : rejection;
}
