import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ClusterSpec, type Dependents, nodeSpec } from '../../../../core/index.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { toBase64 } from '../../../../adapters/systems/etcd/client.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';
import { startOn } from '../../../support/etcd/manual-operations.js';
import { ctx, etcdSystem } from './fixture.js';

const password = 'canary-of-a-password';
const host = createLocalHost();
const secrets = { resolve: () => Promise.resolve(password), redact: (text: string) => text };

/** Runs the plan's checks with a new adapter, so that no authentication token is reused. */
async function runChecks(cluster: ClusterSpec, ...versions: string[]): Promise<Dependents> {
  const system = createEtcdSystem({ host, secrets });
  const nodes = cluster.nodes.map((n) => n.id);
  const { notes = [], obstacles = [] } = (await system.dependents?.(cluster, versions, ctx)) ?? {};
  const rehearsed = (await system.rehearse?.(cluster, { nodes, versions }, ctx)) ?? [];
  return { notes, obstacles: [...obstacles, ...rehearsed] };
}

const codes = ({ obstacles }: Dependents): string[] => obstacles.map((o) => o.code);

/** Calls the etcd API directly, bypassing the adapter. */
async function call<T = unknown>({ cluster }: EtcdSampleCluster, path: string, body: object): Promise<T> {
  const answer = await fetch(`http://${nodeSpec(cluster, 'etcd-1').address}${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
  return answer.json() as Promise<T>;
}

const put = (sample: EtcdSampleCluster, key: string, value: string, lease?: string): Promise<unknown> =>
  call(sample, '/v3/kv/put', {
    key: toBase64(key),
    value: toBase64(value),
    ...(lease !== undefined && { lease }),
  });

const leaseOf = async (sample: EtcdSampleCluster): Promise<string> =>
  (await call<{ ID: string }>(sample, '/v3/lease/grant', { TTL: 300 })).ID;

/** Writes a Patroni cluster's DCS keys. If `leads` is true, the first member is the leader. */
async function writePatroni(
  sample: EtcdSampleCluster,
  path: string,
  {
    versions,
    leads = true,
    pause = false,
  }: { versions: readonly string[]; leads?: boolean; pause?: boolean },
): Promise<void> {
  await put(sample, `${path}/initialize`, '7400000000000000000');
  await put(sample, `${path}/config`, JSON.stringify({ ttl: 30, loop_wait: 10, ...(pause && { pause }) }));
  for (const [i, version] of versions.entries()) {
    const lease = await leaseOf(sample);
    const member = { conn_url: `postgres://n${i + 1}:5432/postgres`, state: 'running', version };
    await put(sample, `${path}/members/n${i + 1}`, JSON.stringify(member), lease);
    if (i === 0 && leads) await put(sample, `${path}/leader`, 'n1', lease);
  }
}

beforeAll(() => prepareEtcd('3.5.35'), 900_000);

