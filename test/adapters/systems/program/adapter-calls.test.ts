import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ClusterSpec } from '../../../../core/index.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { invokeAdapter } from '../../../../adapters/systems/program/adapter.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';

const directory = mkdtempSync(join(tmpdir(), 'rollgate-adapter-'));
afterAll(() => rmSync(directory, { recursive: true }));

const deps = { host: createHosts(), secrets: createSecretResolver({ TOKEN: 'a-secret-word' }) };
let scripts = 0;

/** Calls an adapter that consists of the given shell script, and returns its response as JSON. */
async function runScript(script: string, { verb = 'erase' as const, runs = 'worker' } = {}): Promise<string> {
  const path = join(directory, `adapter-${++scripts}`);
  writeFileSync(path, `#!/bin/bash\n${script}\n`);
  chmodSync(path, 0o755);
  const commands = { version: ['true'], check: ['true'], install: ['true'] };
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: {
      adapter: [path],
      process: 'own',
      runs,
      answerWithin: '700ms',
      parameters: { zone: 'a' },
      secrets: { API_TOKEN: 'env:TOKEN' },
    },
    nodes: [
      {
        id: 'n1',
        address: '127.0.0.1:7001',
        host: {
          kind: 'installed',
          machine: { kind: 'local' },
          dataDir: directory,
          user: execFileSync('id', ['-un']).toString().trim(),
          service: { kind: 'command', start: ['true'], stop: ['true'], status: ['true'] },
          package: { kind: 'command', ...commands },
        },
      },
    ],
  });
  const { signal } = new AbortController();
  const answer = await invokeAdapter(deps, cluster, 'n1', verb, { prefix: 'rollgate/' }, { signal });
  return JSON.stringify(answer);
}

describe.each(['worker', 'node'])("R-OWN-1: an adapter that runs on the %s's host", (runs) => {
  const runOnHost = (script: string) => runScript(script, { runs });

  it('receives the request as JSON and in its environment, but secrets only in the environment', async () => {
    const script = `
      read -r request
      [ "$1 $ROLLGATE_NODE $ROLLGATE_ADDRESS $ROLLGATE_PREFIX" = "erase n1 127.0.0.1:7001 rollgate/" ] || exit 7
      [ "$API_TOKEN" = a-secret-word ] && [[ $request != *secret* ]] || exit 8
      [[ $request == *'"verb":"erase"'*'"node":{"id":"n1"'*'"zone":"a"'*'"prefix":"rollgate/"'* ]] || exit 9
      echo '{}'`;
    expect(await runOnHost(script)).toBe('{}');
  });

  it('has secrets redacted from its stderr, even where the output is truncated', async () => {
    const script = `printf 'token=%s %0490d' "$API_TOKEN" 0 >&2; exit 3`;
    await expect(runOnHost(script)).rejects.toMatchObject({
      message: expect.not.stringMatching(/-word/) as string,
    });
  });

  it('can reject a request, which is a definite failure', async () => {
    await expect(runOnHost(`echo '{"refused":"it is Sunday"}'`)).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      message: expect.stringContaining('it is Sunday') as string,
    });
  });

  it.each([
    ['never responds', 'sleep 30', /700 ms|did not|exit code 124/],
    ['prints endless output', `yes '{"a":1}'`, /more than|exit code|bytes|one JSON/],
    ['prints extra text', `echo 'WARNING: old config'; echo '{}'`, /one JSON object.*"WARNING/],
    ['prints nothing', 'true', /one JSON object.*nothing/],
    ['returns unexpected fields', `echo '{"role":"primary"}'`, /protocol 1.*role/],
    [
      'exits with an error after responding',
      `echo '{}'; echo 'disk full' >&2; exit 1`,
      /exit code 1.*disk full/,
    ],
    ['is killed', 'kill -9 $$', /SIGKILL|exit code 137/],
  ])('has an unknown outcome if it %s', async (_what, script, message) => {
    await expect(runOnHost(script)).rejects.toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      message: expect.stringMatching(message) as string,
    });
  });
});

it('accepts a response although a child of the adapter keeps its output open', async () => {
  // The child outlives the test's time limit.
  expect(await runScript(`sleep 3600 & echo '{}'`)).toBe('{}');
});

it("terminates an adapter's child processes on timeout", async () => {
  const mark = `31.${process.pid}`;
  await expect(runScript(`sleep ${mark} & sleep ${mark}`)).rejects.toMatchObject({
    code: 'SYSTEM_UNREACHABLE',
  });
  expect(execFileSync('bash', ['-c', `pgrep -f '^sleep ${mark}' || true`]).toString()).toBe('');
});

it('names a missing adapter executable', async () => {
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['/nowhere/adapter'], process: 'own' },
    nodes: [{ id: 'n1', address: '127.0.0.1:7001', host: { kind: 'installed' } }],
  });
  const { signal } = new AbortController();
  await expect(invokeAdapter(deps, cluster, 'n1', 'observe', {}, { signal })).rejects.toThrow(
    'spawn /nowhere/adapter ENOENT',
  );
});
