import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { scriptNamed } from '../../../../adapters/systems/postgres/in-place/state.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

type Role = 'primary' | 'replica';
let stub: StubHost;
let mode: string;
const at = (path: string): string => join(stub.directory, path);

function attempt(role: Role, script: string, args: readonly string[] = [], input = '') {
  const [old, next] = [at(`${role}/14`), at(`${role}/18`)];
  const env = {
    desk: stub.directory,
    PATH: `${at('bin')}:${process.env['PATH'] ?? ''}`,
    RECORD: '{}',
    VARIABLES: `from=14 to=18 mode=${mode} role=${role} compressor=gzip archives_wal=true old_bin=${at('bin')} new_bin=${at('bin')}
      old_data=${old} retired_data=${old} staged_data=${next} new_data=${next} host_state_dir=${old}.host
      stale_databases=shop invalidate_indexes=UPDATE superuser=postgres initdb_options= new_config_file=${next}/postgresql.conf`,
  };
  return spawnSync('sh', ['-uc', script, 'sh', old, ...args], { env, input, encoding: 'utf8' });
}

function run(role: Role, name: string, args: readonly string[] = [], input = ''): string {
  const { status, stdout, stderr } = attempt(role, scriptNamed(name), args, input);
  expect(status, stderr).toBe(0);
  return stdout.trim();
}
const fails = (role: Role, name: string, ...args: string[]): boolean =>
  attempt(role, scriptNamed(name), args).status !== 0;

function prepare(role: Role): void {
  stub.write(
    `${role}/14/global/pg_control`,
    'Database cluster state: shut down\nLatest checkpoint location: 0/5\n',
  );
  for (const file of ['100', '101', '102', '103', '103_fsm', '104'])
    stub.write(`${role}/14/base/5/${file}`, 'rows');
  for (const file of ['wal/archive_status/1.done', 'space/PG_14_1/5/200']) stub.write(`${role}/${file}`, '');
  mkdirSync(at(`${role}/14/pg_tblspc`));
  symlinkSync(at(`${role}/wal`), at(`${role}/14/pg_wal`));
  symlinkSync(at(`${role}/space`), at(`${role}/14/pg_tblspc/9`));
  stub.write(`${role}/18/postgresql.auto.conf`, 'own');
  run(role, 'reserve');
  run(role, 'prepare');
}

function exposePrimary(): void {
  prepare('primary');
  run('primary', 'fence');
  run('primary', 'upgrade', ['false']);
  run('primary', 'expose', ['2', 'gate']);
}

