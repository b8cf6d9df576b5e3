import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ClusterSpec } from '../../../core/spec.js';
import { fleetProblems } from '../../../core/train/fleet.js';
import { unpack } from '../../../worker/train/packs.js';
import { cluster, documentsOf, hour, minute, officeHours, specOf, trainOf } from './desk.js';

const given = [
  cluster('a', { labels: { env: 'production', product: 'shop' } }),
  cluster('b', { labels: { env: 'staging' } }),
  cluster('c'),
];
const others = { clusters: 'others' };
const metric = { name: 'burn', prometheus: 'http://prometheus.example', query: 'up', above: 1 };

describe('a fleet', () => {
  it('R-TRAIN-1: the first wave that fits takes a cluster, a list in its own order, and each has its document', () => {
    const waves = [{ clusters: { env: 'staging' } }, { clusters: ['c', 'a'] }, others];
    const { fleet, packs } = documentsOf({ waves }, given);
    expect(fleetProblems(specOf({ waves }), given)).toEqual([]);
    expect(fleet.clusters.map((c) => `${c.name} ${c.wave}`)).toEqual(['b wave-1', 'c wave-2', 'a wave-2']);
    expect(packs.flatMap(unpack)).toEqual([given[1], given[2], given[0]]);
  });

  it.each([
    [{}, [], '', /no Cluster document/],
    [{ only: { labels: { env: 'test' } } }, given, 'only', /none of the 3 clusters/],
    [{}, [...given, cluster('d', { system: 'etcd' })], 'only', /of postgres and etcd/],
    [{ waves: [{ clusters: { env: 'staging' } }] }, given, 'waves', /no wave takes a, c/],
    [
      {
        waves: [
          { name: 'x', clusters: ['a'] },
          { name: 'x', ...others },
        ],
      },
      given,
      'waves.1.name',
      /two waves are called x/,
    ],
    [{ waves: [others, { clusters: ['a'] }] }, given, 'waves.1.clusters', /a is taken by the wave wave-1/],
    [{ waves: [{ clusters: ['e'] }, others] }, given, 'waves.0.clusters', /e has no Cluster document/],
    [
      { only: { labels: { env: 'staging' } }, waves: [{ clusters: ['a', 'b'] }] },
      given,
      'waves.0.clusters',
      /a is left out by only/,
    ],
    [{ waves: [{ clusters: { env: 'stagging' } }, others] }, given, 'waves.0.clusters', /takes no cluster/],
    [{ waves: [{ ...others, apart: ['product'] }] }, given, 'waves.0.apart', /product is missing in b, c/],
    [
      { waves: [{ ...others, apart: ['constructor'] }] },
      given,
      'waves.0.apart',
      /constructor is missing in a, b, c/,
    ],
    [{ halt: { metrics: [metric, metric] } }, given, 'halt.metrics.1.name', /two metrics are called burn/],
    [
      { halt: { writeGap: '5s' }, upgrade: { probe: { enabled: false } } },
      given,
      'halt.writeGap',
      /without the probe/,
    ],
  ])('R-TRAIN-1: nothing is left out silently: %j', (written, clusters, path, message) => {
    const found = fleetProblems(specOf(written), clusters);
    expect(found.map((p) => ({ ...p, path: p.path.join('.') }))).toMatchObject([
      { path, message, remedy: /\w/ },
    ]);
  });
});

describe('a thousand clusters', () => {
  const hex = (text: string, length: number): string =>
    createHash('sha256').update(text).digest('hex').slice(0, length);
  /** Names, addresses and secrets differ as they do in life, and do not pack away. */
  const realistic = (i: number): ClusterSpec => {
    const name = `${['payments', 'search', 'identity', 'billing'][i % 4] ?? ''}-${hex(`${i}`, 6)}-prod-eu`;
    const node = (n: number) => {
      const address = `10.${Buffer.from(hex(`${name}${n}`, 6), 'hex').join('.')}`;
      const host = {
        ...{ kind: 'installed', machine: { kind: 'ssh', destination: `deploy@${address}` } },
        ...{ service: { kind: 'systemd', unit: 'postgresql@17-main' }, package: { kind: 'apt' } },
        ...{ dataDir: '/var/lib/postgresql/17/main', user: 'postgres' },
      };
      return { id: `${name}-${n}`, address: `${address}:5432`, host };
    };
    return ClusterSpec.parse({
      ...{ name, system: 'postgres', nodes: [1, 2, 3].map(node) },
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

  it('R-TRAIN-1, failure 12: in one wave with an approval are less than 512 KiB of state, also where a tenth fails and nobody takes a message', () => {
    const train = trainOf(
      {
        waves: [{ name: 'production', clusters: 'others', atOnce: 100, apart: ['product'], approval: true }],
        ...{
          windows: officeHours,
          halt: { failed: 2000 },
          upgrade: { accept: ['asynchronous-replication'] },
        },
        notify: [{ slack: 'env:SLACK' }, { webhook: 'https://ops.example/rollgate' }],
      },
      clusters,
    );
    train.plans = () => ({
      from: ['17.5', '17.6'],
      risks: ['asynchronous-replication', 'a point of no return'],
    });
    train.answer = (action) => (action.kind === 'notify' ? { kind: 'unknown', why } : undefined);
    for (let i = 0; i < 100; i++)
      train.ask(i % 2 === 0 ? 'pause' : 'resume', { reason: 'the network team works on the core switches' });
    train.settle();
    const bytes = (): number => Buffer.byteLength(JSON.stringify(train.state));
    let most = bytes();
    train.onDecision = () => void (most = Math.max(most, bytes()));
    train.approve();
    for (train.settle(); train.state.progress.status === 'running'; train.settle()) {
      train.now += minute + 1234;
      for (const [i, [name, run]] of [...train.runs].entries())
        if (run.kind === 'open')
          train.end(name, {
            acknowledged: 1_234_567,
            lost: 0,
            gapMs: 1234,
            ...(i % 10 === 0 && { outcome: 'rolled-back', why }),
          });
    }
    train.settle(hour);
    expect(clusters.filter((c) => !['done', 'failed'].includes(train.statusOf(c.name)))).toEqual([]);
    expect(most).toBeLessThan(512 * 1024);
  });
});
