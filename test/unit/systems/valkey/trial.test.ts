import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../shell/load-script.js';

const script = loadScript(import.meta.url, '../../../../systems/valkey/facts/trial.sh');

it.each([
  ['sleep 0.1; : >socket; exec sleep 600', 0],
  ['exit 1', 4],
])('leaves no process or file behind if the trial server runs "%s"', (behavior, status) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-trial-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  writeFileSync(at('server'), `#!/bin/sh\necho "$PWD /proc/$$" >${at('seen')}; ${behavior}`, { mode: 0o755 });
  writeFileSync(at('valkey-cli'), '#!/bin/sh\n[ -e socket ] && echo loading:0', { mode: 0o755 });
  const run = (...files: string[]) =>
    spawnSync('sh', ['-c', script, 'sh', 'valkey', at('server'), '0', '', ...files]).status;
  expect(run(at('missing.crt'))).toBe(3);
  expect(run()).toBe(status);
  expect(readFileSync(at('seen'), 'utf8').trim().split(' ').map(existsSync)).toEqual([false, false]);
});
