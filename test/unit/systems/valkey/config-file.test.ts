import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';

const script = loadScript(import.meta.url, '../../../../adapters/systems/valkey/config-file.sh');
const original = 'databases 32\nreplicaof a 1\n';
const rewritten = 'databases 16\ndir "/data"\n';

function setUp(text = original) {
  const directory = fs.mkdtempSync(join(tmpdir(), 'rollgate-config-'));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const file = join(directory, 'my conf');
  fs.writeFileSync(file, text, { mode: 0o440 });
  const run = (...args: string[]): string =>
    execFileSync('sh', ['-c', script, 'sh', file, ...args], { encoding: 'utf8', stdio: 'pipe' }).trim();
  return {
    file,
    run,
    setRole: (value: string) => run('set', 'replicaof|slaveof', 'replicaof', value),
    replace(content: string): void {
      fs.rmSync(file);
      fs.writeFileSync(file, content);
    },
    files: () =>
      Object.fromEntries(
        fs.readdirSync(directory).map((name) => [name, fs.readFileSync(join(directory, name), 'utf8')]),
      ),
  };
}

it.each([
  ['# replicaof x 1\nport 1', 'b 2', '# replicaof x 1\nport 1\nreplicaof b 2\n'],
  ['\tSLAVEOF a 1\r\n# é\r\nreplicaof c 3\n', '::1 2', 'replicaof ::1 2\n# é\r\n'],
  ['slaveof c 3\nport 1\nreplicaof a 1\n', '', 'port 1\n'],
  ['slaveof  "a"\t1\r\n', 'a 1', 'slaveof  "a"\t1\r\n'],
  ['replicaof NO ONE', '', 'replicaof NO ONE'],
])('changes only the role in %j to %j', (before, role, after) => {
  const { file, run, setRole, files } = setUp(before);
  const { mode } = fs.statSync(file);
  run('check');
  setRole(role);
  expect(files()).toEqual({ 'my conf': after });
  expect(fs.statSync(file).mode).toBe(mode);
});

it('fails if the file is missing', () => {
  const { file, setRole } = setUp();
  fs.rmSync(file);
  expect(() => setRole('')).toThrow(file);
});

it('undoes a rewrite, including that of a symbolic link, and keeps the new role', () => {
  const { file, run, setRole, replace, files } = setUp();
  fs.renameSync(file, `${file}.real`);
  fs.symlinkSync('my conf.real', file);
  run('save', 'a');
  replace(rewritten);
  setRole('');
  for (let i = 0; i < 2; i++) expect(run('restore', 'b')).toBe('');
  expect(fs.readlinkSync(file)).toBe('my conf.real');
  expect(files()).toEqual({
    'my conf': 'databases 32\n',
    'my conf.real': 'databases 32\n',
    '.my conf.rollgate-rewritten': rewritten,
  });
});

it.each([
  ['the primary has not changed', 'a', rewritten],
  ['the server did not write it', 'b', 'databases 64\n'],
])('keeps a changed file if %s', (_, primary, text) => {
  const { run, replace, files } = setUp();
  run('save', 'a');
  replace(text);
  run('restore', primary);
  expect(files()).toEqual({ 'my conf': text });
});

it('keeps both versions if the file was changed long after the switchover', () => {
  const { file, run, replace } = setUp();
  run('save', 'a');
  replace(rewritten);
  fs.utimesSync(file, new Date(), new Date(Date.now() + 3_600_000));
  expect(fs.readFileSync(run('restore', 'b'), 'utf8')).toBe(original);
  expect(fs.readFileSync(file, 'utf8')).toBe(rewritten);
});

it('names the saved copy as the next configuration until it is restored', () => {
  const { file, run, replace } = setUp();
  run('save', 'a');
  replace(rewritten);
  expect(fs.readFileSync(run('next'), 'utf8')).toBe(original);
  run('restore', 'b');
  expect(run('next')).toBe(file);
});
