import { spawnSync } from 'node:child_process';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

const script = loadScript(
  import.meta.url,
  '../../../../adapters/systems/postgres/upgrade/promotion/find-archived.sh',
);
const segment = '1'.repeat(24);

let stub: StubHost;
beforeEach(() => void (stub = createStubHost()));
afterEach(() => stub.remove());

function find(command: string): string {
  const env = { desk: stub.directory, PATH: `${stub.directory}/bin:${process.env['PATH'] ?? ''}` };
  return spawnSync('sh', ['-c', script, 'sh', command, segment], { env, encoding: 'utf8' }).stdout.trim();
}

it('finds a segment in a directory that the command or its script names', () => {
  const archived = stub.write(`archive/17/${segment}.gz`, 'records');
  const wrapper = stub.write('archive.sh', `gzip <"$1" >${stub.directory}/archive/17/"$2".gz`);
  expect(find(`cp %p ${stub.directory}/archive/%f`)).toBe(archived);
  expect(find(`${wrapper} %p %f`)).toBe(archived);
  expect(find(`scp %p backup:${stub.directory}/archive/%f`)).toBe('');
});

it('ignores WAL directories, status files and empty files', () => {
  for (const path of [`pg_wal/${segment}`, `wal/${segment}`, 'wal/archive_status/x', `spool/${segment}.ok`])
    stub.write(path, 'records');
  stub.write(`archive/${segment}`, '');
  expect(find(`archive --data=${stub.directory}`)).toBe('');
});

it('reports a search that timed out', () => {
  stub.stand('timeout', 'exit 124');
  expect(find(`cp %p ${stub.directory}/%f`)).toBe('?');
});
