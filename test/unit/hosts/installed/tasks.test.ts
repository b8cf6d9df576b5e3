import { readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import type { NodeTasks } from '../../../../core/ports/node/tasks.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { taskRootCommands } from '../../../../adapters/hosts/installed/tasks/commands.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { endOfJob, parseTask } from '../../../support/hosts/tasks.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { permitOnly } from '../../../support/machines/permit-only.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token: 2,
};
let stub: StubHost;
let tasks: NodeTasks;
beforeEach(() => {
  stub = createStubHost();
  stub.login('root', 0);
  for (const name of ['systemctl', 'apt-get', 'dpkg', 'rpm']) stub.stand(name);
  stub.stand('busctl', 'echo b false');
  stub.stand('apt', 'echo Listing...; echo postgresql-17/stable 17.10');
  stub.stand(
    'cat',
    'case $1 in */boot_id | /run/*) exec /bin/cat "$desk/${1##*/}" ;; esac; exec /bin/cat "$@"',
  );
  stub.write('boot_id', 'first\n');
  stub.write('packages', 'installed postgresql-17 17.5\ninstalled patroni 4.0\ninstalled etcd 3.5\n');
  stub.stand('dpkg-query', 'cat "$desk/packages"');
  stub.stand('apt-mark', '[ "$1" != showhold ] || echo etcd');
  ({ tasks } = createInstalledHost()(installedNode(stub, 'home', 'db')));
});
afterEach(() => stub.remove());

test.each(['installed', 'local'])(
  'runs a command once on a host of kind %s, and reports its output',
  async (kind) => {
    const { directory } = stub;
    if (kind === 'local')
      ({ tasks } = createLocalHost()({ ...installedNode(stub, '', ''), host: { kind, directory } }));
    const task = parseTask({
      command: ['sh', '-c', 'echo $ROLLGATE_NODE >>"$0/ran"; echo broken >&2; exit 3', directory],
    });
    expect(await tasks.preflight(task, ctx)).toEqual([]);
    await Promise.all([1, 2, 3].map(() => tasks.startJob('j', task, 'command', ctx)));
    expect(await endOfJob(tasks, 'j', ctx)).toMatchObject({ exitCode: 3, output: 'broken' });
    await expect(tasks.startJob('k', task, 'command', { ...ctx, token: 1 })).rejects.toMatchObject({
      code: 'EFFECT_OVERTAKEN',
    });
    expect(await tasks.jobState('k', ctx)).toEqual({ kind: 'absent' });
    expect(stub.read('ran')).toBe('n-1\n');
  },
);

test('releases the holds of an interrupted update in the next one', async () => {
  const task = parseTask({ update: 'all' });
  stub.stand('apt-get', 'sleep 60');
  await tasks.startJob('j', task, 'update', ctx);
  await expect.poll(() => stub.calls('apt-get'), { timeout: 20_000 }).toHaveLength(1);
  expect(await tasks.jobState('j', ctx)).toMatchObject({ kind: 'running' });
  process.kill(-Number(readlinkSync(join(stub.directory, 'home/.rollgate-tasks/j/pid'))), 'SIGKILL');
  expect(await endOfJob(tasks, 'j', ctx)).toMatchObject({ kind: 'interrupted' });
  stub.stand('apt-mark', 'echo postgresql-17');
  stub.stand('apt-get', 'exit 100');
  await tasks.startJob('k', task, 'update', ctx);
  expect(await endOfJob(tasks, 'k', ctx)).toMatchObject({ exitCode: 100 });
  expect(stub.calls('apt-mark')).toContain('unhold postgresql-17');
});

