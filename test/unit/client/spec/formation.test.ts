import { describe, expect, test } from 'vitest';
import { checkFormation, checkTarget } from '../../../../client/shorthands.js';
import { parseSpecs, SpecError, type SpecProblem } from '../../../../adapters/spec/index.js';

const cluster = `apiVersion: rollgate/v1
kind: Cluster
metadata:
  name: registry
spec:
  system: etcd
  settings:
    peers:
      etcd-1: 127.0.0.1:2380
      etcd-2: 127.0.0.1:22380
      etcd-3: 127.0.0.1:32380
  nodes:
    - id: etcd-1
      address: 127.0.0.1:2379
      host: { kind: local, directory: /srv/etcd-1 }
    - id: etcd-2
      address: 127.0.0.1:22379
      host: { kind: local, directory: /srv/etcd-2 }
    - id: etcd-3
      address: 127.0.0.1:32379
      host: { kind: local, directory: /srv/etcd-3 }
  artifacts:
    "3.6.16":
      path: /opt/etcd/3.6.16
      sha256: ${'a'.repeat(64)}
`;
const formation = `apiVersion: rollgate/v1
kind: ClusterFormation
metadata:
  name: three
spec:
  cluster: registry
  seed: etcd-1
  version: "3.6.16"
  expand:
    - etcd-2
    - etcd-3
  leader: etcd-2
  remove:
    - etcd-1
`;

const read = (...texts: string[]) =>
  parseSpecs(texts.map((text, i) => ({ file: `file-${i + 1}.yaml`, text })));

function problemsOf(...texts: string[]): readonly SpecProblem[] {
  try {
    read(...texts);
  } catch (error) {
    if (error instanceof SpecError) return error.problems;
    throw error;
  }
  return [];
}

const lineOf = (file: string, text: string): number =>
  file.split('\n').findIndex((l) => l.includes(text)) + 1;

/** Replaces text in a valid document and asserts that the document changed. */
function mutate(document: string, from: string, to: string): string {
  const spoiled = document.replace(from, to);
  expect(spoiled).not.toBe(document);
  return spoiled;
}

describe('R-SPEC-1: parsing a ClusterFormation', () => {
  test('takes the name from metadata and applies defaults', () => {
    const specs = read(cluster, formation);
    expect([...specs.upgrades.keys()]).toEqual([]);
    expect(specs.formations.get('three')).toMatchObject({
      name: 'three',
      seed: 'etcd-1',
      expand: ['etcd-2', 'etcd-3'],
      leader: 'etcd-2',
      remove: ['etcd-1'],
      learnerLag: 100,
      onFailure: 'wait',
      timeouts: { start: 120_000 },
      probe: { enabled: true },
    });
  });

  test('fails if the cluster is missing from the files', () => {
    expect(problemsOf(formation)).toMatchObject([
      { path: 'spec.cluster', message: expect.stringContaining('available: none') as string },
    ]);
  });

  test("a RollingUpgrade's switch defaults to an approval and no burn-in", () => {
    const upgrade = `apiVersion: rollgate/v1
kind: RollingUpgrade
metadata: { name: up }
spec: { cluster: registry, to: "3.6.16" }
`;
    expect(read(cluster, upgrade).upgrades.get('up')?.switch).toEqual({ approval: true, burnIn: 0 });
    const own = mutate(upgrade, 'to:', 'switch: { approval: false, burnIn: 90s }, to:');
    expect(read(cluster, own).upgrades.get('up')?.switch).toEqual({ approval: false, burnIn: 90_000 });
    expect(problemsOf(cluster, mutate(upgrade, 'to:', 'switch: { burnin: 90s }, to:'))).toMatchObject([
      { path: 'spec.switch', remedy: expect.stringContaining('"burnIn"?') as string },
    ]);
  });
});

