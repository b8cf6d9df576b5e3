import { spawnSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';
import { createStubHost } from '../../../support/machines/stub-host.js';

const script = loadScript(import.meta.url, '../../../../adapters/systems/postgres/clone/tool-formats.sh');
const files = {
  control: `Database system identifier: 7
Database cluster state: in archive recovery
Latest checkpoint location: 0/01000028
Latest checkpoint's REDO WAL file: 000000010000000000000001
Latest checkpoint's TimeLineID: 1
Minimum recovery ending location: 0/0
Bytes per WAL segment: 16777216
Data page checksum version: 1
`,
  record: 'rmgr: XLOG len (rec/tot): 114/ 114, tx: 0, lsn: 0/01000028, desc: CHECKPOINT_SHUTDOWN\n',
  'pg_wal/000000010000000000000001': 'xlp_info\0\0\0\x01\0\0\0\0',
};

it.each([
  ['nothing for known formats', '', '', 0],
  ['a renamed field', 'cluster state', 'state', 1],
  ['a value of another type', 'version: 1', 'version: on', 1],
  ['changed WAL records', 'tx:', 'xid:', 1],
  ['a changed page header', 'xlp_info', 'a longer header', 1],
])('the format check reports %s', (_, before, after, count) => {
  const stub = createStubHost();
  onTestFinished(() => stub.remove());
  for (const [name, text] of Object.entries(files)) stub.write(name, text.replace(before, after));
  stub.stand('pg_controldata', 'cat "$desk/control"');
  stub.stand('pg_waldump', 'cat "$desk/record"');
  const args = ['-uc', script, 'sh', stub.directory, `${stub.directory}/bin`, 'true'];
  const env = { ...process.env, desk: stub.directory };
  const { status, stdout } = spawnSync('sh', args, { env, encoding: 'utf8' });
  expect([status, stdout.split('\n').length - 1]).toEqual([0, count]);
});
