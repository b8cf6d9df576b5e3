import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { readKeptFiles } from '../../../support/kept-files.js';

let stub: StubHost;
const at = (path: string): string => join(stub.directory, path);

/** Runs a storage script. Returns its stdout, or `failed: ` and its stderr. */
function run(name: string, ...args: string[]): string {
  const script = loadScript(import.meta.url, `../../../../adapters/systems/postgres/storage/${name}.sh`);
  const env = { desk: stub.directory, PATH: `${at('bin')}:${process.env['PATH'] ?? ''}` };
  const options = { env, encoding: 'utf8', input: 'a\t2\t7\nb\t3\t8\n' } as const;
  const { status, stdout, stderr } = spawnSync('sh', ['-c', script, 'sh', at('data'), ...args], options);
  return status === 0 ? stdout : `failed: ${stderr}`;
}

const wal = (number: number): string => `pg_wal/00000001000000000000000${number}`;

/**
 * Writes a fake WAL segment. For a recycled segment, `was` is the previous number, which its header retains.
 */
function segment(storage: string, number: number, records: number, was = number): void {
  const head = Buffer.alloc(16);
  head.set(new Uint8Array(BigUint64Array.of(BigInt(was) << 24n).buffer), 8);
  writeFileSync(
    at(`${storage}/${wal(number)}`),
    Buffer.concat([head, Buffer.from('\nrmgr'.repeat(records))]),
  );
}
const records = (number: number): number =>
  readFileSync(at(`data/${wal(number)}`), 'latin1').split('rmgr').length - 1;

function buildStorage(): void {
  expect(run('begin', at('new'), 'wanted', 'run', at('data/postgresql.conf'))).toBe('');
  expect(run('copy', 'host=here', 'slot')).toBe('');
  expect(run('prepare-copy', '0/5', '1')).toBe('');
}

