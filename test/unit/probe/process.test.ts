import { readFileSync } from 'node:fs';
import { appendFile, mkdir, mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  type ClusterSpec,
  type EffectContext,
  type ProbeFacet,
  RollgateError,
  type WriteLedger,
} from '../../../core/index.js';
import { inspectProcess } from '../../../adapters/hosts/local/process-facts.js';
import { probeLayout, type ProbeLayout, writeLease } from '../../../activities/probe/files.js';
import type { Operation } from '../../../activities/probe/history.js';
import { createProbeRunner, type ProbeRunnerDependencies } from '../../../activities/probe/runner.js';
import { latestSession } from '../../../activities/probe/sessions.js';
import { cluster, runId } from '../../support/probe/simulated-probe.js';

const options = { writers: 3, interval: 5, timeout: 500 };
const ctx: EffectContext = { runId, signal: new AbortController().signal, heartbeat: () => undefined };

let directory: string;
let layout: ProbeLayout;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-probe-'));
  layout = probeLayout(directory, runId);
  process.env['FAKE_STORE'] = directory;
});
afterEach(async () => {
  await runner().stop(runId, ctx);
  const pid = (await latestSession(layout))?.pid;
  if (pid !== undefined) await waitForExit(pid);
  await rm(directory, { recursive: true, force: true, maxRetries: 10 });
  delete process.env['FAKE_STORE'];
});

const facet: Pick<ProbeFacet, 'readBack'> = {
  async *readBack() {
    for (const line of (await readFile(join(directory, 'store'), 'utf8')).trimEnd().split('\n')) {
      const [writer, seq] = line.split(' ').map(Number);
      yield { runId, writer: writer ?? -1, seq: seq ?? -1 };
    }
  },
};

function runner(rest: Partial<ProbeRunnerDependencies> = {}) {
  const connect = () => {
    throw new Error('only the process connects');
  };
  return createProbeRunner({
    system: () => ({ probe: { ...facet, connect, byGroup: true } }),
    directory,
    entry: fileURLToPath(new URL('../../support/probe/fake-main.mjs', import.meta.url)),
    readyWithinMs: 60_000,
    ...rest,
  });
}

const start = (rest?: Partial<ProbeRunnerDependencies>) => runner(rest).start(cluster, runId, options, ctx);
const stop = () => runner().stop(runId, ctx);
const ledger = () => runner().ledger(cluster, runId, ctx);

async function liveSession() {
  const session = await latestSession(layout);
  if (session?.state !== 'alive') throw new Error('no probe lives');
  return session;
}

async function waitForExit(pid: number): Promise<void> {
  for (let i = 0; i < 4000; i++) {
    if (!(await inspectProcess(pid))) return;
    await sleep(25);
  }
  throw new Error(`process ${pid} still lives`);
}

async function failureOf(promise: Promise<unknown>): Promise<RollgateError> {
  const error: unknown = await promise.then(
    () => new Error('it succeeded'),
    (e: unknown) => e,
  );
  if (error instanceof RollgateError) return error;
  throw error;
}

/** Polls the ledger of the running probe until the condition is met. */
async function waitForLedger(holds: (ledger: WriteLedger) => boolean): Promise<void> {
  while (!holds(await ledger())) await sleep(25);
}

const create = (name: string) => writeFile(join(directory, name), '');
const remove = (name: string) => rm(join(directory, name));

