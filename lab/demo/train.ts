import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { parse, stringify } from 'yaml';
import { createEventTracker } from '../../client/cli/run-lines.js';
import { runCli } from '../../client/cli/program.js';
import type { TrainHandle } from '../../client/index.js';
import { apiVersion, type ClusterSpec, RollgateError } from '../../core/index.js';
import type { Train, TrainSpan } from '../../core/train/state.js';
import {
  clustersOf,
  eventsOf,
  type TrainEvent,
  waitLines,
  waitsOf,
  sumProbeResults,
} from '../../core/train/view.js';
import { writeTrainReport } from '../../activities/report/write-artifacts.js';
import { withBrokenTarget } from '../postgres/binaries.js';
import { createSampleCluster } from '../postgres/cluster.js';
import type { SampleCluster } from '../postgres/sample-cluster.js';
import { statusOrNothing } from '../worker-process.js';
import { printChecks, printHeading } from './print.js';
import { type DemoStage, retryUntilWorkerReady } from './stage.js';

const name = 'postgres-17.10';

const fleet: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  staging: { env: 'staging' },
  search: { env: 'production', tier: '3' },
  users: { env: 'production', tier: '3' },
  orders: { env: 'production', tier: '1', product: 'shop' },
  carts: { env: 'production', tier: '1', product: 'shop' },
  billing: { env: 'production', tier: '1', product: 'billing' },
};

/** This cluster's file points to a 17.10 installation that lacks a library. */
const broken = 'users';

/** How long the simulated operator takes to react. */
const readingMs = 8000;

/** How long the maintenance window is open and closed in each simulated day. */
const [openMs, closedMs] = [70_000, 25_000];

function trainDocument(now: number): object {
  const clock = (time: number): string => new Date(time).toISOString().slice(11, 19);
  const windows = Array.from({ length: 30 }, (_, day) => {
    const from = now + day * (openMs + closedMs);
    return { from: clock(from), to: clock(from + openMs), timezone: 'UTC' };
  });
  const waves = [
    { name: 'canary', clusters: { env: 'staging' }, soak: '10s' },
    { name: 'small', clusters: { tier: '3' }, maxConcurrent: 2 },
    { name: 'critical', clusters: 'others', maxConcurrent: 2, apart: ['product'], approval: true },
  ];
  const upgrade = {
    soak: '1s',
    onFailure: 'rollback',
    accept: ['asynchronous-replication'],
    timeouts: { start: '20s' },
  };
  return {
    apiVersion,
    kind: 'ReleaseTrain',
    metadata: { name },
    spec: { to: '17.10', waves, windows, upgrade, lookEvery: '1s' },
  };
}

/**
 * Demonstrates a release train, which upgrades six PostgreSQL clusters in three waves, using CLI commands.
 * One cluster fails and halts the train, one wave waits for approval, the maintenance window closes, and the
 * worker is killed once.
 */
