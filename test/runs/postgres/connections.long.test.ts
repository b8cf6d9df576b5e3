import { readFileSync } from 'node:fs';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createSessions } from '../../../adapters/systems/postgres/server/sessions.js';
import { connectionObstacles } from '../../../adapters/systems/postgres/upgrade/preflight/connections.js';
import { outcomeOf } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { runOn, runScenario, type ScenarioSteps } from '../../../lab/scenario/run.js';
import { query } from '../../random/client.js';

/** Returns the largest number of rollgate's sessions that a server log shows at one time. */
function peakSessions(log: string): number {
  const open = new Set<string | undefined>();
  let peak = 0;
  for (const line of log.split('\n')) {
    const pid = /\[(\d+)\]/.exec(line)?.[1];
    if (/connection authorized: .*application_name=rollgate/.test(line)) open.add(pid);
    // A session that is rejected after its authorization logs no disconnection.
    else if (/disconnection:|FATAL:/.test(line)) open.delete(pid);
    peak = Math.max(peak, open.size);
  }
  return peak;
}

describe('R-PLAN-2: two workers leave applications a slot among the 16 free connections, 3 of which are reserved', () => {
  const settings = { log_connections: 'on', log_disconnections: 'on' };
  const steps: ScenarioSteps = {
    workers: 2,
    async before(sample) {
      for (let i = 0; i < 15; i++) await query(sample.connection('pg-1'), `CREATE DATABASE app${i}`);
      return sample.cluster;
    },
    after({ cluster }, { state }) {
      expect(outcomeOf(state)).toBe('completed');
      const peaks = cluster.nodes.map((node) => peakSessions(readFileSync(layoutOf(node).log, 'utf8')));
      expect(Math.min(...peaks)).toBeGreaterThan(0);
      expect(Math.max(...peaks)).toBeLessThan(16 - 3);
      return Promise.resolve();
    },
  };

  it('in a rolling upgrade of many databases', async () => {
    await runScenario({ ...steps, sample: { settings }, upgrade: { probe: {} } });
  });

  it('in an in-place upgrade of many databases', async () => {
    await runOn(
      {
        async make(where) {
          const sample = await createSampleCluster({ ...where, artifacts: ['18.4'], settings });
          await newDisk(sample);
          return sample;
        },
        start: (client, cluster) => startInPlace(client, cluster, { probe: {}, approveFinalize: false }),
      },
      steps,
    );
  });
});

it('R-PLAN-2: a session that is still logging in does not count as an application', async () => {
  const settings = { max_connections: '17' };
  const sample = await createSampleCluster({ nodes: 1, version: '18.4', synchronous: null, settings });
  const connection = sample.connection('pg-1');
  const password = Promise.withResolvers<string>();
  const loggingIn = new Client({ ...connection, password: () => password.promise });
  const application = new Client(connection);
  const sessions = createSessions(createSecretResolver());
  const check = () => connectionObstacles(sessions, sample.cluster, ['pg-1']);
  try {
    await application.connect();
    const login = loggingIn.connect();
    await expect
      .poll(
        async () =>
          (await application.query("SELECT FROM pg_stat_activity WHERE state = 'starting'")).rowCount,
      )
      .toBe(1);
    expect(await check()).toEqual([]);
    password.resolve(connection.password);
    await login;
    expect(await check()).toMatchObject([{ code: 'PG_FEW_CONNECTIONS' }]);
  } finally {
    await Promise.all([application.end(), loggingIn.end()]);
    await sample.destroy();
  }
});
