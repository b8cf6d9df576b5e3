import { ApplicationFailure } from '@temporalio/workflow';
import type { CheckContext } from '../../../core/hooks/state.js';

/** A user's check workflow. The name of the check selects its result. */
export function smokeTest({ check, node }: CheckContext): Promise<unknown> {
  if (check === 'throws') return Promise.reject(ApplicationFailure.create({ message: 'checkout is down' }));
  const results: Record<string, unknown> = {
    passes: { passed: true, node },
    fails: false,
    unclear: { ok: false },
  };
  return Promise.resolve(results[check]);
}
