import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf } from '../../../core/run/status.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const compared = (): Model => new Model('1.0', undefined, { compared: true });

describe.concurrent('R-OWN-1: backups and data comparison through an external adapter', () => {
  it('does not report a backup as verified without a test restore', async () => {
    const run = await harness.start(compared());
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.backups).toMatchObject([{ name: 'before-start', content: 'entry 7', restored: false }]);
    expect(state.gates.map((g) => g.name)).toContain('copies-identical');
    expect(state.gates.map((g) => g.name)).not.toContain('backup-verified');
    expect(state.plan?.steps.flatMap((s) => s.gates)).not.toContain('backup-verified');
    expect(state.timeline.map((e) => e.text).join('\n')).toContain('without a test restore');
  });

  it('blocks the finish step if the data of the upgraded nodes differs', async () => {
    const model = compared();
    model.afterEffect = (effect) => {
      if (effect.startsWith('promote')) model.copies = { verdict: 'hold', observed: 'b differs' };
    };
    const run = await harness.start(model);
    const held = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(held)).toMatchObject({ code: 'COPIES_DIFFER', step: 'finish' });
    expect(held.plan?.steps.at(-1)?.gates).toContain('copies-identical');
    model.copies = { verdict: 'pass', observed: 'all copies are equal' };
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });
});
