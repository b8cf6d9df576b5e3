import { appendFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startSystem } from '../../../support/valkey-system.js';
import { expectRolesSurviveRestart, startWriters } from '../../../support/valkey-writer.js';

it('completes an interrupted switchover without losing writes, and saves the roles', async () => {
  const { sample, system, ctx, switchOver } = await startSystem({
    product: 'redis',
    config: ['min-replicas-to-write 1'],
  });
  const writers = startWriters(sample);
  await expect.poll(() => sample.call('n3', 'EXISTS', 'application'), { timeout: 30_000 }).toBe('1');
  await expect(switchOver('n1', 'n3', { dieAt: 'save-roles' })).rejects.toThrow('the worker died');
  expect((await switchOver('n1', 'n3')).epoch).toBeGreaterThan(0);
  await expectRolesSurviveRestart(sample, 'n3');
  const canary = { token: 't', from: 'n3', on: ['n1', 'n2'], timeoutMs: 30_000, pollMs: 20 };
  await expect
    .poll(() => system.scratch.prove(sample.cluster, canary, ctx), { timeout: 30_000 })
    .toMatchObject({ seenOn: ['n1', 'n2'] });
  await writers.expectNoneLost('n3');
});

it('reports the settings and permissions that would make a run unsafe', async () => {
  const { sample, blockers } = await startSystem({ product: 'redis' });
  const { cluster } = sample;
  expect(await blockers()).toEqual([]);
  expect(await blockers({ ...cluster, nodes: cluster.nodes.slice(0, 2) })).toEqual(['NODE_NOT_IN_FILE']);
  expect(await blockers({ ...cluster, settings: { ...cluster.settings, clusterMode: true } })).toEqual([
    'TOPOLOGY_MISMATCH',
  ]);
  await sample.call(
    'n1',
    'CONFIG',
    'SET',
    'masterauth',
    '',
    'replica-read-only',
    'no',
    'appendonly',
    'no',
    'save',
    '',
  );
  await sample.call('n2', 'ACL', 'SETUSER', 'rollgate', '-failover');
  await writeFile(join(sample.directory, 'role.conf'), 'REPLICAOF 127.0.0.1 1\n');
  await appendFile(join(sample.directory, 'n3', 'valkey.conf'), `include "${sample.directory}/*.conf"\n`);
  expect(await blockers()).toEqual([
    'ACL_DENIED',
    'NO_MASTERAUTH',
    'NO_PERSISTENCE',
    'REPLICA_WRITABLE',
    'ROLE_NOT_SAVED',
  ]);
});
