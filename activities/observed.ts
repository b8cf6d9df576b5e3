import { type EffectContext, known, messageOf, type Observed, unknown } from '../core/index.js';

/**
 * Returns the result of `read` as a known value, or its error as `unknown`, so that planners and gates can
 * report which fact is missing. Cancellation still throws.
 */
export async function observed<T>(read: () => Promise<T>, ctx: EffectContext): Promise<Observed<T>> {
  try {
    return known(await read());
  } catch (error) {
    ctx.signal.throwIfAborted();
    return unknown(messageOf(error));
  }
}
