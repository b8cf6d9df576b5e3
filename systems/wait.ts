import { setTimeout as delay } from 'node:timers/promises';
import type { EffectContext } from '../core/index.js';
import { pauseAfter } from '../core/soon.js';

/**
 * Poll until it holds; false at the timeout: what a timeout means is for the caller to say.
 * @param options.soon it mostly holds at once: the first looks come sooner than `pollMs`
 */
export async function waitUntil(
  holds: () => Promise<boolean>,
  options: { timeoutMs: number; pollMs: number; soon?: true },
  ctx: EffectContext,
): Promise<boolean> {
  const began = Date.now();
  const end = began + options.timeoutMs;
  for (;;) {
    if (await holds()) return true;
    if (Date.now() >= end) return false;
    ctx.heartbeat();
    const pauseMs = options.soon ? pauseAfter(Date.now() - began, options.pollMs) : options.pollMs;
    await delay(pauseMs, undefined, { signal: ctx.signal });
  }
}
