import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Connection } from '@temporalio/client';
import { google } from '@temporalio/proto';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { serverNameOptions } from '../../../adapters/util/server-name.js';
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

it.each([
  ['TEMPORAL_TLS_SERVER_NAME', '127.0.0.1', 'connected'],
  ['TEMPORAL_TLS_SERVER_NAME', '192.0.2.1', 'TEMPORAL_UNREACHABLE'],
  ['TEMPORAL_TLS_SERVER_CA_CERT_PATH', undefined, 'TEMPORAL_UNREACHABLE'],
])('verifies the certificate of an IP address: with %s=%s, %s', async (name, value, expected) => {
  const previous = process.env[name];
  onTestFinished(() => void vi.stubEnv(name, previous));
  vi.stubEnv(name, value);
  const outcome = await connectTemporal().then(
    ({ connection }) => connection.close().then(() => 'connected'),
    (error: unknown) => (error as { code: string }).code,
  );
  expect(outcome).toBe(expected);
});

it.each([
  ['127.0.0.1', 'connected'],
  ['192.0.2.1', 'ERR_TLS_CERT_ALTNAME_INVALID'],
])('serverNameOptions verifies the certificate against %s: %s', async (name, expected) => {
  const [ca, cert, key] = ['ca.pem', 'client.pem', 'client.key'].map((file) =>
    readFileSync(join(directory, 'certificates', file)),
  );
  const session = connect(`https://${cloud.address}`, { ca, cert, key, ...serverNameOptions(name) });
  onTestFinished(() => session.destroy());
  const outcome = await once(session, 'connect').then(
    () => 'connected',
    (error: unknown) => (error as { code: string }).code,
  );
  expect(outcome).toBe(expected);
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
