import { afterAll, beforeAll, expect, test } from 'vitest';
import { z } from 'zod';
import { type ClusterSpec, nodeSpec } from '../../../../core/index.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { createEtcdClient, toBase64 } from '../../../../adapters/systems/etcd/client.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';
import { ctx } from './fixture.js';

const password = 'canary-of-a-password';
const host = createLocalHost();
const secrets = { resolve: () => Promise.resolve(password), redact: (text: string) => text };
const system = createEtcdSystem({ host, secrets });
let sample: EtcdSampleCluster;
let token = '';

beforeAll(async () => {
  sample = await createEtcdSampleCluster({ version: '3.5.35', artifacts: ['3.5.35'] });
  for (const name of ['root', 'app']) await call('/v3/auth/user/add', { name, password });
  for (const name of ['root', 'of-a-prefix']) await call('/v3/auth/role/add', { name });
  const perm = { permType: 'READWRITE', key: toBase64('rollgate/'), range_end: toBase64('rollgate0') };
  await call('/v3/auth/role/grant', { name: 'of-a-prefix', perm });
  await call('/v3/auth/user/grant', { user: 'root', role: 'root' });
  await call('/v3/auth/user/grant', { user: 'app', role: 'of-a-prefix' });
  await call('/v3/auth/enable', {});
}, 900_000);
afterAll(() => sample.destroy());

/** Calls the etcd API directly, bypassing the adapter. */
async function call(path: string, body: object): Promise<{ token?: string }> {
  const { address } = nodeSpec(sample.cluster, 'etcd-1');
  const headers = { authorization: token };
  const answer = await fetch(`http://${address}${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers,
  });
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
  return answer.json() as Promise<{ token?: string }>;
}

const as = (user: string): ClusterSpec => ({
  ...sample.cluster,
  settings: { ...sample.cluster.settings, user, password: 'env:ETCD_PASSWORD' },
});

/** Toggling authentication invalidates every token, which simulates expiry. */
async function expireTokens() {
  token = (await call('/v3/auth/authenticate', { name: 'root', password })).token ?? '';
  await call('/v3/auth/disable', {});
  await call('/v3/auth/enable', {});
}

test('R-SAFE-1: a member accepts a token that another member has just issued', async () => {
  const client = createEtcdClient(secrets);
  const read = (id: string) => client.post(as('root'), id, '/v3/auth/user/list', {}, z.looseObject({}));
  for (let round = 0; round < 20; round++) {
    const replies = await Promise.all(sample.cluster.nodes.map(({ id }) => read(id)));
    for (const reply of replies) expect(reply).toMatchObject({ users: ['app', 'root'] });
    await expireTokens();
  }
  await client.close();
});

test('R-SAFE-1: concurrent requests authenticate again after all tokens expire', async () => {
  expect((await system.observe(as('root'), ctx)).obstacles).toEqual([]);
  await expireTokens();
  const [compared, seen] = await Promise.all([
    system.backup?.compare(as('root'), ctx),
    system.observe(as('root'), ctx),
  ]);
  expect(compared).toMatchObject({ verdict: 'pass' });
  expect(seen.obstacles).toEqual([]);
});

test('R-PLAN-2: rejects a user with insufficient privileges and names its role', async () => {
  const of = { nodes: as('root').nodes.map((n) => n.id), versions: [] };
  expect(await system.rehearse?.(as('root'), of, ctx)).toEqual([]);
  expect(await system.rehearse?.(as('app'), of, ctx)).toMatchObject([
    { code: 'RIGHTS_MISSING', message: expect.stringMatching(/app .*of-a-prefix/) as string },
  ]);
});
