import { describe, expect, it } from 'vitest';
import {
  type ForecastLimits,
  forecastReplication,
  forecastText,
  type WalSample,
} from '../../../../core/kinds/major-upgrade/forecast.js';

const first = { ms: 0, written: 5000, applied: 1000, retainedBytes: 4000, isReplicating: true };

/** The source writes 100 B/s for 10 s. */
const forecast = (last: Partial<WalSample>, limits: Partial<ForecastLimits> = {}) =>
  forecastReplication(
    first,
    { ...first, ms: 10_000, written: 6000, retainedBytes: 5000, limitBytes: 20_000, ...last },
    { maxLag: 100, ...limits },
  );

describe('the forecast of forward replication', () => {
  it.each([
    [6000, { kind: 'keeping-up', lagBytes: 0 }],
    [5900, { kind: 'keeping-up', lagBytes: 100 }],
    [3000, { kind: 'catching-up', applyBytesPerSecond: 200, catchUpMs: 30_000 }],
    [2050, { kind: 'falling-behind', applyBytesPerSecond: 105, untilLimitMs: undefined }],
    [2000, { kind: 'falling-behind', untilLimitMs: undefined }],
    [1500, { kind: 'falling-behind', walBytesPerSecond: 100, untilLimitMs: 300_000 }],
    // The apply worker has restarted, so only the slot's older position is known.
    [900, { kind: 'stalled', applyBytesPerSecond: 0, untilLimitMs: 150_000 }],
  ])('compares the rates when the target has applied %i bytes', (applied, expected) => {
    expect(forecast({ applied })).toMatchObject(expected);
  });

  it.each([
    [{}, 149_000, 'retaining'],
    [{}, 151_000, 'nearing-limit'],
    [{ retainedBytes: 10_001 }, 0, 'nearing-limit'],
    [{ limitBytes: undefined }, 1e9, 'retaining'],
  ])('compares the limit with the rest of the copy (%o, %i ms)', (last, untilReplicationMs, kind) => {
    expect(forecast({ isReplicating: false, ...last }, { untilReplicationMs }).kind).toBe(kind);
  });

  it('counts an unreachable target as stalled only after the copy', () => {
    expect(forecast({ isReplicating: undefined }, { untilReplicationMs: 0 }).kind).toBe('retaining');
    expect(forecast({ isReplicating: undefined }).kind).toBe('stalled');
  });

  it('reports a stall even if the lag is within maxLag, unless the source is idle', () => {
    const limits = { maxLag: 1e9 };
    const stalled = forecast({ slowestDatabase: 'jobs' }, limits);
    expect(forecastText(stalled, 0)).toMatch(/stalled in database jobs.*locks/);
    expect(forecast({ written: first.written }, limits).kind).toBe('keeping-up');
    const justStopped = forecast(
      { isReplicating: undefined, applied: 5900, slowestDatabase: 'jobs' },
      limits,
    );
    expect(forecastText(justStopped, 0)).toMatch(/^Replication is stalled: /);
  });

  it('states the rates, the time and the remedy', () => {
    expect(forecastText(forecast({ applied: 1500 }), 0)).toMatch(
      /100 B\/s.*50 B\/s.*5 min.*Reduce the write/,
    );
    expect(forecastText(forecast({}), 0)).toContain('apply errors');
    expect(forecastText(forecast({ applied: 3000 }), 29_000)).toMatch(/30 s.*timeouts\.gate/);
    expect(forecastText(forecast({ applied: 3000 }), 31_000)).not.toContain('timeouts.gate');
  });
});
