import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ClusterSpec } from '../../../core/spec.js';
import { fleetProblems } from '../../../core/train/fleet.js';
import { unpack } from '../../../adapters/temporal/train-payload.js';
import {
  cluster,
  type TrainSimulator,
  documentsOf,
  type Ended,
  minute,
  numbered,
  officeHours,
  specOf,
  createTrain,
} from './simulator.js';

const given = [
  cluster('a', { labels: { env: 'production', product: 'shop' } }),
  cluster('b', { labels: { env: 'staging' } }),
  cluster('c'),
];
const others = { clusters: 'others' };
const metric = { name: 'burn', prometheus: 'http://prometheus.example', query: 'up', above: 1 };

describe('a fleet', () => {
  it('R-TRAIN-1: assigns each cluster to the first matching wave and preserves list order', () => {
    const waves = [{ clusters: { env: 'staging' } }, { clusters: ['c', 'a'] }, others];
    const { fleet, packs } = documentsOf({ waves }, given);
    expect(fleetProblems(specOf({ waves }), given)).toEqual([]);
    expect(fleet.clusters.map((c) => `${c.name} ${c.wave}`)).toEqual(['b wave-1', 'c wave-2', 'a wave-2']);
    expect(packs.flatMap(unpack)).toEqual([given[1], given[2], given[0]]);
  });

  it.each([
    [{}, [], '', /no Cluster document/],
    [{ only: { labels: { env: 'test' } } }, given, 'only', /3 checked.* env: production, env: staging$/],
    [{}, [...given, cluster('d', { system: 'etcd' })], 'only', /postgres and etcd/],
    [{ waves: [{ clusters: { env: 'staging' } }] }, given, 'waves', / a, c$/],
    [
      {
        waves: [
          { name: 'x', clusters: ['a'] },
          { name: 'x', ...others },
        ],
      },
      given,
      'waves.1.name',
      /duplicate .* x$/,
    ],
    [{ waves: [others, { clusters: ['a'] }] }, given, 'waves.1.clusters', /cluster a .* wave-1$/],
    [{ waves: [{ clusters: ['e'] }, others] }, given, 'waves.0.clusters', /e has no Cluster document/],
    [
      { only: { labels: { env: 'staging' } }, waves: [{ clusters: ['a', 'b'] }] },
      given,
      'waves.0.clusters',
      /a is excluded/,
    ],
    [
      { waves: [{ clusters: { env: 'stagging' } }, others] },
      given,
      'waves.0.clusters',
      /no clusters: .* are env: production, env: staging$/,
    ],
    [
      { waves: [{ clusters: { enw: 'staging' } }, others] },
      given,
      'waves.0.clusters',
      /no clusters: .* are env, product$/,
    ],
    [{ waves: [{ clusters: { env: 'staging' } }, others] }, [cluster('c')], 'waves.0.clusters', /no labels/],
    [
      { waves: [others, { clusters: { env: 'staging' } }] },
      given,
      'waves.1.clusters',
      /earlier wave \(wave-1\)$/,
    ],
    [{ waves: [{ ...others, apart: ['product'] }] }, given, 'waves.0.apart', /product is missing from b, c/],
    [
      { waves: [{ ...others, apart: ['constructor'] }] },
      given,
      'waves.0.apart',
      /constructor is missing from a, b, c/,
    ],
    [{ halt: { metrics: [metric, metric] } }, given, 'halt.metrics.1.name', /duplicate .* burn$/],
    [{ halt: { writeGap: '5s' }, upgrade: { probe: { enabled: false } } }, given, 'halt.writeGap', /probe/],
  ])(
    'R-TRAIN-1: reports a mismatch between the spec and the clusters: %j',
    (written, clusters, path, message) => {
      const found = fleetProblems(specOf(written), clusters);
      expect(found.map((p) => ({ ...p, path: p.path.join('.') }))).toMatchObject([
        {
          path,
          message: expect.stringMatching(message) as string,
          remedy: expect.stringMatching(/\w/) as string,
        },
      ]);
    },
  );
});

