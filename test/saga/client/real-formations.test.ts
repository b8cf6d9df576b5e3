import { currentFailure, outcomeOf } from '../../../core/run/status.js';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  ClusterFormationSpec,
  createRollgateClient,
  formationStages,
  type RollgateClient,
} from '../../../client/index.js';
import { createClientFixture, type ClientFixture } from '../../support/client/temporal.js';

let stage: ClientFixture;
let client: RollgateClient;

beforeEach(async () => {
  stage = await createClientFixture();
  client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
});
afterEach(() => stage.close());

const formation = () =>
  ClusterFormationSpec.parse({
    name: 'f',
    cluster: stage.cluster.name,
    seed: 'a',
    version: '1.0',
    expand: ['b'],
  });

describe('R-FORM-1: cluster formation through the client', () => {
  it('inspects and plans on a worker without changing anything', async () => {
    await stage.startWorker();
    const view = await client.inspectFormation(stage.cluster, formation());
    expect(view.mode.kind).toBe('known');
    const plan = await client.planFormation(stage.cluster, formation(), ['init', 'serve']);
    expect(plan).toMatchObject({ cluster: stage.cluster.name, target: '1.0, init, serve' });
    expect(plan.hash).toMatch(/^[0-9a-f]{16}$/);
    expect(stage.model.effects).toEqual([]);
  });

  it('fails immediately without a worker and names the task queue', async () => {
    const noWorker = { code: 'NO_WORKER', message: expect.stringContaining(stage.taskQueue) as string };
    await expect(client.inspectFormation(stage.cluster, formation())).rejects.toMatchObject(noWorker);
    await expect(client.planFormation(stage.cluster, formation(), ['init'])).rejects.toMatchObject(noWorker);
  });

  it('R-SAGA-2: excludes concurrent runs, and finds and lists the run by cluster', async () => {
    const input = { cluster: stage.cluster, formation: formation(), stages: formationStages };
    // Without a worker, the first run stays open.
    const run = await client.startFormation({ ...input, expectPlan: 'feedfeedfeedfeed' });
    const second = { code: 'RUN_ALREADY_RUNNING', exitCode: 6 };
    await expect(client.startFormation(input)).rejects.toMatchObject(second);
    const upgrade = { cluster: stage.cluster, upgrade: stage.upgrade() };
    await expect(client.start(upgrade)).rejects.toMatchObject(second);

    await stage.startWorker();
    const end = await run.result();
    expect([end.kind, end.run.name, outcomeOf(end)]).toEqual(['ClusterFormation', 'f', 'failed']);
    expect(currentFailure(end)?.code).toBe('PLAN_CHANGED');
    expect(end.spec).toMatchObject({ stages: formationStages, formation: { seed: 'a' } });
    expect(stage.model.effects).toEqual([]);

    const found = await client.get(stage.cluster.name);
    expect(await found.status()).toMatchObject({ kind: 'ClusterFormation', run: { id: run.runId } });
    for (let tries = 0; ; tries++) {
      const [listed] = await client.list({ cluster: stage.cluster.name, phase: 'failed' });
      if (listed) {
        expect(listed).toMatchObject({
          kind: 'ClusterFormation',
          target: 'a cluster from a',
          runId: run.runId,
        });
        break;
      }
      expect(tries, 'the list shows the run within minutes').toBeLessThan(2000);
      await delay(100);
    }
  });
});
