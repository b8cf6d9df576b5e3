import {
  type DataSystem,
  type EffectContext,
  type ReconcileInput,
  RollgateError,
  valueOf,
} from '../../core/index.js';

/**
 * Applies the rule that a failed attempt that interrupted clients is not repeated, and returns the `beforeRepeat`
 * callback of a leadership transfer. For a fenced switchover, `core/switchover/reducer.ts` applies the rule.
 */
export async function limitAttempts(
  system: DataSystem,
  { cluster, group, move, isRollback }: ReconcileInput,
  ctx: EffectContext,
): Promise<(failure: string) => void> {
  if (!move || isRollback || !system.safety || 'declined' in system.safety.rules.attempt)
    return () => undefined;
  const reject = (failure: string): never => {
    throw new RollgateError(
      'PROMOTION_UNVERIFIED',
      `the switchover interrupted clients and was not repeated: ${failure}`,
      `Check the server logs of ${move.candidates.join(', ')} before you retry the step. Each retry interrupts clients again.`,
    );
  };
  // A worker that crashed may have made an attempt.
  if (ctx.spentMs) {
    const view = (await system.observe(cluster, ctx)).groups.find(({ id }) => id === group);
    if (view?.primaries.join() === move.from && (valueOf(view.epoch) ?? 0) > move.epoch)
      reject(`${move.from} is the primary again, in a later epoch`);
  }
  return reject;
}
