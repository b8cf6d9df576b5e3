import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadScript } from '../../../../adapters/shell/load-script.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

let stub: StubHost;
const at = (path: string): string => join(stub.directory, path);
const load = (name: string): string =>
  loadScript(import.meta.url, `../../../../adapters/systems/postgres/${name}.sh`);
const workDirs = (): string[] => readdirSync(stub.directory).filter((name) => name.includes('throwaway'));

/** The worker always sets these variables, but the stubs ignore their values. */
const unused =
  `TCP_CONNINFO SOCKET_CONNINFO SOURCE_DATABASE SUPERUSER INSTANCE_SETTINGS RESTORED_DIGEST RESTORE_ROLE
  CREATE_DATABASE_SQL GRANT_SQL OLD_INITDB_OPTIONS NEW_INITDB_OPTIONS PORT HBA_FILE SAMPLES_SQL EXECUTE_SQL
  LOOPBACK_CONNINFO OLD_COLLATIONS_SQL NEW_COLLATIONS_SQL`.split(/\s+/);

function run(name: string, args: readonly string[], more: Readonly<Record<string, string>> = {}) {
  const env = {
    ...Object.fromEntries(unused.map((name) => [name, ''])),
    desk: stub.directory,
    PATH: `${at('bin')}:${process.env['PATH'] ?? ''}`,
    TMPDIR: stub.directory,
    REMOVE_SCRIPT: load('scratch/remove'),
    BOOTSTRAP_CONNINFO: 'host=socket',
    SYSTEM_IDENTIFIER: '7',
    SOURCE_PASSWORD: 'secret',
    NEEDED_KB: '1',
    MODE: 'copy',
    SAMPLE_BYTES: '1',
    ...more,
  };
  return spawnSync('sh', ['-c', load(name), 'sh', ...args], { env, encoding: 'utf8' });
}
const restore = (env?: Record<string, string>) => run('scratch/restore', [at('bin'), 'shop'], env);
const trial = () => run('in-place/checks/trial', [at('data'), at('bin'), at('bin'), 'shop']);
const stubRestore = (script: string) =>
  stub.stand(
    'pg_restore',
    `case $1 in --list) echo '1; 2 3 VIEW public v app' ;; --no-owner) ${script} ;; esac`,
  );

describe.runIf(process.platform === 'linux')('the scripts for throwaway instances', () => {
  beforeEach(() => {
    stub = createStubHost();
    for (const tool of ['pg_dump', 'pg_dumpall', 'pg_upgrade']) stub.stand(tool);
    stub.stand('unshare', 'shift 2; exec "$@"');
    stubRestore('true');
    stub.stand('psql', 'case $* in *system_identifier*) echo 7 ;; esac');
    stub.stand('initdb', 'mkdir "$2"');
    const server = `for (const signal of ['SIGINT', 'SIGQUIT']) process.on(signal, () => process.exit());
      fs.writeFileSync('postmaster.pid', process.pid + os.EOL + 'ready'); setTimeout(() => {}, 30000)`;
    stub.stand(
      'postgres',
      `[ $1 != --single ] || exec cat >"$desk/single"; env >"$desk/env"; printf $$ >"$desk/pid"; cd "$2" && exec ${process.execPath} -e "${server}"`,
    );
  });
  afterEach(() => stub.remove());

  it('hides the password from the instance, and does not restore the same schema twice', () => {
    const [digest = ''] = restore().stdout.split('\n');
    expect(readFileSync(at('env'), 'utf8')).not.toContain('secret');
    expect(restore({ RESTORED_DIGEST: digest })).toMatchObject({ status: 0, stdout: `${digest}\n` });
    expect(workDirs()).toEqual([]);
  });

  it('prints the errors of a restore', () => {
    stubRestore(`printf 'pg_restore: error: no column\\nerrors ignored on restore' >&2; exit 1`);
    expect(restore().stdout).toContain('rollgate-database\npg_restore: error: no column\n');
  });

  it("runs users' code, on at most 100 rows, only if the instance has no network", () => {
    stub.stand(
      'psql',
      `case $* in *system_identifier*) echo 7 ;; *'TO STDOUT'*) seq 500 ;; *'FROM STDIN'*) wc -l ;; *-XAtq*) cat ;; esac`,
    );
    const env = {
      SAMPLES_SQL: 'staging t (v)',
      EXECUTE_SQL: 'executed',
      OLD_DEFINITIONS_SQL: 'same\na',
      NEW_DEFINITIONS_SQL: 'b\nsame',
    };
    expect(restore(env).stdout).toMatch(/^\w+\nrollgate-database\nold a\nnew b\n100\nexecuted\n$/);
    expect(stub.calls().join('\n')).toMatch(/unshare --user --net \S+postgres/);
    stub.stand('unshare', 'exit 1');
    expect(restore(env).stdout).toMatch(/^\w+\nnot-isolated\nrollgate-database\nold a\nnew b\n$/);
  });

  it('supplies the function that a newer pg_dump expects of the old server', () => {
    stub.stand('pg_dump', ': pg_attver');
    expect(trial().status).toBe(0);
    expect(readFileSync(at('single'), 'utf8')).toContain('attribute_versions');
  });

  it('stops and removes the instance after the script is killed', async () => {
    stubRestore('kill -s KILL $PPID');
    expect(restore().signal).toBe('SIGKILL');
    await expect.poll(workDirs, { timeout: 10_000 }).toEqual([]);
    expect(existsSync(`/proc/${readFileSync(at('pid'), 'utf8')}/cwd`)).toBe(false);
  });

  it('rejects another server, and removes only marked directories that a host crash left', () => {
    stub.write('rollgate-throwaway.marked/throwaway', '');
    stub.write('rollgate-throwaway.others/file', '');
    expect(restore({ SYSTEM_IDENTIFIER: '8' }).status).toBe(1);
    expect(workDirs()).toEqual(['rollgate-throwaway.others']);
  });

  it('distinguishes a rejected login from other failures', () => {
    const login = (env?: Record<string, string>) => run('in-place/checks/login', [at('bin')], env);
    expect(login().status).toBe(0);
    expect(login({ NEEDED_KB: '999999999999' }).status).toBe(1);
    stub.stand('psql', 'echo no pg_hba.conf entry >&2; exit 2');
    expect(login()).toMatchObject({
      status: 3,
      stderr: expect.stringContaining('no pg_hba.conf entry') as unknown,
    });
    expect(workDirs()).toEqual([]);
  });

  it('does nothing without enough disk space', () => {
    expect(restore({ NEEDED_KB: '999999999999' }).status).toBe(1);
    expect(stub.calls()).toEqual(['unshare --user --net true']);
  });

  it('times a trial, and reports the details of a failed one', () => {
    expect(trial().stdout).toMatch(/^check \d+\nupgrade \d+\nstart \d+\nwrite \d+\n$/);
    stub.stand('pg_upgrade', 'echo public.orders >tables.txt; exit 1');
    expect(trial()).toMatchObject({ status: 1, stderr: 'public.orders\n' });
    expect(workDirs()).toEqual([]);
  });

  it('tests the transfer modes of each directory without leaving files', () => {
    stub.write('data/PG_VERSION', '14');
    const { stdout } = run('in-place/checks/disks', [at('data'), at('18/main'), at('data')]);
    expect(stdout).toMatch(/^(\d+ \d+ copy link( clone)?\n){2}$/);
    expect(readdirSync(at('data'))).toEqual(['PG_VERSION']);
  });
});
