import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type EffectContext, type ProbeKey, RollgateError, type WriteLedger } from '../../../core/index.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { createHistoryChecker } from '../../../activities/probe/history-checker.js';
import type { History, HistoryChecker, Operation } from '../../../activities/probe/history.js';
import { createFakeStore, type FakeStoreOptions, type Fault } from '../../support/probe/fake-store.js';
import { cluster, simulateClients, ledgerOf, runId, seeded } from '../../support/probe/simulated-probe.js';

const registers = 3;
const ctx: EffectContext = { runId, signal: new AbortController().signal, heartbeat: () => undefined };

let directory: string;
let checker: HistoryChecker;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-history-'));
  checker = createHistoryChecker({ program: (await prepareGoTool('linearizability')).program });
}, 300_000);
afterAll(() => rm(directory, { recursive: true, force: true }));

/** The writers pause longer than a pass of the reader takes, so every written value is read. */
const slow = { writers: 3, writes: 12, pause: 50 };
/** Eight concurrent writers share the three registers. */
const busy = { writers: 8, writes: 60, pause: 1 };

async function run(
  fault: (key: ProbeKey) => Fault,
  conversation: { seed: number; writers: number; writes: number; pause: number },
  options: FakeStoreOptions = {},
): Promise<WriteLedger> {
  const store = createFakeStore(fault, { registers, ...options });
  const { journals, reading } = await simulateClients(store.facet, conversation);
  return ledgerOf(journals, {
    reading,
    readBack: () => store.facet.readBack(cluster, runId),
    history: { registers, check: (history) => checker(history, ctx) },
  });
}

describe('R-PROOF-2: linearizability check of all writes and reads', () => {
  test('a store with atomic operations is linearizable under concurrent clients', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const ledger = await run(() => 'none', { seed, ...busy });
      expect(ledger).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable', registers } });
      expect(ledger.linearizability?.operations).toBe(ledger.acknowledged + ledger.reads);
    }
  });

  test('lost replies and lost or delayed unacknowledged writes are linearizable', async () => {
    const faults: readonly Fault[] = ['none', 'none', 'none', 'late', 'vanish', 'refuse', 'twice', 'delayed'];
    for (let seed = 1; seed <= 20; seed++) {
      const random = seeded(seed);
      const pick = (): Fault => faults[Math.floor(random() * faults.length)] ?? 'none';
      const ledger = await run(pick, { seed, ...busy });
      expect(ledger.unknown).toBeGreaterThan(50);
      expect(ledger.linearizability, `seed ${seed}`).toMatchObject({ verdict: 'linearizable' });
      // The history includes writes with an unknown outcome, but not rejected writes.
      expect(ledger.linearizability?.operations).toBe(ledger.acknowledged + ledger.unknown + ledger.reads);
    }
  });

  test('control: both checks detect one lost acknowledged write in 10 of 10 runs', async () => {
    let found = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const random = seeded(seed);
      const [writer, seq] = [Math.floor(random() * 3), 1 + Math.floor(random() * 11)];
      const drop = (key: ProbeKey): Fault => (key.writer === writer && key.seq === seq ? 'drop' : 'none');
      const ledger = await run(drop, { seed, ...slow });
      expect(ledger).toMatchObject({ lost: 1, lostKeys: [`${runId}/${writer}/${seq}`] });
      if (ledger.lost === 1 && ledger.linearizability?.verdict === 'violated') found += 1;
      expect((await run(() => 'none', { seed, ...slow })).linearizability?.verdict).toBe('linearizable');
    }
    expect(found).toBe(10);
  });

  test('control: detects stale reads without data loss in 10 of 10 runs', async () => {
    let found = 0;
    for (let seed = 1; seed <= 10; seed++) {
      const ledger = await run(() => 'none', { seed, ...slow }, { stale: (read) => read > 40 });
      expect(ledger.lost).toBe(0);
      if (ledger.linearizability?.verdict === 'violated') found += 1;
      expect(ledger.linearizability?.reason).toMatch(/register \d has no valid operation order .*read of/);
    }
    expect(found).toBe(10);
  });

  test('control: reading a rejected write is a violation', async () => {
    const keep = (key: ProbeKey): Fault => (key.writer === 1 && key.seq === 5 ? 'keep-refused' : 'none');
    const ledger = await run(keep, { seed: 1, ...slow });
    expect(ledger).toMatchObject({ resurrected: 1, linearizability: { verdict: 'violated' } });
  });

  test('a system without registers has no verdict', async () => {
    const store = createFakeStore(() => 'none');
    const { journals } = await simulateClients(store.facet, { seed: 1, ...slow });
    const ledger = await ledgerOf(journals, { readBack: () => store.facet.readBack(cluster, runId) });
    expect(ledger.linearizability).toBeUndefined();
  });
});

