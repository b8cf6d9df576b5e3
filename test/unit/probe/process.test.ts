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
import { processFacts } from '../../../hosts/local/process-facts.js';
import { probeLayout, type ProbeLayout, writeLease } from '../../../probe/files.js';
import type { Operation } from '../../../probe/history.js';
import { createProbeRunner, type ProbeRunnerDependencies } from '../../../probe/runner.js';
import { latestSession } from '../../../probe/sessions.js';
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
  if (pid !== undefined) await gone(pid);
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

async function living() {
  const session = await latestSession(layout);
  if (session?.state !== 'alive') throw new Error('no probe lives');
  return session;
}

async function gone(pid: number): Promise<void> {
  for (let i = 0; i < 4000; i++) {
    if (!(await processFacts(pid))) return;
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

/** Wait until the ledger of the run in progress shows it. */
async function shown(holds: (ledger: WriteLedger) => boolean): Promise<void> {
  while (!holds(await ledger())) await sleep(25);
}

const create = (name: string) => writeFile(join(directory, name), '');
const remove = (name: string) => rm(join(directory, name));

describe('R-PROOF-2: the probe writes in a process of its own', () => {
  test('start returns when a write is acknowledged; after stop the ledger is complete', async () => {
    await start();
    const { pid } = await living();
    expect(pid).not.toBe(process.pid);
    await shown((l) => l.acknowledged > 30 && l.reads > 10);
    await stop();
    expect(await processFacts(pid)).toBeUndefined();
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

  test('stop is idempotent, and fine when nothing runs or ever ran', async () => {
    await stop();
    expect(await readdir(directory)).toEqual([]);
    await start();
    await stop();
    await stop();
    expect((await ledger()).lost).toBe(0);
  });

  test('a ledger of a run in progress is that of a prefix, with nothing lost', async () => {
    await start();
    const first = await ledger();
    await shown((l) => l.acknowledged > first.acknowledged);
    const second = await ledger();
    expect(first.lost + second.lost).toBe(0);
  });

  test('control: writes that are acknowledged and dropped are found', async () => {
    await start();
    await create('drop');
    await shown((l) => l.lost > 10);
    await remove('drop');
    await stop();
    const result = await ledger();
    expect(result.lost).toBeGreaterThan(10);
    expect(result.lostKeys[0]).toMatch(/^run-1\/\d\/\d+$/);
  });

  test('an outage is a gap of its length, for writes and reads', async () => {
    const began = performance.now();
    await start();
    await create('outage');
    await shown(
      (l) =>
        [l.writeGaps, l.readGaps].every((gaps) => (gaps[0]?.ms ?? 0) > 1000) &&
        l.buckets.reduce((sum, b) => sum + b.failed, 0) > 20,
    );
    const before = await ledger();
    await remove('outage');
    await shown((l) => l.acknowledged > before.acknowledged + 30);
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

  test('a client that never answers is replaced, and its write is unknown', async () => {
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

describe('R-OWN-3: each shard has writers, a reader and gaps of its own', () => {
  const sharded: ClusterSpec = {
    ...cluster,
    nodes: ['a', 'b', 'c'].flatMap((group) => cluster.nodes.map((n) => ({ ...n, id: `${group}1`, group }))),
  };
  const begin = (rest?: Partial<ProbeRunnerDependencies>) =>
    runner(rest).start(sharded, runId, { ...options, writers: 1 }, ctx);
  const of = (l: WriteLedger, id: string) => l.groups?.find((g) => g.id === id);

  test('one that is dark has the gap, one that drops writes has the loss, and the others have neither', async () => {
    await begin();
    await create('outage-b');
    await create('drop-c');
    await shown(
      (l) =>
        (of(l, 'b')?.writeGaps[0]?.ms ?? 0) > 1500 && (of(l, 'b')?.readGaps[0]?.ms ?? 0) > 1500 && l.lost > 0,
    );
    await stop();
    const result = await ledger();
    const dark = of(result, 'b')?.writeGaps[0];
    expect(result.writeGaps[0]).toEqual({ ...dark, group: 'b' });
    expect(result.readGaps[0]?.group).toBe('b');
    expect(result.longestWait).toMatchObject({ client: 'writer-1', group: 'b' });
    for (const id of ['a', 'c']) expect(of(result, id)?.writeGaps[0]?.ms).toBeLessThan(dark?.ms ?? 0);
    expect(result.writers).toBe(3);
    expect(result.groups?.map((g) => [g.id, g.writers, g.lost])).toEqual([
      ['a', 1, 0],
      ['b', 1, 0],
      ['c', 1, result.lost],
    ]);
  });

  test('the probe does not count as writing while one takes no write, and says which', async () => {
    await create('outage-b');
    let error: RollgateError;
    // The first time it may not have begun to write.
    do error = await failureOf(begin({ readyWithinMs: 300 }));
    while (!error.message.includes('by shard '));
    expect(error.message).toContain('no write was acknowledged by shard b within 300 ms');
    await remove('outage-b');
    await begin();
  });

  test('in the history each read has the register that it was made of, in its own shard', async () => {
    process.env['FAKE_REGISTERS'] = '6';
    await runner()
      .start(sharded, runId, { ...options, writers: 6 }, ctx)
      .finally(() => delete process.env['FAKE_REGISTERS']);
    await shown((l) => l.reads > 60);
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
    // Client 6 is the first reader; writer w alone sets register w.
    expect(new Set(seen.map((o) => `${o.client} ${o.register} ${o.value.split(':')[0]}`))).toEqual(
      new Set(['6 0 0', '6 3 3', '7 1 1', '7 4 4', '8 2 2', '8 5 5']),
    );
  });

  test('R-KEEP-2: journals that were begun without groups go on without them', async () => {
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

describe('R-SAGA-1: adopted, started again, ended', () => {
  test('start again adopts the living one, from another worker too, and in the middle of an outage', async () => {
    await start();
    const { pid } = await living();
    await create('outage');
    await Promise.all([start(), start()]);
    expect((await living()).pid).toBe(pid);
    await remove('outage');
  });

  test('a worker with another directory of its own goes on with it where it is', async () => {
    const place = await start();
    const { pid } = await living();
    const other = runner({ directory: join(directory, 'elsewhere') });
    expect(await other.start(cluster, runId, { ...options, place }, ctx)).toEqual(place);
    // Also one that takes over from a worker that has died in the middle of its start.
    expect(await other.start(cluster, runId, options, { ...ctx, resumed: { place } })).toEqual(place);
    expect((await living()).pid).toBe(pid);
    await other.stop(runId, ctx, place);
    expect(await processFacts(pid)).toBeUndefined();
    expect(await other.ledger(cluster, runId, ctx, place)).toMatchObject({ lost: 0 });
    const far = { ...place, host: 'another-host' };
    await expect(other.stop(runId, ctx, far)).rejects.toMatchObject({ code: 'PROBE_FAILED' });
  });

  test('several starts at once make one probe', async () => {
    await Promise.all([start(), start(), start()]);
    const { pid } = await living();
    await sleep(500);
    expect((await living()).pid).toBe(pid);
    expect((await readdir(layout.sessions)).filter((n) => n.endsWith('.json'))).toEqual(['1.json']);
    await stop();
    expect((await ledger()).lost).toBe(0);
  });

  test('killed and started again it goes on with the next numbers; the time between is not observed', async () => {
    await start();
    for (let round = 0; round < 3; round++) {
      const { pid } = await living();
      process.kill(pid, 'SIGKILL');
      await gone(pid);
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

  test('a probe that died and was not started again: the rest of the run is reported as not observed', async () => {
    await start();
    const { pid } = await living();
    process.kill(pid, 'SIGKILL');
    await gone(pid);
    await sleep(1000);
    await stop();
    const result = await ledger();
    expect(result.unobserved).toHaveLength(1);
    expect(result.unobserved?.[0]?.ms).toBeGreaterThan(700);
    expect(result.lost).toBe(0);
  });

  test('a process that has got the id of a dead probe is not taken for it, nor ended', async () => {
    await start();
    await stop();
    const claim = join(layout.sessions, '1.json');
    const text = await readFile(claim, 'utf8');
    await writeFile(claim, text.replace(/"pid":\d+/, `"pid":${process.pid}`));
    expect((await latestSession(layout))?.state).toBe('gone');
    await stop();
    await start();
    expect((await living()).session).toBe(2);
  });

  test('one that does not listen is killed, and its journal counts', async () => {
    await start();
    const { pid } = await living();
    await sleep(200);
    process.kill(pid, 'SIGSTOP');
    await stop();
    expect(await processFacts(pid)).toBeUndefined();
    expect((await ledger()).lost).toBe(0);
  });

  test.each([
    ['the stop file appears', () => writeFile(layout.stop, '')],
    ['its lease runs out', () => writeFile(layout.lease, String(Date.now() - 1))],
    ['its directory is removed', () => rm(join(directory, runId), { recursive: true, maxRetries: 10 })],
    ['its directory is moved away', () => rename(join(directory, runId), join(directory, 'elsewhere'))],
  ])('it ends by itself when %s', async (_, act) => {
    await start();
    const { pid } = await living();
    await act();
    await gone(pid);
  });

  test('start renews the lease, and starts again what has run out', async () => {
    const lease = async (): Promise<number> => Number(await readFile(layout.lease, 'utf8'));
    await start({ leaseMs: 600_000 });
    const { pid } = await living();
    const first = await lease();
    await start({ leaseMs: 1_200_000 });
    expect((await living()).pid).toBe(pid);
    expect(await lease()).toBeGreaterThan(first + 500_000);
    await writeFile(layout.lease, '0');
    await gone(pid);
    await start();
    expect((await living()).session).toBe(2);
  });

  test('its lease is whole at every moment, also while it is renewed', async () => {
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

  test('one that lives on another host is neither doubled nor taken for dead', async () => {
    await start();
    const { pid } = await living();
    const claim = join(layout.sessions, '1.json');
    const text = await readFile(claim, 'utf8');
    await writeFile(claim, text.replace(/"host":"[^"]*"/, '"host":"another"'));
    const error = await failureOf(start());
    expect(error.code).toBe('PROBE_FAILED');
    expect(error.message).toContain('another');
    // The stop file reaches it over the shared directory.
    await stop();
    await gone(pid);
  });
});

describe('R-PROOF-2: without a whole record nothing is claimed', () => {
  test('a probe that gets no write acknowledged says why, without secrets, and lives on to be adopted', async () => {
    await create('outage');
    let error: RollgateError;
    // The first time it may not have begun to write.
    do error = await failureOf(start({ readyWithinMs: 500 }));
    while (!error.message.includes('outage, said'));
    expect(error.code).toBe('PROBE_FAILED');
    expect(error.message).toContain('outage, said [secret]');
    expect(await readFile(layout.log, 'utf8')).not.toContain('canary-secret');
    const { pid } = await living();
    await remove('outage');
    await start();
    expect((await living()).pid).toBe(pid);
  });

  test('a program that does not start at all', async () => {
    const error = await failureOf(start({ entry: join(directory, 'absent.js') }));
    expect(error).toMatchObject({
      code: 'PROBE_FAILED',
      message: expect.stringContaining('code 1') as string,
    });
  });

  test('no probe ever ran', async () => {
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test.each(['writer-1.journal', 'reader.journal', 'config.json'])('%s is gone', async (name) => {
    await start();
    await stop();
    await rm(join(layout.directory, name));
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test('a journal that somebody has written to', async () => {
    await start();
    await stop();
    await appendFile(layout.writer(0), 'hello\n');
    expect((await failureOf(ledger())).code).toBe('PROBE_FAILED');
  });

  test('a journal that is gone is not begun again at number 1', async () => {
    await start();
    await stop();
    await rm(layout.writer(0));
    const error = await failureOf(start());
    expect(error.message).toContain('writer-0.journal');
    expect(await readdir(layout.directory)).not.toContain('writer-0.journal');
  });

  test('run ids that are no file names are refused', async () => {
    const error = await failureOf(runner().start(cluster, '../x', options, ctx));
    expect(error.code).toBe('INTERNAL');
  });
});

test('R-SPEC-3: what the probe writes is for its user alone, and holds references only', async () => {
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
