import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure, type Holder } from '../../../core/index.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import type { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';
import { approve, blocked, expectAccepted, observing } from './migration-run.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const other: Holder = { cluster: 'other', temporal: 'the model', runId: 'r', since: '2026-01-01T00:00:00Z' };
const idsOf = (model: Model): string[] => model.cluster('c').nodes.map(({ id }) => id);

describe.concurrent('R-SAGA-2: a migration', () => {
  it('locks both clusters until it ends, and leaves their update timers running', async () => {
    const model = new MigrationModel();
    const clusters = Object.values(model.clusters);
    const run = await observing(harness, model);
    for (const cluster of clusters) {
      expect([...cluster.locks.keys()]).toEqual(idsOf(cluster));
      expect(cluster.timersStopped.size).toBe(0);
    }
    await approve(run, 'accept');
    expectAccepted(model, await run.result());
    expect(clusters.map(({ locks }) => locks.size)).toEqual([0, 0]);
  });

  it('completes without host access, and reports the nodes that it could not lock', async () => {
    const model = new MigrationModel();
    const { source } = model.clusters;
    for (const id of idsOf(source)) source.inaccessible.add(id);
    const ended = await (await harness.migrate(model)).result();
    expectAccepted(model, ended);
    const events = ended.timeline.filter(({ text }) => text.startsWith('Could not lock'));
    expect(events.map(({ node }) => node)).toEqual(idsOf(source));
  });

  it.each(['source', 'destination'] as const)(
    'is rejected if another run has locked the %s',
    async (side) => {
      const model = new MigrationModel();
      model.clusters[side].locks.set(idsOf(model.clusters[side])[0] ?? '', other);
      const ended = await (await harness.migrate(model)).result();
      expect(ended.plan?.refusals).toMatchObject([{ code: 'DATA_HELD' }]);
    },
  );

  it('changes nothing if another run acquires a lock after the plan', async () => {
    const model = new MigrationModel();
    const { source, destination } = model.clusters;
    source.onTask = (name) => {
      if (name === 'holdData') destination.locks.set(idsOf(destination).at(-1) ?? '', other);
    };
    const run = await harness.migrate(model);
    expect(currentFailure(await blocked(run))?.code).toBe('DATA_HELD');
    expect([...source.locks.values(), ...destination.locks.values()]).toEqual([other]);
    expect(source.effects).toEqual([]);
    await run.update('abort', { by: 'me' });
    await run.result();
  });
});
