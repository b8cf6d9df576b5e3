import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';

it('unarchived segments are saved up to a limit, and removed only after they were archived', () => {
  const data = mkdtempSync(join(tmpdir(), 'rollgate-unarchived-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const run = (name: string, args: string[], command = '') => {
    const script = loadScript(
      import.meta.url,
      `../../../../adapters/systems/postgres/upgrade/promotion/${name}.sh`,
    );
    return spawnSync('sh', ['-c', script, 'sh', data, ...args], { env: { ...process.env, ARCHIVE: command } })
      .status;
  };
  const [first, second] = ['1'.repeat(24), '2'.repeat(24)];
  const statuses = join(data, 'pg_wal/archive_status');
  mkdirSync(statuses, { recursive: true });
  expect([run('save-unarchived', ['saved', '1']), readdirSync(data)]).toEqual([0, ['pg_wal']]);
  for (const name of [first, second]) {
    writeFileSync(join(data, 'pg_wal', name), 'records');
    writeFileSync(join(statuses, `${name}.ready`), '');
  }
  expect(run('save-unarchived', ['saved', '1'])).toBe(0);
  writeFileSync(join(data, 'pg_wal', first), 'recycled');
  expect(run('save-unarchived', ['saved', '1'])).toBe(0);

  expect(run('archive-saved', [`saved/${first}`], 'false')).toBe(1);
  expect(
    run(
      'archive-saved',
      [`saved/${first}`],
      `test -e saved/archive_status/${first}.ready && cp saved/${first} archived`,
    ),
  ).toBe(0);
  expect(run('archive-saved', [`saved/${second}`], 'true')).toBe(44);
  expect(readFileSync(join(data, 'archived'), 'utf8')).toBe('records');
  expect(readdirSync(join(data, 'saved'))).toEqual([second]);
  expect(readdirSync(statuses)).toEqual([`${first}.done`, `${second}.ready`]);
});
