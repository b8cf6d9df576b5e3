import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadScript } from '../../../../../adapters/shell/load-script.js';
import { createScripts } from '../../../../../adapters/shell/scripts.js';
import { maintenanceWatchdog } from '../../../../../adapters/systems/postgres/patroni/watchdog.js';
import { checkPatronictlScript } from '../../../../../adapters/systems/postgres/patroni/patronictl.js';
import { createStubHost, type StubHost } from '../../../../support/machines/stub-host.js';

const onLinux = test.runIf(process.platform === 'linux');
const ctx = { signal: new AbortController().signal };
let stub: StubHost;
let running: ChildProcess | undefined;
const at = (path: string): string => join(stub.directory, path);

beforeEach(() => {
  stub = createStubHost();
  stub.stand('patroni', 'echo begun; read -r end');
  // The fake responds from files named after its subcommands. `list` consumes one line per call and then
  // repeats the last line.
  stub.stand(
    'patronictl',
    `cd "$desk"; shift 2
     case $1 in
       show-config) cat show-config ;;
       list) said=$(head -n 1 list); [ "$(wc -l <list)" = 1 ] || sed -i 1d list; [ "$said" != silence ] || exit 1; echo "$said" ;;
       version) [ -e woken ] || { touch woken; exit; }; echo rollgate: >show-config; echo "$3: Patroni 4.1.5" ;;
       edit-config) : >show-config ;;
     esac`,
  );
  stub.stand('sleep', 'exec /bin/sleep 0.02');
  stub.write('show-config', '');
  stub.write('list', '"Role": "Leader"\n');
});
afterEach(() => {
  running?.stdin?.end();
  stub.remove();
});

