import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { freePort } from '../../../lab/free-port.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import { startTemporal } from '../../../lab/temporal.js';
import { connectTemporal, registerSearchAttributes } from '../../../adapters/temporal/connection.js';
import { expectInitialData, withData } from '../../support/etcd/data.js';
import { expectMembers, expectProof, startCounts } from '../../support/etcd/proof.js';
import { formationIn } from '../../../core/kinds/cluster-formation/types.js';

const three = ['etcd-1', 'etcd-2', 'etcd-3'];
const downtimeMs = 20_000;

it('R-SAGA-1: resumes after Temporal is down for 20 s once the seed is serving', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-temporal-'));
  const options = { port: await freePort(), dbFile: join(directory, 'temporal.db') };
  // Use a dedicated Temporal server, because the shared one must not be killed.
  vi.stubEnv('TEMPORAL_ADDRESS', undefined);
  let server = await startTemporal(options);
  let killedAt = 0;
  try {
    const { address } = server;
    vi.stubEnv('TEMPORAL_ADDRESS', address);
    const { connection, namespace } = await connectTemporal();
    await registerSearchAttributes(connection, namespace);
    await connection.close();
    const result = await runEtcdScenario({
      formation: {},
      before: withData,
      during: async ({ until }) => {
        await until('the seed serves', (s) => formationIn(s)?.checkpoint === 'serving');
        if (server.pid === undefined) throw new Error('the Temporal server is not ours');
        process.kill(server.pid, 'SIGKILL');
        killedAt = Date.now();
        await delay(downtimeMs);
        vi.stubEnv('TEMPORAL_ADDRESS', undefined);
        server = await startTemporal(options);
        vi.stubEnv('TEMPORAL_ADDRESS', address);
      },
      after: async ({ sample }) => {
        await expectMembers(sample, '3.6.16', '3.6');
        await expectInitialData(sample, three);
      },
    });
    expectProof(result.state, 'completed');
    expect(startCounts(result)).toEqual({ 'etcd-1': 1, 'etcd-2': 1, 'etcd-3': 1 });
    // Both members joined after the outage, which proves that it interrupted the run.
    const ends = result.state.nodes.filter((n) => n.id !== 'etcd-1').map((n) => Date.parse(n.endedAt ?? ''));
    expect(Math.min(...ends)).toBeGreaterThan(killedAt + downtimeMs);
  } finally {
    vi.unstubAllEnvs();
    await server.stop();
    await rm(directory, { recursive: true, force: true });
  }
});
