import { afterAll, beforeAll, describe, it } from 'vitest';
import { currentFailure, isPauseRequested } from '../../../core/run/status.js';
import { awaitsFinalization, storedProgress } from '../../../core/train/state.js';
import { InPlaceModel } from '../../fakes/model-in-place.js';
import { barrier, createTrainFixture, type TrainFixture } from '../../support/train/fixture.js';
import { lenientRunSettings, runOf, untilRun } from '../../support/train/trains.js';

let fixture: TrainFixture;
beforeAll(async () => {
  fixture = await createTrainFixture();
});
afterAll(() => fixture.close());

const major = {
  to: undefined,
  majorUpgrade: {
    ...lenientRunSettings,
    method: 'pg-upgrade',
    to: '2',
    cutover: { approval: false },
    approvals: { expireAfter: '1ms' },
  },
};

async function start(model: InPlaceModel, soak = '0s') {
  const cluster = fixture.cluster(undefined, model);
  const train = await fixture.start([cluster], { ...major, waves: [{ clusters: 'others', soak }] });
  const held = () => train.until((state) => awaitsFinalization(storedProgress(state, cluster.name)));
  return { cluster, train, held, run: runOf(fixture.client, cluster) };
}

describe.concurrent('a major upgrade in a train', () => {
  it('keeps the old data if an operator resumes the run and its approval expires', async ({ expect }) => {
    const model = new InPlaceModel();
    const { cluster, train, held, run } = await start(model, '24h');
    await held();
    await run.executeUpdate('resume', { args: [{ by: 'ada' }] });
    await untilRun(run, (s) => currentFailure(s)?.code === 'APPROVAL_EXPIRED');
    await run.executeUpdate('abort');
    await train.until((state) => storedProgress(state, cluster.name).status === 'failed');
    expect(model.effects).not.toContain('finalize');
    await train.update({ waves: [{ clusters: 'others' }] });
    await train.control('retry', { cluster: cluster.name });
    await train.control('resume');
    expect((await train.result()).progress.status).toBe('completed');
    expect(model.effects).toContain('finalize');
  });

  it('is finalized by the successor of an aborted train', async ({ expect }) => {
    const model = new InPlaceModel();
    const { cluster, train, held } = await start(model, '24h');
    await held();
    await train.control('abort');
    await train.result();
    expect(model.effects).not.toContain('finalize');
    await (await fixture.start([cluster], major, { name: train.name })).result();
    expect(model.effects).toContain('finalize');
    expect(storedProgress(await (await fixture.start([cluster], major)).result(), cluster.name).status).toBe(
      'already',
    );
  });

  it('continues up to the finalization if the train pauses during the cutover', async ({ expect }) => {
    const [model, outage] = [new InPlaceModel(), barrier()];
    model.duringOutage = () => outage.pass();
    const { train, held, run } = await start(model);
    await outage.reached;
    await train.control('pause');
    await untilRun(run, isPauseRequested);
    outage.open();
    await held();
    expect(model.effects.at(-1)).toBe('refresh');
    await train.control('resume');
    expect((await train.result()).progress.status).toBe('completed');
  });

  it('halts the train for a lost write, and keeps the old data after a resume', async ({ expect }) => {
    const model = new InPlaceModel();
    model.duringOutage = () => void (model.lost = 1);
    const { train, held, run } = await start(model);
    expect((await held()).progress).toMatchObject({ status: 'halted', lost: 1 });
    await train.control('resume');
    await untilRun(run, (s) => currentFailure(s)?.code === 'WRITES_LOST');
    await run.executeUpdate('abort');
    await train.control('abort');
    expect((await train.result()).progress.lost).toBe(1);
    expect(model.effects).not.toContain('finalize');
  });
});