const begin = async (
  program: string,
  args: string[],
  { argv0, env }: { readonly argv0?: string; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<void> => {
  running = spawn(program, args, {
    ...(argv0 !== undefined && { argv0 }),
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, ...env, desk: stub.directory },
  });
  running.stdin?.write(argv0 === undefined ? '' : 'begun');
  if (running.stdout) await once(running.stdout, 'data');
};
/** Starts a fake Patroni that manages `dataDir`. */
const beginPatroni = (dataDir: string): Promise<void> =>
  begin(at('bin/patroni'), [stub.write('config.yml', `postgresql:\n  data_dir: ${dataDir}\n`)]);
const run = async (script: string, args: readonly string[]): Promise<number> =>
  (await createScripts()(stub.machine).asLogin()(script, args, ctx)).code;
const runWatchdog = async (): Promise<string[]> => {
  const { script, args } = maintenanceWatchdog('orders', 'p1', at('data'));
  await run(script, args);
  return stub.calls('patronictl').map((call) => call.split(' ').slice(2).join(' '));
};

onLinux('R-SAGA-1: identifies Patroni by its exact data directory', async () => {
  stub.write('woken', '');
  await beginPatroni(`'${at('orders-archive')}/' # theirs`);
  expect(await run(checkPatronictlScript, [at('orders-archive'), 'orders', 'p1'])).toBe(0);
  expect(await run(checkPatronictlScript, [at('orders'), 'orders', 'p1'])).toBe(1);
});

onLinux('resolves a relative configuration path from the working directory of Patroni', async () => {
  stub.write('woken', '');
  const config = stub.write('config.yml', `postgresql:\n  data_dir: ${at('data')}\n`);
  await begin('/bin/sh', ['-c', 'cd "$desk"; exec bin/patroni config.yml']);
  expect(await run(checkPatronictlScript, [at('data'), 'orders', 'p1'])).toBe(0);
  expect(stub.calls('patronictl')[0]).toContain(`-c ${config} `);
});

onLinux('R-MIG-6: detects use_pg_rewind only in the postgresql section', async () => {
  const script = loadScript(
    import.meta.url,
    '../../../../../adapters/systems/postgres/patroni/find-rewind.sh',
  );
  const file = (more: string): string =>
    stub.write(
      'config.yml',
      `bootstrap:\n  use_pg_rewind: true\npostgresql:\n  data_dir: ${at('data')}\n  ${more}\n`,
    );
  const found = async (): Promise<string> =>
    (await createScripts()(stub.machine).asLogin()(script, [at('data')], ctx)).stdout.toString();
  await begin(at('bin/patroni'), [file('use_pg_rewind: false # use_pg_rewind: true')]);
  expect(await found()).toBe('');
  const path = file('use_pg_rewind: True');
  expect(await found()).toBe(`${path}\n`);
});

onLinux('prints the callbacks that are not commented out', async () => {
  const script = loadScript(
    import.meta.url,
    '../../../../../adapters/systems/postgres/patroni/print-callbacks.sh',
  );
  await beginPatroni(`${at('data')}\n  callbacks:\n    on_stop: /bin/vip\n    # on_start: /bin/vip`);
  const { stdout } = await createScripts()(stub.machine).asLogin()(script, [at('data')], ctx);
  expect(stdout.toString().trim()).toBe('on_stop: /bin/vip');
});

onLinux('R-PLAN-2: detects a REST API that rejects patronictl', async () => {
  await beginPatroni(at('data'));
  stub.stand('patronictl', 'echo "p1: failed to get version: certificate verify failed"');
  expect(await run(checkPatronictlScript, [at('data'), 'orders', 'p1'])).toBe(1);
});

onLinux('R-SAFE-2: does not execute a path injected into a process title', async () => {
  const config = stub.write('config.yml', `postgresql:\n  data_dir: ${at('orders')}\n`);
  await begin('cat', [], { argv0: `postgres: x\n${at('bin/patroni')}\n${config}` });
  expect(await run(checkPatronictlScript, [at('orders'), 'orders', 'p1'])).toBe(1);
});

onLinux("R-SAGA-1: patronictl inherits Patroni's environment", async () => {
  const password = String.raw`it's $HOME\n=`;
  const env = { PATRONI_POSTGRESQL_DATA_DIR: at('data'), PATRONI_RESTAPI_PASSWORD: password };
  await begin(at('bin/patroni'), [stub.write('config.yml', 'scope: orders\n')], { env });
  stub.stand('patronictl', 'printenv PATRONI_RESTAPI_PASSWORD >"$desk/password"; echo "p1: Patroni 4.1.5"');
  expect(await run(checkPatronictlScript, [at('data'), 'orders', 'p1'])).toBe(0);
  expect(stub.read('password')).toBe(`${password}\n`);
});

onLinux('R-SAGA-1: ends a maintenance mode that a stalled Patroni enabled late', async () => {
  await beginPatroni(at('data'));
  expect(await runWatchdog()).toEqual(
    expect.arrayContaining(['resume', 'edit-config --quiet --force -s pause=null -s rollgate=null']),
  );
});

const stoppedByUs = '{"by":"rollgate","was":"primary"}\n';
onLinux('R-TRUTH-2: restarts a fenced primary after confirming there is no leader', async () => {
  await beginPatroni(at('data'));
  stub.write('show-config', 'rollgate:\n');
  stub.write('data/standby.signal', stoppedByUs);
  stub.write('list', 'silence\n"Role": "Replica"\n"Role": "Leader"\n');
  expect(await runWatchdog()).toContain('restart --force orders p1');
  expect(existsSync(at('data/standby.signal'))).toBe(false);
});

onLinux(
  'R-TRUTH-2: restarts a fenced primary as a standby if the candidate may have been promoted',
  async () => {
    const guard = '{"was":"primary","heir":"p2","promoting":true}\n';
    await beginPatroni(at('data'));
    stub.write('show-config', 'rollgate:\n');
    stub.write('data/standby.signal', guard);
    stub.write('list', '"Role": "Replica"\n');
    const calls = await runWatchdog();
    expect(calls.filter((call) => /^(restart|resume|list)/.test(call))).toEqual([
      'list -f json',
      'restart --force orders p1',
      'resume',
    ]);
    expect(stub.read('data/standby.signal')).toBe(guard);
  },
);

onLinux.each([
  ['callbacks:\n    on_stop: /bin/vip\n    # on_role_change: /bin/vip', {}, ''],
  ['callbacks: { on_role_change: /bin/vip }', {}, 'callbacks: { on_role_change: /bin/vip }'],
  ['pre_promote: /bin/fence', {}, 'pre_promote: /bin/fence'],
  ['\n"citus":\n  group: 1', {}, '"citus":'],
  ['', { PATRONI_CITUS_GROUP: '1' }, 'PATRONI_CITUS_GROUP'],
])('finds the settings that need a promotion by Patroni: %j %j', async (text, env, found) => {
  const path = '../../../../../adapters/systems/postgres/patroni/print-promotion-hooks.sh';
  const config = stub.write('config.yml', `postgresql:\n  data_dir: ${at('data')}\n  ${text}\n`);
  await begin(at('bin/patroni'), [config], { env });
  const script = loadScript(import.meta.url, path);
  const { code, stdout } = await createScripts()(stub.machine).asLogin()(script, [at('data')], ctx);
  expect([code, stdout.toString().trim()]).toEqual([0, found]);
});

onLinux('R-TRUTH-2: ignores the leader of another Citus group', async () => {
  await beginPatroni(at('data'));
  stub.write('show-config', 'rollgate:\n');
  stub.write('data/standby.signal', stoppedByUs);
  const member = (group: number, name: string, role: string): object => ({
    Cluster: 'orders',
    Group: group,
    Member: name,
    Host: '10.0.0.1',
    Role: role,
    State: 'running',
    TL: 1,
  });
  const list = (role: string): string =>
    JSON.stringify([member(1, 'p1', role), member(1, 'p2', 'Replica'), member(10, 'w1', 'Leader')])
      .replaceAll('":', '": ')
      .replaceAll(',"', ', "')
      .replaceAll('},{', '}, {');
  stub.write('list', `${list('Replica')}\n${list('Leader')}\n`);
  expect(await runWatchdog()).toContain('restart --force orders p1');
});

onLinux('R-TRUTH-2: keeps a node fenced once another leader has been seen', async () => {
  await beginPatroni(at('data'));
  stub.write('show-config', 'rollgate:\n');
  stub.write('data/standby.signal', stoppedByUs);
  stub.write('list', '"Role": "Leader"\nsilence\n"Role": "Leader"\n');
  expect(await runWatchdog()).not.toContain('restart --force orders p1');
  expect(stub.read('data/standby.signal')).toBe(stoppedByUs);
});

onLinux('does not search a data directory named patroni for the configuration', async () => {
  stub.write('woken', '');
  stub.write('patroni/backup.yml', `postgresql:\n  data_dir: ${at('patroni')}\n`);
  await begin('sh', ['-c', 'echo begun; read -r end', 'rollgate', at('patroni')]);
  expect(await run(checkPatronictlScript, [at('patroni'), 'orders', 'p1'])).toBe(1);
});
