import { type EffectContext, messageOf } from '../../../core/index.js';

/** A rejection handler for a call whose failure the caller tolerates. */
export const logFailure =
  (ctx: EffectContext, what: string) =>
  (error: unknown): undefined => {
    if (!ctx.signal.aborted) ctx.warn?.(`could not ${what}: ${messageOf(error)}`);
  };
