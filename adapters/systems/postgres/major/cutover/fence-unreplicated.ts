import { type Direction, type EffectContext, type Pair, RollgateError } from '../../../../../core/index.js';
import type { Sessions } from '../../server/sessions.js';
import { synchronizeFromActive } from '../unreplicated/synchronize.js';

/** A later pass has fewer changes to copy only while the passes get shorter, which ends quickly. */
const maxPasses = 3;

/**
 * Synchronizes the data that is not replicated just before a fence, so that little is left for the write pause.
 * The duration of the last pass predicts that of the pass behind the fence.
 * @returns the limit for the write pause. A failback gets a longer limit if it needs one, because it must
 * remain possible however much the data has grown.
 * @throws FENCE_LATE before any client waits
 */
export async function catchUpUnreplicated(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  { maxWritePauseMs, timeoutMs }: { maxWritePauseMs: number; timeoutMs: number },
  ctx: EffectContext,
): Promise<number> {
  const expiry = direction === 'forward' ? [AbortSignal.timeout(Math.ceil(timeoutMs))] : [];
  const signal = AbortSignal.any([ctx.signal, ...expiry]);
  let passMs = 0;
  for (let pass = 0; pass < maxPasses; pass++) {
    const startedAt = Date.now();
    const hasRun = await synchronizeFromActive(sessions, pair, 'fence', { ...ctx, signal }).catch(
      (error: unknown) => {
        ctx.signal.throwIfAborted();
        throw signal.aborted ? tooSlowError('did not finish within timeouts.switchover') : error;
      },
    );
    passMs = Date.now() - startedAt;
    if (!hasRun || passMs <= maxWritePauseMs / 2) return maxWritePauseMs;
  }
  if (direction === 'back') return maxWritePauseMs + 2 * passMs;
  if (passMs < maxWritePauseMs) return maxWritePauseMs;
  throw tooSlowError(`would pause writes for ${passMs} ms, but the limit is ${maxWritePauseMs} ms`);
}

const tooSlowError = (reason: string): RollgateError =>
  new RollgateError(
    'FENCE_LATE',
    `could not switch writes to the other cluster: copying the data that is not replicated ${reason}`,
    'The active cluster is still accepting writes. Suspend the jobs that refresh materialized views or write to unlogged tables and large objects, then retry. Alternatively, allow a longer pause than cutover.maxWritePause with: rollgate retry CLUSTER --max-write-pause DURATION',
  );
