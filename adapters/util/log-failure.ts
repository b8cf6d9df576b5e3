import { type EffectContext, messageOf } from '../../core/index.js';

/**
 * Returns a rejection handler that logs "could not <action>" as a warning, for a call whose failure is
 * tolerated.
 */
export const logFailure =
  (ctx: EffectContext, action: string) =>
  (error: unknown): undefined => {
    if (!ctx.signal.aborted) ctx.warn?.(`could not ${action}: ${messageOf(error)}`);
  };
