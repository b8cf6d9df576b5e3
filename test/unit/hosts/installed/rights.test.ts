import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext, LaunchSpec, NodeSpec } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../hosts/installed/host.js';
import { routeRule, sudoers } from '../../../../hosts/installed/access.js';
import { InstalledHostSettings } from '../../../../hosts/installed/settings.js';
import { createDesk, type Desk } from '../../../support/machines/desk.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
};
const launch: LaunchSpec = { executable: 'postgres', args: [], env: {}, stopSignal: 'SIGINT' };
const artifacts = { '17.10': { packages: { 'postgresql-17': '1:17.10-1.pgdg12+1' } } };

let desk: Desk;
let node: NodeSpec;
const host = createInstalledHost();
beforeEach(() => {
  desk = createDesk();
  desk.stand('systemctl', 'echo 0');
  const installed = installedNode(desk, 'home', 'db');
  node = { ...installed, host: { ...installed.host, user: 'postgres' } };
  desk.login('rollgate', 1000);
});
afterEach(() => desk.remove());

const entry = (users: string, option: string, ...commands: string[]): string =>
  [
    '',
    'Sudoers entry:',
    `    RunAsUsers: ${users}`,
    ...(option === '' ? [] : [`    Options: ${option}`]),
    '    Commands:',
  ]
    .concat(commands.map((command) => `\t${command}`))
    .join('\n');

/** As sudo 1.9 lists the rights that `host-access` prints. */
const own = (): string =>
  sudoers('rollgate', InstalledHostSettings.parse(node.host), artifacts)
    .split('\n')
    .flatMap((line) => {
      const [, users = '', command = ''] = /^rollgate ALL=\((.*?)\) NOPASSWD: (.*)/.exec(line) ?? [];
      return command === '' ? [] : entry(users, '!authenticate', command);
    })
    .join('\n');

/** What sudo would want a password for, with these rules; it permits everything. */
async function asked(rules: string, validates = 'exit 1'): Promise<string | undefined> {
  desk.write('rules', `User rollgate may run the following commands on db-1:\n${rules}\n`);
  desk.stand(
    'sudo',
    `case "$*" in *-ll*) cat "$desk/rules" ;; *' -l '*) ;; *-v) ${validates} ;; *) [ ! -e "$desk/asks" ] || { echo 'sudo: a password is required'; exit 1; }; shift 4; exec "$@" ;; esac`,
  );
  const found = await host(node).lifecycle.preflight?.(launch, artifacts, ctx);
  return found?.find((o) => o.code === 'HOST_RIGHTS')?.message;
}

test('R-HOST-4: a password that sudo would ask for is found by the last rule that fits', async () => {
  const admins = entry('ALL', '', 'ALL');
  expect(await asked(`${admins}\n${own()}`)).toBeUndefined();
  desk.write('asks', '');
  expect(await asked(`${own()}\n${admins}`)).toMatch(/rollgate for a password.*apt-get install.*rule "ALL"/);
  rmSync(join(desk.directory, 'asks'));
  const older = own().replaceAll('17.10', '17.5');
  expect(await asked(`${admins}\n${older}`)).toMatch(/password[^:]*: env [^;]*17\.10[^;]*$/);
});

test.each([
  ['a wildcard', entry('root', 'authenticate', '/usr/bin/systemctl stop *'), ' systemctl stop '],
  ['a folder of programs', entry('#0, %adm', 'authenticate', '/usr/bin/'), ' systemctl start '],
  [
    'a program with any arguments',
    entry('root', '!setenv, authenticate', 'sha256:abc /usr/bin/dpkg'),
    ' dpkg ',
  ],
  ['no arguments', entry('root', 'authenticate', '/usr/bin/dpkg ""'), undefined],
  [
    'another program',
    entry('root', 'authenticate', '/usr/bin/apt-[!g]*', '/usr/sbin/system?tl start'),
    undefined,
  ],
  ['another user', entry('ALL, !root', 'authenticate', '/usr/bin/systemctl'), undefined],
])('R-HOST-4: of the rules of sudo, one for %s', async (_what, rule, command) => {
  const message = await asked(`${own()}\n${rule}`);
  if (command === undefined) expect(message).toBeUndefined();
  else expect(message).toContain(command);
});

test('R-HOST-4: where sudo lets in without a password whoever has a key, no rule has to say so', async () => {
  expect(await asked(entry('ALL', '', 'ALL'), 'exit 0')).toBeUndefined();
  expect(await asked(`    env_reset, verifypw=never\n${entry('ALL', '', 'ALL')}`, 'exit 0')).toContain(
    'password',
  );
});

test('R-HOST-4: a sudo that wants a terminal is named, with what lets rollgate in', async () => {
  desk.stand('sudo', 'echo "sudo: sorry, you must have a tty to run sudo" >&2; exit 1');
  const [found] = (await host(node).lifecycle.preflight?.(launch, artifacts, ctx)) ?? [];
  expect(found).toMatchObject({
    code: 'HOST_RIGHTS',
    remedy: expect.stringContaining('Defaults:rollgate !requiretty') as unknown,
  });
});

test('R-HOST-4: a machine without any rights is refused for them, though nothing else can be seen there', async () => {
  desk.stand('sudo', 'echo "sudo: a password is required" >&2; exit 1');
  const found = await host(node).lifecycle.preflight?.(
    { ...launch, pidFile: 'postmaster.pid' },
    artifacts,
    ctx,
  );
  expect(found?.find((o) => o.code === 'HOST_RIGHTS')?.remedy).toContain('rollgate host-access');
});

test('R-HOST-4: a data directory that is to hold the record, and is not there, is to be made', async () => {
  const dataDir = join(desk.directory, 'absent');
  node = { ...node, host: { ...node.host, dataDir, record: `${dataDir}/.rollgate` } };
  await asked(own());
  const found = (await host(node).lifecycle.preflight?.(launch, artifacts, ctx))?.find(
    (o) => o.code === 'HOST_RECORD',
  );
  expect(found?.remedy).toContain(`install -d -o postgres -m 700 ${dataDir}"`);
});

test('R-HOST-4: a login without a home, where installations wait for each other, is named', async () => {
  expect(await asked(own())).toBeUndefined();
  rmSync(join(desk.directory, 'home'), { recursive: true });
  expect(await asked(own())).toMatch(/\/home is not writable/);
});

const rulesFor = (installer: object): string =>
  sudoers(
    'rollgate',
    InstalledHostSettings.parse({ ...node.host, package: installer }),
    'name' in installer ? artifacts : { '3.6.0': { path: '/opt/etcd-3.6.0' } },
  );

test.each([
  { kind: 'apt', name: 'postgresql-17' },
  { kind: 'dnf', name: 'postgresql-17' },
  { kind: 'directory', link: '/opt/etcd' },
  { kind: 'file', path: '/usr/local/bin/etcd', from: 'https://example.org/{version}.tar.gz' },
])(
  'R-HOST-4: the rules for $kind have a wildcard only as the last argument, as sudo-rs requires',
  (installer) => {
    const rules = rulesFor(installer) + routeRule('rollgate');
    expect(rules.replace(/ \*$/gm, '')).not.toMatch(/[*?[\]]|\\[\\ ]/);
  },
);

test('R-HOST-4: a URL that sudo-rs cannot match is named in the rules', () => {
  const rules = rulesFor({
    kind: 'file',
    path: '/usr/local/bin/etcd',
    from: 'https://example.org/?v={version}',
  });
  expect(rules).toContain('# sudo-rs cannot match "https://example.org/?v=3.6.0"');
});
