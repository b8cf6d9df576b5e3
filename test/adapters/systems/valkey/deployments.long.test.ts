import { execFileSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findNode, nodeSpec } from '../../../../core/index.js';
import { discoverCluster } from '../../../../adapters/discovery/index.js';
import { freePort } from '../../../../lab/free-port.js';
import type { Deployment } from '../../../../lab/valkey/deployment.js';
import { editConfigFiles } from '../../../support/valkey-config.js';
import { startSystem } from '../../../support/valkey-system.js';
import { expectRolesSurviveRestart, startWriters } from '../../../support/valkey-writer.js';

const discover = ({ cluster }: Deployment, node: string) =>
  discoverCluster({
    url: new URL(`redis://rollgate:PASSWORD@${nodeSpec(cluster, node).address}`),
    tls: {},
    signal: AbortSignal.timeout(60_000),
  });

it('loses no write with Sentinel if no worker returns after FAILOVER', async () => {
  const { sample, blockers, switchOver } = await startSystem({ sentinels: 3 });
  const writers = startWriters(sample);
  // Without the override, Sentinel would select n2.
  await sample.call('n2', 'CONFIG', 'SET', 'replica-priority', '1');
  await expect(switchOver('n1', 'n3', { dieAt: 'announce' })).rejects.toThrow('the worker died');
  expect(await blockers()).toEqual(['SENTINEL_NOT_READY']);
  await expect.poll(() => blockers(), { timeout: 150_000, interval: 2000 }).toEqual([]);
  expect(await switchOver('n1', 'n3')).toMatchObject({ node: 'n3' });
  expect(await sample.info('n2', 'slave_priority')).toBe('1');
  await writers.expectSentinelClientWrites();
  await writers.expectNoneLost('n3');
}, 240_000);

it('discovers and checks Sentinels, and switches over and back', async () => {
  const { sample, blockers, switchOver } = await startSystem({ product: 'redis', sentinels: 3 });
  const { cluster, sentinelPorts } = sample;
  const { spec } = await discover(sample, 'n2');
  expect(spec.nodes.map((n) => n.address).sort()).toEqual(cluster.nodes.map((n) => n.address).sort());
  expect(spec.settings['sentinel']).toEqual({
    name: 'mymaster',
    password: 'env:SENTINEL_PASSWORD',
    addresses: sentinelPorts.map((p) => `127.0.0.1:${p}`).sort(),
  });
  expect(await blockers({ ...cluster, settings: { ...cluster.settings, sentinel: undefined } })).toEqual([
    'TOPOLOGY_MISMATCH',
  ]);
  const sentinel = { ...(spec.settings['sentinel'] as object), password: undefined };
  expect(await blockers({ ...cluster, settings: { ...cluster.settings, sentinel } })).toEqual([
    'SENTINEL_NOT_READY',
  ]);
  const writers = startWriters(sample);
  const expectEditApplied = await editConfigFiles(sample);
  await expect(switchOver('n1', 'n2', { dieAt: 'save-roles' })).rejects.toThrow('the worker died');
  await expect(switchOver('n1', 'n2', { dieAt: 'restore-files' })).rejects.toThrow('the worker died');
  await switchOver('n2', 'n1');
  await writers.expectSentinelClientWrites();
  await expectRolesSurviveRestart(sample, 'n1');
  await expectEditApplied();
  await writers.expectNoneLost('n1');
  await sample.call('n2', 'ACL', 'SETUSER', 'default', '-slaveof');
  await expect.poll(() => blockers(), { timeout: 30_000 }).toEqual(['ACL_DENIED']);
  await sample.call('n2', 'ACL', 'SETUSER', 'default', '+slaveof');
  await sample.callSentinel(sentinelPorts[0] ?? 0, 'ACL', 'SETUSER', 'rollgate', '-sentinel|failover');
  expect(await blockers()).toEqual(['ACL_DENIED']);
}, 240_000);

