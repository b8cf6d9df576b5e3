import { randomUUID } from 'node:crypto';
import { Client, Connection } from '@temporalio/client';
import { createActivities } from '../../../activities/index.js';
import { createTrainActivities } from '../../../activities/train/activities.js';
import type { ClusterSpec } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { trainAttribute } from '../../../core/train/state.js';
import { registerSearchAttributes } from '../../../adapters/temporal/connection.js';
import { createTrainPorts } from '../../../activities/train/ports.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { connectWorker, workerOptions } from '../temporal-worker.js';
import { createLaunchActivities } from '../../../activities/launch/activities.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import { QuerySafeWorker } from '../../../worker/late-queries.js';

/** Returns the address of the shared Temporal server. */
export function temporalAddress(): string {
  const address = process.env.ROLLGATE_TEST_TEMPORAL;
  if (address === undefined) throw new Error('ROLLGATE_TEST_TEMPORAL is not set: run through vitest');
  return address;
}

export interface ClientFixture {
  readonly connection: Connection;
  readonly taskQueue: string;
  readonly model: Model;
  readonly cluster: ClusterSpec;
  upgrade(fields?: Record<string, unknown>): RollingUpgradeSpec;
  startWorker(): Promise<void>;
  stopWorker(): Promise<void>;
  close(): Promise<void>;
}

/**
 * Creates an in-memory model cluster with its own task queue. `startWorker` serves the queue in this process.
 */
export async function createClientFixture(address = temporalAddress()): Promise<ClientFixture> {
  const connection = await Connection.connect({ address });
  await registerSearchAttributes(connection, 'default');
  const taskQueue = `test-${randomUUID()}`;
  const name = `c-${randomUUID().slice(0, 8)}`;
  const model = new Model();
  let stop: (() => Promise<void>) | undefined;

  const fixture: ClientFixture = {
    connection,
    taskQueue,
    model,
    cluster: model.cluster(name),
    upgrade: (fields = {}) =>
      RollingUpgradeSpec.parse({
        name: 'u',
        cluster: name,
        to: '1.1',
        soak: '0ms',
        poll: '10ms',
        timeouts: { gate: '1m', drain: '1m', rejoin: '1m', start: '1m', switchover: '1m' },
        maxObservationAge: '1m',
        ...fields,
      }),
    startWorker: async () => {
      const native = await connectWorker(address);
      const deps = modelDependencies(model);
      const temporal = {
        client: new Client({ connection }),
        connection,
        taskQueue,
        missing: [trainAttribute],
      };
      const ports = createTrainPorts({ ...temporal, secrets: deps.secrets });
      const worker = await QuerySafeWorker.create({
        connection: native,
        taskQueue,
        ...workerOptions,
        activities: {
          ...createActivities(deps),
          ...createTrainActivities(deps, ports),
          ...createLaunchActivities({
            ...temporal,
            plugins: noPlugins,
            readInventory: () => Promise.resolve([fixture.cluster]),
          }),
        },
      });
      const running = worker.run();
      stop = async () => {
        worker.shutdown();
        await running;
        await native.close();
      };
    },
    stopWorker: async () => {
      await stop?.();
      stop = undefined;
    },
    close: async () => {
      await fixture.stopWorker();
      await connection.close();
    },
  };
  return fixture;
}
