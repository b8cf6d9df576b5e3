import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Connection } from '@temporalio/client';
import { google } from '@temporalio/proto';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { runOn, type ScenarioSetup } from '../../../lab/scenario/run.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createShelfCluster, type ShelfCluster } from '../../../lab/shelf/cluster.js';
import { runLog } from '../../machines/upgrade.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { makeCertificates } from '../../support/etcd/tls.js';
import { startCloudProxy } from '../../support/temporal-cloud.js';

const namespace = `cloud-${randomUUID().slice(0, 8)}`;
const directory = mkdtempSync(join(tmpdir(), 'rollgate-cloud-'));
let cloud: Awaited<ReturnType<typeof startCloudProxy>>;

beforeAll(async () => {
  const connection = await Connection.connect({ address: temporalAddress() });
  await connection.workflowService.registerNamespace({
    namespace,
    workflowExecutionRetentionPeriod: google.protobuf.Duration.fromObject({ seconds: 86_400 }),
  });
  await connection.close();
  const { server, client } = await makeCertificates(join(directory, 'certificates'));
  const apiKey = randomUUID();
  cloud = await startCloudProxy(temporalAddress(), { tls: server, apiKey });
  vi.stubEnv('TEMPORAL_ADDRESS', cloud.address);
  vi.stubEnv('TEMPORAL_NAMESPACE', namespace);
  vi.stubEnv('TEMPORAL_API_KEY', apiKey);
  vi.stubEnv('TEMPORAL_TLS_SERVER_CA_CERT_PATH', client.ca);
  vi.stubEnv('TEMPORAL_TLS_CLIENT_CERT_PATH', client.cert);
  vi.stubEnv('TEMPORAL_TLS_CLIENT_KEY_PATH', client.key);
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await cloud.close();
  rmSync(directory, { recursive: true });
});

it('R-SAFE-1: completes a run with an API key and mTLS, without access to search attributes', async () => {
  const upgrade = { name: 'u', to: '2.0.0', soak: '500ms', onFailure: 'rollback', probe: { enabled: false } };
  const stage: ScenarioSetup<ShelfCluster> = {
    make: (where) => createShelfCluster(where),
    async start(client, cluster) {
      await until('a worker is there', async () => (await client.workers()).length > 0);
      return client.start({
        cluster,
        upgrade: RollingUpgradeSpec.parse({ ...upgrade, cluster: cluster.name }),
      });
    },
  };
  await runOn(stage, {
    after: async ({ client, cluster, artifacts }, { state }) => {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      expect(cloud.refused).toContain('/temporal.api.operatorservice.v1.OperatorService/AddSearchAttributes');

      const warnings = readFileSync(join(artifacts, '../worker.log'), 'utf8')
        .split('\n')
        .filter((line) => line.includes('"level":40') && line.includes('"missing":'));
      expect(warnings).toHaveLength(1);
      expect(JSON.parse(warnings[0] ?? '')).toMatchObject({
        missing: ['RollgateCluster', 'RollgateSystem', 'RollgatePhase', 'RollgateTarget'],
        reason: expect.stringContaining('Request unauthorized') as string,
        add: expect.stringMatching(
          /^temporal operator search-attribute create .+; on Temporal Cloud: tcld namespace search-attributes add /,
        ) as string,
      });

      const listed = { cluster: cluster.name, system: cluster.system, target: '2.0.0', phase: 'completed' };
      expect(await client.list({ cluster: cluster.name })).toMatchObject([listed]);
      expect(await client.list({ cluster: 'another' })).toEqual([]);
      await expect(client.list({ phase: 'completed' })).rejects.toMatchObject({
        code: 'USAGE',
        message: expect.stringContaining('RollgatePhase') as string,
      });

      const checks = await client.diagnose();
      expect(checks.filter((check) => !check.ok)).toEqual([]);
      expect(checks.find((check) => check.name === 'search attributes')?.remedy).toContain(
        `tcld namespace search-attributes add --namespace ${namespace} --search-attribute RollgateCluster=Keyword`,
      );
    },
  });
});
