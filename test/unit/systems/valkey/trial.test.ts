import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';

const script = loadScript(import.meta.url, '../../../../adapters/systems/valkey/facts/trial.sh');

function createTrial(behavior: string) {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-trial-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  writeFileSync(at('server'), `#!/bin/sh\necho "$PWD /proc/$$/cwd" >${at('seen')}; ${behavior}`, {
    mode: 0o755,
  });
  writeFileSync(at('valkey-cli'), '#!/bin/sh\n[ -e socket ] && echo loading:0', { mode: 0o755 });
  return {
    at,
    run: (...files: string[]) =>
      spawnSync('sh', ['-c', script, 'sh', 'valkey', at('server'), '0', ...files]).status,
    leftovers: () => readFileSync(at('seen'), 'utf8').trim().split(' ').filter(existsSync),
  };
}

it.each([
  ['sleep 0.1; : >socket; exec sleep 600', 0],
  ['exit 1', 4],
])('leaves no process or file behind if the trial server runs "%s"', (behavior, status) => {
  const { at, run, leftovers } = createTrial(behavior);
  expect(run('', at('missing.crt'))).toBe(3);
  expect(run('')).toBe(status);
  expect(leftovers()).toEqual([]);
});

it('keeps passwords in no named file, and cleans up after SIGKILL', async () => {
  const { at, run, leftovers } = createTrial(
    'find . -type f >"$(readlink "$0").files"; kill -KILL $PPID; exec sleep 20',
  );
  writeFileSync(at('acl'), 'user app on >secret');
  run(at('acl'));
  expect(readFileSync(at('server.files'), 'utf8')).toBe('');
  await expect.poll(leftovers).toEqual([]);
});
