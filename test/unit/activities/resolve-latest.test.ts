import { beforeEach, expect, test } from 'vitest';
import { resolveLatest } from '../../../activities/kinds/rolling-upgrade/resolve-latest.js';
import { type NodeHost, type NodeSpec, RollgateError } from '../../../core/index.js';
import { upgradeCandidates } from '../../../core/plan/latest-release.js';
import { versionRules as etcd } from '../../../adapters/systems/etcd/version-rules.js';
import { versionRules as postgres } from '../../../adapters/systems/postgres/system.js';
import { Model, modelDependencies } from '../../fakes/model.js';

test.each([
  ['numeric order', postgres, ['17.5'], ['18.4'], ['17.9', '17.10'], '17.10'],
  ['a known bad release', postgres, ['18.0'], [], ['18.1', '18.2'], '18.1'],
  ['only another major version', postgres, ['17.10'], ['18.4'], ['17.9'], undefined],
  ['a partial upgrade', postgres, ['17.5', '17.10'], [], ['17.9'], '17.10'],
  ['both series in the file', etcd, ['3.5.34'], ['3.5.35', '3.6.14'], [], '3.5.35'],
  ['only the next series in the file', etcd, ['3.5.35'], ['3.5.35', '3.6.14'], [], '3.6.14'],
  ['the next series in a repository', etcd, ['3.5.35'], [], ['3.6.14'], undefined],
  ['a required intermediate version', etcd, ['3.5.10'], ['3.6.14'], [], undefined],
])('the newest eligible release with %s', (_, rules, running, declared, offered, expected) => {
  const candidates = upgradeCandidates({ running, declared, offered }, rules);
  expect(candidates.find(({ excluded }) => excluded === undefined)?.version).toBe(expected);
});

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
let model: Model;
beforeEach(() => void (model = new Model()));

/** Resolves `latest` for nodes that run 1.0, with overrides for the host of node b. */
function resolve(declared: readonly string[], software: Partial<NodeHost['software']> = {}) {
  const deps = modelDependencies(model);
  const host = (node: NodeSpec): NodeHost => {
    const ports = deps.host(node);
    return node.id === 'b' ? { ...ports, software: { ...ports.software, ...software } } : ports;
  };
  const artifacts = Object.fromEntries(declared.map((version) => [version, { path: `/${version}` }]));
  return resolveLatest({ ...deps, host }, { ...model.cluster('c'), artifacts }, ctx);
}
const offers = (versions: readonly string[], refreshError?: string) => ({
  listVersions: () => Promise.resolve({ versions, refreshError }),
});

test('skips a release that only some nodes can install, and explains why', async () => {
  const { version, notes } = await resolve(['1.1', '1.2'], {
    verify: (wanted) =>
      Promise.resolve({
        node: 'b',
        version: wanted,
        state: wanted === '1.2' ? { kind: 'absent', path: '/1.2' } : { kind: 'ok', sha256: '' },
      }),
  });
  expect(version).toBe('1.1');
  expect(notes[1]).toMatch(/1\.2 on b: \/1\.2/);
});

test('does not hide a wrong digest by selecting an older release', async () => {
  model.brokenArtifacts.add('b/1.2');
  expect((await resolve(['1.1', '1.2'])).version).toBe('1.2');
});

test('selects the running version only if no newer release is allowed', async () => {
  expect((await resolve(['2.0'])).version).toBe('1.0');
  expect((await resolve([], offers(['1.1', '1.2']))).version).toBe('1.2');
});

test('does not report a cluster as up to date from outdated package lists', async () => {
  await expect(resolve([], offers([], 'timed out'))).rejects.toMatchObject({ code: 'PLAN_REFUSED' });
  expect((await resolve(['1.1'], offers([], 'timed out'))).notes.at(-1)).toContain('timed out');
});

test('fails if a host is unreachable', async () => {
  const installedVersion = () => Promise.reject(new RollgateError('HOST_UNKNOWN', 'no route', 'Fix it.'));
  await expect(resolve(['1.1'], { installedVersion })).rejects.toMatchObject({
    code: 'PLAN_REFUSED',
    message: expect.stringContaining('no route') as unknown,
  });
});