it('discovers shards, and reports the blockers of cluster mode', async () => {
  const { sample, blockers } = await startSystem({ product: 'redis', mode: 'cluster', shards: 2 });
  expect(await blockers()).toEqual([]);
  const { nodes } = (await discover(sample, 'a1')).spec;
  expect(nodes.map((n) => n.group)).toEqual([1, 1, 1, 2, 2, 2].map((n) => `shard-${n}`));
  const a1 = await sample.call('a1', 'CLUSTER', 'MYID');
  await sample.call('b3', 'CLUSTER', 'REPLICATE', a1);
  await sample.call('a2', 'CONFIG', 'SET', 'cluster-allow-replica-migration', 'yes');
  await sample.call('b1', 'CLUSTER', 'SETSLOT', '16000', 'MIGRATING', a1);
  await sample.call('a1', 'CLUSTER', 'DELSLOTS', '1');
  await expect
    .poll(() => blockers(), { timeout: 30_000 })
    .toEqual(['CLUSTER_DOWN', 'DATA_IN_TRANSIT', 'REPLICA_MAY_MIGRATE', 'WRONG_GROUP']);
});

it('reports an atomic slot migration of Redis 8', async () => {
  const { sample, blockers } = await startSystem({
    product: 'redis',
    versions: ['8.8.0'],
    mode: 'cluster',
    shards: 2,
  });
  // The key is in slot 12182, and its delay keeps the migration in progress.
  await sample.call('b1', 'SET', 'foo', 'value');
  await sample.call('b1', 'CONFIG', 'SET', 'rdb-key-save-delay', '60000000');
  expect(await blockers()).toEqual([]);
  await sample.call('a1', 'CLUSTER', 'MIGRATION', 'IMPORT', '12182', '12182');
  expect(await blockers()).toContain('DATA_IN_TRANSIT');
  for (const id of ['a1', 'b1']) await sample.call(id, 'CLUSTER', 'MIGRATION', 'CANCEL', 'ALL');
  await expect.poll(() => blockers(), { timeout: 30_000 }).toEqual([]);
});

it('keeps the data of a replica that could not copy the primary after a rollback', async () => {
  const { sample, system, ctx } = await startSystem({ product: 'redis', versions: ['7.4.7'] });
  const scope = { nodes: ['n2'], versions: ['7.2.11'] };
  expect(await system.rehearse?.(sample.cluster, scope, ctx)).toMatchObject([{ code: 'SYSTEM_REFUSED' }]);
  await system.keepUpstream?.(sample.cluster, 'n2', ctx);
  await sample.node('n2', 'stop');
  await expect(system.beforeInstall?.(sample.cluster, 'n2', '7.2.11', ctx)).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
  });
  expect(await readdir(join(sample.directory, 'n2', 'data'))).toContain('dump.rdb');
});

it('connects with a client certificate, and rejects an untrusted or frozen server', async () => {
  const { sample, system, ctx } = await startSystem({ nodesEach: 1 });
  const [cert, key] = [join(sample.directory, 'cert.pem'), join(sample.directory, 'key.pem')];
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=sample -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'pipe' });
  const port = String(await freePort());
  await sample.call(
    'n1',
    'CONFIG',
    'SET',
    'tls-cert-file',
    cert,
    'tls-key-file',
    key,
    'tls-ca-cert-file',
    cert,
    'tls-port',
    port,
  );
  const reach = async (tls: object) => {
    const { cluster } = sample;
    const nodes = cluster.nodes.map((node) => ({ ...node, address: `127.0.0.1:${port}` }));
    return findNode(
      await system.observe({ ...cluster, nodes, settings: { ...cluster.settings, tls } }, ctx),
      'n1',
    )?.reachable.kind;
  };
  expect(await reach({ cert, key })).toBe('unknown');
  expect(await reach({ ca: cert })).toBe('unknown');
  expect(await reach({ ca: cert, cert, key })).toBe('known');
  await sample.signal('n1', 'SIGSTOP');
  // The first call reuses a connection, and the second one hangs in the handshake.
  for (let i = 0; i < 2; i++) expect(await reach({ ca: cert, cert, key })).toBe('unknown');
});

it('switches over on Redis 6.2, whose permissions cannot be checked', async () => {
  const { sample, blockers, switchOver } = await startSystem({ product: 'redis', versions: ['6.2.6'] });
  expect(await blockers()).toEqual(['ACL_DENIED']);
  await switchOver('n1', 'n2');
  await expectRolesSurviveRestart(sample, 'n2');
});
