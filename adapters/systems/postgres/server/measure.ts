import { type EffectContext, messageOf } from '../../../../core/index.js';
import type { Measurement } from '../../../../core/run/progress.js';

const intervalMs = 2000;

/** Reports the result of `measure` as progress while `work` runs. A failed or slow measurement does not affect `work`. */
export async function whileMeasuring<T>(
  ctx: EffectContext,
  measure: () => Promise<readonly Measurement[]>,
  work: () => Promise<T>,
): Promise<T> {
  if (!ctx.progress) return work();
  let isOver = false;
  let isFailing = false;
  const report = async (): Promise<void> => {
    try {
      const measurements = await measure();
      if (!isOver) ctx.progress?.(measurements);
      isFailing = false;
    } catch (error) {
      if (!isFailing) ctx.warn?.(`could not measure progress: ${messageOf(error)}`);
      isFailing = true;
    }
    if (!isOver) timer.refresh();
  };
  const timer = setTimeout(() => void report(), intervalMs);
  try {
    return await work();
  } finally {
    isOver = true;
    clearTimeout(timer);
    ctx.progress([]);
  }
}
