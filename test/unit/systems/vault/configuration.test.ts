import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';
import { parseHcl } from '../../../../adapters/systems/vault/hcl.js';

const flatten = (text: string): string[] =>
  parseHcl(text).map(({ path, value, isRepeated }) => `${path.join('.')}=${value}${isRepeated ? '!' : ''}`);

it.each([
  'ui = true # ui = false\nlistener "tcp" {\n  a = "http://x#y"\n  b = [1, "2"]\n}',
  '\uFEFF/* ui = false\r\n*/ ui="true"\r\n// }\r\nlistener { tcp = { a = "http://x#y", b = [1,2,] } }',
  '{"ui":true,"listener":[{"tcp":{"a":"http://x#y","b":[1,2]}}]}',
])('reads the same attributes from %j', (text) => {
  expect(flatten(text)).toEqual(['ui=true', 'listener.tcp.a=http://x#y', 'listener.tcp.b=1,2']);
});

it('finds an attribute that is repeated within one block, and rejects an open block', () => {
  expect(flatten('path "a" { c = 1 }\npath "a" { c = 2\nc = 3 }')).toEqual([
    'path.a.c=1',
    'path.a.c=2',
    'path.a.c=3!',
  ]);
  expect(() => parseHcl('storage "raft" {')).toThrow();
});

it('inspects configuration files, plugins and log paths', () => {
  const script = loadScript(import.meta.url, '../../../../adapters/systems/vault/host-files.sh');
  const directory = mkdtempSync(join(tmpdir(), 'rollgate vault-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  const run = (...args: string[]): string[] =>
    execFileSync('sh', ['-c', script, 'sh', String(process.pid), ...args], {
      encoding: 'utf8',
      stdio: 'pipe',
    })
      .split('\0')
      .slice(0, -1);
  writeFileSync(at('a.hcl'), 'ui = true');
  writeFileSync(at('vault.env'), 'A=1');
  for (const path of [directory, at('a.hcl')])
    expect(run('config', path)).toEqual([expect.stringMatching(/^\d+$/), 'ui = true']);
  expect(() => run('config', at('missing'))).toThrow();
  expect(run('read', at('vault.env'))).toEqual(['A=1']);
  expect(run('list', directory, at('missing')).sort()).toEqual(['a.hcl/9', 'vault.env/3']);
  expect(run('unreadable', at('a.hcl'), 'package.json', 'missing')).toEqual(['missing']);
  expect(run('unwritable', at('new/audit.log'), at('a.hcl/audit.log'))).toEqual([at('a.hcl/audit.log')]);
});
