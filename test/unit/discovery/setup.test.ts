import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { saveClusterFile } from '../../../client/cli/init/files.js';
import { createQuestions } from '../../../client/cli/init/questions.js';
import type { SetupContext, SetupOptions } from '../../../adapters/discovery/setup/index.js';
import { completeHost } from '../../../adapters/discovery/setup/node-questions.js';
import { chooseRelease } from '../../../adapters/discovery/setup/release.js';
import { installCommand } from '../../../adapters/hosts/installed/access.js';
import { anyReleaseRules, supportsRegExpRules } from '../../../adapters/hosts/installed/any-release-rules.js';
import { ruleFor } from '../../../adapters/hosts/installed/sudo-rules.js';
import { createStubHost } from '../../support/machines/stub-host.js';

/** Without `typed`, there is no terminal. */
const setup = (options: Partial<SetupOptions>, typed?: string): SetupContext => ({
  options: { to: 'latest', ...options },
  tls: {},
  env: {},
  questions: createQuestions({
    stderr: new PassThrough(),
    ...(typed !== undefined && { ask: () => Promise.resolve(typed) }),
  }),
  ctx: { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'test' },
});
const naming = (flag: string) => ({ code: 'USAGE', remedy: expect.stringContaining(flag) as unknown });
const service = { kind: 'systemd', unit: 'db' } as const;

test('replaces a different cluster file only with consent', async () => {
  const stub = createStubHost();
  onTestFinished(() => stub.remove());
  const file = stub.write('cluster.yaml', 'old');
  await saveClusterFile(setup({}).questions, file, 'old');
  for (const typed of [undefined, '', 'n'])
    await expect(saveClusterFile(setup({}, typed).questions, file, 'new')).rejects.toMatchObject(
      naming('--overwrite'),
    );
  expect(stub.read('cluster.yaml')).toBe('old');
  await saveClusterFile(setup({}, 'y').questions, file, 'new');
  expect(stub.read('cluster.yaml')).toBe('new');
});

test('takes undetected host settings from flags and prompts', async () => {
  const [host, answer] = [{ service, user: 'db' }, { 'n1.package': 'apt:db' }];
  await expect(completeHost(setup({ answer }), 'n1', host)).rejects.toMatchObject(
    naming('--answer n1.dataDir='),
  );
  expect(await completeHost(setup({ answer }, '/data'), 'n1', host)).toEqual({
    ...host,
    package: { kind: 'apt', name: 'db' },
    dataDir: '/data',
  });
});

test.each([
  ['v3.6.5', '/var/cache/rollgate/etcd-3.6.5', undefined],
  ['/opt/etcd-v3.6.5/', '/opt/etcd-v3.6.5', undefined],
  [
    'http://192.0.2.1/v3.6.5/etcd-v3.6.5.tar.gz',
    '/var/cache/rollgate/etcd-3.6.5',
    'http://192.0.2.1/v{version}/etcd-v{version}.tar.gz',
  ],
])('accepts %s as the release of a standalone binary', async (typed, path, from) => {
  const found = {
    host: { package: { kind: 'file', path: '/usr/local/bin/etcd' } },
    artifacts: {},
    decide: [],
  } as const;
  expect(await chooseRelease(setup({}, typed), found, '3.5.35')).toEqual({
    to: '3.6.5',
    artifacts: { '3.6.5': { path } },
    from,
  });
});

test('permits later releases of the same packages, but no other arguments', () => {
  const host = { service, package: { kind: 'apt', name: 'db' }, user: 'db' } as const;
  const rules = anyReleaseRules('admin', host, { '1.0': { packages: { db: '1.0-1' } } }).map(
    (line) => ({ users: 'root', password: 'not asked', command: line.replace(/.*NOPASSWD: /, '') }) as const,
  );
  const later = installCommand({ packages: { db: '1:1.1-1.pgdg12+1' } });
  expect(ruleFor(rules, 'root', later)).toBeDefined();
  expect(ruleFor(rules, 'root', [...later, 'other'])).toBeUndefined();
  expect(ruleFor(rules, 'root', installCommand({ packages: { other: '1.1' } }))).toBeUndefined();
  expect(['Sudo version 1.9.13p3', 'Sudo version 1.9.9', 'sudo-rs 0.2.8'].map(supportsRegExpRules)).toEqual([
    true,
    false,
    false,
  ]);
});
