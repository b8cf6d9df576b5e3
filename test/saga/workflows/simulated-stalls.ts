import { vi } from 'vitest';
import { RollgateError } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';

/** Makes the model's probe report `count` distinct write stalls as fast as the run records them. */
export async function simulateStalls(model: Model, count: number, timeout = 240_000): Promise<void> {
  let reported = 0;
  Object.defineProperty(model, 'unwritable', {
    get: () => (++reported > count ? [] : [{ since: new Date().toISOString(), reason: `stall ${reported}` }]),
  });
  await vi.waitUntil(() => reported > count + 1, { timeout });
}

/** Returns a model in which the first drain of `b` fails. A repeated step would therefore unblock the run. */
export function failingOnce(): Model {
  const model = new Model();
  let hasFailed = false;
  model.onEffect = (effect) => {
    if (effect !== 'drain b' || hasFailed) return;
    hasFailed = true;
    throw new RollgateError('SYSTEM_REFUSED', 'the drain failed', '');
  };
  return model;
}
