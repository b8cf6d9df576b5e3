import { execFile } from 'node:child_process';
import { chmod, chown, copyFile, cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';
import { isRoot, nobody, serverFixture, type ServerFixture } from './server-fixture.js';

const run = promisify(execFile);

let f: ServerFixture;
beforeEach(async () => {
  f = await serverFixture();
  await f.install();
});
afterEach(async () => {
  const left = await f.host(unprivileged()).lifecycle.status(f.launch(), f.ctx);
  if (left.kind === 'running') process.kill(left.pid, 'SIGKILL');
  await f.dispose();
});

const unprivileged = () => ({
  ...f.node,
  host: { kind: 'local', directory: join(f.directory, 'unprivileged', 'node') },
});

test('reports an unknown user and starts nothing', async () => {
  const node = { ...f.node, host: { ...f.node.host, runAs: 'no-such-user' } };
  const starting = f.host(node).lifecycle.start(f.launch(), f.ctx);
  await expect(starting).rejects.toMatchObject({ code: 'HOST_USER_UNKNOWN' });
  await expect(starting).rejects.toThrow('no-such-user');
  // Planning makes this call, so the error appears before any node is stopped.
  await expect(f.host(node).software.installedVersion(f.ctx)).rejects.toMatchObject({
    code: 'HOST_USER_UNKNOWN',
  });
  expect(await f.actions()).toEqual(['install']);
});

/**
 * Simulates an unprivileged worker. The script runs in a child process because a test cannot change its user.
 */
const script = `
import { createLocalHost } from './adapters/hosts/local/host.js';
const { directory, artifact, me } = JSON.parse(process.argv[2]);
const ctx = { signal: new AbortController().signal, heartbeat() {}, runId: 'r' };
const launch = { executable: 'bin/server', args: ['serve'], env: {}, stopSignal: 'SIGTERM', pidFile: 'server.pid' };
const host = createLocalHost();
const node = (runAs) => ({ id: 'n', group: 'g', address: 'h:1', host: { kind: 'local', directory, ...(runAs && { runAs }) } });
const said = { uid: process.getuid() };
await host(node()).software.install('1.0', artifact, launch, ctx);
said.other = await host(node('root')).lifecycle.start(launch, ctx).then(() => 'started', (e) => e.code + ': ' + e.message);
for (const as of [undefined, me]) {
  await host(node(as)).lifecycle.start(launch, ctx);
  said[as ?? 'unnamed'] = (await host(node(as)).lifecycle.status(launch, ctx)).kind;
  await host(node(as)).lifecycle.stop(launch, { timeoutMs: 5000, pollMs: 10 }, ctx);
}
await host(node()).files.write('note', 'x', ctx);
said.end = (await host(node()).lifecycle.status(launch, ctx)).kind;
console.log(JSON.stringify(said));
`;

test('an unprivileged worker can run a node only as its own user', async () => {
  const place = join(f.directory, 'unprivileged');
  await mkdir(join(place, 'node', 'data'), { recursive: true });
  if (nobody) {
    await chown(join(place, 'node'), nobody.uid, nobody.gid);
    await chown(join(place, 'node', 'data'), nobody.uid, nobody.gid);
  }
  const program = await built(place);
  const me = (await run('id', isRoot ? ['-un', 'nobody'] : ['-un'])).stdout.trim();
  const input = { directory: join(place, 'node'), artifact: await f.artifact('1.0'), me };
  const { stdout } = await run(await reachableNode(), [program, JSON.stringify(input)], {
    ...nobody,
    cwd: place,
  });
  expect(JSON.parse(stdout)).toEqual({
    uid: nobody?.uid ?? process.getuid?.(),
    other: expect.stringMatching(/^HOST_USER_UNKNOWN: .* as another user$/) as unknown,
    unnamed: 'running',
    [me]: 'running',
    end: 'stopped',
  });
});

/** Copies the compiled host code to `place`, where any user can read it, and returns the script's path. */
async function built(place: string): Promise<string> {
  for (const folder of ['core', 'adapters']) {
    await cp(inCheckout('dist', folder), join(place, folder), { recursive: true });
  }
  await cp(inCheckout('node_modules', 'zod'), join(place, 'node_modules', 'zod'), { recursive: true });
  await writeFile(join(place, 'package.json'), '{ "type": "module" }');
  const program = join(place, 'program.js');
  await writeFile(program, script);
  return program;
}

/** Returns a Node.js binary that `nobody` can run. The original may be in a private home directory. */
async function reachableNode(): Promise<string> {
  try {
    await run(process.execPath, ['--version'], { ...nobody, cwd: '/' });
    return process.execPath;
  } catch {
    const copy = join(f.directory, 'node-program');
    await copyFile(process.execPath, copy);
    await chmod(copy, 0o755);
    return copy;
  }
}
