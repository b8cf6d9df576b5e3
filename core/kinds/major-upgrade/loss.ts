import type { RunState } from '../../run/state.js';
import type { RunFailure } from '../../run/status.js';
import type { StorageMigrationSpec } from '../../spec.js';
import type { Obstacle } from '../../view.js';
import { receiverOf } from './migration.js';
import { lostSide } from './state.js';

/** By this name a spec accepts that a cut-back may lose writes when the destination is lost. */
export const reverseAsynchronous = 'reverse-asynchronous';

/** What a destination that was declared lost has taken with it, because the spec accepted the window. */
export interface LossWindow {
  readonly window: typeof reverseAsynchronous;
  /** The destination had the writes from then on, until it was declared lost. ISO 8601. */
  readonly from: string;
  readonly to: string;
  /** How many of the probe's writes are lost; absent: not measured, because no ledger was written. */
  readonly lost?: number;
}

/**
 * Whether a migration has lost its destination in the window `reverse-asynchronous`, and what that took with
 * it. `lost` is absent while the run waits for its proof.
 */
export function lossWindowOf(state: RunState): LossWindow | undefined {
  if (!('migration' in state)) return undefined;
  const { migration, spec, plan, writes } = state;
  if (lostSide(migration) !== 'destination' || migration.authority !== 'source') return undefined;
  const { asynchronousSince } = migration;
  const accepted = plan?.windows.some((w) => w.name === reverseAsynchronous) === true;
  if (asynchronousSince === undefined && (spec.migration.observe.synchronousReverse || !accepted))
    return undefined;
  const opened = migration.switches.findLast(
    (s) => receiverOf(s.direction) === 'destination' && s.result === 'done',
  );
  const closed = migration.phases.findLast((p) => p.phase === 'cut-back');
  if (opened?.openedAt === undefined || !closed) return undefined;
  return {
    window: reverseAsynchronous,
    from: asynchronousSince ?? opened.openedAt,
    to: closed.at,
    ...(writes && { lost: writes.lost }),
  };
}

/**
 * The failure of a run whose acknowledged writes went with the destination, in the window that its spec
 * accepts by name: how many, when they were acknowledged, and where they were (R-PROOF 2). `undefined`: the
 * window does not explain the loss, because it was not open when they were acknowledged.
 */
export function acceptedLoss(state: RunState): Pick<RunFailure, 'code' | 'message' | 'remedy'> | undefined {
  const found = lossWindowOf(state);
  const { writes } = state;
  if (!('migration' in state) || !found || !writes?.lostBetween) return undefined;
  const { from, to } = writes.lostBetween;
  if (Date.parse(from) < Date.parse(found.from) || Date.parse(to) > Date.parse(found.to)) return undefined;
  const { source, destination } = state.spec.migration;
  return {
    code: 'WRITES_LOST',
    message: `lost ${writes.lost} of ${writes.acknowledged} acknowledged probe writes: ${destination} committed them between ${from} and ${to}, but failed before replicating them to ${source} (risk ${found.window})`,
    remedy: `Assume that application writes from the same period are also lost. Keep the data directories of ${destination}, because you may be able to recover the rows that are missing on ${source}. The lostKeys field of the JSON report lists the lost probe writes.`,
  };
}

/**
 * The obstacles that the spec does not accept. The name `reverse-asynchronous` accepts asynchronous reverse
 * replication only: where the spec wants a synchronous one, an obstacle to it stands.
 */
export const withoutAccepted = (
  obstacles: readonly Obstacle[],
  { accept, observe }: Pick<StorageMigrationSpec, 'accept' | 'observe'>,
): Obstacle[] =>
  obstacles.filter(({ acceptAs }) => {
    if (acceptAs === undefined || !accept.includes(acceptAs)) return true;
    return acceptAs === reverseAsynchronous && observe.synchronousReverse;
  });
