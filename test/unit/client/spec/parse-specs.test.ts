import { describe, expect, test } from 'vitest';
import { parseSpecs, SpecError, type SpecProblem } from '../../../../adapters/spec/index.js';

const cluster = `apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: orders
spec:
  system: postgres
  settings:
    user: rollgate
  nodes:
    - id: pg-1
      address: 127.0.0.1:5431
      host:
        kind: local
        directory: /srv/pg-1
    - id: pg-2
      address: 127.0.0.1:5432
      host:
        kind: local
        directory: /srv/pg-2
  artifacts:
    "17.10":
      path: /opt/17.10
      sha256: ${'a'.repeat(64)}
`;
const upgrade = `apiVersion: rollgate/v1
kind: RollingUpgrade
metadata:
  name: orders-17.10
spec:
  cluster: orders
  to: "17.10"
`;

function problemsOf(...texts: string[]): readonly SpecProblem[] {
  try {
    parseSpecs(texts.map((text, i) => ({ file: `file-${i + 1}.yaml`, text })));
  } catch (error) {
    if (error instanceof SpecError) return error.problems;
    throw error;
  }
  return [];
}

/** Returns the 1-based number of the first line that contains `text`. */
const lineOf = (file: string, text: string): number =>
  file.split('\n').findIndex((l) => l.includes(text)) + 1;

/** Replaces text in a valid document and asserts that the document changed. */
function mutate(document: string, from: string, to: string): string {
  const spoiled = document.replace(from, to);
  expect(spoiled).not.toBe(document);
  return spoiled;
}

describe('R-SPEC-1: parsing specs', () => {
  test('parses a multi-document file and applies names and defaults', () => {
    const specs = parseSpecs([{ file: 'all.yaml', text: `${cluster}---\n${upgrade}---\n` }]);
    expect([...specs.clusters.keys()]).toEqual(['orders']);
    expect(specs.clusters.get('orders')).toMatchObject({
      name: 'orders',
      system: 'postgres',
      settings: { user: 'rollgate' },
      routing: { kind: 'none' },
    });
    expect(specs.upgrades.get('orders-17.10')).toMatchObject({
      cluster: 'orders',
      to: '17.10',
      soak: 10_000,
      timeouts: { drain: 30_000, rejoin: 60_000 },
      probe: { enabled: true },
    });
  });

  test('R-SPEC-4: converts durations and sizes, but leaves adapter settings unchanged', () => {
    const text = mutate(upgrade, '  to:', '  soak: 1.5m\n  maxLag: 2KiB\n  to:');
    const timed = mutate(cluster, '    user: rollgate', '    user: rollgate\n    connectTimeout: 5s');
    const specs = parseSpecs([
      { file: 'c', text: timed },
      { file: 'u', text },
    ]);
    expect(specs.upgrades.get('orders-17.10')).toMatchObject({ soak: 90_000, maxLag: 2048 });
    expect(specs.clusters.get('orders')?.settings).toEqual({ user: 'rollgate', connectTimeout: '5s' });
  });

  test('accepts JSON', () => {
    const text = JSON.stringify({
      apiVersion: 'rollgate/v1',
      kind: 'RollingUpgrade',
      metadata: { name: 'u' },
      spec: { cluster: 'orders', to: '17.10' },
    });
    expect(problemsOf(cluster, text)).toEqual([]);
  });
});