describe('R-PROOF-2: the probe process', () => {
  test('starts writing in a separate process and leaves a complete ledger', async () => {
    await start();
    const { pid } = await liveSession();
    expect(pid).not.toBe(process.pid);
    await waitForLedger((l) => l.acknowledged > 30 && l.reads > 10);
    await stop();
    expect(await inspectProcess(pid)).toBeUndefined();
    const result = await ledger();
    const stored = (await readFile(join(directory, 'store'), 'utf8')).trimEnd().split('\n').length;
    expect(result).toMatchObject({ acknowledged: stored, lost: 0, unknown: 0, resurrected: 0, writers: 3 });
    expect(result.unobserved).toEqual([]);
    expect(stored).toBeGreaterThan(30);
    expect(result.reads).toBeGreaterThan(10);
    for (const name of ['writer-0.journal', 'writer-2.journal', 'reader.journal']) {
      expect(await readFile(join(layout.directory, name), 'utf8')).toMatch(/\ne \d+\.\d{3};\n$/);
    }
  });

  test('can be stopped repeatedly, even if it never started', async () => {
    await stop();
    expect(await readdir(directory)).toEqual([]);
    await start();
    await stop();
    await stop();
    expect((await ledger()).lost).toBe(0);
  });

  test('provides a partial ledger without false losses while running', async () => {
    await start();
    const first = await ledger();
    await waitForLedger((l) => l.acknowledged > first.acknowledged);
    const second = await ledger();
    expect(first.lost + second.lost).toBe(0);
  });

  test('control: detects acknowledged writes that were dropped', async () => {
    await start();
    await create('drop');
    await waitForLedger((l) => l.lost > 10);
    await remove('drop');
    await stop();
    const result = await ledger();
    expect(result.lost).toBeGreaterThan(10);
    expect(result.lostKeys[0]).toMatch(/^run-1\/\d\/\d+$/);
  });

  test('reports an outage as write and read gaps of the same length', async () => {
    const began = performance.now();
    await start();
    await create('outage');
    await waitForLedger(
      (l) =>
        [l.writeGaps, l.readGaps].every((gaps) => (gaps[0]?.ms ?? 0) > 1000) &&
        l.buckets.reduce((sum, b) => sum + b.failed, 0) > 20,
    );
    const before = await ledger();
    await remove('outage');
    await waitForLedger((l) => l.acknowledged > before.acknowledged + 30);
    await stop();
    const took = performance.now() - began;
    const result = await ledger();
    for (const gaps of [result.writeGaps, result.readGaps]) {
      expect(gaps[0]?.ms).toBeGreaterThan(950);
      expect(gaps[0]?.ms).toBeLessThan(took);
    }
    expect(result.longestWait?.ms).toBeGreaterThan(950);
    expect(result).toMatchObject({ lost: 0, unknown: 0, resurrected: 0 });
    expect(result.buckets.reduce((sum, b) => sum + b.failed, 0)).toBeGreaterThan(20);
  });

  test('replaces a hung client and counts its write as unknown', async () => {
    await start();
    await create('hang');
    await sleep(2000);
    await remove('hang');
    await sleep(200);
    await stop();
    const result = await ledger();
    expect(result.unknown).toBeGreaterThanOrEqual(3);
    expect(result.lost).toBe(0);
    expect(result.writeGaps[0]?.ms).toBeGreaterThan(1900);
  });
});

