import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { armWatchdog } from '../../../adapters/shell/watchdog.js';
import { createScripts } from '../../../adapters/shell/scripts.js';
import { createStubHost, type StubHost } from '../../support/machines/stub-host.js';
import { adminScripts } from '../../../adapters/shell/admin-scripts.js';

const ctx = { signal: new AbortController().signal };
let stub: StubHost;
beforeEach(() => {
  stub = createStubHost();
});
afterEach(() => stub.remove());

test.each([
  { login: 'db', uid: 70, as: [], root: ['sudo -n true'], owner: [] },
  { login: 'root', uid: 0, as: ['runuser -u db -- /bin/sh'], root: [], owner: ['runuser -u db -- true'] },
  {
    login: 'rollgate',
    uid: 1000,
    as: ['sudo -n -u db -- /bin/sh'],
    root: ['sudo -n true'],
    owner: ['sudo -n -u db -- true'],
  },
])(
  'R-HOST-4: login $login switches users with the appropriate command',
  async ({ login, uid, as, root, owner }) => {
    stub.login(login, uid);
    const scripts = createScripts()(stub.machine);
    const asked = async (script: string, run = scripts.asLogin('db')): Promise<string[]> => {
      const before = stub.calls().length;
      expect(await run(script, [], ctx)).toMatchObject({ code: 0 });
      return stub
        .calls()
        .slice(before)
        .filter((call) => /^(?:sudo|runuser) /.test(call));
    };
    expect(await asked('true', scripts.as('db'))).toEqual(as);
    expect(await asked('as_root true')).toEqual(root);
    expect(await asked('as_owner true')).toEqual(owner);
  },
);

test.each([
  { where: '0::/user.slice/user-0.slice/session-2.scope', killed: true, lasts: true },
  { where: '0::/system.slice/cron.service', killed: true, lasts: true },
  { where: '0::/user.slice/user-7.slice/session-2.scope', killed: false, lasts: true },
  { where: '0::/user.slice/user-7.slice/session-2.scope', killed: true, lasts: false },
])(
  'R-SAGA-1: arms a watchdog in $where only if it survives logout (KillUserProcesses: $killed)',
  async (login) => {
    stub.stand(
      'cat',
      `if [ "$1" = /proc/self/cgroup ]; then echo '${login.where}'; else exec /bin/cat "$@"; fi`,
    );
    stub.stand('busctl', `echo 'b ${String(login.killed)}'`);
    const run = createScripts()(stub.machine).asLogin();
    const watchdog = { name: 'e', afterMs: 60_000, script: 'true', args: [] };
    const taken = armWatchdog(run, watchdog, ctx);
    if (login.lasts) expect(await taken).toBe(true);
    else await expect(taken).rejects.toThrow('KillUserProcesses=no');
  },
);

test('R-HOST-4: limits concurrent connections to a host and lets queued calls be canceled', async () => {
  const scripts = createScripts()(stub.machine);
  const together = `touch "$desk/running-$$"; ls "$desk" | grep -c running; sleep 0.2; rm "$desk/running-$$"`;
  const all = Array.from({ length: 12 }, (_, i) =>
    (i % 2 === 0 ? scripts.asLogin() : scripts.as(userInfo().username))(together, [], ctx),
  );
  const leaving = new AbortController();
  const left = scripts.asLogin()('true', [], { signal: leaving.signal });
  leaving.abort(new Error('left'));
  await expect(left).rejects.toThrow('left');
  const counts = (await Promise.all(all)).map(({ stdout }) => Number(stdout.toString()));
  expect(counts).toHaveLength(12);
  expect(Math.max(...counts)).toBeGreaterThan(1);
  expect(Math.max(...counts)).toBeLessThanOrEqual(5);
});

test('R-HOST-4: scripts of two users keep reusing the same connections', async () => {
  const scripts = createScripts()(stub.machine);
  const shells = new Set<string>();
  for (let round = 0; round < 3; round++) {
    for (const run of [scripts.asLogin(), scripts.as(userInfo().username)]) {
      const results = await Promise.all([1, 2, 3, 4].map(() => run('echo $$', [], ctx)));
      for (const { stdout } of results) shells.add(stdout.toString());
    }
  }
  expect(shells.size).toBe(8);
});

test('R-HOST-4: a connection that fails to open does not leak a pool slot', async () => {
  const run = createScripts()({ kind: 'command', command: ['no\0program'] }).asLogin();
  for (let i = 0; i < 7; i++) await expect(run('true', [], ctx)).rejects.toThrow(/null bytes/);
});

test.each([
  ['Host key verification failed.', /: ssh rollgate@db-1 true$/],
  ['rollgate@db-1: Permission denied (publickey).', /: ssh-copy-id rollgate@db-1$/],
  ['ssh: connect to host db-1 port 22: No route to host', /No route to host \(.*code 255\)$/],
])('R-HOST-4: reports the ssh error "%s" with any applicable fix', async (said, message) => {
  stub.stand('ssh', `echo '${said}' >&2; exit 255`);
  vi.stubEnv('desk', stub.directory);
  vi.stubEnv('PATH', `${join(stub.directory, 'bin')}:${process.env['PATH'] ?? ''}`);
  try {
    const run = createScripts()({ kind: 'ssh', destination: 'rollgate@db-1' }).asLogin();
    await expect(run('true', [], ctx)).rejects.toThrow(message);
  } finally {
    vi.unstubAllEnvs();
  }
});

test.each([
  { uid: 0, sudo: 'exit 1' },
  { uid: 1000, sudo: 'shift 4; exec "$@"' },
  { uid: 1000, sudo: 'read -r password; [ "$password" = "echo secret" ] && shift 4 && exec "$@"' },
])("an administrator's script runs without executing the password (%o)", async ({ uid, sudo }) => {
  stub.stand('id', `echo ${uid}`);
  stub.stand('sudo', sudo);
  const asRoot = adminScripts(createScripts()(stub.machine).asLogin(), 'echo secret').asLogin();
  const { code, stdout } = await asRoot('echo "$1"', ['two words'], ctx);
  expect([code, stdout.toString()]).toEqual([0, 'two words\n']);
});

test("an unset variable ends a script, but not an operator's command that the script runs", async () => {
  stub.login('root', 0);
  const scripts = createScripts()(stub.machine);
  const admin = adminScripts(scripts.asLogin(), '');
  const script = 'printf %s "$not_set/data"';
  for (const run of [scripts.asLogin(), scripts.as('db'), admin.asLogin(), admin.as('db')]) {
    const { code, stdout } = await run(script, [], ctx);
    expect(code).not.toBe(0);
    expect(stdout.toString()).toBe('');
    expect((await run('"$@"', ['sh', '-c', script], ctx)).stdout.toString()).toBe('/data');
  }
});
