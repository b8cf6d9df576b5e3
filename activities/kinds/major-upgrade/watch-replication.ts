import type { EffectContext } from '../../../core/index.js';
import type { MigrationReadingActivities } from '../../../core/kinds/major-upgrade/activities.js';
import {
  forecastReplication,
  type ReplicationForecast,
  type TimedSample,
  type WalSample,
} from '../../../core/kinds/major-upgrade/forecast.js';
import { type ActivityDependencies, sleep } from '../../effect.js';
import { observed } from '../../observed.js';

type Input = Parameters<MigrationReadingActivities['watchReplication']>[0];

/** Rates cover at least the first period, and at most the second. */
const minSpanMs = 4000;
const maxSpanMs = 60_000;
/** Rates over a few seconds fluctuate, so a stall or the reversal of a trend must last longer. */
const confirmationSpanMs = 15_000;

const isTrend = (kind: Input['known']): boolean => kind === 'catching-up' || kind === 'falling-behind';

/**
 * Samples the WAL of a major upgrade's source, and returns a forecast as soon as its kind differs from `known`,
 * but not before `waitMs`. After `timeoutMs`, it returns an unchanged kind with current figures.
 */
export async function watchReplication(
  { secrets }: Pick<ActivityDependencies, 'secrets'>,
  sampleWal: () => Promise<WalSample>,
  input: Pick<Input, 'known' | 'waitMs' | 'timeoutMs' | 'limits'>,
  ctx: EffectContext,
  wait: typeof sleep = sleep,
): Promise<ReplicationForecast> {
  const { maxLag, untilReplicationMs } = input.limits;
  const startedAt = performance.now();
  let samples: TimedSample[] = [];
  for (;;) {
    const sample = await observed(sampleWal, ctx);
    const ms = performance.now() - startedAt;
    const isOverdue = ms >= input.timeoutMs;
    if (sample.kind === 'unknown') {
      // A brief outage is not reported.
      const isLasting = ms - (samples.at(-1)?.ms ?? 0) >= maxSpanMs;
      if (isOverdue || (isLasting && input.known !== 'unknown' && ms >= input.waitMs))
        return { kind: 'unknown', reason: secrets.redact(sample.reason) };
    } else {
      const last = { ...sample.value, ms };
      // The time before replication started must not count toward the apply rate.
      if (last.isReplicating && samples.at(-1)?.isReplicating === false) samples = [];
      samples = [...samples, last].filter((s) => ms - s.ms <= maxSpanMs);
      const [first = last] = samples;
      if (ms - first.ms >= minSpanMs) {
        const limits = {
          maxLag,
          untilReplicationMs: untilReplicationMs && Math.max(0, untilReplicationMs - ms),
        };
        const forecast = forecastReplication(first, last, limits);
        const hasChanged = forecast.kind !== input.known;
        const needsConfirmation =
          forecast.kind === 'stalled' || (isTrend(forecast.kind) && isTrend(input.known));
        const isPremature = hasChanged && needsConfirmation && ms - first.ms < confirmationSpanMs;
        if (!isPremature && (isOverdue || (hasChanged && ms >= input.waitMs))) return forecast;
      }
    }
    await wait(Math.min(10_000, Math.max(1000, ms / 10)), ctx.signal);
  }
}