describe('R-OWN-3: each shard has its own writers, reader and gaps', () => {
  const sharded: ClusterSpec = {
    ...cluster,
    nodes: ['a', 'b', 'c'].flatMap((group) => cluster.nodes.map((n) => ({ ...n, id: `${group}1`, group }))),
  };
  const begin = (rest?: Partial<ProbeRunnerDependencies>) =>
    runner(rest).start(sharded, runId, { ...options, writers: 1 }, ctx);
  const of = (l: WriteLedger, id: string) => l.groups?.find((g) => g.id === id);

  test('attributes an outage and lost writes only to the affected shards', async () => {
    await begin();
    await create('outage-b');
    await create('drop-c');
    await waitForLedger(
      (l) =>
        (of(l, 'b')?.writeGaps[0]?.ms ?? 0) > 1500 && (of(l, 'b')?.readGaps[0]?.ms ?? 0) > 1500 && l.lost > 0,
    );
    await stop();
    const result = await ledger();
    const outage = of(result, 'b')?.writeGaps[0];
    expect(result.writeGaps[0]).toEqual({ ...outage, group: 'b' });
    expect(result.readGaps[0]?.group).toBe('b');
    expect(result.longestWait).toMatchObject({ client: 'writer-1', group: 'b' });
    for (const id of ['a', 'c']) expect(of(result, id)?.writeGaps[0]?.ms).toBeLessThan(outage?.ms ?? 0);
    expect(result.writers).toBe(3);
    expect(result.groups?.map((g) => [g.id, g.writers, g.lost])).toEqual([
      ['a', 1, 0],
      ['b', 1, 0],
      ['c', 1, result.lost],
    ]);
  });

  test('is not ready until every shard accepts a write, and names the failing shard', async () => {
    await create('outage-b');
    let error: RollgateError;
    // The first attempt may time out before the probe starts writing.
    do error = await failureOf(begin({ readyWithinMs: 300 }));
    while (!error.message.includes('by shard '));
    expect(error.message).toContain('no write was acknowledged by shard b within 300 ms');
    await remove('outage-b');
    await begin();
  });

  test('assigns each read to the correct register of its shard', async () => {
    process.env['FAKE_REGISTERS'] = '6';
    await runner()
      .start(sharded, runId, { ...options, writers: 6 }, ctx)
      .finally(() => delete process.env['FAKE_REGISTERS']);
    await waitForLedger((l) => l.reads > 60);
    await stop();
    const seen: Operation[] = [];
    const connect = () => expect.unreachable('only the process connects');
    await runner({
      system: () => ({ probe: { ...facet, connect, registers: () => Promise.resolve(6) } }),
      async history({ operations, registers }) {
        for await (const o of operations) if (o.kind === 'read' && o.value !== '') seen.push(o);
        return { verdict: 'unchecked', operations: seen.length, registers };
      },
    }).ledger(sharded, runId, ctx);
    // Client 6 is the first reader. Only writer w sets register w.
    expect(new Set(seen.map((o) => `${o.client} ${o.register} ${o.value.split(':')[0]}`))).toEqual(
      new Set(['6 0 0', '6 3 3', '7 1 1', '7 4 4', '8 2 2', '8 5 5']),
    );
  });

  test('R-KEEP-2: continues journals without groups in their original format', async () => {
    const connect = () => expect.unreachable('only the process connects');
    await begin({ system: () => ({ probe: { ...facet, connect } }) });
    await stop();
    const config = await readFile(layout.config, 'utf8');
    expect(config).not.toContain('"groups"');
    await begin();
    await stop();
    expect(await readFile(layout.config, 'utf8')).toBe(config);
    const result = await ledger();
    expect(result).toMatchObject({ writers: 1, lost: 0 });
    expect(result).not.toHaveProperty('groups');
  });
});