export async function playTrain(stage: DemoStage): Promise<boolean> {
  const { client, work, temporal } = stage;
  const folder = join(work, 'fleet');
  await mkdir(folder);
  const writeCluster = (
    sample: SampleCluster,
    { artifacts }: ClusterSpec = sample.cluster,
  ): Promise<void> => {
    const { spec, ...document } = parse(sample.yaml) as { spec: object };
    const metadata = { name: sample.cluster.name, labels: fleet[sample.cluster.name] };
    return writeFile(
      join(folder, `${metadata.name}.yaml`),
      stringify({ ...document, metadata, spec: { ...spec, artifacts } }),
    );
  };

  printHeading('PostgreSQL 17.5: six clusters, each with one primary and one replica');
  let fixClusterFile = (): Promise<void> => Promise.resolve();
  for (const [cluster, labels] of Object.entries(fleet)) {
    const sample = await createSampleCluster({
      directory: join(work, cluster),
      name: cluster,
      nodes: 2,
      synchronous: null,
    });
    stage.onCleanup(() => sample.destroy());
    await writeCluster(
      sample,
      cluster === broken ? await withBrokenTarget(sample.cluster, work, 'dies') : undefined,
    );
    if (cluster === broken) fixClusterFile = () => writeCluster(sample);
    console.log(
      `  ${cluster.padEnd(8)} ${Object.entries(labels)
        .map(([key, value]) => `${key}=${value}`)
        .join(' ')}`,
    );
    stopIfInterrupted(stage);
  }
  stage.plan([{ activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' }]);
  await retryUntilWorkerReady(async () => {
    if ((await client.workers()).length === 0)
      throw new RollgateError('NO_WORKER', 'the worker did not start', 'Start the demo again.');
  });
  await writeFile(join(folder, 'train.yaml'), stringify(trainDocument(Date.now())));

  printHeading(
    `Plan (the maintenance window alternates between ${openMs / 1000} s open and ${closedMs / 1000} s closed)`,
  );
  await runCommand(stage, 'plan', '-f', folder);
  printHeading('Train');
  await runCommand(stage, 'start', '-f', folder);
  if (temporal.uiUrl !== undefined)
    console.log(
      `  Temporal UI: ${temporal.uiUrl}/namespaces/${temporal.namespace}/workflows/${encodeURIComponent(`rollgate-train/${name}`)}`,
    );

  const by = ['--by', 'the demo'];
  let isFixed = false;
  const train = await followToEnd(stage, await client.getTrain(name), async ({ progress }) => {
    const { status, approval, clusters } = progress;
    if (status !== 'halted' && !approval) return;
    await delay(readingMs);
    if (status === 'halted' && clusters[broken]?.status === 'failed' && !isFixed) {
      console.log(`  → Correcting the path to PostgreSQL 17.10 in ${broken}.yaml`);
      await fixClusterFile();
      isFixed = true;
      await runCommand(
        stage,
        'train',
        'update',
        '-f',
        folder,
        ...by,
        '--reason',
        `cluster ${broken} pointed to a broken 17.10 installation`,
      );
      await runCommand(stage, 'train', 'retry', name, broken, ...by, '--reason', 'fixed the cluster file');
      await runCommand(stage, 'train', 'resume', name, ...by);
    } else if (status === 'halted')
      await runCommand(stage, 'train', 'abort', name, ...by, '--reason', 'unexpected halt');
    else if (approval) {
      const waveArgs = ['--wave', approval.wave, '--plan-hash', approval.hash];
      await runCommand(
        stage,
        'train',
        'approve',
        name,
        ...waveArgs,
        ...by,
        '--reason',
        'the first two waves succeeded',
      );
    }
  });
  printHeading('Result');
  await runCommand(stage, 'train', 'status', name);
  console.log();
  const passed = printChecks(finalChecks(train, stage.faults().length));
  console.log(`\n${(await writeTrainReport(train, stage.artifacts, stage.faults())).files.join('\n')}`);
  return passed;
}

/** Runs a rollgate command and prints the command line and its output. */
async function runCommand({ client, interrupt, work }: DemoStage, ...argv: string[]): Promise<void> {
  const displayArgs = argv.map((word) => (word.includes(' ') ? `"${word}"` : word.replace(`${work}/`, '')));
  console.log(`  $ rollgate ${displayArgs.join(' ')}`);
  const indented = new Writable({
    write(chunk: Buffer, _, done) {
      process.stdout.write(chunk.toString().replace(/^(?=.)/gm, '    '), done);
    },
  });
  const code = await runCli(argv, {
    stdout: indented,
    stderr: indented,
    env: process.env,
    signal: interrupt,
    createClient: () => client,
  });
  await new Promise((done) => indented.end(done));
  if (code !== 0)
    throw new RollgateError(
      'INTERNAL',
      `the rollgate command exited with code ${code}`,
      'Check the command output above.',
    );
}

function stopIfInterrupted({ interrupt }: DemoStage): void {
  if (interrupt.aborted) throw new RollgateError('WAIT_TIMED_OUT', 'interrupted', 'Start the demo again.');
}

async function followToEnd(
  stage: DemoStage,
  handle: TrainHandle,
  operate: (train: Train) => Promise<void>,
): Promise<Train> {
  const newEvents = createEventTracker<TrainEvent>();
  let closed = false;
  for (;;) {
    stopIfInterrupted(stage);
    const train = await statusOrNothing(handle);
    if (train) {
      for (const { at, kind, text } of newEvents(eventsOf(train)))
        if (kind === 'train') console.log(`  ${at.slice(11, 19)}  ${text}`);
      const window = waitsOf(train).find((wait) => wait.kind === 'window');
      if (window && !closed)
        console.log(`  ${new Date().toISOString().slice(11, 19)}  ${waitLines(window)[0]?.text ?? ''}`);
      closed = window !== undefined;
      if (train.progress.endedAt !== undefined) return train;
      if (!train.wanted.aborted && train.progress.revision === train.wanted.revision) await operate(train);
    }
    await delay(1000);
  }
}

function finalChecks(train: Train, kills: number): [boolean, string][] {
  const { status, spans = [] } = train.progress;
  const clusters = clustersOf(train);
  const done = clusters.filter((c) => c.status === 'done').length;
  const writes = sumProbeResults(train);
  const occurred = (kind: TrainSpan['kind']): boolean =>
    spans.some((span) => span.kind === kind && span.to !== undefined);
  return [
    [
      status === 'completed' && done === clusters.length,
      `Outcome: ${status}, ${done} of ${clusters.length} clusters upgraded`,
    ],
    [
      writes?.runs === clusters.length && writes.lost === 0 && writes.acknowledged > 0,
      `Writes: ${writes?.acknowledged ?? 'unknown'} acknowledged, ${writes?.lost ?? 'unknown'} lost, longest write gap ${writes?.gapMs ?? 'unknown'} ms (${writes?.gapOf ?? ''})`,
    ],
    [
      occurred('failed') && occurred('halt'),
      `The failure of cluster ${broken} halted the train until the cluster file was fixed`,
    ],
    [occurred('approval'), 'The last wave waited for approval'],
    [occurred('window'), 'The train waited while the maintenance window was closed'],
    [kills === 1, `Worker kills: ${kills} (planned: 1)`],
  ];
}
