import { outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Model } from '../../fakes/model.js';
import { createTemporalHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createTemporalHarness({ maxCachedWorkflows: 0 });
});
afterAll(() => harness.close());

// See test/full/workflows/uncached.test.ts for longer runs.
describe('R-SAGA-1: with the workflow cache disabled, every task replays the history', () => {
  it('waits for an approval and aborts', async () => {
    const model = new Model();
    const run = await harness.start(model, { approvals: { before: ['switchover'] } });
    await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    await run.update('abort', { by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('aborted');
  });
});