describe('a thousand clusters', () => {
  const hex = (text: string, length: number): string =>
    createHash('sha256').update(text).digest('hex').slice(0, length);
  /** Returns a cluster with varied names, addresses and secrets, so that it compresses realistically. */
  const realistic = (i: number): ClusterSpec => {
    const name = `${['payments', 'search', 'identity', 'billing'][i % 4] ?? ''}-${hex(`${i}`, 6)}-prod-eu`;
    const node = (n: number) => {
      const address = `10.${Buffer.from(hex(`${name}${n}`, 6), 'hex').join('.')}`;
      const host = {
        kind: 'installed',
        machine: { kind: 'ssh', destination: `deploy@${address}` },
        service: { kind: 'systemd', unit: 'postgresql@17-main' },
        package: { kind: 'apt' },
        dataDir: '/var/lib/postgresql/17/main',
        user: 'postgres',
      };
      return { id: `${name}-${n}`, address: `${address}:5432`, host };
    };
    return ClusterSpec.parse({
      name,
      system: 'postgres',
      nodes: [1, 2, 3].map(node),
      labels: { env: 'production', team: `team-${i % 40}`, product: `product-${i % 120}` },
      settings: { user: 'rollgate', password: `file:/run/secrets/${name}`, database: 'postgres' },
      artifacts: { '17.10': { packages: { 'postgresql-17': '17.10-1.pgdg120+1' } } },
      ...(i % 10 === 0 && { windows: [{ from: '06:00', to: `2${i % 3}:00`, timezone: 'UTC' }] }),
    });
  };
  const clusters = Array.from({ length: 1000 }, (_, i) => realistic(i));
  const why =
    'GATE_TIMEOUT: a replica has not caught up, and the log of its server says much more than that. '.repeat(
      9,
    );

  const foreign = `GATE_TIMEOUT: ${'レプリカ "b" が追いついていません。'.repeat(40)}`;
  const figures = { acknowledged: 1_234_567, lost: 0, gapMs: 1234 };

  /**
   * Returns the peak state size for one approved wave with 100 concurrent runs. All ten notification
   * receivers are down, and an operator resumes after every halt.
   */
  function peakBytes(endOf: (i: number) => Ended, answer: TrainSimulator['answer'] = () => undefined) {
    const train = createTrain(
      {
        waves: [{ name: 'production', clusters: 'others', atOnce: 100, apart: ['product'], approval: true }],
        windows: officeHours,
        upgrade: { accept: ['asynchronous-replication'] },
        notify: numbered(10).map((name) => ({ webhook: `https://ops.example/${name}` })),
      },
      clusters,
    );
    let bytes = 0;
    train.onTurn = () => void (bytes = Math.max(bytes, Buffer.byteLength(JSON.stringify(train.state))));
    train.plans = () => ({
      from: ['17.5', '17.6'],
      risks: ['asynchronous-replication', 'a point of no return'],
    });
    train.answer = (action) => (action.kind === 'notify' ? { kind: 'unknown', why } : answer(action));
    for (let i = 0; i < 100; i++)
      train.ask(i % 2 === 0 ? 'pause' : 'resume', { reason: 'the network team works on the core switches' });
    train.settle();
    train.approve();
    const isOver = ({ name }: ClusterSpec): boolean =>
      ['done', 'failed', 'refused'].includes(train.statusOf(name));
    for (let rounds = 0; rounds < 100 && !clusters.every(isOver); rounds++) {
      train.ask('resume');
      train.settle();
      train.now += 2 * minute + 1234;
      for (const [i, [name, run]] of [...train.runs].entries())
        if (run.kind === 'open') train.end(name, { ...figures, ...endOf(i) });
      train.settle();
    }
    expect(clusters.filter((c) => !isOver(c))).toEqual([]);
    return bytes;
  }

  it.each<[string, ...Parameters<typeof peakBytes>]>([
    ['a few fail', (i) => (i % 30 === 0 ? { outcome: 'rolled-back', why } : {})],
    ['all fail', (i) => ({ outcome: 'rolled-back', why, ...(i % 2 === 0 && { lost: 12, why: foreign }) })],
    [
      'no start succeeds',
      () => ({}),
      ({ kind }) => (kind === 'start' ? { kind: 'unknown', why } : undefined),
    ],
  ])('R-TRAIN-1, failure 12: need less than 512 KiB of state if %s', (_what, ...how) => {
    expect(peakBytes(...how)).toBeLessThan(512 * 1024);
  });
});
