import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ClusterSpec, findNode, type NodeHost, nodeSpec } from '../../../../core/index.js';
import { withOnly } from '../../../../core/with-only.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createVaultCluster, type VaultCluster } from '../../../../lab/vault/cluster.js';
import { createAdapters } from '../../../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { createVaultSystem } from '../../../../adapters/systems/vault/system.js';
import { withSettings } from '../../../support/vault.js';

/* The tests share one cluster and run in order. */

const env: Record<string, string> = {};
const secrets = createSecretResolver(env);
const adapters = createAdapters({ secrets });
const system = createVaultSystem({
  secrets,
  host(node) {
    const { lifecycle, software, lock } = adapters.host(node);
    return { lifecycle, software, lock, has: () => false } as unknown as NodeHost;
  },
});
const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'test' };
let sample: VaultCluster;

beforeAll(async () => {
  sample = await createVaultCluster();
});
afterAll(() => sample.destroy());

function reference(secret: string): string {
  const name = `SECRET_${Object.keys(env).length}`;
  env[name] = secret;
  return `env:${name}`;
}

async function blockers(cluster: ClusterSpec): Promise<string[]> {
  const { obstacles } = await system.observe(cluster, ctx);
  const failed = (await system.rehearse?.(cluster, { nodes: [], versions: [] }, ctx)) ?? [];
  return [...new Set([...obstacles, ...failed].map(({ code }) => code))];
}

const observeNode = async (id: string, cluster = sample.cluster) =>
  findNode(await system.observe(cluster, ctx), id);
const untilSealed = (id: string) =>
  until(`${id} is sealed`, async () => (await observeNode(id))?.needsUnseal === true);
const unseal = async (cluster = sample.cluster) => system.attach?.(cluster, '', [], ctx);

async function upgrade(id: string): Promise<void> {
  const { lifecycle, software } = adapters.host(nodeSpec(sample.cluster, id));
  const launch = system.launch(sample.cluster, id);
  await lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 50 }, ctx);
  await software.install('2.0.1', sample.cluster.artifacts['2.0.1'], launch, ctx);
  await lifecycle.start(launch, ctx);
  await untilSealed(id);
  await unseal();
  await until('the cluster is healthy', async () => (await observeNode('vault-0'))?.stop.verdict === 'pass');
}

it('the probe stores consecutive writes in one secret, and later writes do not hide a loss', async () => {
  const client = system.probe?.connect(sample.cluster, { name: 'writer' });
  const write = async (...seqs: number[]) => {
    for (const seq of seqs)
      expect(await client?.write({ runId: 'r', writer: 0, seq }, 60_000)).toEqual({ kind: 'acknowledged' });
  };
  await write(1, 2, 3, 4);
  const { data } = await sample.call<{ data: { keys: string[] } }>(
    'vault-0',
    'secret/metadata/rollgate/?list=true',
  );
  expect(data.keys).toHaveLength(1);
  await sample.call('vault-0', `secret/data/rollgate/${data.keys.join()}`, { data: { value: '2' } });
  await write(5, 6);
  const stored: number[] = [];
  for await (const { seq } of system.probe?.readBack(sample.cluster, 'r') ?? []) stored.push(seq);
  expect(stored).toEqual([1, 2, 5, 6]);
  await system.scratch.drop(sample.cluster, ctx);
});

it('reports problems with the token, the keys, the KV mount and the member list', async () => {
  const token = async (fields: object) => {
    const body = { policies: ['rollgate'], ...fields };
    const { auth } = await sample.call<{ auth: { client_token: string } }>(
      'vault-0',
      'auth/token/create',
      body,
    );
    return { token: reference(auth.client_token) };
  };
  const [key = ''] = sample.unsealKeys;
  const cases: [settings: object, ...codes: string[]][] = [
    [{}],
    [{ token: reference(sample.rootToken) }],
    [{ unsealKeys: sample.unsealKeys.map((hex) => reference(Buffer.from(hex, 'hex').toString('base64'))) }],
    [{ token: 'env:UNSET' }, 'SECRET_UNRESOLVED'],
    [{ token: reference('hvs.revoked') }, 'VAULT_TOKEN'],
    [await token({ num_uses: 100 }), 'VAULT_TOKEN'],
    [await token({ ttl: '30m' }), 'VAULT_TOKEN_TTL'],
    [{ kv: { path: 'elsewhere' } }, 'VAULT_TOKEN'],
    [{ kv: { mount: 'missing' } }, 'VAULT_KV_MOUNT'],
    [{ unsealKeys: [key, key].map(reference) }, 'VAULT_UNSEAL_KEYS'],
    [{ unsealKeys: [key, 'not a key'].map(reference) }, 'VAULT_UNSEAL_KEYS'],
  ];
  for (const [settings, ...codes] of cases)
    expect(await blockers(withSettings(sample, settings)), JSON.stringify(settings)).toEqual(codes);
  expect(await blockers(withOnly(sample.cluster, ['vault-0', 'vault-1']))).toEqual(['VAULT_MEMBERS']);
  expect((await observeNode('vault-1', withSettings(sample, { token: 'env:UNSET' })))?.stop.verdict).toBe(
    'unknown',
  );
});

