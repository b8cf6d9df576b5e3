import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createTemporalHarness, type Harness } from '../../saga/workflows/harness.js';
import { outcomeOf, awaitedApproval } from '../../../core/index.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createTemporalHarness({ maxCachedWorkflows: 0 });
});
afterAll(() => harness.close());

describe.concurrent('R-SAGA-1: without a workflow cache, every task replays the whole history', () => {
  it('completes a rolling upgrade', async () => {
    const model = new Model();
    const state = await (await harness.start(model)).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(model.nodes.map((n) => n.version)).toEqual(['1.1', '1.1', '1.1']);
  });

  it('rolls back on a request during the switchover', async () => {
    const model = new Model();
    model.onEffect = async (e) => {
      if (e === 'promote b') await run.handle.signal('rollback');
    };
    const run = await harness.start(model);
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(model.primary?.id).toBe('a');
  });

  it('completes a migration with a failback and a second cutover', async () => {
    const model = new MigrationModel();
    const run = await harness.migrate(model, { observe: { for: '0ms', acceptance: true } });
    await run.until('acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
    await run.handle.signal('rollback', { by: 'ann' });
    await run.until('asked again', (s) => awaitedApproval(s)?.step === 'cutover/2');
    await run.handle.signal('approve', { by: 'ann' });
    await run.until('acceptance waits again', (s) => awaitedApproval(s)?.step === 'accept');
    await run.handle.signal('approve', { by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.effects.filter((e) => e === 'open destination')).toHaveLength(2);
    expect(model.copies.lost('destination')).toEqual([]);
  });
});
