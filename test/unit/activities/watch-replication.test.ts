import { afterEach, describe, expect, it, vi } from 'vitest';
import { watchReplication } from '../../../activities/kinds/major-upgrade/watch-replication.js';
import type { WalSample } from '../../../core/kinds/major-upgrade/forecast.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

const clock = { ms: 0 };
afterEach(() => void vi.restoreAllMocks());

const hour = 3_600_000;

/** The source writes 1000 B/s. Returns the forecast and the time at which it was reported. */
async function watch(at: (ms: number) => Partial<WalSample>, known: string | undefined, waitMs = 0) {
  clock.ms = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => clock.ms);
  const sample = () =>
    Promise.resolve().then(() => ({
      written: 1e6 + clock.ms,
      applied: 1e6 + clock.ms,
      retainedBytes: 0,
      isReplicating: true,
      ...at(clock.ms),
    }));
  const forecast = await watchReplication(
    { secrets: createSecretResolver() },
    sample,
    { known, waitMs, timeoutMs: 2 * hour, limits: { maxLag: 100 } },
    { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'run' },
    (ms) => Promise.resolve(void (clock.ms += ms)),
  );
  return { ...forecast, ms: clock.ms };
}

const unreachable = (): never => {
  throw new Error('no response');
};

describe('the replication monitor of a major upgrade', () => {
  it('measures the apply rate only from the start of replication', async () => {
    const at = (ms: number) => ({ isReplicating: ms >= 8000, applied: Math.max(0, 1.5 * (ms - 8000)) });
    expect(await watch(at, 'retaining')).toMatchObject({ kind: 'catching-up', applyBytesPerSecond: 1500 });
  });

  it('reports a stalled target promptly after an hour of keeping up', async () => {
    const { kind, ms } = await watch((ms) => ({ applied: 1e6 + Math.min(ms, hour) }), 'keeping-up');
    expect([kind, ms < hour + 20_000]).toEqual(['falling-behind', true]);
  });

  it('reports a stall only if it lasts', async () => {
    const frozenUntil = (end: number) => (ms: number) => ({ applied: ms < end ? 0 : 1e6 + ms });
    expect((await watch(frozenUntil(8000), 'keeping-up')).kind).toBe('keeping-up');
    expect((await watch(frozenUntil(hour), 'keeping-up')).kind).toBe('stalled');
    expect((await watch(frozenUntil(hour), 'stalled')).ms).toBeGreaterThanOrEqual(hour);
  });

  it('reverses a trend only if the new one lasts', async () => {
    const burst = (ms: number) => ({ applied: 1.5 * Math.min(ms, 5000) + 0.5 * ms });
    expect((await watch(burst, 'retaining')).kind).toBe('catching-up');
    expect((await watch(burst, 'falling-behind')).kind).toBe('falling-behind');
    expect((await watch((ms) => ({ applied: 2 * ms }), 'falling-behind')).kind).toBe('catching-up');
  });

  it('delays a change until waitMs, and repeats an unchanged forecast only at the timeout', async () => {
    expect((await watch(() => ({}), 'falling-behind', hour)).ms).toBeGreaterThanOrEqual(hour);
    expect((await watch(() => ({}), 'keeping-up')).ms).toBeGreaterThanOrEqual(2 * hour);
  });

  it('ignores a brief outage, and reports a lasting one once', async () => {
    const brief = (ms: number) => (ms > 100_000 && ms < 130_000 ? unreachable() : {});
    expect((await watch(brief, 'keeping-up')).kind).toBe('keeping-up');
    const lasting = await watch(unreachable, 'keeping-up');
    expect(lasting).toMatchObject({ kind: 'unknown', reason: 'no response' });
    expect(lasting.ms).toBeLessThan(hour);
    expect((await watch(unreachable, 'unknown')).ms).toBeGreaterThanOrEqual(2 * hour);
  });
});
