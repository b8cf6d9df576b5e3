import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { loadScript } from '../../../adapters/shell/load-script.js';
import { createScripts } from '../../../adapters/shell/scripts.js';
import { createStubHost, type StubHost } from '../../support/machines/stub-host.js';

const functions = loadScript(import.meta.url, '../../../adapters/shell/flush.sh');
let stub: StubHost;
beforeEach(() => {
  stub = createStubHost();
  stub.write('data/a file', 'x');
});
afterEach(() => stub.remove());

async function run(implementation: string, command: string): Promise<{ code: number; syncs: string[] }> {
  stub.stand('sync', `[ "$1" != --version ] || echo 'sync (${implementation} coreutils)'`);
  const script = `${functions}\ncd "$desk" && ${command}`;
  const { code } = await createScripts()(stub.machine).asLogin()(script, [], new AbortController());
  return { code, syncs: stub.calls('sync').filter((call) => call !== '--version') };
}

test('GNU sync flushes each listed path', async () => {
  expect(await run('GNU', 'flush_listed find data')).toEqual({ code: 0, syncs: ['data', 'data/a file'] });
});

test('with uutils, files and directories are flushed without sync', async () => {
  expect(await run('uutils', 'flush data data/*')).toEqual({ code: 0, syncs: [] });
});

test('with uutils and no Perl, only the file system of the path is flushed', async () => {
  stub.stand('perl', 'exit 127');
  expect(await run('uutils', 'flush data')).toEqual({ code: 0, syncs: ['-f data'] });
});

test.each(['flush absent data', 'flush_listed find absent data', 'flush_listed printf "absent\\ndata"'])(
  '%s fails',
  async (command) => {
    expect(await run('uutils', command)).toMatchObject({ code: 1 });
  },
);

test('no script calls `sync PATH` directly', () => {
  const offenders = ['adapters/hosts', 'adapters/routers', 'adapters/systems']
    .flatMap((top) =>
      readdirSync(inCheckout(top), { recursive: true, encoding: 'utf8' }).map((path) => `${top}/${path}`),
    )
    .filter((path) => /\.(?:sh|ts)$/.test(path))
    .filter((path) => /(?<![\w-])sync (?:"\$|\{\})/.test(readFileSync(inCheckout(path), 'utf8')));
  expect(offenders, 'use `flush` of adapters/shell/flush.sh').toEqual([]);
});
