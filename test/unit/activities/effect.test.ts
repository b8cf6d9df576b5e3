import { expect, test } from 'vitest';
import { withToken } from '../../../activities/effect.js';
import { throwSuperseded } from '../../../adapters/hosts/records/fencing-token.js';
import { poll } from '../../../adapters/util/poll.js';
import type { EffectContext } from '../../../core/index.js';

const ctx = { runId: 'r-1', token: 1, signal: new AbortController().signal, heartbeat: () => undefined };

/** Takes any error for an unreachable node, as the observations in a switchover do. */
const observe = (fenced: EffectContext): Promise<string> =>
  Promise.try(() => throwSuperseded('n-1', fenced)).catch(() => 'unknown');

test.each([
  ['returns a result', observe],
  [
    'continues to wait',
    (fenced: EffectContext) =>
      poll(
        () => observe(fenced),
        () => false,
        { pollMs: 1 },
        fenced,
      ),
  ],
])('R-SAGA-1: a rejected token ends an attempt that ignores the error and %s', async (_, run) => {
  await expect(withToken(ctx, run)).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
  expect(ctx.signal.aborted).toBe(false);
});
