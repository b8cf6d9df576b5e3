import { spawn } from 'node:child_process';
import { appendFile, cp, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { inspectProcess } from '../../../../adapters/hosts/local/process-facts.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { nobody, serverFixture, type ServerFixture } from './server-fixture.js';

let f: ServerFixture;
beforeEach(async () => {
  f = await serverFixture();
  await f.install();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await f.dispose();
});

const status = () => f.host(f.node).lifecycle.status(f.launch(), f.ctx);
const stop = (timeoutMs = 5000) =>
  f.host(f.node).lifecycle.stop(f.launch(), { timeoutMs, pollMs: 10 }, f.ctx);
async function runningPid(): Promise<number> {
  const seen = await status();
  if (seen.kind !== 'running') throw new Error(`the node is ${seen.kind}`);
  return seen.pid;
}
const pidFile = () => join(f.dataDir, 'server.pid');
async function waitForPidFile(): Promise<void> {
  await until('the pid file is written', async () => (await readFile(pidFile(), 'utf8')).trim() !== '');
}

test('R-SAGA-1: start and stop are idempotent', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  const pid = await runningPid();
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  expect(await runningPid()).toBe(pid);
  await stop();
  await stop();
  expect(await status()).toEqual({ kind: 'stopped', version: '1.0', ours: true });
  expect(await f.actions()).toEqual(['install', 'start', 'stop']);
  expect(await readFile(f.log, 'utf8')).toContain('serving 1.0');
});

test("a start waits for the new process's ready marker and ignores a stale one", async () => {
  const patient = createLocalHost({ startGraceMs: 3_600_000 });
  await writeFile(pidFile(), '4194303\nready\n');
  await expect(
    patient(f.node).lifecycle.start({ ...f.launch('die'), readyMark: 'ready' }, f.ctx),
  ).rejects.toMatchObject({
    code: 'HOST_START_FAILED',
  });
  await rm(pidFile());
  await patient(f.node).lifecycle.start({ ...f.launch(), readyMark: '\n' }, f.ctx);
  expect(await readFile(pidFile(), 'utf8')).toBe(`${await runningPid()}\n`);
});

test("R-SAFE-4: a copy of a running node's directory is a separate, stopped node", async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  const copy = join(f.directory, 'copy');
  await cp(join(f.directory, 'node'), copy, { recursive: true, verbatimSymlinks: true });
  await rm(join(copy, 'data', 'server.pid'), { force: true });
  const node = { ...f.node, host: { ...f.node.host, directory: copy } };
  expect(await f.host(node).lifecycle.status(f.launch(), f.ctx)).toMatchObject({ kind: 'stopped' });
  await f.host(node).lifecycle.stop(f.launch(), { timeoutMs: 100, pollMs: 10 }, f.ctx);
  await runningPid();
});

test('R-SAGA-1: does not attribute a later external stop to rollgate', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  await stop();
  const child = f.spawnForeign();
  await until('it runs', async () => (await status()).kind === 'running');
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGTERM');
  await ended;
  expect(await status()).toMatchObject({ kind: 'stopped', ours: false });
});

test('runs the process in its own session as the configured user', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  const pid = await runningPid();
  await waitForPidFile();
  const { stdout } = await new Promise<{ stdout: string }>((resolve, reject) => {
    const ps = spawn('ps', ['-o', 'pgid=', '-o', 'uid=', '-p', String(pid)]);
    let text = '';
    ps.stdout.on('data', (chunk: Buffer) => (text += chunk.toString()));
    ps.once('error', reject);
    ps.once('close', () => resolve({ stdout: text }));
  });
  expect(stdout.trim().split(/\s+/).map(Number)).toEqual([pid, nobody?.uid ?? process.getuid?.()]);
});

test("R-SPEC-3: passes the configured environment, but not the worker's", async () => {
  vi.stubEnv('ROLLGATE_CANARY_SECRET', 'canary-8c1f');
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  await waitForPidFile();
  const env = await readFile(join(f.dataDir, 'env.txt'), 'utf8');
  expect(env).toContain('GREETING=hello');
  expect(env).not.toContain('canary-8c1f');
});

test('R-SAGA-1: adopts an externally started process', async () => {
  const child = f.spawnForeign();
  await waitForPidFile();
  expect(await runningPid()).toBe(child.pid);
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  expect(await f.actions()).toEqual(['install']);
  await stop();
  expect(await status()).toMatchObject({ kind: 'stopped' });
});

test('R-SAGA-1: detects a reused PID', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  process.kill(await runningPid(), 'SIGKILL');
  await until('it is gone', async () => (await status()).kind === 'stopped');
  const other = spawn('sleep', ['60']);
  try {
    const record = join(f.directory, 'node', 'rollgate', 'pid.json');
    const { token } = JSON.parse(await readFile(record, 'utf8')) as { token: string };
    await writeFile(record, JSON.stringify({ pid: other.pid, token }));
    await writeFile(pidFile(), `${String(other.pid)}\n`);
    expect(await status()).toMatchObject({ kind: 'stopped' });
    await stop();
    expect(other.exitCode ?? other.signalCode).toBeNull();
    expect(await inspectProcess(other.pid ?? 0)).toBeDefined();
  } finally {
    other.kill('SIGKILL');
  }
});