describe('R-PROOF-2: a check that cannot complete claims nothing', () => {
  const some: Operation[] = [
    { client: 0, register: 0, kind: 'write', value: '0:1', call: 1, return: 2 },
    { client: 1, register: 0, kind: 'read', value: '0:1', call: 3, return: 4 },
  ];
  const historyOf = (operations: Iterable<Operation>): History => ({
    registers,
    operations: {
      async *[Symbol.asyncIterator]() {
        for (const operation of operations) yield await Promise.resolve(operation);
      },
    },
  });
  /** These operations fill the pipe if the checker does not read its input. */
  const many = Array.from({ length: 5000 }, (_, n): Operation => ({
    client: 0,
    register: 0,
    kind: 'write',
    value: `0:${n}`,
    call: n * 2,
    return: n * 2 + 1,
  }));
  const script = async (body: string): Promise<string> => {
    const path = join(directory, `program-${Math.random().toString(36).slice(2)}`);
    await writeFile(path, `#!/bin/sh\n${body}\n`);
    await chmod(path, 0o755);
    return path;
  };

  test('reports unchecked if no checker is configured', async () => {
    expect(await createHistoryChecker()(historyOf(some), ctx)).toEqual({
      verdict: 'unchecked',
      operations: 2,
      registers,
      reason: 'no linearizability checker is configured',
    });
  });

  test.each([
    ['does not exist', () => Promise.resolve('/nowhere/linearizability'), 'could not be started'],
    ['has an invalid path', () => Promise.resolve('/etc/passwd/linearizability'), 'could not be started'],
    ['exits with an error', () => script('echo "out of luck" >&2; exit 3'), 'code 3: out of luck'],
    ['is killed', () => script('kill -9 $$'), 'SIGKILL'],
    ['prints nothing', () => script('cat >/dev/null'), 'could not parse'],
    ['prints invalid output', () => script('cat >/dev/null; echo "[]"'), 'could not parse'],
    [
      'does not read',
      () => script('echo \'{"verdict":"linearizable","operations":5000}\''),
      'before reading all operations',
    ],
    [
      'skips operations',
      () => script('cat >/dev/null; echo \'{"verdict":"linearizable","operations":1}\''),
      'checked 1 of 5000 operations',
    ],
    [
      'reaches no verdict',
      () => script('cat >/dev/null; echo \'{"verdict":"unknown","operations":5000,"detail":"no time"}\''),
      'no time',
    ],
  ])('reports unchecked if the checker %s', async (_, program, reason) => {
    const check = createHistoryChecker({ program: await program() });
    const answer = await check(historyOf(many), ctx);
    expect(answer).toMatchObject({ verdict: 'unchecked', operations: 5000, registers });
    expect(answer.reason).toContain(reason);
  });

  test('reports unchecked if the history is malformed', async () => {
    const twice = some.map((operation) => ({ ...operation, kind: 'write' as const }));
    const answer = await checker(historyOf(twice), ctx);
    expect(answer.verdict).toBe('unchecked');
    expect(answer.reason).toContain('duplicate write');
  });

  test('reports unchecked after a timeout', async () => {
    const { program } = await prepareGoTool('linearizability');
    const answer = await createHistoryChecker({ program, timeoutMs: 0.000001 })(historyOf(some), ctx);
    expect(answer).toMatchObject({
      verdict: 'unchecked',
      reason: expect.stringContaining('timed out on register') as string,
    });
  });

  test('throws if a journal becomes unreadable', async () => {
    const broken: History = {
      registers,
      operations: {
        async *[Symbol.asyncIterator]() {
          yield* many;
          await Promise.resolve();
          throw new RollgateError('PROBE_FAILED', 'gone', 'none');
        },
      },
    };
    await expect(checker(broken, ctx)).rejects.toMatchObject({ code: 'PROBE_FAILED' });
  });

  test('terminates the checker when the activity is canceled', async () => {
    const mark = join(directory, 'pid');
    const program = await script(`echo $$ >${mark}; exec sleep 60`);
    const controller = new AbortController();
    const checking = createHistoryChecker({ program })(historyOf(some), {
      ...ctx,
      signal: controller.signal,
    });
    const pid = await eventually(async () => Number((await readFile(mark, 'utf8')).trim()));
    controller.abort(new Error('cancelled'));
    await expect(checking).rejects.toThrow('cancelled');
    expect(() => process.kill(pid, 0)).toThrow('ESRCH');
  });

  test("R-SPEC-3: the checker does not inherit the worker's environment", async () => {
    process.env['HISTORY_CANARY'] = 'canary-secret';
    const seen = join(directory, 'environment');
    const program = await script(
      `cat >/dev/null; env >${seen}; echo '{"verdict":"linearizable","operations":2}'`,
    );
    expect((await createHistoryChecker({ program })(historyOf(some), ctx)).verdict).toBe('linearizable');
    delete process.env['HISTORY_CANARY'];
    expect(await readFile(seen, 'utf8')).not.toContain('canary-secret');
  });
});

async function eventually<T>(look: () => Promise<T>): Promise<T> {
  for (let i = 0; ; i++) {
    try {
      const found = await look();
      if (found) return found;
    } catch (error) {
      if (i > 200) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
}
