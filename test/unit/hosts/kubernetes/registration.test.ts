import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { inCheckout } from '../../../../lab/checkout.js';
import { createAdapters } from '../../../../adapters/registry/adapters.js';
import { loadPlugins } from '../../../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { parseSpecs } from '../../../../adapters/spec/index.js';

test('the worker loads the Kubernetes client only when it is used', () => {
  // stream-buffers is a CommonJS dependency of only that client, so the module cache reveals it.
  const script = `
    const isLoaded = () => Object.keys(require.cache).some((path) => path.includes('stream-buffers'));
    import('./dist/worker/index.js').then(async () => {
      const before = isLoaded();
      await import('@kubernetes/client-node');
      console.log(before + ' ' + isLoaded());
    });`;
  expect(execFileSync(process.execPath, ['-e', script], { cwd: inCheckout(), encoding: 'utf8' })).toBe(
    'false true\n',
  );
});

test("an existing plugin's host kind named kubernetes keeps working", async () => {
  const file = join(mkdtempSync(join(tmpdir(), 'rollgate-plugin-')), 'plugin.mjs');
  writeFileSync(
    file,
    `import { z } from '${inCheckout('node_modules/zod/index.js')}';
     const settings = z.strictObject({ kind: z.literal('kubernetes'), pod: z.string() });
     export default { protocol: 1, hosts: { kubernetes: { settings, create: () => ({ installed: async () => '7' }) } } };`,
  );
  const plugins = await loadPlugins([file]);
  const node = { id: 'a', group: 'default', address: 'a:1', host: { kind: 'kubernetes', pod: 'a' } };
  const spec = { system: 'etcd', settings: { peers: { a: 'a:2' } }, nodes: [node] };
  const text = JSON.stringify({ apiVersion: 'rollgate/v1', kind: 'Cluster', metadata: { name: 'c' }, spec });
  expect(parseSpecs([{ file: 'c.json', text }], plugins).clusters.size).toBe(1);
  const host = createAdapters({ secrets: createSecretResolver({}), plugins }).host(node);
  expect(host.has('template')).toBe(false);
  expect(await host.software.installedVersion({} as never)).toBe('7');
});

test('the chart has the version of the package', () => {
  const read = (path: string) => parse(readFileSync(inCheckout(path), 'utf8')) as { version: string };
  const { version } = read('package.json');
  expect(read('charts/rollgate-worker/Chart.yaml')).toMatchObject({ version, appVersion: version });
});
