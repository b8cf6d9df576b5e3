import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { spawnSync } from 'node:child_process';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadScript } from '../../../../../adapters/shell/load-script.js';
import { createStubHost, type StubHost } from '../../../../support/machines/stub-host.js';

const onLinux = test.runIf(process.platform === 'linux');
const script = loadScript(
  import.meta.url,
  '../../../../../adapters/systems/postgres/patroni/in-place/config-file.sh',
);
let stub: StubHost;
let file: string;
const run = (action: string, input = '', length = input.length) =>
  spawnSync(
    'sh',
    [
      '-c',
      script,
      'test',
      join(stub.directory, 'data'),
      action,
      join(stub.directory, 'conf'),
      String(length),
    ],
    { input, encoding: 'utf8' },
  );

beforeEach(() => {
  stub = createStubHost();
  stub.write('conf/10.yml', 'first');
  file = stub.write('conf/20.yaml', 'last');
  stub.write('conf/30.yml.bak', 'ignored');
});
afterEach(() => stub.remove());

onLinux('reads and replaces the last YAML file of a directory', () => {
  expect(run('read').stdout).toBe('last');
  expect(run('write', 'new').status).toBe(0);
  expect(readFileSync(file, 'utf8')).toBe('new');
});

onLinux('never writes a text that a crashed worker sent only partly', () => {
  expect(run('write', 'ne', 3).status).toBe(1);
  expect(run('recover')).toMatchObject({ status: 0, stdout: '' });
  expect(readFileSync(file, 'utf8')).toBe('last');
});

onLinux('completes an interrupted write', () => {
  const pending = stub.write('data.rollgate-patroni', 'new');
  expect(run('recover').stdout).not.toBe('');
  expect([readFileSync(file, 'utf8'), existsSync(pending)]).toEqual(['new', false]);
});
