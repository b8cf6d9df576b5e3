import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { writeFileSync } from 'node:fs';
import { readFile, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { EffectContext } from '../../../../core/index.js';
import { pathWithout } from '../../../support/machines/desk.js';
import { serverFixture, type ServerFixture } from './server-fixture.js';

let f: ServerFixture;
beforeEach(async () => {
  f = await serverFixture();
  await f.install();
});
afterEach(() => f.dispose());

const handedOut = (token: number): EffectContext => ({ ...f.ctx, token });
const [older, newer] = [1000, 2000];
const overtaken = { code: 'EFFECT_OVERTAKEN' };
const running = async (): Promise<boolean> =>
  (await f.host(f.node).lifecycle.status(f.launch(), f.ctx)).kind === 'running';

test('R-SAFE-4: an effect that comes later than a newer one changes nothing on the host', async () => {
  const late = handedOut(older);
  await f.host(f.node).files.write('guard', 'there', late);
  await f.host(f.node).lock.claim(handedOut(newer));
  const changes: (() => Promise<unknown>)[] = [
    () => f.host(f.node).lifecycle.start(f.launch(), late),
    async () => f.host(f.node).software.install('2.0', await f.artifact('2.0'), f.launch(), late),
    () => f.host(f.node).files.write('guard', 'other', late),
    () => f.host(f.node).files.write('more', 'other', late),
    () => f.host(f.node).files.remove('guard', late),
    () =>
      f
        .host(f.node)
        .data.writeMode(
          { mode: 'preparing', checkpoint: 'x', runId: 'r', at: '2026-01-01T00:00:00Z', resumeHint: '' },
          late,
        ),
  ];
  const before = await f.actions();
  for (const change of changes) await expect(change()).rejects.toMatchObject(overtaken);
  expect(await running()).toBe(false);
  expect(await f.host(f.node).software.installedVersion(f.ctx)).toBe('1.0');
  expect(await readFile(join(f.dataDir, 'guard'), 'utf8')).toBe('there');
  expect(await f.host(f.node).files.read('more', f.ctx)).toBeUndefined();
  expect(await f.host(f.node).data.readMode(f.ctx)).toBeUndefined();

  await f.host(f.node).lifecycle.start(f.launch(), handedOut(newer));
  const stop = { timeoutMs: 500, pollMs: 10 };
  await expect(f.host(f.node).lifecycle.stop(f.launch(), stop, late)).rejects.toMatchObject(overtaken);
  expect(await running()).toBe(true);
  expect(await f.actions()).toEqual([...before, 'start']);
});

test('R-SAFE-2: links in the place of the token and the journal lead us nowhere', async () => {
  const elsewhere = join(f.directory, 'elsewhere');
  const token = join(f.directory, 'node', 'data.rollgate-token');
  const journal = join(f.directory, 'node', 'rollgate', 'journal.ndjson');
  await symlink(elsewhere, token);
  await expect(f.host(f.node).lock.claim(handedOut(newer))).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await rm(token);
  await rm(journal);
  await symlink(elsewhere, journal);
  const written = f.host(f.node).files.write('guard', 'there', handedOut(newer));
  await expect(written).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await expect(readFile(elsewhere)).rejects.toMatchObject({ code: 'ENOENT' });
});

test('R-SAFE-4: a start that is overtaken between its launch and its program is none', async () => {
  const starting = f.host(f.node).lifecycle.start(f.launch(), {
    ...handedOut(older),
    get runId() {
      // The journal asks for it when the process is there and waits for the word.
      writeFileSync(join(f.directory, 'node', 'data.rollgate-token'), `${newer}\n`);
      return 'run-1';
    },
  });
  await expect(starting).rejects.toMatchObject(overtaken);
  expect(await f.actions()).toEqual(['install', 'start']);
  expect(await running()).toBe(false);
});

test('R-SAFE-4: tokens are compared also where there is no flock, and nothing changes where they cannot be', async () => {
  const path = pathWithout(['flock'], join(f.directory, 'path'));
  vi.stubEnv('PATH', path);
  try {
    await f.host(f.node).lock.claim(handedOut(newer));
    await expect(f.host(f.node).lock.claim(handedOut(older))).rejects.toMatchObject(overtaken);
    writeFileSync(join(path, 'flock'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
    await expect(f.host(f.node).lock.claim(handedOut(newer))).rejects.toThrow('could not check whether');
  } finally {
    vi.unstubAllEnvs();
  }
});
