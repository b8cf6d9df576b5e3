import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { runProgram } from '../../../../systems/program/run-program.js';

let directory: string;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-adapter-'));
});
afterAll(() => rm(directory, { recursive: true }));
afterEach(() => vi.useRealTimers());

/** A shell that starts something and notes its number; then `rest`. */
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

it('R-TRUTH-3, R-OWN-1: an adapter that changes something ends in time, also when its worker is frozen', async () => {
  // A process that is frozen has no timers.
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  expect(await start('wait', 100)).toEqual({
    kind: 'failed',
    reason: expect.stringContaining('SIGKILL') as string,
  });
});

it('what it leaves behind ends with it', async () => {
  expect(await start('echo done', 60_000)).toEqual({ kind: 'answered', output: 'done\n' });
});

it('R-TRUTH-1: the answer of a program is not lost where the worker stands still around its end', async () => {
  const standStill = (ms: number): void =>
    void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  const go = join(directory, 'go');
  const args = ['-c', 'until [ -e "$1" ]; do sleep 0.01; done; echo done', 'adapter', go];
  const call = { program: 'sh', args, input: '', env: {}, timeoutMs: 60_000, maxOutputBytes: 100 };
  const said = runProgram(call, new AbortController().signal);
  // The end of another child is learned with that of the program, whose output came too late for this turn of the loop.
  spawn('echo').stdout.once('data', () => {
    writeFileSync(go, '');
    standStill(500);
    setImmediate(standStill, 300);
  });
  standStill(300);
  expect(await said).toEqual({ kind: 'answered', output: 'done\n' });
});