describe.runIf(process.platform === 'linux')('R-MIG-6: the storage change scripts', () => {
  beforeEach(() => {
    stub = createStubHost();
    for (const name of ['base', 'pg_tblspc', 'pg_replslot', 'pg_wal/archive_status', 'pg_logical/mappings'])
      mkdirSync(at(`data/${name}`), { recursive: true });
    stub.write('data/standby.signal', '');
    stub.write('data/postmaster.opts', `${at('bin/postgres')} "-D" "data"\n`);
    stub.write(
      'data/global/pg_control',
      `Data page checksum version: 0\nBytes per WAL segment: ${2 ** 24}\nMinimum recovery ending location: 0/4\nLatest checkpoint's REDO WAL file: ${wal(1).slice(7)}\n`,
    );
    segment('data', 1, 1);
    for (const name of ['sync', 'pg_verifybackup']) stub.stand(name);
    stub.stand('pg_controldata', 'cat "$1/global/pg_control"');
    stub.stand('pg_waldump', 'tail -c +17 "$1"');
    stub.stand('pg_basebackup', 'cp -a "$desk/data/." "$2" && touch "$2/backup_manifest"');
    stub.stand('pg_checksums', `sed -i 's/version: 0/version: 1/' "$3/global/pg_control"`);
    const server = `process.on('SIGINT', () => { fs.rmSync('postmaster.pid'); process.exit(); });
      fs.writeFileSync('postmaster.pid', String(process.pid)); setTimeout(() => {}, 30000)`;
    stub.stand(
      'postgres',
      `[ "$4" != -C ] || exit 0; ulimit -c 0; cd "$2" && exec ${process.execPath} -e "${server}"`,
    );
    stub.stand(
      'psql',
      `case $* in
         *host=good*) grep -qxF '*:*:*:me:secret' "$PGPASSFILE" && echo '42|1' ;;
         *pg_is_in_recovery*) [ -s "$desk/new/postmaster.pid" ] && echo 't|t|0/5' ;;
         *databases) echo one ;;
         *one) cat "$desk/sums" ;;
       esac`,
    );
  });
  afterEach(() => stub.remove());

  it('report blockers and leave nonempty directories unchanged', () => {
    expect(run('inspect', at('new/below'))).toBe('');
    stub.write('data.rollgate-other/theirs', '');
    expect(run('inspect', at('new'))).toBe(`occupied ${at('data.rollgate-other')}\n`);
    rmSync(at('data.rollgate-other'), { recursive: true });
    stub.write('new/theirs', '');
    expect(run('begin', at('new'), 'wanted', 'run', '')).toMatch(/is not empty/);
    expect(run('drop', 'new')).toBe('');
    expect(readdirSync(at('new'))).toEqual(['theirs']);
    for (const name of ['mv', 'perl', 'python3']) stub.stand(name, 'exit 1');
    stub.stand('df', 'echo 1024');
    expect(run('inspect', at('new'))).toMatch(
      /^no_atomic_swap .*\noccupied .*\ninsufficient_space 1 MiB free/,
    );
    stub.stand('mktemp', 'exit 1');
    expect(run('inspect', '')).toMatch(/^not_writable /);
  });

  it('log in to the node with its replication password and leave no copy of it', () => {
    const file = stub.write('pgpass', 'leader:5432:*:me:secret');
    expect(run('log-in', 'try', '42', file, 'leader', 'host=bad', 'host=good')).toBe('1\n');
    expect(run('log-in', 'try', '43', file, 'leader', 'host=good')).toMatch(/^failed/);
    expect(readdirSync(stub.directory).filter((name) => name.startsWith('data.'))).toEqual([]);
  });

  it('compare only at the LSN of the recorded checksums, and report a server exit', () => {
    buildStorage();
    expect(run('save-checksums', '0', '0/5')).toBe('');
    stub.write('sums', 'b\t3\t9\na\t2\t7\nc\t0\n');
    expect(run('compare', '0/5', 'databases', 'sums')).toBe('2 5\n\n2\nb\nc\n');
    expect(run('compared-rows')).toBe('5\n5\n');
    expect(run('save-checksums', '0', '0/5')).toBe('');
    expect(run('compared-rows')).toBe('5\n');
    expect(run('compare', '0/4', 'databases', 'sums')).toMatch(/recorded at LSN 0\/4/);
    expect(run('start-shadow', '0/5')).toBe('');
    expect(run('stop-shadow')).toBe('0/4\n');
    stub.stand('postgres', 'echo "FATAL:  no memory"');
    expect(run('start-shadow', '0/5')).toMatch(/exited: FATAL: {2}no memory/);
  });

  it.each([
    ['leaves recovery', 't|f|0/4', /unexpectedly left recovery/],
    ['stalls', 'f|t|0/4', /no progress toward LSN 0\/5 .* 0\/4/],
  ])('fail if the temporary standby %s', (_, row, error) => {
    buildStorage();
    stub.stand('psql', `until [ -s "$desk/new/postmaster.pid" ]; do sleep 0.05; done; echo '${row}'`);
    // Each call advances the clock by 100 seconds.
    stub.stand('date', 'echo "$(grep -c ^date "$desk/calls")00"');
    expect(run('start-shadow', '0/5')).toMatch(error);
    expect(run('stop-shadow')).toBe('0/4\n');
  });

  it('cut over only with complete WAL, and copy nothing corrupt back in a rollback', async () => {
    buildStorage();
    segment('data', 1, 5);
    segment('data', 3, 2);
    segment('data', 4, 9, 0);
    stub.write('data/postgresql.conf', 'good');
    stub.write('data/pg_wal/archive_status/x.ready', '');
    expect(run('cut-over', 'new')).toMatch(/WAL segment 0+2 /);
    expect(realpathSync(at('data'))).toBe(at('data'));
    segment('data', 2, 1);
    expect([run('cut-over', 'new'), run('cut-over', 'new')]).toEqual(['', '']);
    expect(run('status', at('new'))).toBe(`${at('new')}\n1\nthere\ncut-over\nwanted\nrun\n\nyes\n`);
    expect([records(1), records(3), existsSync(at(`data/${wal(4)}`))]).toEqual([5, 2, false]);
    expect(readdirSync(at('new/pg_wal/archive_status'))).toEqual(['x.ready']);
    expect(run('drop', 'new')).toMatch(/cannot remove the new storage/);

    segment('new', 1, 2);
    segment('new', 3, 4);
    stub.write('new/global/pg_control', '');
    stub.write('new/postgresql.conf', 'broken');
    expect(run('cut-over', 'old')).toBe('');
    expect([records(1), records(3), stub.read('data/postgresql.conf')]).toEqual([5, 4, 'good']);
    expect([run('drop', 'new'), run('drop', 'new'), run('remove-state')]).toEqual(['', '', '']);
    expect(await readKeptFiles(at('data'))).toEqual({ 'postgresql.conf': 'broken' });
  });

  it('leave nothing behind if the old storage has only outdated copies of other files', () => {
    stub.write('data/postgresql.auto.conf', 'first');
    buildStorage();
    stub.write('data/postgresql.auto.conf', 'second');
    expect(run('cut-over', 'new')).toBe('');
    stub.write('data/postgresql.auto.conf', 'third');
    expect([run('drop', 'old'), run('remove-state')]).toEqual(['', '']);
    expect(readdirSync(stub.directory).sort()).toEqual(['bin', 'calls', 'data', 'home', 'new']);
  });

  it.each([
    ['a finalization', 'drop'],
    ['a rollback', 'cut-over'],
  ])("keep and list the operator's files in the old storage in %s", async (_, script) => {
    for (const name of ['archive.sh', 'dumps/nightly', 'linked']) stub.write(`data/${name}`, 'copied');
    buildStorage();
    stub.write('data/pg_wal/notes', 'never copied');
    expect(run('cut-over', 'new')).toBe('');
    const later = { 'dumps/nightly': 'rewritten', 'dumps/a b': 'added' };
    for (const [name, text] of Object.entries(later)) stub.write(`data.rollgate-other/${name}`, text);
    rmSync(at('data/linked'));
    symlinkSync(at('data.rollgate-other/linked'), at('data/linked'));
    expect([run(script, 'old'), run(script, 'old')]).toEqual(['', '']);
    expect(await readKeptFiles(at('data'))).toEqual({
      ...later,
      linked: 'copied',
      'pg_wal/notes': 'never copied',
    });
    expect(stub.read('data/archive.sh')).toBe('copied');
  });

  it('keep unknown files among the relation files, and leave them in a storage that becomes active', async () => {
    buildStorage();
    const unknown = {
      'base/5/1259.20270101': 'a',
      'base/pgsql_tmp/notes': 'd',
      'base/5.bak/1259': 'b',
      'global/pg_control.20270101': 'c',
    };
    for (const [name, text] of Object.entries(unknown)) stub.write(`data/${name}`, text);
    for (const name of ['base/5/1259_fsm', 'base/5/1259.1', 'global/1262'])
      stub.write(`data/${name}`, 'rows');
    stub.write('new/global/extension.map', 'needed');
    expect([run('cut-over', 'new'), run('drop', 'old')]).toEqual(['', '']);
    expect(await readKeptFiles(at('data'))).toEqual(unknown);
    expect(stub.read('data/global/extension.map')).toBe('needed');
  });

  it.each([
    ['copy', ['host=here', 'slot']],
    ['drop', ['new']],
  ])("%s keeps the operator's file in an incomplete base backup", async (script, args) => {
    expect(run('begin', at('new'), 'wanted', 'run', '')).toBe('');
    stub.write('data/archive.sh', 'complete');
    stub.write('new/archive.sh', 'comp');
    stub.write('new/dump', 'rows');
    expect(run(script, ...args)).toBe('');
    expect(await readKeptFiles(at('data'))).toEqual({ dump: 'rows' });
  });
});