test("R-SAGA-1: sends no signal if the PID file points to another node's server", async () => {
  const other = f.spawnForeign('serve', f.directory);
  await until('it runs', async () => (await inspectProcess(other.pid ?? 0)) !== undefined);
  await writeFile(pidFile(), `${String(other.pid)}\n`);
  expect(await status()).toMatchObject({ kind: 'unknown' });
  await expect(stop()).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await expect(f.host(f.node).lifecycle.start(f.launch(), f.ctx)).rejects.toMatchObject({
    code: 'HOST_UNKNOWN',
  });
  expect(await inspectProcess(other.pid ?? 0)).toBeDefined();

  // A PID file that predates the process cannot belong to it.
  await utimes(pidFile(), 1_000_000, 1_000_000);
  expect(await status()).toMatchObject({ kind: 'stopped' });
});

test.each(['', 'not a pid', '-77', '0'])(
  'a pid file that begins with %j is unknown, not stopped',
  async (text) => {
    await writeFile(pidFile(), text);
    expect(await status()).toMatchObject({ kind: 'unknown' });
  },
);

test('a zombie counts as stopped', async () => {
  // The shell execs `sleep` before the child exits, so the child is never reaped.
  const parent = spawn('sh', ['-c', 'sleep 0.5 & echo $!; exec sleep 60']);
  try {
    const pid = await new Promise<number>((resolve) =>
      parent.stdout.once('data', (chunk: Buffer) => resolve(Number(chunk.toString()))),
    );
    await until('it is seen as gone', async () => (await inspectProcess(pid)) === undefined);
    expect(process.kill(pid, 0)).toBe(true);
    await writeFile(pidFile(), `${pid}\n`);
    expect(await status()).toMatchObject({ kind: 'stopped' });
  } finally {
    parent.kill('SIGKILL');
  }
});

test('R-SAGA-4: a failed start reports the exit code and only its own log output', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  await stop();
  const failing = f.host(f.node).lifecycle.start(f.launch('die'), f.ctx);
  await expect(failing).rejects.toMatchObject({ code: 'HOST_START_FAILED' });
  await expect(failing).rejects.toThrow(/exit code 3.*first words\ncannot open the moon$/s);
  await expect(failing).rejects.not.toThrow('serving');
  expect(await status()).toMatchObject({ kind: 'stopped' });
});

test('a missing binary fails the start', async () => {
  const launch = { ...f.launch(), executable: 'bin/absent' };
  const failing = f.host(f.node).lifecycle.start(launch, f.ctx);
  await expect(failing).rejects.toMatchObject({ code: 'HOST_START_FAILED' });
  await expect(failing).rejects.toThrow('could not execute');
  expect(await f.actions()).toEqual(['install']);
});

test('R-SAGA-1: a stop times out without SIGKILL, and retries are journaled as one stop', async () => {
  await f.host(f.node).lifecycle.start(f.launch('deaf'), f.ctx);
  const pid = await runningPid();
  await waitForPidFile();
  const began = performance.now();
  await expect(stop(300)).rejects.toMatchObject({ code: 'HOST_STOP_TIMED_OUT' });
  expect(performance.now() - began).toBeGreaterThanOrEqual(300);
  await expect(stop(50)).rejects.toMatchObject({ code: 'HOST_STOP_TIMED_OUT' });
  expect(await runningPid()).toBe(pid);
  expect(await f.actions()).toEqual(['install', 'start', 'stop']);
});

test('R-SAGA-3: a canceled stop fails immediately with the cancellation reason', async () => {
  await f.host(f.node).lifecycle.start(f.launch('deaf'), f.ctx);
  await waitForPidFile();
  const cancel = new AbortController();
  const ctx = { ...f.ctx, signal: cancel.signal };
  const stopping = f.host(f.node).lifecycle.stop(f.launch(), { timeoutMs: 60_000, pollMs: 10 }, ctx);
  setTimeout(() => cancel.abort(new Error('cancelled by the operator')), 50);
  await expect(stopping).rejects.toThrow('cancelled by the operator');
});

test('R-SAGA-1: a node whose directory is absent is unknown, not stopped', async () => {
  const node = { ...f.node, host: { kind: 'local', directory: join(f.directory, 'elsewhere') } };
  expect(await f.host(node).lifecycle.status(f.launch(), f.ctx)).toMatchObject({ kind: 'unknown' });
  await expect(f.host(node).lifecycle.start(f.launch(), f.ctx)).rejects.toMatchObject({
    code: 'HOST_UNKNOWN',
  });
});

test('R-TRUTH-1: records a stop after a journal entry that a full disk truncated', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  await appendFile(join(f.directory, 'node', 'rollgate', 'journal.ndjson'), '{"at":"2026-01\0');
  await stop();
  expect(await status()).toEqual({ kind: 'stopped', version: '1.0', ours: true });
});
