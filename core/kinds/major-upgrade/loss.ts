import { isAcknowledged } from '../../risks.js';
import type { RunState } from '../../run/state.js';
import type { RunFailure } from '../../run/status.js';
import type { StorageMigrationSpec } from './spec.js';
import type { Obstacle } from '../../view.js';
import { receiverOf } from './migration.js';
import { lostSide } from './state.js';

/*
 * If reverse replication is asynchronous and the target fails permanently, a rollback loses the most recent
 * commits.
 *
 * The period of possible loss ends when writes return to the source (phase `cut-back`, `authority` is
 * `source`). Its start depends on the replication mode:
 *
 *   reverse replication                                     start
 *   synchronous throughout                                  none
 *   made asynchronous because commits stalled               `asynchronousSince`
 *   configured asynchronous, risk listed in `plan.windows`  `openedAt` of the last cutover in `switches`
 */

export const reverseAsynchronous = 'reverse-asynchronous';

/** The period in which commits on a failed target cluster may not have reached the source. */
export interface LossWindow {
  readonly window: typeof reverseAsynchronous;
  /**
   * The time from which the target acknowledged commits without waiting for the source, in ISO 8601 format.
   */
  readonly from: string;
  readonly to: string;
  /** The number of lost probe writes. It is omitted until the probe's writes have been verified. */
  readonly lost?: number;
}

/**
 * Returns the period of possible data loss. Returns `undefined` unless the run rolled back from a lost target
 * while reverse replication was asynchronous.
 */
export function lossWindowOf(state: RunState): LossWindow | undefined {
  if (!('migration' in state)) return undefined;
  const { migration, spec, plan, writes } = state;
  if (lostSide(migration) !== 'destination' || migration.authority !== 'source') return undefined;
  const { asynchronousSince } = migration;
  const accepted = plan?.windows.some((w) => w.name === reverseAsynchronous) === true;
  if (asynchronousSince === undefined && (spec.migration.observe.synchronousReverse || !accepted))
    return undefined;
  const cutover = migration.switches.findLast(
    (s) => receiverOf(s.direction) === 'destination' && s.result === 'done',
  );
  const rollback = migration.phases.findLast((p) => p.phase === 'cut-back');
  if (cutover?.openedAt === undefined || !rollback) return undefined;
  return {
    window: reverseAsynchronous,
    from: asynchronousSince ?? cutover.openedAt,
    to: rollback.at,
    ...(writes && { lost: writes.lost }),
  };
}

/**
 * Returns a failure that attributes the lost probe writes to asynchronous reverse replication, or `undefined`
 * if any of them was acknowledged outside that period. See R-PROOF 2 in test/RULES.md.
 */
export function acceptedLoss(state: RunState): Pick<RunFailure, 'code' | 'message' | 'remedy'> | undefined {
  const period = lossWindowOf(state);
  const { writes } = state;
  if (!('migration' in state) || !period || !writes?.lostBetween) return undefined;
  const { from, to } = writes.lostBetween;
  if (Date.parse(from) < Date.parse(period.from) || Date.parse(to) > Date.parse(period.to)) return undefined;
  const { source, destination } = state.spec.migration;
  return {
    code: 'WRITES_LOST',
    message: `lost ${writes.lost} of ${writes.acknowledged} acknowledged probe writes: ${destination} committed them between ${from} and ${to}, but failed before replicating them to ${source} (risk ${period.window})`,
    remedy: `Assume that application writes from the same period are also lost. Keep the data directories of ${destination}, because you may be able to recover the rows that are missing on ${source}. The lostKeys field of the JSON report lists the lost probe writes.`,
  };
}

/**
 * Acknowledging `reverse-asynchronous` has no effect while the spec requests synchronous reverse replication.
 */
export const withoutAccepted = (
  obstacles: readonly Obstacle[],
  { accept, observe }: Pick<StorageMigrationSpec, 'accept' | 'observe'>,
): Obstacle[] =>
  obstacles.filter(({ acceptAs }) => {
    if (!isAcknowledged(acceptAs, accept)) return true;
    return acceptAs === reverseAsynchronous && observe.synchronousReverse;
  });
