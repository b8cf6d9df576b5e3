import { formatBytes } from '../../format.js';
import { formatEstimate } from '../../run/progress.js';

/*
 * Predicts whether forward replication will keep up with the source, by extrapolating two samples. Until
 * replication starts, the source only retains WAL, and the question is whether the copy finishes before the
 * retention limit is reached. A forecast is advisory: no gate depends on it.
 */

/** One observation of the source's WAL and of the target's progress in applying it. */
export interface WalSample {
  /** The source's current WAL position, in bytes. */
  readonly written: number;
  /** The position up to which the target has applied changes. With several databases, the lowest one. */
  readonly applied: number;
  /** The database with the lowest applied position. */
  readonly slowestDatabase?: string | undefined;
  /** Whether replication has started, even if it is failing. It is `undefined` if the target is unreachable. */
  readonly isReplicating: boolean | undefined;
  readonly retainedBytes: number;
  /** The retained WAL at which the replication slot is dropped or invalidated, if there is a known limit. */
  readonly limitBytes?: number | undefined;
}

export type TimedSample = WalSample & { readonly ms: number };

interface MeasuredForecast {
  /**
   * Before replication starts, `retaining`, or `nearing-limit` if the limit is likely to be reached first.
   * Afterward, `stalled` if the target is unreachable or applies nothing, `keeping-up` if the lag is within
   * `maxLag`, and otherwise `catching-up` or `falling-behind`.
   */
  readonly kind: 'retaining' | 'nearing-limit' | 'keeping-up' | 'catching-up' | 'falling-behind' | 'stalled';
  readonly walBytesPerSecond: number;
  /** The rate at which the target advances through the source's WAL. */
  readonly applyBytesPerSecond: number;
  readonly lagBytes: number;
  readonly retainedBytes: number;
  readonly limitBytes?: number | undefined;
  /** The time until the target has caught up, if it is catching up. */
  readonly catchUpMs?: number | undefined;
  /** The time until the retained WAL reaches its limit, if it is growing. */
  readonly untilLimitMs?: number | undefined;
  /** The database whose replication is stalled. It is absent if the whole target is unreachable. */
  readonly database?: string | undefined;
}

export type ReplicationForecast = MeasuredForecast | { readonly kind: 'unknown'; readonly reason: string };

export interface ForecastLimits {
  readonly maxLag: number;
  /** The expected time until replication starts. It is absent once the copy is complete. */
  readonly untilReplicationMs?: number | undefined;
}

/** The apply rate must exceed the WAL rate by this share, because a smaller difference is within their variation. */
const minHeadroom = 0.1;

export function forecastReplication(
  first: TimedSample,
  last: TimedSample,
  { maxLag, untilReplicationMs }: ForecastLimits,
): ReplicationForecast {
  const rateOf = (position: 'written' | 'applied'): number =>
    Math.max(0, Math.round(((last[position] - first[position]) * 1000) / (last.ms - first.ms)));
  const { retainedBytes, limitBytes } = last;
  const measured = {
    walBytesPerSecond: rateOf('written'),
    applyBytesPerSecond: rateOf('applied'),
    lagBytes: Math.max(0, last.written - last.applied),
    retainedBytes,
    limitBytes,
  };
  const growth = measured.walBytesPerSecond - measured.applyBytesPerSecond;
  const untilLimitMs =
    limitBytes === undefined || growth <= 0
      ? undefined
      : Math.round((1000 * Math.max(0, limitBytes - retainedBytes)) / growth);
  // The second condition covers a copy that takes longer than expected.
  const isNear =
    (untilLimitMs ?? Infinity) < (untilReplicationMs ?? 0) || retainedBytes > (limitBytes ?? Infinity) / 2;
  // A target that is built from a standby is unreachable until its copy is complete.
  if (!(last.isReplicating ?? untilReplicationMs === undefined))
    return { ...measured, kind: isNear ? 'nearing-limit' : 'retaining', untilLimitMs };
  if (last.isReplicating === undefined) return { ...measured, kind: 'stalled', untilLimitMs };
  // An idle source can end with an incomplete WAL record, which the target cannot receive yet.
  const hasWork =
    first.written > last.applied && (last.written > first.written || measured.lagBytes > maxLag);
  if (hasWork && last.applied <= first.applied)
    return { ...measured, kind: 'stalled', untilLimitMs, database: last.slowestDatabase };
  if (measured.lagBytes <= maxLag) return { ...measured, kind: 'keeping-up' };
  if (-growth <= minHeadroom * measured.walBytesPerSecond)
    return { ...measured, kind: 'falling-behind', untilLimitMs };
  return { ...measured, kind: 'catching-up', catchUpMs: Math.round((1000 * measured.lagBytes) / -growth) };
}

export const needsAttention = ({ kind }: ReplicationForecast): boolean =>
  kind === 'nearing-limit' || kind === 'falling-behind' || kind === 'stalled' || kind === 'unknown';

/** @param gateMs The value of `timeouts.gate`, which limits the wait for the target to catch up. */
export function forecastText(forecast: ReplicationForecast, gateMs: number): string {
  if (forecast.kind === 'unknown') return `Could not measure forward replication: ${forecast.reason}`;
  const { walBytesPerSecond, applyBytesPerSecond, lagBytes, retainedBytes, catchUpMs = 0 } = forecast;
  const writes = `the source writes ${formatBytes(walBytesPerSecond)}/s of WAL`;
  const rates = `${writes} and the target applies ${formatBytes(applyBytesPerSecond)}/s, with a lag of ${formatBytes(lagBytes)}`;
  const retention = `${writes} and retains ${formatBytes(retainedBytes)} for the target${limitText(forecast)}`;
  switch (forecast.kind) {
    case 'retaining':
      return `Replication has not started: ${retention}`;
    case 'nearing-limit':
      return `The copy may not finish within the WAL retention limit: ${retention}. Reduce the write traffic, raise max_slot_wal_keep_size if it sets the limit, or roll back and add disk space on the source`;
    case 'keeping-up':
      return `Replication is keeping up: ${rates}`;
    case 'catching-up':
      return `Replication will catch up in about ${formatEstimate(catchUpMs)}: ${rates}${catchUpMs > gateMs ? '. If the step exceeds timeouts.gate and blocks, replication continues, so retry the step' : ''}`;
    case 'falling-behind':
      return `Replication is not keeping up: ${rates}${limitText(forecast)}. Reduce the write traffic, or roll back and upgrade during lower traffic`;
    case 'stalled':
      return `Replication is stalled${forecast.database === undefined ? '' : ` in database ${forecast.database}`}: ${rates}${limitText(forecast)}. Check that the target is running, then look for blocking locks, apply errors in its server log, or a large transaction`;
  }
}

const limitText = ({ limitBytes, untilLimitMs }: MeasuredForecast): string =>
  limitBytes === undefined || untilLimitMs === undefined
    ? ''
    : `. Retained WAL will reach its limit of ${formatBytes(limitBytes)} in about ${formatEstimate(untilLimitMs)}`;
