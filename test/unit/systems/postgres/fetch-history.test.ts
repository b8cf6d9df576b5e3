import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';

const script = loadScript(
  import.meta.url,
  '../../../../adapters/systems/postgres/upgrade/preflight/fetch-history.sh',
);
const value = `it's "quoted" $HOME`;

it.each([
  ['printf %s "$ARCHIVE" >fetched', { status: 0, stdout: value }],
  ['echo partial >fetched; exit 1', { status: 0, stdout: '' }],
  ['printf %s "a${NOT_SET}b" >fetched', { status: 0, stdout: 'ab' }],
  ['echo no file', { status: 0, stdout: '' }],
  ['no-such-tool', { status: 127, stdout: '' }],
])("restore_command runs in the server's environment and leaves no file: %s", async (command, expected) => {
  const data = mkdtempSync(join(tmpdir(), 'rollgate-history-'));
  const server = spawn('cat', { env: { ...process.env, ARCHIVE: value } });
  onTestFinished(() => {
    server.kill();
    rmSync(data, { recursive: true });
  });
  server.stdin.write('started');
  await once(server.stdout, 'data');
  writeFileSync(join(data, 'postmaster.pid'), `${server.pid}\n`);
  const env = { ...process.env, RESTORE: command };
  expect(spawnSync('sh', ['-c', script, 'sh', data, 'fetched'], { env, encoding: 'utf8' })).toMatchObject(
    expected,
  );
  expect(readdirSync(data)).toEqual(['postmaster.pid']);
});
