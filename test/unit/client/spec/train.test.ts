import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { checkTrain, loadSpecs, parseSpecs, SpecError } from '../../../../adapters/spec/index.js';
import { validateAndPack } from '../../../../client/train/start.js';
import { trainStartOf } from '../../../../adapters/temporal/train-payload.js';
import { clusterText, fiveClusters, trainExample } from '../../../support/client/train-files.js';

const five = fiveClusters.map((name) => clusterText(name));
const parse = (train: string, clusters: readonly string[]) =>
  parseSpecs([
    { file: 'train.yaml', text: train },
    ...clusters.map((text, i) => ({ file: `${i}.yaml`, text })),
  ]);

function problems(train: string, clusters: readonly string[]): string[] {
  try {
    parse(train, clusters);
    return [];
  } catch (error) {
    if (!(error instanceof SpecError)) throw error;
    expect(error.exitCode).toBe(2);
    return error.problems.map((p) => `${p.file}:${p.line} ${p.path}: ${p.message} → ${p.remedy}`);
  }
}

const eightLines = trainExample('train.yaml');
const windows = (from: string, to: string): string =>
  `windows: [{ from: '${from}', to: '${to}', timezone: UTC }]`;

describe('R-SPEC-2: parsing a ReleaseTrain', () => {
  test('the eight-line example covers five clusters', () => {
    expect(eightLines.trim().split('\n')).toHaveLength(8);
    const { fleet } = validateAndPack(checkTrain(parse(eightLines, five.toReversed())));
    expect(fleet.clusters.map((c) => c.name)).toEqual(fiveClusters);
  });

  test('assigns clusters to waves by their labels', () => {
    const clusters = [
      clusterText('big', { team: 'payments', env: 'production', tier: '1', product: 'shop' }),
      clusterText('tiny', { team: 'payments', env: 'production', tier: '3' }),
      clusterText('trial', { team: 'payments', env: 'staging' }),
      clusterText('theirs', { team: 'search' }),
    ];
    const { spec, fleet } = validateAndPack(checkTrain(parse(trainExample('fleet.yaml'), clusters)));
    expect(fleet.clusters.map((c) => `${c.wave} ${c.name}`)).toEqual([
      'canary trial',
      'small tiny',
      'rest big',
    ]);
    expect(spec).toMatchObject({ deadline: '2027-01-31', notify: [{ slack: 'env:SLACK_WEBHOOK' }, {}] });
  });

  test('points misplaced labels to metadata, without a follow-up error', () => {
    expect(
      problems(eightLines, [clusterText('staging', {}, 'labels: { env: a }'), ...five.slice(1)]),
    ).toEqual(['0.yaml:10 spec: unknown key "labels" → Did you mean metadata.labels?']);
  });

  test.each([
    ['maintenance: {}', []],
    ['', ['spec.to']],
    ["to: '17.10'\n  maintenance: {}", ['spec.to']],
    ['maintenance: {}\n  upgrade: { soak: 1h }', ['spec.upgrade']],
    ['maintenance: { task: patch }', ['spec.maintenance.task']],
  ])('checks the operation %j', (keys, paths) => {
    const found = problems(eightLines.replace("to: '17.10'", keys), five);
    expect(found.map((problem) => / (spec\S*):/.exec(problem)?.[1])).toEqual(paths);
  });

  test('reads a numeric label as text', () => {
    const specs = parse(eightLines.replace('[staging]', '{ tier: 3 }'), [
      clusterText('staging', { tier: 3 }),
      ...five.slice(1),
    ]);
    expect(checkTrain(specs).train.waves[0]?.clusters).toEqual({ tier: '3' });
  });

  test('does not start if a selected cluster requires a signed start', () => {
    const { train, clusters } = checkTrain(parse(eightLines, five));
    const start = (preventSelfApproval: boolean) => () =>
      trainStartOf(
        validateAndPack({
          train,
          clusters: clusters.map((c) => ({ ...c, policy: { preventSelfApproval } })),
        }),
      );
    expect(start(true)).toThrow(expect.objectContaining({ code: 'POLICY_VIOLATED' }));
    expect(start(false)).not.toThrow();
  });

  test('reports mismatches between the train and its clusters with a location and remedy', () => {
    expect(problems(eightLines, [...five.slice(0, 4), clusterText('serach')])).toEqual([
      expect.stringMatching(/^train\.yaml:7 spec\.waves: .*serach.* → .*others/),
      expect.stringMatching(/^train\.yaml:8 spec\.waves\[1\]\.clusters: .*search.* → /),
    ]);
    expect(problems(eightLines, [])).toEqual([expect.stringMatching(/no Cluster document.*-f clusters\//)]);
  });

  test('suggests a unit, not quotes, for a bare number', () => {
    expect(problems(`${eightLines.replace('24h', '24')}  upgrade: { maxLag: 64 }\n`, five)).toEqual([
      expect.stringMatching(/soak: found the number 24, .* → .* a duration such as/),
      expect.stringMatching(/maxLag: found the number 64, .* → .* a size such as/),
    ]);
  });

  test('rejects time zone abbreviations (Node.js reads BST as Dhaka)', () => {
    const of = (from: string, zone: string) =>
      problems(`${eightLines}  ${windows(from, '12:00').replace('UTC', zone)}\n`, five);
    for (const zone of ['BST', 'ist', 'EST', 'CEST'])
      expect(of('09:00', zone)).toEqual([expect.stringContaining('IANA time zone')]);
    for (const zone of ['UTC', 'GMT', 'Japan', 'Europe/London']) expect(of('09:00', zone)).toEqual([]);
  });

  test('rejects train and cluster maintenance windows that never overlap', () => {
    const train = `${eightLines}  ${windows('10:00', '12:00')}\n`;
    const withOwn = (from: string) => [clusterText('staging', {}, windows(from, '14:00')), ...five.slice(1)];
    expect(problems(train, withOwn('11:59'))).toEqual([]);
    expect(problems(train, withOwn('12:00'))).toEqual([
      expect.stringMatching(/^train\.yaml:9 spec\.windows: .* never overlap .* staging/),
    ]);
  });

  test("checks programmatic specs for duplicates and Temporal's payload limit", () => {
    const { train, clusters } = checkTrain(parse(eightLines, five));
    expect(() => validateAndPack({ train, clusters: [...clusters, ...clusters] })).toThrow(
      /staging .*more than once/,
    );
    const heavy = clusters.map((c) => ({ ...c, settings: { text: randomBytes(250_000).toString('hex') } }));
    expect(() => validateAndPack({ train, clusters: heavy })).toThrow(/5 clusters .* KiB.* 1536/);
  });
});

describe('R-SPEC-1: loading a directory', () => {
  const root = mkdtempSync(join(tmpdir(), 'rollgate-folder-'));
  afterAll(() => rmSync(root, { recursive: true }));

  test('loads specs recursively, in order and once each, ignoring hidden and other files', async () => {
    const files = {
      'c.yaml': clusterText('c'),
      'b/x.yml': clusterText('b'),
      'a.json': clusterText('a'),
      'README.md': '# x',
      '.hidden.yaml': 'x',
      '.git/x.yaml': 'x',
      'c.yaml~': 'x',
    };
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
    }
    symlinkSync(root, join(root, 'b/circle'));
    symlinkSync('absent', join(root, 'dangling'));
    expect([...(await loadSpecs([root, join(root, 'c.yaml')])).clusters.keys()]).toEqual(['a', 'b', 'c']);

    symlinkSync('absent', join(root, 'd.yaml'));
    await expect(loadSpecs([root])).rejects.toMatchObject({
      problems: [{ file: join(root, 'd.yaml'), message: expect.stringContaining('no such file') as string }],
    });
  });
});