describe('R-SAGA-1: adopting, restarting and stopping the probe', () => {
  test('adopts a running probe, even from another worker or during an outage', async () => {
    await start();
    const { pid } = await liveSession();
    await create('outage');
    await Promise.all([start(), start()]);
    expect((await liveSession()).pid).toBe(pid);
    await remove('outage');
  });

  test('lets a worker with a different directory use the existing probe', async () => {
    const place = await start();
    const { pid } = await liveSession();
    const other = runner({ directory: join(directory, 'elsewhere') });
    expect(await other.start(cluster, runId, { ...options, place }, ctx)).toEqual(place);
    // This also applies to a worker that takes over after a crash during the start.
    expect(await other.start(cluster, runId, options, { ...ctx, resumed: { place } })).toEqual(place);
    expect((await liveSession()).pid).toBe(pid);
    await other.stop(runId, ctx, place);
    expect(await inspectProcess(pid)).toBeUndefined();
    expect(await other.ledger(cluster, runId, ctx, place)).toMatchObject({ lost: 0 });
    const far = { ...place, host: 'another-host' };
    await expect(other.stop(runId, ctx, far)).rejects.toMatchObject({ code: 'PROBE_FAILED' });
  });

  test('does not start new journals after the earlier ones were lost', async () => {
    const place = await start();
    await runner().stop(runId, ctx, place);
    await rename(join(directory, runId), join(directory, 'lost'));
    await expect(runner().start(cluster, runId, { ...options, place }, ctx)).rejects.toMatchObject({
      code: 'PROBE_FAILED',
    });
  });

  test('creates one probe for concurrent starts', async () => {
    await Promise.all([start(), start(), start()]);
    const { pid } = await liveSession();
    await sleep(500);
    expect((await liveSession()).pid).toBe(pid);
    expect((await readdir(layout.sessions)).filter((n) => n.endsWith('.json'))).toEqual(['1.json']);
    await stop();
    expect((await ledger()).lost).toBe(0);
  });

  test('continues the sequence after a kill and reports the downtime as unobserved', async () => {
    await start();
    for (let round = 0; round < 3; round++) {
      const { pid } = await liveSession();
      process.kill(pid, 'SIGKILL');
      await waitForExit(pid);
      await sleep(1000);
      await start();
    }
    await sleep(100);
    await stop();
    const result = await ledger();
    expect(result).toMatchObject({ lost: 0, resurrected: 0 });
    expect(result.unknown).toBeLessThanOrEqual(9);
    expect(result.unobserved).toHaveLength(3);
    const unobserved = (result.unobserved ?? []).map(({ ms }) => ms);
    for (const ms of unobserved) expect(ms).toBeGreaterThan(900);
    expect(result.writeGaps[0]?.ms).toBeLessThan(Math.min(...unobserved));
    const keys = (await readFile(join(directory, 'store'), 'utf8')).trimEnd().split('\n');
    expect(new Set(keys).size).toBe(keys.length);
  });

  test('reports the rest of the run as unobserved if the probe is not restarted', async () => {
    await start();
    const { pid } = await liveSession();
    process.kill(pid, 'SIGKILL');
    await waitForExit(pid);
    await sleep(1000);
    await stop();
    const result = await ledger();
    expect(result.unobserved).toHaveLength(1);
    expect(result.unobserved?.[0]?.ms).toBeGreaterThan(700);
    expect(result.lost).toBe(0);
  });

  test("neither adopts nor kills a process that reuses a dead probe's PID", async () => {
    await start();
    await stop();
    const claim = join(layout.sessions, '1.json');
    const text = await readFile(claim, 'utf8');
    await writeFile(claim, text.replace(/"pid":\d+/, `"pid":${process.pid}`));
    expect((await latestSession(layout))?.state).toBe('gone');
    await stop();
    await start();
    expect((await liveSession()).session).toBe(2);
  });

  test('kills an unresponsive probe and still uses its journal', async () => {
    await start();
    const { pid } = await liveSession();
    await sleep(200);
    process.kill(pid, 'SIGSTOP');
    await stop();
    expect(await inspectProcess(pid)).toBeUndefined();
    expect((await ledger()).lost).toBe(0);
  });

  test.each([
    ['the stop file appears', () => writeFile(layout.stop, '')],
    ['its lease expires', () => writeFile(layout.lease, String(Date.now() - 1))],
    ['its directory is removed', () => rm(join(directory, runId), { recursive: true, maxRetries: 10 })],
    ['its directory is moved away', () => rename(join(directory, runId), join(directory, 'elsewhere'))],
  ])('exits when %s', async (_, act) => {
    await start();
    const { pid } = await liveSession();
    await act();
    await waitForExit(pid);
  });

  test('renews the lease on start and restarts an expired probe', async () => {
    const lease = async (): Promise<number> => Number(await readFile(layout.lease, 'utf8'));
    await start({ leaseMs: 600_000 });
    const { pid } = await liveSession();
    const first = await lease();
    await start({ leaseMs: 1_200_000 });
    expect((await liveSession()).pid).toBe(pid);
    expect(await lease()).toBeGreaterThan(first + 500_000);
    await writeFile(layout.lease, '0');
    await waitForExit(pid);
    await start();
    expect((await liveSession()).session).toBe(2);
  });

  test('renews the lease atomically', async () => {
    await mkdir(layout.directory, { recursive: true });
    await writeLease(layout, 1);
    const over = new AbortController();
    const renewals = (async () => {
      for (let i = 0; i < 300; i++) await writeLease(layout, i);
      over.abort();
    })();
    while (!over.signal.aborted) {
      expect(readFileSync(layout.lease, 'utf8')).toMatch(/^\d+$/);
      await nextTurn();
    }
    await renewals;
  });

  test('neither duplicates a probe on another host nor assumes that it is dead', async () => {
    await start();
    const { pid } = await liveSession();
    const claim = join(layout.sessions, '1.json');
    const text = await readFile(claim, 'utf8');
    await writeFile(claim, text.replace(/"host":"[^"]*"/, '"host":"another"'));
    const error = await failureOf(start());
    expect(error.code).toBe('PROBE_FAILED');
    expect(error.message).toContain('another');
    // The probe sees the stop file through the shared directory.
    await stop();
    await waitForExit(pid);
  });
});

describe('R-PROOF-2: probe failures', () => {
  test('reports why writes fail, redacts secrets, and keeps running for adoption', async () => {
    await create('outage');
    let error: RollgateError;
    // The first attempt may time out before the probe starts writing.
    do error = await failureOf(start({ readyWithinMs: 500 }));
    while (!error.message.includes('outage, said'));
    expect(error.code).toBe('PROBE_FAILED');
    expect(error.message).toContain('outage, said [secret]');
    expect(await readFile(layout.log, 'utf8')).not.toContain('canary-secret');
    const { pid } = await liveSession();
    await remove('outage');
    await start();
    expect((await liveSession()).pid).toBe(pid);
  });

  test('fails if the probe script cannot start', async () => {
    const error = await failureOf(start({ entry: join(directory, 'absent.js') }));
    expect(error).toMatchObject({
      code: 'PROBE_FAILED',
      message: expect.stringContaining('code 1') as string,
    });
  });

  test('returns no ledger if no probe ran', async () => {
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test.each(['writer-1.journal', 'reader.journal', 'config.json'])('fails if %s is missing', async (name) => {
    await start();
    await stop();
    await rm(join(layout.directory, name));
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test('fails if a journal was modified externally', async () => {
    await start();
    await stop();
    await appendFile(layout.writer(0), 'hello\n');
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test('does not recreate a missing journal', async () => {
    await start();
    await stop();
    await rm(layout.writer(0));
    const error = await failureOf(start());
    expect(error.message).toContain('writer-0.journal');
    expect(await readdir(layout.directory)).not.toContain('writer-0.journal');
  });

  test('rejects a run ID that is not a plain file name', async () => {
    const error = await failureOf(runner().start(cluster, '../x', options, ctx));
    expect(error.code).toBe('INTERNAL');
  });
});

test('R-SPEC-3: probe files are private to their owner and contain no resolved secrets', async () => {
  const secret = { ...cluster, settings: { password: 'env:PROBE_TEST_PASSWORD' } };
  process.env['PROBE_TEST_PASSWORD'] = 'canary-password';
  await runner().start(secret, runId, options, ctx);
  delete process.env['PROBE_TEST_PASSWORD'];
  await stop();
  for (const name of await readdir(layout.directory, { recursive: true })) {
    const path = join(layout.directory, name);
    const facts = await stat(path);
    if (facts.isDirectory()) continue;
    expect(facts.mode & 0o077, name).toBe(0);
    expect(await readFile(path, 'utf8')).not.toContain('canary-password');
  }
  expect(await readFile(layout.config, 'utf8')).toContain('env:PROBE_TEST_PASSWORD');
});

describe('R-SAGA-7: stalls', () => {
  const nodes = ['a', 'b'].map((id) => ({ id, group: id, address: '127.0.0.1:1', host: { kind: 'local' } }));
  const twoShards: ClusterSpec = { ...cluster, nodes };

  test('rejected and hanging writes are reported for each shard, until the probe stops', async () => {
    const place = await runner().start(twoShards, runId, options, ctx);
    const stalled = async () => (await runner().stalled?.(runId, place, 300))?.map(({ group }) => group);
    for (const [fault, groups] of Object.entries({ 'outage-b': ['b'], hang: ['a', 'b'] })) {
      await create(fault);
      await expect.poll(stalled, { timeout: 60_000 }).toEqual(groups);
      expect(await runner().stalled?.(runId, place, 3_600_000)).toEqual([]);
      await remove(fault);
      await expect.poll(stalled, { timeout: 60_000 }).toEqual([]);
    }
    await stop();
    expect(await stalled()).toBeUndefined();
  });

  test('the final write is retried, and reports the error of a shard that never acknowledges it', async () => {
    const connect: ProbeFacet['connect'] = (_, { group }) => ({
      write: ({ seq }) =>
        Promise.resolve(
          group === 'a' && seq > 1 ? { kind: 'acknowledged' } : { kind: 'refused', reason: 'NOREPLICAS' },
        ),
      read: () => Promise.resolve(undefined),
      close: () => Promise.resolve(),
    });
    const probe = { ...facet, connect, byGroup: true } as const;
    expect(await runner({ system: () => ({ probe }) }).tryWrites?.(twoShards, 100, ctx)).toMatchObject([
      { group: 'b', reason: 'NOREPLICAS' },
    ]);
  });
});
