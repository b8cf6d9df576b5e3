import { describe, expect, it } from 'vitest';
import { type Soak, updateSoak } from '../../../core/gates/soak.js';
import { known } from '../../../core/view.js';
import { at, unread, sampleView } from './sample.js';

const maxGapMs = 5000;

/** Applies an observation taken `ms` after the start. All nodes are healthy by default. */
const observe = (before: Soak | undefined, ms: number, view = sampleView()): Soak | undefined =>
  updateSoak(before, { ...view, observedAt: at(ms) }, maxGapMs);

describe('R-ROLL-6: the soak period of each node', () => {
  it('starts at the first of a continuous series of observations', () => {
    const held = observe(observe(observe(undefined, 0), 4000), 9000);
    expect(held).toEqual({ lookedAt: at(9000), since: { 'pg-1': at(0), 'pg-2': at(0), 'pg-3': at(0) } });
  });

  it('restarts after a gap between observations', () => {
    const first = observe(undefined, 0);
    expect(observe(first, maxGapMs)?.since['pg-2']).toBe(at(0));
    expect(observe(first, maxGapMs + 1)?.since['pg-2']).toBe(at(maxGapMs + 1));
  });

  it('restarts if the clock moves backward', () => {
    expect(observe(observe(undefined, 10_000), 0)?.since['pg-2']).toBe(at(0));
  });

  it.each([
    { why: 'does not respond', change: { reachable: known(false) } },
    { why: 'has an unknown role', change: { role: unread } },
    { why: 'does not serve', change: { serving: known(false) } },
    { why: 'is out of sync', change: { inSync: known(false) } },
    { why: 'has an unknown sync state', change: { inSync: unread } },
  ])('restarts only for a node that $why', ({ change }) => {
    const interrupted = observe(observe(undefined, 0), 1000, sampleView({ 'pg-2': change }));
    expect(interrupted?.since).toEqual({ 'pg-1': at(0), 'pg-3': at(0) });
    expect(observe(interrupted, 2000)?.since).toEqual({ 'pg-1': at(0), 'pg-2': at(2000), 'pg-3': at(0) });
  });

  it('ignores the sync state of a primary', () => {
    expect(observe(undefined, 0, sampleView({ 'pg-1': { inSync: unread } }))?.since['pg-1']).toBe(at(0));
  });

  it('is reset for all nodes by a failed observation', () => {
    const held = observe(undefined, 0);
    expect(updateSoak(held, undefined, maxGapMs)).toBeUndefined();
  });

  it('restarts if the previous timestamp is invalid', () => {
    expect(observe({ lookedAt: 'a while ago', since: { 'pg-2': at(0) } }, 1000)?.since['pg-2']).toBe(
      at(1000),
    );
  });
});
