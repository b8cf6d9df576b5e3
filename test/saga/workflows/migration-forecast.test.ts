import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { migrationDetails } from '../../../core/kinds/major-upgrade/view.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness, type Harness } from './harness.js';
import { approve, asMigration, expectAccepted } from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const work = {
  walBytesPerSecond: 1,
  applyBytesPerSecond: 2,
  schemaMs: 1,
  copyMs: 1,
  indexMs: 1,
  validationMs: 1,
  targetBytes: 1,
};

describe.concurrent('the estimate and the forecast of a major upgrade', () => {
  it('warns a waiting run that replication falls behind, and removes the forecast at the cutover', async () => {
    const model = new MigrationModel();
    model.measurements = {
      measure: () => Promise.resolve(work),
      sampleWal: () =>
        Promise.resolve({
          written: 1e9 + 2 * performance.now(),
          applied: performance.now(),
          retainedBytes: 1e9,
          limitBytes: 2e9,
          isReplicating: true,
        }),
    };
    const run = await harness.migrate(model, { cutover: { approval: true } });
    const state = await run.until(
      'the forecast is known',
      (s) => awaitedApproval(s) !== undefined && migrationIn(s)?.forecast !== undefined,
    );
    expect(state.plan?.estimate).toMatchObject({ kind: 'known', value: { walBytesPerSecond: 1 } });
    expect(migrationIn(state)?.forecast?.kind).toBe('falling-behind');
    const warning = expect.stringContaining('not keeping up') as string;
    expect(state.timeline.map(({ text }) => text)).toContainEqual(warning);
    expect(migrationDetails(asMigration(state))).toContainEqual({ text: warning, tone: 'attention' });
    await approve(run, 'cutover');
    const end = await run.result();
    expectAccepted(model, end);
    expect(migrationIn(end)?.forecast).toBeUndefined();
  });

  it('releases the snapshot of the initial copy before the target has caught up', async () => {
    const model = new MigrationModel();
    model.copies.streams.forward.stalled = true;
    const run = await harness.migrate(model);
    await run.until('the run waits for the target', (s) =>
      s.gates.some(({ name, verdict }) => name === 'stream-caught-up' && verdict === 'hold'),
    );
    expect([...model.copies.source.held.keys()]).toEqual([]);
    model.copies.streams.forward.stalled = false;
    expectAccepted(model, await run.result());
  });

  it('completes an upgrade whose measurements fail', async () => {
    const model = new MigrationModel();
    const fail = () => Promise.reject(new Error('lock timeout'));
    model.measurements = { measure: fail, sampleWal: fail };
    const end = await (await harness.migrate(model)).result();
    expectAccepted(model, end);
    expect(end.plan?.estimate).toEqual({ kind: 'unknown', reason: 'lock timeout' });
    expect(end.plan?.notes).toContainEqual(expect.stringContaining('lock timeout'));
  });
});
