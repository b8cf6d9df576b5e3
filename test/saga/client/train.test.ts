import { setTimeout as delay } from 'node:timers/promises';
import { Client } from '@temporalio/client';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createRollgateClient,
  ReleaseTrainSpec,
  type RollgateClient,
  type TrainSpecs,
} from '../../../client/index.js';
import { rollgate } from '../../support/client/rollgate.js';
import { createClientFixture, type ClientFixture } from '../../support/client/temporal.js';
import { lenientRunSettings } from '../../support/train/trains.js';

let stage: ClientFixture;
let client: RollgateClient;
beforeEach(async () => {
  stage = await createClientFixture();
  await stage.startWorker();
  client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
});
afterEach(() => stage.close());

async function until<T>(ask: () => Promise<T>, holds: (seen: T) => boolean): Promise<T> {
  for (let tries = 0; ; tries += 1) {
    const seen = await ask();
    if (holds(seen)) return seen;
    if (tries > 2000) throw new Error(`never ${holds.toString()}: ${JSON.stringify(seen)}`);
    await delay(100);
  }
}

/** Returns a train that upgrades the fixture's only cluster after an approval. */
function specs(fields: Record<string, unknown> = {}): TrainSpecs {
  const timeouts = { gate: '1m', drain: '1m', rejoin: '1m', start: '1m', switchover: '1m' };
  const train = ReleaseTrainSpec.parse({
    name: `t-${stage.cluster.name}`,
    to: '1.1',
    waves: [{ clusters: 'others', approval: true }],
    lookEvery: '200ms',
    upgrade: { soak: '0ms', poll: '10ms', maxObservationAge: '1m', timeouts },
    ...fields,
  });
  return { train, clusters: [stage.cluster] };
}

describe('R-SAGA-6: release trains through the client', () => {
  it('plans, starts and approves a train, then lists it and its run', async () => {
    const { name } = specs().train;
    const cluster = stage.cluster.name;
    expect(await client.planTrain(specs())).toMatchObject({
      kind: 'possible',
      clusters: [{ name: cluster, from: ['1.0'] }],
    });
    await expect(client.getTrain(name)).rejects.toMatchObject({ code: 'RUN_NOT_FOUND' });
    const train = await client.startTrain(specs());
    await expect(client.startTrain(specs())).rejects.toMatchObject({ code: 'RUN_ALREADY_RUNNING' });
    await until(train.status, (t) => t.progress.approval !== undefined);
    await expect(train.wait({ timeoutMs: 50 })).rejects.toMatchObject({ code: 'WAIT_TIMED_OUT' });
    await expect(train.approve({ planHash: 'other' })).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
    await train.update({ ...specs({ deadline: '2099-01-01' }), by: 'ada' });
    expect((await rollgate(['train', 'approve', name], { client, answer: 'y' })).code).toBe(0);

    const ended = await train.wait();
    expect(ended).toMatchObject({ spec: { deadline: '2099-01-01' }, progress: { status: 'completed' } });
    const { memo } = await new Client({ connection: stage.connection }).workflow
      .getHandle(train.workflowId)
      .describe();
    expect(memo).toMatchObject({ id: train.runId });
    expect(await (await client.getTrain(train.workflowId)).status()).toEqual(ended);
    await expect(train.pause()).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
    expect((await client.planTrain(specs())).kind).toBe('done');
    expect((await rollgate(['status', cluster], { client })).stdout).toContain(
      `rollgate train status ${name}`,
    );
    const row = new RegExp(`^${name} +\\S+ +1.1 +1 +completed .* ${train.runId}$`, 'm');
    await until(
      () => rollgate(['train', 'list', '--limit', '1000'], { client }),
      ({ stdout }) => row.test(stdout),
    );
    const runs = await until(
      () => client.list({ cluster }),
      (all) => all.some((run) => run.endedAt !== undefined),
    );
    expect(runs.map((run) => run.workflow)).toEqual(['completed']);
  });

  it('restarts a cluster after its approval, and only in a maintenance window', async () => {
    const restart = (hours: number, fields = {}): TrainSpecs => {
      const [from, to] = [hours, hours + 3].map((h) =>
        new Date(Date.now() + h * 3_600_000).toISOString().slice(11, 16),
      );
      const maintenance = { ...lenientRunSettings, approvals: { before: ['switchover'] }, ...fields };
      return specs({
        to: undefined,
        upgrade: undefined,
        maintenance,
        windows: [{ from, to, timezone: 'UTC' }],
      });
    };
    const [open, closed] = [restart(-1), restart(6)];
    expect(await client.planTrain(closed)).toMatchObject({ kind: 'possible', to: 'rolling restart' });
    const train = await client.startTrain(closed);
    await until(train.status, (t) => t.progress.approval !== undefined);
    const approval = await rollgate(['train', 'approve', train.name], { client, answer: 'y' });
    await until(train.status, (t) => t.progress.waits.some(({ kind }) => kind === 'window'));
    expect(stage.model.effects).toEqual([]);
    await expect(train.update(restart(-1, { ifPending: true }))).rejects.toMatchObject({
      code: 'CONTROL_REFUSED',
    });

    await train.update(open);
    await until(train.status, (t) => t.progress.clusters[stage.cluster.name]?.waits !== undefined);
    const run = await client.get(stage.cluster.name);
    await train.update(closed);
    const { plan } = await until(
      () => run.status(),
      (s) => s.calendars !== undefined,
    );
    await run.approve({ step: 'switchover/default', planHash: plan?.hash });
    await until(
      () => run.status(),
      (s) => s.status.kind === 'waiting-for-window',
    );
    expect(stage.model.primary?.id).toBe('a');

    await train.update(open);
    expect((await train.wait()).progress.status).toBe('completed');
    expect((await run.status()).nodes.filter((n) => n.restartedAt === undefined)).toEqual([]);
    const status = await rollgate(['train', 'status', train.name], { client });
    expect(approval.stdout + status.stdout).not.toMatch(/upgrad|undefined/);
  });

  it("reports the outcome after a failure, a termination or reuse of the train's name", async () => {
    const skipped = await client.startTrain(specs());
    await skipped.skip({ cluster: stage.cluster.name, reason: 'next month' });
    expect((await skipped.wait()).progress.status).toBe('incomplete');
    await expect(skipped.pause()).rejects.toThrow(
      new RegExp(`finished.*rollgate train status ${skipped.name}`),
    );

    const terminated = await client.startTrain(specs());
    await until(terminated.status, (t) => t.progress.approval !== undefined);
    expect((await skipped.status()).progress.status).toBe('incomplete');
    await expect(skipped.abort()).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
    await new Client({ connection: stage.connection }).workflow.getHandle(terminated.workflowId).terminate();
    expect((await terminated.wait()).progress).toMatchObject({ status: 'aborted', waits: [] });
    const { code, stdout } = await rollgate(['train', 'status', terminated.name], { client });
    expect([code, stdout]).toEqual([1, expect.stringMatching(/Aborted by Temporal: .*terminated/)]);
  });

  it('does not plan a cluster that has a run in progress', async () => {
    const run = await client.start({
      cluster: stage.cluster,
      upgrade: stage.upgrade({ approvals: { before: ['start'] } }),
    });
    expect(await client.planTrain(specs())).toMatchObject({
      kind: 'possible',
      clusters: [{ verdict: 'busy' }],
    });
    await run.abort();
    await run.wait();
  });
});