describe('R-SPEC-2: spec errors include the file, line, key and remedy', () => {
  test('rejects install: by-caller with strategy: by-membership', () => {
    const mixed = `${upgrade}  install: by-caller\n  strategy: by-membership\n`;
    expect(problemsOf(cluster, mixed)).toMatchObject([
      { path: 'spec.install', message: expect.stringContaining('by-membership') as string },
    ]);
    expect(problemsOf(cluster, `${upgrade}  install: by-caller\n`)).toEqual([]);
  });

  const cases: [string, string, Partial<SpecProblem> & { at?: string; says?: RegExp; helps?: RegExp }][] = [
    [
      'an unknown key',
      mutate(cluster, '      address: 127.0.0.1:5432', '      adress: 127.0.0.1:5432'),
      { at: 'adress:', path: 'spec.nodes[1]', says: /unknown key "adress"/, helps: /"address"\?/ },
    ],
    [
      'an unknown key in the system settings',
      mutate(cluster, '    user: rollgate', '    user: rollgate\n    passwrd: env:X'),
      { at: 'passwrd', path: 'spec.settings', helps: /"password"\?/ },
    ],
    [
      'an unknown host key',
      mutate(cluster, '        directory: /srv/pg-2', '        directory: /srv/pg-2\n        runas: me'),
      { at: 'runas', path: 'spec.nodes[1].host', helps: /"runAs"\?/ },
    ],
    [
      'a wrong type',
      mutate(cluster, '        directory: /srv/pg-2', '        directory: true'),
      { at: 'directory: true', path: 'spec.nodes[1].host.directory', says: /boolean true.*string/ },
    ],
    [
      'a path that is not absolute',
      mutate(cluster, '/srv/pg-2', 'srv/pg-2'),
      { at: 'srv/pg-2', path: 'spec.nodes[1].host.directory', says: /an absolute path/ },
    ],
    [
      'a port out of range',
      mutate(cluster, '      address: 127.0.0.1:5432', '      address: 127.0.0.1:99999'),
      { at: 'address: 127.0.0.1:99999', path: 'spec.nodes[1].address', says: /port up to 65535/ },
    ],
    [
      'a missing required key',
      mutate(cluster, '      address: 127.0.0.1:5432\n', ''),
      { at: 'id: pg-2', path: 'spec.nodes[1].address', says: /"address" is missing/ },
    ],
    [
      'a missing key of the settings',
      mutate(cluster, '    user: rollgate', '    database: x'),
      { at: 'settings:', path: 'spec.settings.user', says: /"user" is missing/ },
    ],
    [
      'no nodes',
      mutate(
        cluster,
        cluster.slice(cluster.indexOf('  nodes:'), cluster.indexOf('  artifacts:')),
        '  nodes: []\n',
      ),
      { at: 'nodes: []', path: 'spec.nodes', says: /at least 1 entry/ },
    ],
    [
      'an unknown system',
      mutate(cluster, 'system: postgres', 'system: postgre'),
      {
        at: 'system:',
        path: 'spec.system',
        says: /"postgre".* "postgres" or "etcd"/,
        helps: /"postgres"\?/,
      },
    ],
    [
      'an unknown host kind',
      mutate(
        cluster,
        'kind: local\n        directory: /srv/pg-2',
        'kind: cloud\n        directory: /srv/pg-2',
      ),
      { at: 'kind: cloud', path: 'spec.nodes[1].host.kind', says: /"cloud".* "local"/ },
    ],
    [
      'an unknown kind of routing',
      `${cluster}  routing:\n    kind: nginx\n`,
      { at: 'nginx', path: 'spec.routing.kind', says: /"nginx".* "none"/ },
    ],
    [
      'a duplicate node id',
      mutate(cluster, 'id: pg-2', 'id: pg-1'),
      { line: 15, path: 'spec.nodes[1].id', says: /"pg-1" is already used/ },
    ],
    [
      'node IDs that map to the same slot name',
      mutate(cluster, 'id: pg-2', 'id: PG_1'),
      { line: 15, path: 'spec.nodes[1].id', says: /"PG_1" .* pg-1/ },
    ],
    [
      'a duplicate address',
      mutate(cluster, ':5432', ':5431'),
      { line: 16, path: 'spec.nodes[1].address', says: /used by node pg-1/ },
    ],
    [
      'a directory that two nodes share',
      mutate(cluster, '/srv/pg-2', '/srv/pg-1/'),
      { at: '/srv/pg-1/', path: 'spec.nodes[1].host.directory', says: /used by node pg-1/ },
    ],
    [
      'a duplicate key',
      mutate(cluster, '    user: rollgate', '    user: rollgate\n    user: other'),
      { at: 'user: other', says: /duplicate key/ },
    ],
    ['invalid YAML', mutate(cluster, '  nodes:', '\tnodes:'), { at: '\tnodes', says: /tab/ }],
    ['an empty file', '# nothing yet\n', { line: 1, says: /no .*document/ }],
    ['a file of nothing but separators', '---\n# a\n---\n', { says: /no .*document/ }],
    ['a list', '- a\n', { line: 1, says: /found a list/ }],
    ['no apiVersion', mutate(cluster, 'apiVersion: rollgate/v1\n', ''), { says: /"apiVersion" is missing/ }],
    [
      'an unsupported apiVersion',
      mutate(cluster, 'rollgate/v1', 'rollgate/v2'),
      { at: 'v2', path: 'apiVersion', says: /"rollgate\/v2".* "rollgate\/v1"/ },
    ],
    [
      'an unknown kind',
      mutate(cluster, 'kind: Cluster', 'kind: Clusters'),
      { at: 'Clusters', path: 'kind', helps: /"Cluster"\?/ },
    ],
    ['no kind', mutate(cluster, 'kind: Cluster\n', ''), { path: 'kind', says: /"kind" is missing/ }],
    [
      'no name',
      mutate(cluster, '  name: orders\n', '  nam: orders\n'),
      { path: 'metadata.name', says: /"name" is missing/ },
    ],
  ];
  test.each(cases)('%s', (_, text, { at, says, helps, ...expected }) => {
    const problems = problemsOf(text);
    const found = problems.filter(
      (p) => (says?.test(p.message) ?? true) && (expected.path === undefined || p.path === expected.path),
    );
    expect(found, JSON.stringify(problems, null, 1)).toHaveLength(1);
    expect(found[0]).toMatchObject({
      file: 'file-1.yaml',
      code: 'SPEC_INVALID',
      ...expected,
      ...(at === undefined ? {} : { line: lineOf(text, at) }),
    });
    if (helps) expect(found[0]?.remedy).toMatch(helps);
    expect(found[0]?.remedy).not.toBe('');
  });

  test('suggests the correct path for a misplaced key', () => {
    const text = mutate(upgrade, '  to:', '  drain: 5s\n  to:');
    expect(problemsOf(cluster, text)[0]).toMatchObject({
      remedy: expect.stringContaining('spec.timeouts.drain?') as string,
      line: 7,
    });
  });

  test('reports the problems of all files together', () => {
    const problems = problemsOf(
      mutate(mutate(cluster, '127.0.0.1:5431', 'here'), 'kind: local', 'kind: moon'),
      mutate(mutate(upgrade, '"17.10"', '"next"'), '  cluster:', '  soak: 10\n  cluster:'),
    );
    expect(problems.map((p) => [p.file, p.path])).toEqual([
      ['file-1.yaml', 'spec.nodes[0].address'],
      ['file-1.yaml', 'spec.nodes[0].host.kind'],
      ['file-2.yaml', 'spec.to'],
      ['file-2.yaml', 'spec.soak'],
    ]);
  });

  test('rejects a duplicate document', () => {
    expect(problemsOf(cluster, cluster)).toMatchObject([
      {
        file: 'file-2.yaml',
        line: 4,
        path: 'metadata.name',
        message: expect.stringContaining('file-1.yaml:4') as string,
      },
    ]);
  });

  test('rejects an upgrade of an unknown cluster', () => {
    const text = mutate(upgrade, 'cluster: orders', 'cluster: order');
    expect(problemsOf(cluster, text)).toMatchObject([
      {
        line: 6,
        path: 'spec.cluster',
        remedy: expect.stringContaining('"orders"?') as string,
      },
    ]);
    expect(problemsOf(upgrade)[0]?.message).toMatch(/available: none/);
  });

  test('does not report an invalid cluster as missing', () => {
    const problems = problemsOf(mutate(cluster, '    user: rollgate', '    user: true'), upgrade);
    expect(problems.map((p) => p.path)).toEqual(['spec.settings.user']);
  });

  test('SpecError includes the location and has exit code 2', () => {
    const error = new SpecError(problemsOf(mutate(cluster, 'id: pg-2', 'id: pg-1')));
    expect(error.exitCode).toBe(2);
    expect(error.message).toBe(
      'file-1.yaml:15:11 spec.nodes[1].id: id "pg-1" is already used by another node',
    );
  });
});

test('does not suggest a key that only another system has', () => {
  const text = `apiVersion: rollgate/v1
kind: Cluster
metadata: { name: c }
spec:
  system: redis
  settings: { tls: { serverName: a } }
  nodes: [{ id: a, address: 'a:1', host: { kind: local, directory: /a } }]`;
  expect(() => parseSpecs([{ file: 'c.yaml', text }])).toThrow(
    expect.objectContaining({ remedy: expect.stringContaining('verifyHostname') }),
  );
});
