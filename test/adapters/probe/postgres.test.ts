import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { type EffectContext, nodeSpec } from '../../../core/index.js';
import { inspectProcess } from '../../../adapters/hosts/local/process-facts.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { type SampleCluster, sampleLaunch } from '../../../lab/postgres/sample-cluster.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createSystems } from '../../../adapters/registry/systems.js';
import { probeLayout } from '../../../activities/probe/files.js';
import { createProbeRunner } from '../../../activities/probe/runner.js';
import { latestSession } from '../../../activities/probe/sessions.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { untilProgress } from '../../support/probe/progress.js';

const dist = process.env['ROLLGATE_DIST'] ?? inCheckout('dist');
const options = { writers: 8, interval: 5, timeout: 5000 };
const runId = 'run-pg';
const ctx: EffectContext = { runId, signal: new AbortController().signal, heartbeat: () => undefined };
const host = createHosts();
const system = createSystems({ host, secrets: createSecretResolver() });

let sample: SampleCluster;
let directory: string;
beforeAll(async () => {
  sample = await createSampleCluster();
});
afterAll(() => sample.destroy());
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-probe-'));
  await system('postgres').scratch.create(sample.cluster, ctx);
});
afterEach(async () => {
  await probe().stop(runId, ctx);
  await system('postgres').scratch.drop(sample.cluster, ctx);
  await rm(directory, { recursive: true, force: true });
});

const probe = () => createProbeRunner({ system, directory, entry: join(dist, 'activities/probe/main.js') });
const start = () => probe().start(sample.cluster, runId, options, ctx);
const ledger = () => probe().ledger(sample.cluster, runId, ctx);

async function pid(): Promise<number> {
  const session = await latestSession(probeLayout(directory, runId));
  if (session?.state !== 'alive') throw new Error('no probe lives');
  return session.pid;
}

async function query<T extends object>(sql: string): Promise<T[]> {
  const client = new Client(sample.connection('pg-1'));
  await client.connect();
  try {
    return (await client.query<T>(sql)).rows;
  } finally {
    await client.end();
  }
}

test('R-PROOF-2: eight writers lose and duplicate no keys when the probe is killed and restarted', async () => {
  await start();
  await untilProgress(ledger, 100);
  const first = await pid();
  process.kill(first, 'SIGKILL');
  while (await inspectProcess(first)) await sleep(10);
  await sleep(500);
  await start();
  expect(await pid()).not.toBe(first);
  await untilProgress(ledger, 100);
  expect((await ledger()).lost).toBe(0);
  await probe().stop(runId, ctx);

  const result = await ledger();
  const [row] = await query<{ n: number }>('SELECT count(*)::int AS n FROM rollgate.ledger');
  expect(result).toMatchObject({ lost: 0, resurrected: 0, writers: 8 });
  expect(result.unknown).toBeLessThanOrEqual(8);
  expect(result.acknowledged).toBeGreaterThan(200);
  expect(row?.n).toBeGreaterThanOrEqual(result.acknowledged);
  expect(row?.n).toBeLessThanOrEqual(result.acknowledged + result.unknown);
  expect(result.unobserved).toHaveLength(1);
  expect(result.reads).toBeGreaterThan(50);
});

test('R-PROOF-2 control: reports the key of each acknowledged row that is missing', async () => {
  await start();
  await expect
    .poll(() => query('SELECT FROM rollgate.ledger WHERE writer = 3 AND seq > 4 LIMIT 1'))
    .toHaveLength(1);
  await probe().stop(runId, ctx);
  expect((await ledger()).lost).toBe(0);
  await query('DELETE FROM rollgate.ledger WHERE writer = 3 AND seq IN (1, 4)');
  expect(await ledger()).toMatchObject({ lost: 2, lostKeys: ['run-pg/3/1', 'run-pg/3/4'] });
});

test('R-PROOF-2: a two-second primary outage shows as a write gap of at least two seconds', async () => {
  await start();
  await untilProgress(ledger, 10);
  const node = nodeSpec(sample.cluster, 'pg-1');
  await host(node).lifecycle.stop(sampleLaunch(node), { timeoutMs: 20_000, pollMs: 10 }, ctx);
  await sleep(2000);
  await host(node).lifecycle.start(sampleLaunch(node), ctx);
  const acknowledged = async () => (await ledger()).acknowledged;
  await expect.poll(acknowledged).toBeGreaterThan(0);
  await expect.poll(acknowledged).toBeGreaterThan(await acknowledged());
  await probe().stop(runId, ctx);

  const result = await ledger();
  expect(result).toMatchObject({ lost: 0, resurrected: 0, unobserved: [] });
  expect(result.writeGaps[0]?.ms).toBeGreaterThan(2000);
  // The replicas kept serving reads.
  expect(result.readGaps[0]?.ms).toBeLessThan(result.writeGaps[0]?.ms ?? 0);
  expect(await readFile(probeLayout(directory, runId).log, 'utf8')).toContain('probe request failed');
});
