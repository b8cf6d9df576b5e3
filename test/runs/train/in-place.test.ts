import { randomUUID } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { createRollgateClient } from '../../../client/index.js';
import { apiVersion, awaitedApproval, awaitedWindow, type RunState } from '../../../core/index.js';
import { awaitsFinalization, storedProgress, type Train } from '../../../core/train/state.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { dataOf, newDisk } from '../../../lab/postgres/storage.js';
import { clusterDocument } from '../../../lab/scenario/run.js';
import { statusOrNothing, superviseWorker } from '../../../lab/worker-process.js';
import { spawnCli } from '../../support/client/cli-process.js';
import { startApplication } from '../../support/postgres/application.js';
import { sql } from '../../support/postgres/sql.js';
import { eventually, statusesOf } from '../../support/train/trains.js';

async function createCluster(work: string, role: string, nodes: number, policy?: object) {
  const name = `${role}-${randomUUID().slice(0, 6)}`;
  const sample = await createSampleCluster({
    name,
    directory: join(work, name),
    nodes,
    synchronous: null,
    version: '14.23',
    artifacts: ['18.4'],
  });
  onTestFinished(() => sample.destroy());
  await newDisk(sample);
  writeFileSync(
    join(work, 'clusters', `${name}.json`),
    JSON.stringify(clusterDocument({ ...sample.cluster, policy })),
  );
  const application = await startApplication([['pg-1', sample.connection('pg-1')]]);
  return {
    name,
    sql: (text: string) => sql(sample.connection('pg-1'), text),
    /** Also verifies that no write of the application is missing. */
    async expectState(version: string, hasOldData: boolean) {
      expect((await application.verify()).versions).toEqual([expect.stringContaining(version)]);
      expect(existsSync(`${dataOf(sample, 'pg-1')}.rollgate-fenced/base`)).toBe(hasOldData);
    },
  };
}

function windowIn(hours: number) {
  const clock = (offset: number) => new Date(Date.now() + offset * 3_600_000).toISOString().slice(11, 16);
  return [{ from: clock(hours - 1), to: clock(hours + 3), timezone: 'UTC' }];
}

it('a train upgrades three clusters in place in two waves, and halts when one rolls back', async () => {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-train-'));
  onTestFinished(() => rmSync(work, { recursive: true, force: true }));
  chmodSync(work, 0o755);
  mkdirSync(join(work, 'clusters'));
  const staging = await createCluster(work, 'staging', 1, { approvals: ['cutover', 'finalize'] });
  const orders = await createCluster(work, 'orders', 2);
  const users = await createCluster(work, 'users', 1, { approvals: ['cutover'] });

  const name = `t-${randomUUID().slice(0, 8)}`;
  const env = { ROLLGATE_TASK_QUEUE: name, ROLLGATE_ARTIFACTS: join(work, 'artifacts') };
  const worker = superviseWorker({
    log: join(work, 'worker.log'),
    env: { ...env, ROLLGATE_CLUSTERS: join(work, 'clusters') },
  });
  onTestFinished(() => worker.stop());
  const { connection, namespace } = await connectTemporal();
  onTestFinished(() => connection.close());
  const client = createRollgateClient({ connection, namespace, taskQueue: name });
  await until('a worker is polling', async () => (await client.workers()).length > 0);

  const rollgate = async (...argv: string[]): Promise<string> => {
    const { code, stdout, stderr } = await spawnCli(argv, env).ended;
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  };
  const files = (windows: object, soak: string): string[] => {
    const spec = {
      majorUpgrade: {
        method: 'pg-upgrade',
        to: '18',
        cutover: { approval: false, maxWritePause: '10m' },
        probe: { writers: 1, interval: '200ms' },
        accept: ['asynchronous-replication'],
      },
      waves: [{ clusters: [staging.name], soak }, { clusters: [orders.name, users.name] }],
      windows,
      lookEvery: '500ms',
    };
    const file = join(work, 'train.json');
    writeFileSync(file, JSON.stringify({ apiVersion, kind: 'ReleaseTrain', metadata: { name }, spec }));
    return ['-f', file, '-f', join(work, 'clusters')];
  };
  expect(await rollgate('plan', ...files(windowIn(0), '24h'))).toContain('14.23 → 18');
  await rollgate('start', ...files(windowIn(0), '24h'));
  const train = await client.getTrain(name);
  const untilTrain = (predicate: (state: Train) => boolean) =>
    eventually(
      () => statusOrNothing(train),
      (state) => state !== undefined && predicate(state),
    );
  const untilRun = async (cluster: string, predicate: (state: RunState) => boolean) => {
    await untilTrain((state) => storedProgress(state, cluster).status === 'running');
    const run = await client.get(cluster);
    const state = await eventually(
      () => statusOrNothing(run),
      (s) => s !== undefined && predicate(s),
    );
    return { approve: () => run.approve({ by: 'ada', planHash: state?.plan?.hash }) };
  };
  const untilApproval = (cluster: string, step: string) =>
    untilRun(cluster, (s) => awaitedApproval(s)?.step === step);

  // The window closes between the trial and the cutover.
  const cutover = await untilApproval(staging.name, 'cutover');
  await rollgate('train', 'update', ...files(windowIn(12), '24h'));
  await untilRun(staging.name, (s) => s.calendars !== undefined);
  await cutover.approve();
  await untilRun(staging.name, (s) => awaitedWindow(s)?.step === 'cutover');
  await staging.expectState('14.23', false);
  await rollgate('train', 'update', ...files(windowIn(0), '24h'));

  const soaking = await untilTrain((s) => awaitsFinalization(storedProgress(s, staging.name)));
  expect(soaking?.progress.waits).toMatchObject([{ kind: 'soak' }]);
  await staging.expectState('18.4', true);
  await rollgate('train', 'update', ...files(windowIn(0), '0s'));
  const finalization = await untilApproval(staging.name, 'accept');
  expect(statusesOf(await train.status())).toEqual(['running', 'pending', 'pending']);
  await staging.expectState('18.4', true);
  await finalization.approve();

  // pg_upgrade cannot convert this column, which appears after the trial.
  const failing = await untilApproval(users.name, 'cutover');
  await users.sql('CREATE TABLE public.hooks (handler regproc)');
  await failing.approve();
  await untilTrain((s) => s.progress.status === 'halted');
  expect((await (await client.get(users.name)).result()).status).toMatchObject({ outcome: 'rolled-back' });
  expect(await rollgate('train', 'status', name)).toContain(`rollgate train retry ${name} ${users.name}`);
  await users.expectState('14.23', false);
  await orders.expectState('18.4', true);

  worker.kill();
  await untilTrain(() => true);
  await users.sql('DROP TABLE public.hooks');
  await train.retry({ by: 'ada', cluster: users.name });
  await train.resume({ by: 'ada' });
  const retried = await untilApproval(users.name, 'cutover');
  await orders.expectState('18.4', true);
  await retried.approve();
  const ended = await untilTrain((s) => s.progress.endedAt !== undefined || s.progress.status === 'halted');
  expect(ended?.progress).toMatchObject({ status: 'completed', halt: { number: 1 } });
  for (const cluster of [staging, orders, users]) await cluster.expectState('18.4', false);
  const [report = ''] = (await rollgate('train', 'report', name, '--out', work)).match(/^.*\.html$/m) ?? [];
  expect(readFileSync(report, 'utf8')).toContain(`rollgate report ${orders.name} --run-id`);
}, 1_200_000);
