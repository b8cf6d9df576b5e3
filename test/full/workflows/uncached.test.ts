import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createTemporalHarness, type TestRun } from '../../saga/workflows/harness.js';
import { outcomeOf, awaitedApproval, searchAttributes } from '../../../core/index.js';

let harness: Awaited<ReturnType<typeof createTemporalHarness>>;
beforeAll(async () => {
  harness = await createTemporalHarness({ maxCachedWorkflows: 0 });
});
afterAll(() => harness.close());

/** Queries only a waiting run. Each query replays the history too, and can time out behind the tasks of a busy one. */
async function expectApproval(run: TestRun, step: string): Promise<void> {
  const awaitedStep = async () => {
    const { raw, typedSearchAttributes } = await harness.client.workflow
      .getHandle(run.handle.workflowId)
      .describe();
    const phase = typedSearchAttributes.get({ name: searchAttributes.phase, type: 'KEYWORD' });
    if (phase !== 'waiting-for-approval' || raw.pendingWorkflowTask) return undefined;
    return awaitedApproval(await run.status())?.step;
  };
  await vi.waitUntil(async () => (await awaitedStep()) === step, { timeout: 400_000, interval: 500 });
}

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
    await expectApproval(run, 'accept');
    await run.handle.signal('rollback', { by: 'ann' });
    await expectApproval(run, 'cutover/2');
    await run.handle.signal('approve', { by: 'ann' });
    await expectApproval(run, 'accept');
    await run.handle.signal('approve', { by: 'ann' });
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(model.effects.filter((e) => e === 'open destination')).toHaveLength(2);
    expect(model.copies.lost('destination')).toEqual([]);
  });
});