describe('R-SPEC-2: ClusterFormation errors include the line, key and remedy', () => {
  const cases: [string, string, Partial<SpecProblem> & { at: string; says: RegExp; helps?: RegExp }][] = [
    [
      'an unknown key',
      mutate(formation, '  expand:', '  expands:'),
      { at: 'expands:', path: 'spec', says: /unknown key "expands"/, helps: /"expand"\?/ },
    ],
    [
      'no seed',
      mutate(formation, '  seed: etcd-1\n', ''),
      { at: 'spec:', path: 'spec.seed', says: /"seed" is missing/ },
    ],
    [
      'a fractional learnerLag',
      mutate(formation, '  leader:', '  learnerLag: 0.5\n  leader:'),
      { at: 'learnerLag', path: 'spec.learnerLag', says: /integer/ },
    ],
    [
      'an unknown seed',
      mutate(formation, 'seed: etcd-1', 'seed: ectd-1'),
      {
        at: 'seed:',
        path: 'spec.seed',
        says: /"registry".*"ectd-1".*etcd-1, etcd-2, etcd-3/,
        helps: /"etcd-1"\?/,
      },
    ],
    [
      'an unknown node in expand',
      mutate(formation, '    - etcd-3', '    - database'),
      {
        at: '- database',
        path: 'spec.expand[1]',
        says: /no node named "database"/,
        helps: /"database".*spec\.nodes/,
      },
    ],
    [
      'an unknown leader',
      mutate(formation, 'leader: etcd-2', 'leader: etcd-4'),
      { at: 'leader:', path: 'spec.leader', says: /no node named "etcd-4"/ },
    ],
    [
      'an unknown node in remove',
      mutate(formation, '    - etcd-1', '    - etcd-9'),
      { at: '- etcd-9', path: 'spec.remove[0]', says: /no node named "etcd-9"/ },
    ],
    [
      'a node twice in expand',
      mutate(formation, '    - etcd-3', '    - etcd-2'),
      {
        line: 11,
        at: '',
        path: 'spec.expand[1]',
        says: /"etcd-2".*spec\.expand\[0\]/,
        helps: /duplicate/,
      },
    ],
    [
      'the seed in expand',
      mutate(formation, '    - etcd-3', '    - etcd-1'),
      {
        line: 11,
        at: '',
        path: 'spec.expand[1]',
        says: /"etcd-1".*seed/,
        helps: /spec\.expand/,
      },
    ],
    [
      'a leader that is to be removed',
      mutate(formation, 'leader: etcd-2', 'leader: etcd-1'),
      { at: 'leader:', path: 'spec.leader', says: /"etcd-1".*spec\.remove/ },
    ],
    [
      'a version without an artifact',
      mutate(formation, '"3.6.16"', '"3.6.15"'),
      {
        at: 'version:',
        path: 'spec.version',
        says: /3\.6\.15.*"registry".*3\.6\.16/,
        helps: /"3\.6\.15".*spec\.artifacts/,
      },
    ],
  ];
  test.each(cases)('%s', (_, text, { at, says, helps, ...expected }) => {
    const problems = problemsOf(cluster, text);
    expect(problems, JSON.stringify(problems, null, 1)).toHaveLength(1);
    expect(problems[0]).toMatchObject({
      file: 'file-2.yaml',
      code: 'SPEC_INVALID',
      line: lineOf(text, at),
      ...expected,
    });
    expect(problems[0]?.message).toMatch(says);
    if (helps) expect(problems[0]?.remedy).toMatch(helps);
    expect(problems[0]?.remedy).not.toBe('');
  });

  test('ignores file order and requires unique names only within a kind', () => {
    expect(problemsOf(mutate(formation, 'seed: etcd-1', 'seed: other'), cluster)).toHaveLength(1);
    const upgrade = mutate(
      mutate(formation, 'ClusterFormation', 'RollingUpgrade'),
      formation.slice(formation.indexOf('  seed')),
      '  to: "3.6.16"\n',
    );
    expect(problemsOf(cluster, formation, upgrade)).toEqual([]);
    expect(problemsOf(cluster, formation, formation)).toMatchObject([
      { path: 'metadata.name', message: expect.stringMatching(/"three".*file-2\.yaml:4/) as string },
    ]);
  });
});

