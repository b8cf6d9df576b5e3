import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { inspectProcess } from '../../../../adapters/hosts/local/process-facts.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { nobody, serverFixture, type ServerFixture } from './server-fixture.js';

const program = `#!/bin/sh
case "$1" in
  say) echo "out $2"; echo "err $2" >&2; exit 7 ;;
  env) env ;;
  who) id -u; pwd ;;
  much) head -c 3000000 /dev/zero | tr '\\\\0' x; echo "all said" >&2 ;;
  hang) sleep 60 & echo $! > "$2"; wait ;;
  die) echo "last words" >&2; kill -9 $$ ;;
  leave) sleep 60 & echo "$!" ;;
esac
`;

let f: ServerFixture;
let artifact: string;
beforeEach(async () => {
  f = await serverFixture();
  artifact = join(f.directory, 'tools');
  await mkdir(artifact);
  await writeFile(join(artifact, 'tool'), program);
  await chmod(join(artifact, 'tool'), 0o755);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await f.dispose();
});

const run = (
  args: string[],
  options: { timeoutMs?: number; executable?: string; signal?: AbortSignal } = {},
) =>
  f
    .host(f.node)
    .exec.run(
      { artifact, executable: options.executable ?? 'tool', args, timeoutMs: options.timeoutMs ?? 20_000 },
      { ...f.ctx, signal: options.signal ?? f.ctx.signal },
    );
const records = async () => {
  const place = join(f.directory, 'node', 'rollgate', 'tools');
  return existsSync(place) ? readdir(place) : [];
};

/** Returns a PID file path for the tool's `hang` mode, and a function that waits for the child's PID. */
async function hanging(): Promise<{ path: string; pid: () => Promise<number> }> {
  const place = join(f.directory, 'hang');
  await mkdir(place);
  await chmod(place, 0o777);
  const path = join(place, 'pid');
  const pid = async () => {
    await until('it has begun', async () => (await readFile(path, 'utf8')).endsWith('\n'));
    return Number(await readFile(path, 'utf8'));
  };
  return { path, pid };
}
const isGone = async (pid: number) => (await inspectProcess(pid)) === undefined;

test('R-SAFE-2: passes arguments verbatim and returns the exit code and output', async () => {
  const text = '$(id) "a b" ; *';
  expect(await run(['say', text])).toEqual({ code: 7, stdout: `out ${text}\n`, stderr: `err ${text}\n` });
  expect(await records()).toEqual([]);
  expect(await f.actions()).toEqual([]);
});

test("a tool runs as the node's user in the node's directory", async () => {
  const uid = nobody?.uid ?? process.getuid?.();
  const said = (await run(['who'])).stdout.trim().split('\n');
  expect(said).toEqual([String(uid), join(f.directory, 'node')]);
  const scratch = f.host(f.node).scratch.node('x');
  const there = await f
    .host(scratch)
    .exec.run({ artifact, executable: 'tool', args: ['who'], timeoutMs: 20_000 }, f.ctx);
  expect(there.stdout).toContain(join('rollgate', 'scratch-x'));
});

test("R-SPEC-3: does not pass the worker's environment to a tool", async () => {
  vi.stubEnv('ROLLGATE_CANARY_SECRET', 'canary-51e0');
  const { stdout } = await run(['env']);
  expect(stdout).toContain('PATH=');
  expect(stdout).not.toContain('canary-51e0');
});

test('truncates output at 1 MiB but reads it to the end', async () => {
  const { code, stdout, stderr } = await run(['much']);
  expect({ code, stderr }).toEqual({ code: 0, stderr: 'all said\n' });
  expect(stdout).toHaveLength(1024 * 1024 + '\n[1951424 more bytes omitted]'.length);
});

test('R-SAGA-1: kills a timed-out tool and its children, and reports an unknown outcome', async () => {
  const hang = await hanging();
  const running = run(['hang', hang.path], { timeoutMs: 700 });
  await expect(running).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await expect(running).rejects.toThrow(/tool .*tools .* 700 ms/);
  const pid = await hang.pid();
  await until('its child is gone', () => isGone(pid), 5000);
  expect(await records()).toEqual([]);
});

test('R-SAGA-3: kills a canceled tool', async () => {
  const hang = await hanging();
  const cancel = new AbortController();
  const running = run(['hang', hang.path], { signal: cancel.signal });
  const pid = await hang.pid();
  cancel.abort(new Error('cancelled by the operator'));
  await expect(running).rejects.toThrow('cancelled by the operator');
  await until('its child is gone', () => isGone(pid), 5000);
});

test('R-SAGA-1: throws if a tool is missing or killed by a signal', async () => {
  await expect(run(['die'])).rejects.toThrow(/SIGKILL.*last words/);
  for (const executable of ['absent', 'tool/below']) {
    await expect(run([], { executable })).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    await expect(run([], { executable })).rejects.toThrow(`${executable}: spawn`);
  }
});

test.each(['../tool', '/bin/sh', 'a//b', ''])(
  'R-SAFE-2: rejects the executable path %j',
  async (executable) => {
    await expect(run([], { executable })).rejects.toMatchObject({ code: 'HOST_PATH_REFUSED' });
  },
);

test("does not wait for a tool's background child", async () => {
  const { code, stdout } = await run(['leave']);
  const pid = Number(stdout.trim());
  try {
    expect(code).toBe(0);
    expect(process.kill(pid, 0)).toBe(true);
  } finally {
    process.kill(pid, 'SIGKILL');
  }
});

test("R-SAGA-1: waits for a previous worker's tool before starting another", async () => {
  const directory = join(f.directory, 'node', 'rollgate', 'tools');
  await mkdir(directory, { recursive: true });
  const earlier = spawn('sleep', ['60'], { stdio: 'ignore' });
  try {
    const facts = await inspectProcess(earlier.pid ?? 0);
    const record = { pid: earlier.pid, token: facts?.token, program: 'restore' };
    await writeFile(join(directory, `${String(earlier.pid)}.json`), JSON.stringify(record));
    await expect(run(['say', 'x'], { timeoutMs: 300 })).rejects.toThrow(/restore.*process \d+/);
    const scratch = f.host(f.node).scratch.node('x');
    await f.host(scratch).data.create(f.ctx);
    await expect(f.host(scratch).copies.removeScratch(f.ctx)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    const waiting = run(['say', 'x']);
    earlier.kill('SIGKILL');
    expect((await waiting).code).toBe(7);
  } finally {
    earlier.kill('SIGKILL');
  }
  expect(await records()).toEqual([]);
});

test('R-SAGA-1: records a running tool so that the next worker can find it', async () => {
  const hang = await hanging();
  const cancel = new AbortController();
  const running = run(['hang', hang.path], { signal: cancel.signal });
  await until('it is on record', async () => (await records()).some((name) => /^\d+\.json$/.test(name)));
  cancel.abort(new Error('enough'));
  await expect(running).rejects.toThrow('enough');
  expect(await records()).toEqual([]);
});
