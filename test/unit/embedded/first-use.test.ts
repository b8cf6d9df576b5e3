import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { shouldUseEmbedded, type Terminal } from '../../../worker/embedded/choose.js';
import { type Environment, writeState } from '../../../worker/embedded/state.js';
import { findTemporal } from '../../../worker/embedded/temporal-binary.js';
import { freePort } from '../../../lab/free-port.js';

let directory: string;
let port: number;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-first-use-'));
  port = await freePort();
});
afterEach(() => rm(directory, { recursive: true }));

async function serve(body?: Buffer): Promise<void> {
  const server = createServer((_, response) => response.end(body)).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
}

const unreachable = { code: 'TEMPORAL_UNREACHABLE' };

describe('choosing the embedded service', () => {
  const choose = (variables: Environment = {}, ask?: Terminal['ask']) => {
    const env = {
      ROLLGATE_STATE_DIR: directory,
      TEMPORAL_CONFIG_FILE: join(directory, 'temporal.toml'),
      ...variables,
    };
    return shouldUseEmbedded(false, { env, ask, log: vi.fn(), signal: new AbortController().signal }, port);
  };

  it('remembers consent, but only for terminals', async () => {
    const ask = vi.fn<() => Promise<string>>().mockResolvedValueOnce('n').mockResolvedValueOnce('y');
    await expect(choose({}, ask)).rejects.toMatchObject(unreachable);
    expect([await choose({}, ask), await choose({}, ask)]).toEqual([true, true]);
    expect(ask).toHaveBeenCalledTimes(2);
    await expect(choose({ TEMPORAL_ADDRESS: '' })).rejects.toMatchObject(unreachable);
    expect(await choose({ ROLLGATE_EMBEDDED: '1' })).toBe(true);
  });

  it('prefers a configured service', async () => {
    expect(await choose({ ROLLGATE_EMBEDDED: '1', TEMPORAL_ADDRESS: `localhost:${port}` })).toBe(false);
    await writeFile(join(directory, 'temporal.toml'), `[profile.default]\naddress = "localhost:${port}"\n`);
    expect(await choose({ ROLLGATE_EMBEDDED: '1' })).toBe(false);
  });

  it('prefers a server on the default port, unless an embedded run is unfinished', async () => {
    await serve();
    expect(await choose()).toBe(false);
    const setup = { taskQueue: 'rollgate', plugins: [], cwd: '/' };
    await writeState(directory, { claims: [{ workflowId: 'rollgate/orders', setup, variables: {} }] });
    expect(await choose()).toBe(true);
    expect(await choose({ ROLLGATE_EMBEDDED: '0' })).toBe(false);
  });

  it('rejects a state directory that other users can write to', async () => {
    await chmod(directory, 0o777);
    await expect(choose({}, () => Promise.resolve('y'))).rejects.toMatchObject({ code: 'USAGE' });
  });
});

it('uses the Temporal CLI on the PATH unless it is too old, then downloads it once and verifies its checksum', async () => {
  const installed = join(directory, 'temporal');
  const install = (server: string) =>
    writeFile(installed, `#!/bin/sh\necho 'temporal version 1 (Server ${server}, UI 2)'\n`, { mode: 0o755 });
  const find = (...checksums: string[]) =>
    findTemporal(vi.fn(), {
      env: { PATH: directory, XDG_CACHE_HOME: directory },
      sources: checksums.map((sha256) => ({ url: `http://127.0.0.1:${port}/temporal.tar.gz`, sha256 })),
    });
  await install('1.100.0');
  expect(await find()).toBe(installed);
  const archive = execFileSync('tar', ['-czf', '-', 'temporal'], { cwd: directory });
  await serve(archive);

  await install('1.9.0');
  await expect(find('wrong')).rejects.toMatchObject(unreachable);
  const cached = await find('wrong', createHash('sha256').update(archive).digest('hex'));
  expect(cached).not.toBe(installed);
  expect(await find()).toBe(cached);
});

it('prefers the server version that created the database to a newer one on the PATH', async () => {
  const installed = join(directory, 'temporal');
  const install = (server: string) =>
    writeFile(installed, `#!/bin/sh\necho 'Server ${server}'\n`, { mode: 0o755 });
  await install('1.31.0');
  const archive = execFileSync('tar', ['-czf', '-', 'temporal'], { cwd: directory });
  const sha256 = createHash('sha256').update(archive).digest('hex');
  const sources = [{ url: `http://127.0.0.1:${port}/temporal.tar.gz`, sha256 }];
  const log = vi.fn();
  const env = { PATH: directory, XDG_CACHE_HOME: directory };
  const find = (databaseVersion: string) => findTemporal(log, { env, sources, databaseVersion });
  await install('1.33.1');
  await expect(findTemporal(log, { env, sources: [], databaseVersion: '1.31.2' })).rejects.toMatchObject(
    unreachable,
  );
  await serve(archive);
  const cached = await find('1.31.2');
  expect(cached).not.toBe(installed);
  log.mockClear();
  expect([await find('1.31.2'), await find('1.33.0')]).toEqual([cached, installed]);
  expect(log).not.toHaveBeenCalled();
  await expect(find('1.32.0')).rejects.toMatchObject(unreachable);
});

it('keeps a copy of the CLI on the PATH, which opens the database after an update', async () => {
  const install = (server: string) =>
    writeFile(join(directory, 'temporal'), `#!/bin/sh\necho 'Server ${server}'\n`, { mode: 0o755 });
  const options = {
    env: { PATH: directory, XDG_CACHE_HOME: directory },
    sources: [],
    copy: join(directory, 'copy'),
  };
  await install('1.32.0');
  await findTemporal(vi.fn(), options);
  await install('1.33.0');
  expect(await findTemporal(vi.fn(), { ...options, databaseVersion: '1.32.0' })).toBe(options.copy);
});