test("updates with only the listed root commands, and keeps the operator's holds", async () => {
  const task = parseTask({ update: 'all', exclude: ['etcd'] });
  permitOnly(stub, []);
  expect(await tasks.preflight(task, ctx)).toMatchObject([{ code: 'HOST_RIGHTS' }]);
  permitOnly(
    stub,
    taskRootCommands(task, 'n-1', { kind: 'apt', name: 'postgresql-17' }, ['apt']).map((words) =>
      words.join(' '),
    ),
  );
  stub.stand('apt-get', 'sed -i s/4.0/4.1/ "$desk/packages"');
  await tasks.startJob('j', task, 'update', ctx);
  expect(await endOfJob(tasks, 'j', ctx)).toMatchObject({
    exitCode: 0,
    changes: ['patroni 4.0 → 4.1'],
    keptBack: ['postgresql-17'],
  });
  expect(stub.calls('apt-mark')).toEqual(['showhold', 'hold postgresql-17', 'unhold postgresql-17']);
});

test.each([
  { update: ['postgresql-17'] },
  { update: ['absent'] },
  { update: ['etcd'] },
  { command: ['/no/such/file'] },
  { command: ['echo one word'] },
])('reports a blocker for %o', async (task) => {
  expect(await tasks.preflight(parseTask(task), ctx)).toMatchObject([{ code: 'TASK_UNSUPPORTED' }]);
});

test.each([
  {},
  { update: ['patroni-'] },
  { reboot: 'always', exclude: ['etcd'] },
  { command: ['a\nb'], runAs: 'root' },
])('rejects the definition %o', (task) => {
  expect(() => parseTask(task)).toThrow();
});

test.each([
  ['all', true],
  [['etcd'], false],
])('an update of %s holds back etcd: %s', async (update, isHeld) => {
  stub.stand('apt-mark');
  await tasks.startJob('j', parseTask({ update }), 'update', ctx);
  await endOfJob(tasks, 'j', ctx);
  expect(stub.calls('apt-mark').includes('hold etcd')).toBe(isHeld);
});

test("reboots only from the expected boot ID, and never the worker's host", async () => {
  await tasks.reboot?.('earlier', ctx);
  await tasks.reboot?.('first', ctx);
  const own = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  stub.write('boot_id', own);
  await expect(tasks.reboot?.(own, ctx)).rejects.toMatchObject({ code: 'TASK_UNSUPPORTED' });
  expect(stub.calls('systemctl')).toEqual(['reboot']);
  expect(await tasks.preflight(parseTask({ reboot: 'always' }), ctx)).toMatchObject([
    { code: 'TASK_UNSUPPORTED' },
  ]);
});

test("a reboot is rejected if a stopped cluster would start on the node's port", async () => {
  const port = installedNode(stub, 'home', 'db').address.split(':')[1];
  stub.stand('systemctl', 'case $* in *@14-main) echo masked ;; esac; [ "$1" != is-active ]');
  stub.stand('pg_lsclusters', `printf '%s main ${port} down postgres /old /x.log\\n' 14 15`);
  expect(await tasks.preflight(parseTask({ reboot: 'always' }), ctx)).toMatchObject([
    { code: 'UNIT_LEFT_OVER' },
  ]);
});

test('finds the other services and the reasons for a reboot', async () => {
  const units = 'db running enabled etcd running disabled haproxy running enabled old exited enabled';
  stub.stand(
    'systemctl',
    `printf 'Id=%s.service\\nWantedBy=\\nSubState=%s\\nUnitFileState=%s\\n\\n' ${units}`,
  );
  stub.write('packages', '1 libc6 installed\n9999999999 vim installed\n');
  stub.stand('ps', "printf '%s  %s\\n' session-c3.scope repmgrd ssh.service confd haproxy.service haproxy");
  expect(await tasks.inspect?.(ctx)).toMatchObject({
    sessionProcesses: ['confd', 'repmgrd'],
    rebootReasons: [],
    services: [
      { name: 'etcd', startsAtBoot: false },
      { name: 'haproxy', startsAtBoot: true },
    ],
  });
  stub.write('reboot-required', '');
  stub.stand('rpm', 'echo 9999999999 kernel-core installed');
  expect((await tasks.inspect?.(ctx))?.rebootReasons).toHaveLength(2);
});
