import { type EffectContext, known, messageOf, type Observed, unknown } from '../core/index.js';

/** An error becomes `unknown`, so that planners and gates can report which fact is missing. */
export async function observed<T>(read: () => Promise<T>, ctx: EffectContext): Promise<Observed<T>> {
  try {
    return known(await read());
  } catch (error) {
    ctx.signal.throwIfAborted();
    return unknown(messageOf(error));
  }
}
