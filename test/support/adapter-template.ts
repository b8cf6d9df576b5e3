import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { ClusterSpec } from '../../core/index.js';
import { inCheckout } from '../../lab/checkout.js';
import { invokeAdapter } from '../../systems/program/adapter.js';
import type { AdapterResponse, Arguments, Verb } from '../../systems/program/protocol.js';
import { rollgate } from './client/rollgate.js';

const run = promisify(execFile);
const never = (): Promise<never> => Promise.reject(new Error('nobody should ask'));

/** The adapter that `rollgate adapter init` writes in a language answers as it is, for a service that is made up. */
export async function tryTemplate(language: string): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-templates-'));
  const usual = process.env['TMPDIR'];
  try {
    await tryIn(directory, language);
  } finally {
    if (usual === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = usual;
    await rm(directory, { recursive: true, force: true });
  }
}

async function tryIn(directory: string, language: string): Promise<void> {
  const own = join(directory, language);
  const { code, stdout } = await rollgate(['adapter', 'init', language, own, '-o', 'json']);
  expect(code).toBe(0);
  const written = JSON.parse(stdout) as { path: string; build?: string; settings: object };
  if (written.build !== undefined) {
    // As it says, with the compiler that is here.
    const tools = { PATH: `${inCheckout('node_modules/.bin')}:${process.env['PATH'] ?? ''}` };
    const build = written.build.replace(
      /^npx .* tsc/,
      `tsc --typeRoots ${inCheckout('node_modules/@types')}`,
    );
    await run('sh', ['-c', build], { cwd: own, env: { ...process.env, ...tools } });
  }
  // Where the made-up service keeps its log.
  process.env['TMPDIR'] = own;
  const cluster = ClusterSpec.parse({
    name: 'made-up',
    system: 'program',
    settings: { ...written.settings, answerWithin: '20s' },
    nodes: [{ id: 'n1', address: '127.0.0.1:1', host: { kind: 'installed' } }],
  });
  const ask = <V extends Verb>(verb: V, args: Arguments[V]): Promise<AdapterResponse<V>> => {
    const { signal } = new AbortController();
    const secrets = { resolve: never, redact: (text: string) => text };
    return invokeAdapter({ host: never as never, secrets }, cluster, 'n1', verb, args, { signal });
  };
  expect((await ask('describe', {})).verbs).toEqual(expect.arrayContaining(['observe', 'write', 'read']));
  expect(await ask('observe', {})).toMatchObject({ role: 'primary', applied: 0, voters: ['n1'] });
  await ask('write', {
    entries: [
      ['a/1', 'x'],
      ['b/1', 'y'],
    ],
  });
  await ask('write', { entries: [['a/1', 'z']] });
  expect(await ask('read', { prefix: 'a/', stale: true })).toEqual({ entries: [['a/1', 'z']] });
  await ask('erase', { prefix: 'a/' });
  expect(await ask('read', { prefix: '', stale: false })).toEqual({ entries: [['b/1', 'y']] });
  expect((await ask('observe', {})).applied).toBe(4);

  const before = await readFile(written.path, 'utf8');
  const again = await rollgate(['adapter', 'init', language, own]);
  expect(again).toMatchObject({ code: 2, stderr: expect.stringContaining('already exists') as string });
  expect(await readFile(written.path, 'utf8')).toBe(before);
}
