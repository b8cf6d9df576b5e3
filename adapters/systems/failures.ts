import {
  type EffectContext,
  known,
  messageOf,
  type Observed,
  RollgateError,
  unknown,
} from '../../core/index.js';

/** Whether a request got no usable response. The server may still have executed it. */
export const isUnreachable = (error: unknown): boolean =>
  error instanceof RollgateError && error.code === 'SYSTEM_UNREACHABLE';

export const isSuperseded = (error: unknown): boolean =>
  error instanceof RollgateError && error.code === 'EFFECT_OVERTAKEN';

/** Returns the result of a request, or its error message as an unknown value. Throws only on cancellation. */
export async function orUnknown<T>(request: Promise<T>, ctx: EffectContext): Promise<Observed<T>> {
  try {
    return known(await request);
  } catch (error) {
    ctx.signal.throwIfAborted();
    return unknown(messageOf(error));
  }
}
