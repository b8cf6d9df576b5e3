import { expect, test } from 'vitest';
import { ClusterSpec, NodeSpec } from '../../../core/index.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createRouters } from '../../../adapters/registry/routers.js';

const node = (host: Record<string, unknown>) =>
  NodeSpec.parse({ id: 'n-1', address: 'localhost:1', host: { kind: 'local', ...host } });
const cluster = (routing: Record<string, unknown>) =>
  ClusterSpec.parse({ name: 'c', system: 's', nodes: [node({ directory: '/n' })], routing });
const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };

test('R-SPEC-2: rejects an unknown host or routing kind and lists the valid ones', () => {
  expect(() => createHosts()(node({ kind: 'cloud' }))).toThrow(
    expect.objectContaining({
      code: 'SPEC_INVALID',
      remedy: expect.stringMatching(/: local, installed, kubernetes\..*--plugin/) as string,
    }),
  );
  expect(() => createHosts()(node({ kind: 'toString' }))).toThrow(/unknown kind "toString"/);
  expect(() => createRouters()(cluster({ kind: 'magic' }))).toThrow(
    expect.objectContaining({
      code: 'SPEC_INVALID',
      remedy: expect.stringMatching(/: none, haproxy, pgbouncer, command\./) as string,
    }),
  );
});

test.each([
  ['a relative directory', { directory: 'node' }, /"directory".*absolute path/],
  ['the root directory', { directory: '/srv/pg', dataDir: '//' }, /"dataDir".*absolute path/],
  ['a ".." path segment', { directory: '/srv/../etc' }, /"directory".*absolute path/],
  ['a NUL', { directory: '/srv/pg\0' }, /"directory".*absolute path/],
  ['no directory', {}, 'directory'],
  ['an unknown key', { directory: '/n', colour: 'red' }, 'colour'],
  ['a user name that reads as an option', { directory: '/n', runAs: '-u' }, /"runAs".*user name/],
])('R-SPEC-2: rejects host settings with %s and names the key', (_what, host, said) => {
  expect(() => createHosts()(node(host))).toThrow(said);
});

test('R-SPEC-2: rejects an unknown routing key and names it', () => {
  expect(() => createRouters()(cluster({ kind: 'none', drain: true }))).toThrow('drain');
});

test('reports a node as not-managed if no routing is configured', async () => {
  const spec = cluster({ kind: 'none' });
  const [first] = spec.nodes;
  if (!first) throw new Error('no node');
  const router = createRouters()(spec);
  await router.drain(spec, first, ctx);
  expect(await router.state(spec, first, ctx)).toBe('not-managed');
});
