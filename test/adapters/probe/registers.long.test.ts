import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import type { EffectContext, ProbeFacet } from '../../../core/index.js';
import { inspectProcess } from '../../../adapters/hosts/local/process-facts.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { probeLayout, type ProbeLayout } from '../../../activities/probe/files.js';
import { createHistoryChecker } from '../../../activities/probe/history-checker.js';
import { createProbeRunner } from '../../../activities/probe/runner.js';
import { latestSession } from '../../../activities/probe/sessions.js';
import { cluster, runId } from '../../support/probe/simulated-probe.js';
import { untilProgress } from '../../support/probe/progress.js';

const options = { writers: 8, interval: 2, timeout: 500 };
const ctx: EffectContext = { runId, signal: new AbortController().signal, heartbeat: () => undefined };

let program: string;
let directory: string;
let layout: ProbeLayout;
beforeAll(async () => {
  ({ program } = await prepareGoTool('linearizability'));
}, 300_000);
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-registers-'));
  layout = probeLayout(directory, runId);
  process.env['FAKE_STORE'] = directory;
  process.env['FAKE_REGISTERS'] = '3';
});
afterEach(async () => {
  await runner().stop(runId, ctx);
  await rm(directory, { recursive: true, force: true });
  delete process.env['FAKE_STORE'];
  delete process.env['FAKE_REGISTERS'];
});

const facet: ProbeFacet = {
  registers: () => Promise.resolve(3),
  connect: () => {
    throw new Error('only the process connects');
  },
  async *readBack() {
    for (const line of (await readFile(join(directory, 'store'), 'utf8')).trimEnd().split('\n')) {
      const [writer, seq] = line.split(' ').map(Number);
      yield { runId, writer: writer ?? -1, seq: seq ?? -1 };
    }
  },
};

const runner = (history = createHistoryChecker({ program })) =>
  createProbeRunner({
    system: () => ({ probe: facet }),
    directory,
    entry: fileURLToPath(new URL('../../support/probe/fake-main.mjs', import.meta.url)),
    readyWithinMs: 10_000,
    history,
  });
const start = () => runner().start(cluster, runId, options, ctx);
const stop = () => runner().stop(runId, ctx);
const ledger = () => runner().ledger(cluster, runId, ctx);
const create = (name: string) => writeFile(join(directory, name), '');
const remove = (name: string) => rm(join(directory, name));

async function kill(): Promise<void> {
  const session = await latestSession(layout);
  if (session?.state !== 'alive') throw new Error('no probe lives');
  process.kill(session.pid, 'SIGKILL');
  while (await inspectProcess(session.pid)) await sleep(10);
}

test('R-PROOF-2: the reader journals each register in turn, and the history is linearizable', async () => {
  await start();
  await untilProgress(ledger, 60);
  await stop();
  const result = await ledger();
  expect(result).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable', registers: 3 } });
  expect(result.linearizability?.operations).toBe(result.acknowledged + result.unknown + result.reads);
  const text = await readFile(join(layout.directory, 'reader.journal'), 'utf8');
  const seen = [...text.matchAll(/^a (\d+) \S+ (\d+):\d+;$/gm)];
  expect(seen.length).toBeGreaterThan(50);
  for (const [, seq, writer] of seen) expect(Number(writer) % 3).toBe(Number(seq) % 3);
});

test('R-SAGA-1: the history stays linearizable across probe restarts and outages', async () => {
  await start();
  for (let round = 0; round < 2; round++) {
    await untilProgress(ledger, 20);
    await kill();
    await start();
    await create('outage');
    await sleep(100);
    await remove('outage');
  }
  await untilProgress(ledger, 20);
  await stop();
  expect(await ledger()).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
});

test('R-PROOF-1: checks the history of a run in progress, with pending operations left open', async () => {
  await start();
  for (let round = 0; round < 20; round++) {
    expect((await ledger()).linearizability).toMatchObject({ verdict: 'linearizable' });
  }
});

test('R-PROOF-2 control: both checks detect lost acknowledged writes in 10 of 10 runs', async () => {
  let found = 0;
  for (let round = 0; round < 10; round++) {
    await start();
    await untilProgress(ledger, 10);
    const before = await ledger();
    expect(before).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
    await create('drop');
    await untilProgress(ledger, 20);
    await remove('drop');
    await stop();
    const result = await ledger();
    if (result.lost > 0 && result.linearizability?.verdict === 'violated') found += 1;
    await rm(join(directory, runId), { recursive: true });
    await remove('store');
  }
  expect(found).toBe(10);
});

test('R-PROOF-2 control: detects stale reads although no write is lost', async () => {
  await start();
  await untilProgress(ledger, 20);
  await create('stale');
  await untilProgress(ledger, 20);
  await stop();
  const result = await ledger();
  expect(result).toMatchObject({ lost: 0, linearizability: { verdict: 'violated' } });
  expect(result.linearizability?.reason).toMatch(/register \d has no valid operation order/);
});

test('R-PROOF-2: the ledger reports unchecked if no checker is configured', async () => {
  await start();
  await stop();
  const result = await runner(createHistoryChecker()).ledger(cluster, runId, ctx);
  expect(result).toMatchObject({ lost: 0, linearizability: { verdict: 'unchecked' } });
  expect(result.linearizability?.reason).toContain('no linearizability checker');
});

test('R-PROOF-2: ignores journal entries from a reader without registers', async () => {
  await start();
  await stop();
  const { linearizability } = await ledger();
  const text = await readFile(join(layout.directory, 'reader.journal'), 'utf8');
  const [, last] = /(\d+) \S+ ?\S*;\ne \S+;\n$/.exec(text) ?? [];
  const seq = Number(last) + 1;
  const at = (Date.now() + 1000).toFixed(3);
  await appendFile(
    join(layout.directory, 'reader.journal'),
    `s 2 ${seq} ${at};\ni ${seq} ${at};\na ${seq} ${at};\n`,
  );
  expect((await ledger()).linearizability).toEqual(linearizability);
});