it('saves a snapshot that Vault can restore', async () => {
  const path = join(sample.directory, 'backup.snap');
  await sample.call('vault-0', 'secret/data/a', { data: { value: 'before' } });
  await system.backup?.save(sample.cluster, path, ctx);
  await sample.call('vault-0', 'secret/data/a', { data: { value: 'after' } });
  await fetch(`http://${nodeSpec(sample.cluster, 'vault-0').address}/v1/sys/storage/raft/snapshot`, {
    method: 'POST',
    headers: { 'x-vault-token': sample.rootToken },
    body: await readFile(path),
  });
  await expect
    .poll(() => sample.call('vault-0', 'secret/data/a'), { timeout: 60_000 })
    .toMatchObject({ data: { data: { value: 'before' } } });
  await until('the cluster is healthy', async () => (await observeNode('vault-0'))?.stop.verdict === 'pass');
});

it('protects the quorum while a node is sealed, and resumes a partial unseal after wrong keys', async () => {
  await sample.crash('vault-2');
  await untilSealed('vault-2');
  expect((await observeNode('vault-1'))?.stop.verdict).toBe('hold');
  await until('autopilot notices', async () => (await blockers(sample.cluster)).includes('VAULT_AUTOPILOT'));

  const host = { kind: 'local', directory: sample.directory };
  const stopped = { ...sample.cluster, nodes: [{ ...nodeSpec(sample.cluster, 'vault-2'), host }] };
  await expect(unseal(stopped)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect(await sample.call('vault-2', 'sys/seal-status')).toMatchObject({ sealed: true, progress: 0 });

  const unsealKeys = ['ab', 'cd'].map((byte) => reference(byte.repeat(33)));
  await expect(unseal(withSettings(sample, { unsealKeys }))).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
  });
  await sample.call('vault-2', 'sys/unseal', { key: sample.unsealKeys[0] });
  expect(await unseal()).toMatchObject([{ node: 'vault-2' }]);
});

it('steps down only once, and never while an older standby could be elected', async () => {
  const stepDown = async (from: string) => {
    const options = { group: '', candidates: ['vault-2'], epoch: 0, timeoutMs: 60_000, pollMs: 50 };
    if (system.switchover?.kind !== 'transfer') throw new Error('the system has no transfer');
    return system.switchover.transfer(sample.cluster, from, options, ctx);
  };
  await upgrade('vault-2');
  await expect(stepDown('vault-0')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  await upgrade('vault-1');
  const { node, epoch } = await stepDown('vault-0');
  expect(await stepDown('vault-0')).toMatchObject({ node, epoch });
  await expect(stepDown(node)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
});

it('names a listener that redacts the version', async () => {
  const file = join(sample.directory, 'vault-2', 'vault.hcl');
  await writeFile(file, (await readFile(file, 'utf8')).replace('tls_disable', 'redact_version = true\n$&'));
  await sample.crash('vault-2');
  await expect.poll(() => blockers(sample.cluster), { timeout: 60_000 }).toContain('VAULT_REDACTED');
  expect((await observeNode('vault-2'))?.version.kind).toBe('unknown');
});

it('rejects another storage backend', async () => {
  const file = join(sample.directory, 'vault-0', 'vault.hcl');
  await writeFile(file, (await readFile(file, 'utf8')).replace('"raft"', '"inmem"'));
  await sample.crash('vault-0');
  await expect.poll(() => blockers(sample.cluster), { timeout: 60_000 }).toContain('VAULT_STORAGE');
});
