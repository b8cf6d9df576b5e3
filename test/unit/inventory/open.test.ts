import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { checkInventory } from '../../../client/diagnose-inventory.js';
import { openInventory } from '../../../activities/inventory/open.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import { workerIdentity } from '../../../adapters/temporal/worker-identity.js';
import { specFile } from '../../support/client/spec-file.js';

function setUp() {
  const { directory, file, remove } = specFile();
  onTestFinished(remove);
  const errors: string[] = [];
  const logger = pino({ level: 'error' }, { write: (line) => void errors.push(line) });
  const open = async (options = {}) =>
    (await openInventory({
      clusters: directory,
      artifacts: directory,
      plugins: noPlugins,
      logger,
      ...options,
    })) ?? expect.unreachable();
  const named = (name: string): string => original.replaceAll('orders', name);
  const original = readFileSync(file, 'utf8');
  return { directory, file, errors, open, named };
}

it('an invalid directory fails at startup, and is logged once and ignored on reload', async () => {
  const { file, errors, open, named } = setUp();
  const { read } = await open();
  writeFileSync(file, 'kind: Cluster');
  await expect(open()).rejects.toMatchObject({ code: 'SPEC_INVALID' });
  await read();
  expect((await read()).clusters).toMatchObject([{ name: 'orders' }]);
  expect(errors).toEqual([expect.stringContaining(file)]);
  writeFileSync(file, named('fixed'));
  expect((await read()).clusters).toMatchObject([{ name: 'fixed' }]);
});

it('follows the symbolic link that Kubernetes replaces in a ConfigMap volume', async () => {
  const { directory, open, named } = setUp();
  const clusters = join(directory, 'volume');
  function publish(name: string): void {
    mkdirSync(join(clusters, `..${name}`), { recursive: true });
    writeFileSync(join(clusters, `..${name}/c.yaml`), named(name));
    symlinkSync(`..${name}`, join(clusters, '..data_tmp'));
    renameSync(join(clusters, '..data_tmp'), join(clusters, '..data'));
  }
  publish('one');
  symlinkSync('..data/c.yaml', join(clusters, 'c.yaml'));
  const { read } = await open({ clusters });
  publish('two');
  expect((await read()).clusters).toMatchObject([{ name: 'two' }]);
});

it('trusts the entries of documents other than clusters', async () => {
  const { file, open } = setUp();
  appendFileSync(
    file,
    `---
apiVersion: rollgate/v1
kind: ReleaseTrain
metadata: { name: t }
spec:
  to: "17.10"
  waves: [{ clusters: others }]
  notify: [{ slack: "env:SLACK" }]
  upgrade: { checks: [{ name: c, command: [/opt/c] }] }
  halt: { metrics: [{ name: m, prometheus: "http://prometheus.invalid", query: up, below: 1 }] }
---
apiVersion: rollgate/v1
kind: StorageChange
metadata: { name: s }
spec: { cluster: orders, to: { directory: "/data/{node}" } }
`,
  );
  const { entries } = await (await open()).read();
  expect(entries.map(({ kind }) => kind)).toEqual([
    'notification target',
    'check',
    'metric check',
    'data directory',
  ]);
});

it('workers share a private key through the artifacts directory or a secret reference', async () => {
  const { directory, open } = setUp();
  const [key, artifacts] = [join(directory, '.inventory-key'), join(directory, 'elsewhere')];
  const [first, second] = await Promise.all([open(), open()]);
  const others = [second, await open({ artifacts, inventoryKey: `file:${key}` }), await open({ artifacts })];
  const token = first.sealer.seal('test', 1);
  expect(others.map(({ sealer }) => sealer.unseal('test', token))).toEqual([1, 1, undefined]);
  expect(statSync(key).mode & 0o777).toBe(0o600);
  await expect(open({ clusters: undefined, inventoryKey: `file:${key}` })).rejects.toMatchObject({
    code: 'USAGE',
  });
  writeFileSync(key, 'short');
  await expect(open()).rejects.toMatchObject({ code: 'USAGE' });
});

it.each([
  [[undefined], true, '--clusters'],
  [['aa', undefined], false, '--clusters'],
  [['aa', 'bb'], false, '--inventory-key'],
  [['aa', 'aa'], true, undefined],
])('doctor evaluates workers with the keys %j', (keys, ok, option) => {
  const check = checkInventory(keys.map((key) => ({ identity: workerIdentity(key) })));
  expect([check.ok, check.remedy?.match(/--[\w-]+/)?.[0]]).toEqual([ok, option]);
});