describe('Patroni clusters that use etcd as their DCS', () => {
  let sample: EtcdSampleCluster;
  beforeAll(async () => {
    sample = await createEtcdSampleCluster({ artifacts: ['3.5.35'] });
  });
  afterAll(() => sample.destroy());

  test('R-PLAN-1: finds them in any namespace and ignores unrelated keys', async () => {
    expect(await runChecks(sample.cluster, '3.6.16')).toEqual({ notes: [], obstacles: [] });
    await writePatroni(sample, '/service/orders', { versions: ['4.1.5', '4.1.5'] });
    await writePatroni(sample, '/teams/a/billing', { versions: ['4.1.3'], leads: false, pause: true });
    // A decommissioned cluster leaves these keys behind.
    await writePatroni(sample, '/service/former', { versions: [], leads: false });
    await put(sample, '/service/other/members/x', 'no member of Patroni', await leaseOf(sample));
    const { notes, obstacles } = await runChecks(sample.cluster, '3.6.16');
    expect(notes).toEqual([
      'Patroni uses this etcd cluster as the DCS for /service/orders (leader n1, Patroni 4.1.5), /teams/a/billing (in maintenance mode, Patroni 4.1.3)',
    ]);
    expect(obstacles).toEqual([]);
  });

  test('R-PLAN-2: a cluster without a leader is a risk that must be acknowledged', async () => {
    await writePatroni(sample, '/service/leaderless', { versions: ['4.1.5'], leads: false });
    expect((await runChecks(sample.cluster)).obstacles).toMatchObject([
      { code: 'PATRONI_NO_LEADER', acceptAs: 'patroni-without-leader' },
    ]);
    await put(sample, '/service/leaderless/leader', 'n1');
    expect(codes(await runChecks(sample.cluster))).toEqual([]);
  });

  test('R-PLAN-2: rejects a Patroni that cannot reauthenticate, and reports unreadable keys', async () => {
    const as = (user: string): ClusterSpec => ({
      ...sample.cluster,
      settings: { ...sample.cluster.settings, user, password: 'env:ETCD_PASSWORD' },
    });
    await writePatroni(sample, '/service/old', { versions: ['4.0.7', '4.1.5'] });
    for (const name of ['root', 'app']) await call(sample, '/v3/auth/user/add', { name, password });
    await call(sample, '/v3/auth/role/add', { name: 'root' });
    await call(sample, '/v3/auth/user/grant', { user: 'root', role: 'root' });
    await call(sample, '/v3/auth/enable', {});
    expect(await runChecks(as('root'), '3.5.27')).toMatchObject({ obstacles: [] });
    const refused = await runChecks(as('root'), '3.6.16');
    expect(refused.obstacles.map((o) => `${o.code} ${o.message}`)).toEqual([
      expect.stringMatching(/^PATRONI_VERSION \/service\/old .*Patroni 4\.0\.7,/),
    ]);
    const restricted = await runChecks(as('app'), '3.6.16');
    expect(restricted.notes).toEqual([expect.stringMatching(/Patroni .*permission denied/)]);
    expect(codes(restricted)).toEqual(['RIGHTS_MISSING']);
  });
});

test('R-PLAN-2: rejects a release without the v2 API if v2 is in use or v2 data remains', async () => {
  const sample = await createEtcdSampleCluster({ artifacts: ['3.5.35'], args: ['--enable-v2=true'] });
  /** Restarts every member with the given arguments. */
  const restart = async (...args: string[]): Promise<ClusterSpec> => {
    const cluster = { ...sample.cluster, settings: { ...sample.cluster.settings, args } };
    await sample.stop();
    await Promise.all(cluster.nodes.map(({ id }) => startOn(cluster, id)));
    await until(
      'all are back',
      async () => (await etcdSystem().observe(cluster, ctx)).obstacles.length === 0,
    );
    return cluster;
  };
  try {
    const { address } = nodeSpec(sample.cluster, 'etcd-1');
    const url = `http://${address}/v2/keys/service/orders/leader`;
    const { ok } = await fetch(url, { method: 'PUT', body: new URLSearchParams({ value: 'n1' }) });
    expect(ok).toBe(true);
    const { notes, obstacles } = await runChecks(sample.cluster, '3.5.35');
    expect([notes, obstacles]).toEqual([[expect.stringContaining('keys: /service')], []]);
    expect(codes(await runChecks(sample.cluster, '3.5.35', '3.6.16'))).toContain('V2_API');
    expect((await fetch(`http://${address}/v2/keys/service?recursive=true`, { method: 'DELETE' })).ok).toBe(
      true,
    );

    const left = await runChecks(await restart(), '3.5.35', '3.6.16');
    expect(codes(left)).toEqual(['V2_LEFT_OVER', 'V2_LEFT_OVER', 'V2_LEFT_OVER']);
    // Apply the blocker's remedy.
    await restart('--snapshot-count=1');
    await sample.put('etcd-1', 'any', 'value');
    expect(codes(await runChecks(await restart(), '3.5.35', '3.6.16'))).toEqual([]);
  } finally {
    await sample.destroy();
  }
});
