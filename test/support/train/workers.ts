import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { cp, mkdir, mkdtemp, readdir, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Client } from '@temporalio/client';
import ts from 'typescript';
import type { ClusterSpec } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { superviseWorker, type WorkerProcess } from '../../../lab/worker-process.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import type { Model } from '../../fakes/model.js';
import { documentOf, parseModel, smallModel, serializeModel } from './models.js';
import { eventually, startTrain, type TestTrain } from './trains.js';

/**
 * A fleet of model clusters served by real worker processes. The probe is disabled because it needs real
 * servers.
 */
export interface FleetLab {
  readonly client: Client;
  readonly directory: string;
  cluster(version?: string): ClusterSpec;
  model(cluster: ClusterSpec): Model;
  /**
   * Copies the current build and adds the model plugin.
   * @returns the directory that contains `dist`
   */
  build(): Promise<string>;
  /** Starts a worker and waits until it is ready. */
  worker(build: string, env?: Record<string, string>): Promise<WorkerProcess>;
  /** Returns the peak memory of a stopped worker in bytes. */
  peakOf(worker: WorkerProcess): number;
  start(clusters: readonly ClusterSpec[], fields: Record<string, unknown>): Promise<TestTrain>;
  close(): Promise<void>;
}

const plugin = 'test/support/train/plugin';

export async function createFleetLab(): Promise<FleetLab> {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-train-'));
  const { connection, namespace } = await connectTemporal();
  const client = new Client({ connection, namespace });
  const taskQueue = `test-${randomUUID()}`;
  const workers: WorkerProcess[] = [];
  const fileOf = (name: string): string => join(directory, `${name}.json`);
  return {
    client,
    directory,
    cluster(version) {
      const [name, model] = [`c-${randomUUID().slice(0, 13)}`, smallModel(version)];
      writeFileSync(fileOf(name), serializeModel(model));
      return documentOf(model, name);
    },
    model: ({ name }) => parseModel(readFileSync(fileOf(name), 'utf8')),
    async build() {
      const build = await mkdtemp(join(directory, 'build-'));
      for (const part of ['dist', 'package.json'])
        await cp(inCheckout(part), join(build, part), { recursive: true });
      await symlink(inCheckout('node_modules'), join(build, 'node_modules'));
      const fakes = (await readdir(inCheckout('test/fakes'))).filter((file) => file.startsWith('model'));
      for (const source of [
        `${plugin}.ts`,
        'test/support/train/models.ts',
        ...fakes.map((f) => `test/fakes/${f}`),
      ]) {
        const target = join(build, 'dist', source.replace(/\.ts$/, '.js'));
        const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2023 };
        await mkdir(dirname(target), { recursive: true });
        writeFileSync(target, ts.transpile(readFileSync(inCheckout(source), 'utf8'), compilerOptions));
      }
      return build;
    },
    async worker(build, env = {}) {
      const log = join(directory, `worker-${workers.length}.log`);
      const worker = superviseWorker({
        build,
        log,
        env: {
          ROLLGATE_TASK_QUEUE: taskQueue,
          ROLLGATE_ARTIFACTS: join(directory, 'artifacts'),
          ROLLGATE_PLUGINS: join(build, 'dist', `${plugin}.js`),
          MODEL_FLEET: directory,
          ...env,
        },
      });
      workers.push(worker);
      const output = await eventually(
        () => readFileSync(log, 'utf8'),
        (text) => text.includes('worker started') || worker.pids.length > 1,
      );
      if (!output.includes('worker started')) throw new Error(`the worker does not start: ${output}`);
      return worker;
    },
    peakOf: ({ pids }) => Number(readFileSync(join(directory, `${pids.at(-1) ?? ''}.peak`), 'utf8')),
    start: (clusters, fields) =>
      startTrain({ client, taskQueue }, `t-${randomUUID().slice(0, 8)}`, clusters, {
        ...fields,
        upgrade: { probe: { enabled: false } },
      }),
    async close() {
      await Promise.all(workers.map((worker) => worker.stop()));
      await connection.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}