describe.runIf(process.platform === 'linux')('the scripts that convert a cluster in place', () => {
  beforeEach(() => {
    stub = createStubHost();
    mode = 'link';
    stub.stand('sync');
    stub.stand('pg_controldata', 'cat "$1/global/pg_control"');
    stub.stand(
      'initdb',
      '[ "$1" = --sync-only ] || { mkdir -p "$2/global" "$2/base/5" && echo "Database system identifier: 2" >"$2/global/pg_control"; }',
    );
    // Relation 104 is unlogged, and relation 200 is renamed.
    stub.stand(
      'pg_upgrade',
      `link() { echo "linking \\"$1\\" to \\"$2\\""; ln "$1" "$2"; }; space=$desk/primary/space
       cp -a "$6/pg_tblspc" "$8/" && mkdir -p "$space/PG_18_1/6" && touch "$8/base/5/104_init" "$8/base/5/1259"
       mv "$6/global/pg_control" "$6/global/pg_control.old" && link "$space/PG_14_1/5/200" "$space/PG_18_1/6/201" || exit
       for file in "$6"/base/5/*; do link "$file" "$8/base/5/\${file##*/}"; done; [ ! -e "$desk/fails" ]`,
    );
    const server = `process.on('SIGINT', () => process.exit()); fs.appendFileSync('global/pg_control', 'started');
      fs.writeFileSync('postmaster.pid', process.pid + '\\n' + process.argv[1]); setTimeout(() => {}, 30000)`;
    stub.stand(
      'postgres',
      `[ "$1" != --single ] && [ ! -e "$desk/fails" ] || exit 0
       ulimit -c 0; cd "$2" && exec ${process.execPath} -e "${server}" "\${STATUS:-ready}"`,
    );
  });
  afterEach(() => stub.remove());

  it.each(['link', 'clone', 'copy'])('builds a replica from its own files in %s mode', (selected) => {
    mode = selected;
    // The file system of the test may lack reflinks.
    stub.stand('cp', '[ "$1" != --reflink=always ] || shift; exec /bin/cp "$@"');
    for (const role of ['primary', 'replica'] as const) prepare(role);
    stub.write('primary/14/base/5/101', 'rows\0\0');
    stub.write('replica/14/base/5/102', 'r');
    for (const file of ['103', '103_fsm', '104']) rmSync(at(`replica/14/base/5/${file}`));
    run('replica', 'fence', ['shut down', run('primary', 'fence')]);
    run('primary', 'upgrade', ['true']);
    copyFileSync(
      at('primary/14.rollgate-upgrade/catalog.tar'),
      at('replica/14.rollgate-upgrade/catalog.tar'),
    );

    run('primary', 'select-differing', ['files'], `${run('replica', 'unpack')}\n`);
    expect(stub.read('primary/14.rollgate-upgrade/files.list').trim().split('\n').sort()).toEqual([
      'base/5/102',
      'base/5/103',
    ]);
    expect(readdirSync(at('replica/18.rollgate-build/base/5'))).toEqual([
      '100',
      '101',
      '102',
      '104_init',
      '1259',
    ]);
    expect(statSync(at('replica/space/PG_18_1/6/201')).nlink).toBe(mode === 'link' ? 2 : 1);
    expect(stub.calls('cp').some((call) => call.startsWith('--reflink=always'))).toBe(mode === 'clone');
  });

  it('recreates logical slots only if all were drained and no write followed', () => {
    prepare('primary');
    run('primary', 'try-plugins', ["LOAD 'pgoutput'"]);
    stub.write('primary/14/pg_replslot/feed/state', `${'\0'.repeat(80)}\x05\0\0\0`);
    expect(fails('primary', 'fence')).toBe(true);
    run('primary', 'record-slots', [
      '{}',
      "drained_lsn=0/1 known_slots=feed slot_databases=5 slot_statements='app create' advance_statements='app advance'",
    ]);
    stub.stand('pg_waldump', 'cat "$desk/wal"');
    const record = (manager: string, xid: number, text: string) =>
      `rmgr: ${manager} len (rec/tot): 1/ 1, tx: ${xid}, lsn: 0/2, desc: ${text}\n`;
    const insert = (database: number) =>
      record('Heap', 8, `INSERT off 1, blkref #0: rel 1663/${database}/16400 blk 0`);
    const end =
      record('Transaction', 7, 'COMMIT now; subxacts: 8') + record('XLOG', 0, 'CHECKPOINT_SHUTDOWN');
    for (const wal of [
      '',
      insert(5) + end,
      record('Heap', 7, 'TRUNCATE') + end,
      record('LogicalMessage', 0, 'MESSAGE non-transactional, prefix') + end,
    ]) {
      stub.write('wal', wal);
      expect(fails('primary', 'fence')).toBe(true);
    }
    stub.write('wal', insert(6) + end);
    run('primary', 'fence');
    for (const name of ['pg_ctl', 'psql']) stub.stand(name);
    run('primary', 'upgrade', ['false']);
    expect(stub.calls('psql')).toEqual([expect.stringContaining('-c create')]);
  });

  it('unfences the spare as a standby even if it cannot create a logical slot', () => {
    prepare('replica');
    run('replica', 'record-slots', ['{}', "spare_slot_statements='app create'"]);
    run('replica', 'fence');
    run('replica', 'status', ['decision', 'rollback']);
    run('replica', 'withdraw');
    run('replica', 'status', ['promoted', 'yes']);
    stub.stand('postgres', 'echo "FATAL: $(cat)"; exit 1');
    expect(run('replica', 'unfence')).toContain('FATAL: create');
    expect(readdirSync(at('replica/14'))).toContain('standby.signal');
  });

  it("lists a foreign file at the new version's path after a rollback", () => {
    prepare('replica');
    stub.write('replica/18/nightly.dump', 'foreign');
    run('replica', 'release', ['old']);
    expect(readdirSync(run('replica', 'retained'))).toEqual(['nightly.dump']);
  });

  it('rejects a path that is already in use, and leaves it unchanged', () => {
    stub.write('primary/18.rollgate-build/file', 'foreign');
    expect(fails('primary', 'reserve')).toBe(true);
    run('primary', 'release', ['old']);
    expect(readdirSync(at('primary'))).toEqual(['18.rollgate-build']);
  });

  it('moves the data back after an unclean shutdown, a different checkpoint or unarchived WAL', () => {
    prepare('primary');
    expect(fails('primary', 'fence', 'shut down in recovery')).toBe(true);
    expect(fails('primary', 'fence', 'shut down', '0/6')).toBe(true);
    stub.write('primary/wal/archive_status/2.ready', '');
    expect(fails('primary', 'fence')).toBe(true);
    expect(stub.read('primary/14/base/5/100')).toBe('rows');
  });

  it('ends a shutdown that hangs after its checkpoint', () => {
    prepare('primary');
    run('primary', 'decide-rollback', ['true']);
    const start =
      'STATUS=stopping postgres -D "$1" >/dev/null 2>&1 & until [ -s "$1/postmaster.pid" ]; do sleep 0.01; done';
    attempt('primary', start);
    run('primary', 'withdraw');
    expect(existsSync(`/proc/${parseInt(stub.read('primary/14/postmaster.pid'), 10)}/cwd`)).toBe(false);
  });

  it('repeats a failed pg_upgrade, opens irrevocably, and deletes only superseded files', () => {
    prepare('primary');
    stub.write('primary/14/backup.sql', 'dump');
    run('primary', 'fence');
    const marker = stub.write('fails', '');
    expect(fails('primary', 'upgrade', 'false')).toBe(true);
    rmSync(marker);
    run('primary', 'upgrade', ['false']);
    expect(stub.calls('postgres').at(-1)).toMatch(/^--single -b .* shop$/);
    expect(fails('primary', 'expose', '3')).toBe(true);
    run('primary', 'expose', ['2', 'gate']);
    run('primary', 'open', ['gate']);
    expect(stub.read('primary/18/postgresql.auto.conf')).toBe('own\n');
    expect(run('primary', 'decide-rollback', ['false'])).toBe('open');
    expect(run('primary', 'status', ['decision', 'rollback'])).toContain('decision open');
    for (const name of ['withdraw', 'unfence', 'stage-rebuild'])
      expect(fails('primary', name, 'new'), name).toBe(true);

    run('primary', 'remove-old', ['kept']);
    run('primary', 'release', ['new', 'rollgate-20260101T000000Z']);
    expect(readdirSync(run('primary', 'retained'))).toEqual(['backup.sql']);
    expect(readdirSync(at('primary'))).toEqual(['14.rollgate-20260101T000000Z', '18', 'space']);
    expect(readdirSync(at('primary/space'))).toEqual(['PG_18_1']);
  });

  it('keeps the old data of a promoted spare, and rebuilds WAL in a subdirectory of its volume', () => {
    stub.stand('mountpoint');
    prepare('replica');
    run('replica', 'fence');
    expect(fails('replica', 'remove-old', 'kept')).toBe(true);
    stub.write('replica/14.rollgate-fenced/standby.signal', '');
    run('replica', 'remove-old', ['kept']);
    run('replica', 'stage-rebuild', ['new']);
    expect(readdirSync(at('replica/wal'))).toEqual([]);
    expect(readlinkSync(at('replica/18/pg_wal'))).toBe(at('replica/wal/wal_18'));
  });

  it("lists foreign files in the placeholder and in linked directories, and restores the spare's own", () => {
    for (const version of [14, 18]) stub.write(`replica/${version}/bin/archive.sh`, 'own');
    prepare('replica');
    stub.write('replica/14/standby.signal', '');
    run('replica', 'fence');
    for (const file of ['14/nightly.dump', 'wal/20270101.dump', 'space/PG_14_1.saved/file'])
      stub.write(`replica/${file}`, 'foreign');
    run('replica', 'remove-old', ['kept']);
    run('replica', 'stage-rebuild', ['new']);
    for (const file of ['backup_label', 'bin/archive.sh']) stub.write(`replica/18/${file}`, 'of the primary');
    run('replica', 'restore-files', ['new']);
    run('replica', 'release', ['new', 'rollgate-20260101T000000Z']);
    const kept = run('replica', 'retained').split('\n');
    expect(kept.map((path) => readdirSync(path))).toEqual([['nightly.dump'], ['20270101.dump']]);
    expect(readdirSync(at('replica/space'))).toEqual(['PG_14_1.saved']);
    expect(stub.read('replica/18/bin/archive.sh')).toBe('own');
  });

  it('keeps a certificate that was renewed on the spare, and a foreign file among the relation files', () => {
    stub.write('replica/18/server.crt', 'expired');
    prepare('replica');
    for (const file of ['standby.signal', 'base/5/100.bak', 'base/5.bak/100'])
      stub.write(`replica/14/${file}`, '');
    run('replica', 'fence');
    stub.write('replica/18/server.crt', 'renewed');
    run('replica', 'remove-old', ['kept']);
    run('replica', 'stage-rebuild', ['new']);
    stub.write('replica/18/backup_label', '');
    run('replica', 'restore-files', ['new']);
    expect(stub.read('replica/18/server.crt')).toBe('renewed');
    expect(readdirSync(at('replica/14.rollgate-fenced/base/5'))).toEqual(['100.bak']);
    expect(readdirSync(at('replica/14.rollgate-fenced/base/5.bak'))).toEqual(['100']);
  });

  it('removes the new data only of a replica that was not promoted, and keeps foreign files', () => {
    prepare('replica');
    run('replica', 'fence');
    stub.write('replica/18.rollgate-build/global/pg_control', 'Database system identifier: 2\n');
    run('replica', 'expose', ['2']);
    stub.write('replica/18/nightly.dump', 'foreign');
    expect(run('replica', 'status', ['decision', 'rollback'])).toContain('promoted-new');
    run('replica', 'withdraw');
    const remove = () => attempt('replica', `${scriptNamed('build')}\nremove_build`).status;
    expect(remove()).toBe(1);
    stub.write('replica/18.rollgate-build/standby.signal', '');
    expect([remove(), remove()]).toEqual([0, 0]);
    expect(readdirSync(run('replica', 'retained'))).toEqual(['nightly.dump']);
  });

  it('saves and lists the foreign files in an incomplete base backup', () => {
    for (const file of ['backup_label', 'base/5/100', 'dumps/roles.sql'])
      stub.write(`replica/18/${file}`, '');
    stub.write('replica/18/audit.log', '');
    run('replica', 'save-from-clone', [at('replica/18')]);
    expect(readdirSync(at('replica/18'))).toEqual(['backup_label', 'base']);
    expect(readdirSync(`${run('replica', 'retained')}/dumps`)).toEqual(['roles.sql']);
  });

  it('restores linked files if the new version could not start, and then rejects the conversion', () => {
    exposePrimary();
    stub.write('fails', '');
    expect(fails('primary', 'try-start')).toBe(true);
    expect(run('primary', 'decide-rollback', ['true'])).toBe('rollback');
    run('primary', 'withdraw');
    run('primary', 'unfence');
    for (const name of ['fence', 'upgrade', 'expose', 'open'])
      expect(fails('primary', name, '2'), name).toBe(true);
    expect(readdirSync(at('primary/14/global'))).toEqual(['pg_control']);
    expect(readdirSync(at('primary/18'))).toEqual(['README.rollgate']);
  });

  it('never restores linked files on which the new version has run', () => {
    exposePrimary();
    run('primary', 'try-start');
    expect(run('primary', 'decide-rollback', ['true'])).toBe('open');
    expect(run('primary', 'decide-rollback', ['false'])).toBe('rollback');
    run('primary', 'withdraw');
    expect(fails('primary', 'unfence')).toBe(true);
    run('primary', 'stage-rebuild', ['old']);
    expect(readdirSync(at('primary/14'))).toEqual(['pg_tblspc', 'pg_wal', 'postgresql.auto.conf']);
  });
});
