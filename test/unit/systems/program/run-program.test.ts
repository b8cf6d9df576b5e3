import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { runProgram } from '../../../../adapters/systems/program/run-program.js';

let directory: string;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-adapter-'));
});
afterAll(() => rm(directory, { recursive: true }));
afterEach(() => vi.useRealTimers());

/** Runs an adapter that starts a background child and then runs `rest`. Asserts that the child is killed. */
async function start(rest: string, timeoutMs: number) {
  const file = join(directory, `${timeoutMs}`);
  const args = ['-c', `sleep 300 >/dev/null & echo $! >"$1"; ${rest}`, 'adapter', file];
  const call = {
    program: 'sh',
    args,
    input: '',
    env: {},
    timeoutMs,
    maxOutputBytes: 100,
    killOnDeadline: true,
  };
  const said = await runProgram(call, new AbortController().signal);
  vi.useRealTimers();
  const pid = (await readFile(file, 'utf8')).trim();
  const left = () => readFile(`/proc/${pid}/stat`, 'utf8').catch(() => 'it is gone');
  await expect.poll(left, { timeout: 5000 }).toMatch(/\) Z|it is gone/);
  return said;
}

it('R-TRUTH-3, R-OWN-1: kills a mutating adapter at its deadline even if the worker is frozen', async () => {
  // Timers do not fire in a frozen process.
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  expect(await start('wait', 100)).toEqual({
    kind: 'failed',
    reason: expect.stringContaining('SIGKILL') as string,
  });
});

it("kills an adapter's background processes when it exits", async () => {
  expect(await start('echo done', 60_000)).toEqual({ kind: 'answered', output: 'done\n' });
});

it("R-TRUTH-1: keeps an adapter's output if the worker stalls as the adapter exits", async () => {
  const standStill = (ms: number): void =>
    void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  const go = join(directory, 'go');
  const args = ['-c', 'until [ -e "$1" ]; do sleep 0.01; done; echo done', 'adapter', go];
  const call = { program: 'sh', args, input: '', env: {}, timeoutMs: 60_000, maxOutputBytes: 100 };
  const said = runProgram(call, new AbortController().signal);
  // Node.js reaps the adapter along with this child, one event loop iteration before it reads the output.
  spawn('echo').stdout.once('data', () => {
    writeFileSync(go, '');
    standStill(500);
    setImmediate(standStill, 300);
  });
  standStill(300);
  expect(await said).toEqual({ kind: 'answered', output: 'done\n' });
});
