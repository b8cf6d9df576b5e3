import { type EffectContext, messageOf } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';

/** How often the candidate is asked whether it takes writes, ms: clients wait for it. */
const pollMs = 5;

/**
 * Ask Patroni for a promotion. Its answer comes a second after the fact and is no evidence, so the server is asked as well.
 * @param options.meanwhile done again and again as long as it lasts
 * @returns why the candidate does not take writes; `undefined`: it does
 */
export async function askForPromotion(
  ask: () => Promise<void>,
  takesWrites: () => Promise<boolean>,
  { timeoutMs, meanwhile }: { readonly timeoutMs: number; readonly meanwhile?: () => void },
  ctx: EffectContext,
): Promise<string | undefined> {
  let refusal: string | undefined;
  void ask().catch((error: unknown) => (refusal = messageOf(error)));
  const isOver = (): Promise<boolean> => {
    meanwhile?.();
    return refusal === undefined ? takesWrites() : Promise.resolve(true);
  };
  if (!(await waitUntil(isOver, { timeoutMs, pollMs }, ctx)))
    return `the promotion candidate is still in recovery after ${timeoutMs} ms`;
  if (refusal === undefined) return undefined;
  return (await takesWrites()) ? undefined : refusal;
}