describe('R-SPEC-2: the replacements of a RollingUpgrade', () => {
  const upgrade = (replacements: string) => `apiVersion: rollgate/v1
kind: RollingUpgrade
metadata: { name: up }
spec:
  cluster: registry
  to: "3.6.16"
  strategy: by-membership
  replacements: ${replacements}
`;

  test('must refer to nodes of the cluster', () => {
    expect(problemsOf(cluster, upgrade('{ etcd-1: etcd-2 }'))).toEqual([]);
    expect(problemsOf(cluster, upgrade('{ database: etcd-2, etcd-1: etcd-22 }'))).toMatchObject([
      {
        line: 8,
        path: 'spec.replacements.database',
        message: expect.stringContaining('no node named "database"') as string,
      },
      { path: 'spec.replacements.etcd-1', remedy: expect.stringContaining('"etcd-2"?') as string },
    ]);
  });
});

describe('R-SPEC-2: the peer addresses of a cluster', () => {
  test.each([
    [
      'a node without a peer address',
      mutate(cluster, '      etcd-3: 127.0.0.1:32380\n', ''),
      'spec.settings.peers',
      /"etcd-3" is missing/,
    ],
    [
      'a peer address for an unknown node',
      mutate(cluster, '      etcd-3: 1', '      etcd-4: 127.0.0.1:42380\n      etcd-3: 1'),
      'spec.settings.peers.etcd-4',
      /no node named "etcd-4"/,
    ],
    [
      'a duplicate peer address',
      mutate(cluster, 'etcd-3: 127.0.0.1:32380', 'etcd-3: 127.0.0.1:22380'),
      'spec.settings.peers.etcd-3',
      /used by node etcd-2/,
    ],
    [
      'a peer address that equals the client address',
      mutate(cluster, 'etcd-3: 127.0.0.1:32380', 'etcd-3: 127.0.0.1:32379'),
      'spec.settings.peers.etcd-3',
      /used by node etcd-3/,
    ],
    [
      'a malformed peer address',
      mutate(cluster, 'etcd-3: 127.0.0.1:32380', 'etcd-3: http://here'),
      'spec.settings.peers.etcd-3',
      /an address such as/,
    ],
  ])('rejects %s', (_, text, path, says) => {
    const problems = problemsOf(text);
    expect(problems).toMatchObject([{ path, message: expect.stringMatching(says) as string }]);
  });

  test('rejects settings without peers', () => {
    const text = mutate(
      cluster,
      cluster.slice(cluster.indexOf('  settings:'), cluster.indexOf('  nodes:')),
      '  settings: {}\n',
    );
    expect(problemsOf(text)).toMatchObject([{ path: 'spec.settings.peers', message: '"peers" is missing' }]);
  });
});

describe('R-SPEC-2: selecting a formation', () => {
  test('selects the only or the named formation, or lists the choices', () => {
    const specs = read(cluster, formation);
    const only = checkFormation(specs);
    expect(only.cluster.name).toBe('registry');
    expect(checkFormation(specs, 'three').formation).toBe(only.formation);
    expect(() => checkFormation(specs, 'tree')).toThrow(/ClusterFormation "tree".*three/);
    const second = { ...only.formation, name: 'second' };
    const two = { ...specs, formations: new Map([...specs.formations, ['second', second]]) };
    expect(() => checkFormation(two)).toThrow(/2 ClusterFormation.* three, second/);
    expect(checkFormation(two, 'second').formation.name).toBe('second');
    expect(() => checkFormation({ ...specs, clusters: new Map() })).toThrow(
      /Cluster "registry".*ClusterFormation "three"/,
    );
  });

  test('suggests a remedy if the files contain the wrong kind', () => {
    const specs = read(cluster, formation);
    expect(() => checkTarget(specs)).toThrow(
      expect.objectContaining({
        code: 'USAGE',
        remedy: expect.stringContaining('rollgate form') as string,
      }) as Error,
    );
    expect(() => checkFormation({ ...specs, formations: new Map() })).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('no ClusterFormation') as string,
        remedy: expect.stringContaining('docs/examples/etcd/formation.yaml') as string,
      }) as Error,
    );
  });
});
