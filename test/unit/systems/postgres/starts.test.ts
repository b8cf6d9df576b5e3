import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { ToolRun } from '../../../../core/index.js';
import { ClusterSpec } from '../../../../core/spec.js';
import type { ReplicaDependencies } from '../../../../adapters/systems/postgres/upgrade/replica.js';
import { checkRestarts } from '../../../../adapters/systems/postgres/upgrade/preflight/starts.js';
import { fakeHost } from '../../../support/hosts/overrides.js';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollgate-starts-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const at = (path: string): string => join(directory, path);

/** Installs a fake `postgres` that records its last argument, data directory listing and library path. */
function installFake(version: string, end = ''): void {
  mkdirSync(at(`${version}/bin`), { recursive: true });
  const script = `#!/bin/sh
    for word; do case $word in data_directory=*) ls -A "\${word#*=}" ;; esac; done >'${at('seen')}'
    for last; do :; done; echo "${version} $last $LD_LIBRARY_PATH" >'${at('asked')}'; ${end}`;
  writeFileSync(at(`${version}/bin/postgres`), script, { mode: 0o755 });
}
const recorded = (file: string): string => readFileSync(at(file), 'utf8').trim();

const run = ({ artifact, executable, args }: ToolRun) =>
  new Promise<{ code: number; stdout: string; stderr: string }>((done) => {
    const child = execFile(join(artifact, executable), [...args], (_, stdout, stderr) => {
      done({ code: child.exitCode ?? 1, stdout, stderr });
    });
  });

/** Runs the start preflight check for a node with data of version `major` and server process `pid`. */
async function preflight(major: string, versions: readonly string[], pid = process.pid) {
  mkdirSync(at('data/base'), { recursive: true });
  writeFileSync(at('data/PG_VERSION'), `${major}\n`);
  writeFileSync(at('data/postmaster.pid'), `${pid}\n`);
  writeFileSync(at('data/.hidden'), '');
  const host = fakeHost(() => ({
    lifecycle: { usesServiceConfig: true },
    files: { read: () => Promise.resolve(Buffer.from(`${at('17.5/bin/postgres')} "-D" "${at('data')}"\n`)) },
    exec: { run },
  }));
  const cluster = ClusterSpec.parse({
    name: 'c',
    system: 'postgres',
    nodes: [{ id: 'pg-1', address: 'localhost:1', host: { kind: 'local', dataDir: at('data') } }],
    artifacts: { '17.10': { path: at('17.10') }, '17.9': { path: at('nowhere') } },
  });
  const deps = { host, sessions: { withClient: () => Promise.resolve([]) } };
  return checkRestarts(
    deps as unknown as ReplicaDependencies,
    cluster,
    { nodes: ['pg-1'], versions },
    { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' },
  );
}

it("R-PLAN-4: tests a start with the node's data and settings, and leaves no files", async () => {
  installFake('17.5');
  installFake('17.10');
  expect(await preflight('17', ['17.10'])).toEqual([]);
  expect(recorded('asked')).toBe('17.10 shared_memory_size');
  expect(recorded('seen').split('\n')).toEqual(['.hidden', 'PG_VERSION', 'base']);
  expect(readdirSync(at('data')).sort()).toEqual(['.hidden', 'PG_VERSION', 'base', 'postmaster.pid']);
  // PostgreSQL 14 and earlier cannot test library loading.
  expect(await preflight('14', [])).toEqual([]);
  expect(recorded('asked')).toBe('17.5 data_directory');
});

it("uses the running server's LD_LIBRARY_PATH", async () => {
  installFake('17.5');
  const server = spawn('sleep', ['60'], { env: { ...process.env, LD_LIBRARY_PATH: '/opt/pg/lib' } });
  await once(server, 'spawn');
  expect(await preflight('17', [], server.pid)).toEqual([]);
  expect(recorded('asked')).toBe('17.5 shared_memory_size /opt/pg/lib');
  server.kill();
});

it('reports a missing version and a version that fails to start', async () => {
  installFake('17.5', `echo '2026-12-24 04:30:37 UTC [7] FATAL:  no "x"' >&2; exit 1`);
  const wouldNot = { code: 'PG_WOULD_NOT_START', node: 'pg-1' };
  expect(await preflight('17', ['17.9'])).toMatchObject([
    { ...wouldNot, message: expect.stringMatching(/start on 17\.9: .*nowhere/) as string },
  ]);
  expect(await preflight('17', [])).toMatchObject([
    { ...wouldNot, message: expect.stringMatching(/start again: no "x"$/) as string },
  ]);
});
