import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buildDowngrade } from '../../../client/kinds/rolling-upgrade/downgrade.js';
import type { RunState } from '../../../core/index.js';
import { Client as TemporalClient } from '@temporalio/client';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { withBrokenTarget } from '../../../lab/postgres/binaries.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { runScenario, type ScenarioContext } from '../../../lab/scenario/run.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { sql } from '../../support/postgres/lag.js';

/** Returns the workflow history with its payloads decoded. */
async function historyOf(workflowId: string): Promise<string> {
  const { connection, namespace } = await connectTemporal();
  try {
    const handle = new TemporalClient({ connection, namespace }).workflow.getHandle(workflowId);
    return JSON.stringify(await handle.fetchHistory()).replaceAll(
      /"data":"([^"]+)"/g,
      (_field, data: string) => Buffer.from(data, 'base64').toString('utf8'),
    );
  } finally {
    await connection.close();
  }
}

const versionsNow = async (context: ScenarioContext): Promise<string[]> =>
  (await inspectNodes(context.sample)).map((n) => n.version);

describe('R-SAGA-4: a failed upgrade is rolled back or retried without losing writes', () => {
  it('rolls back if the target version crashes', async () => {
    let versions: string[] = [];
    const { state } = await runScenario({
      before: (sample) => withBrokenTarget(sample.cluster, sample.directory, 'dies'),
      upgrade: { timeouts: { start: '4s' } },
      after: async (context) => {
        versions = await versionsNow(context);
      },
    });
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.writes?.lost).toBe(0);
    expect(versions).toEqual(['17.5', '17.5', '17.5']);
    expect(state.switchovers).toEqual([]);
    expect(state.borrowed).toEqual([]);
  });

  it('onFailure wait: a retry succeeds after the cause is fixed', async () => {
    const { state } = await runScenario({
      upgrade: { onFailure: 'wait', approvals: { before: ['switchover'] }, timeouts: { gate: '2s' } },
      during: async ({ sample, handle, until }) => {
        // All nodes are running while the run waits for approval.
        const { plan } = await until('it waits', (s) => awaitedApproval(s) !== undefined);
        const replicas = ['pg-2', 'pg-3'];
        for (const id of replicas) await sql(sample, id, 'SELECT pg_wal_replay_pause()');
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        await until('the run is blocked', (s) => s.status.kind === 'blocked');
        for (const id of replicas) await sql(sample, id, 'SELECT pg_wal_replay_resume()');
        await handle.retry({ by: 'the test', reason: 'replay goes on again' });
      },
    });
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes?.lost).toBe(0);
    expect(state.decisions).toMatchObject([{ action: 'approve' }, { action: 'retry', by: 'the test' }]);
  });
});

it('R-SAGA-4: a separate run rolls back a completed upgrade without losing writes', async () => {
  let back: RunState | undefined;
  let versions: string[] = [];
  await runScenario({
    after: async (context, { state }) => {
      const handle = await context.client.start(buildDowngrade(state));
      back = await handle.wait();
      versions = await versionsNow(context);
    },
  });
  expect(back && outcomeOf(back)).toBe('completed');
  expect(back?.writes?.lost).toBe(0);
  expect(versions).toEqual(['17.5', '17.5', '17.5']);
});

describe('R-SPEC-3: secrets', () => {
  it('appear in no history, log, metric, report or error', async () => {
    let secrets: string[] = [];
    let places: string[] = [];
    await runScenario({
      upgrade: { onFailure: 'wait', timeouts: { gate: '2s' } },
      during: async ({ sample, handle, until }) => {
        // Provoke an error by changing the password during the run, then restore it.
        const password = sample.connection('pg-1').password;
        await until('a replica is done', (s) => s.nodes.some((n) => n.status === 'complete'));
        await sql(sample, 'pg-1', `ALTER ROLE rollgate PASSWORD 'another-${password.slice(0, 6)}'`);
        await until(
          'an error is shown',
          (s) => s.status.kind === 'blocked' || s.gates.some((g) => g.verdict === 'unknown'),
        );
        const client = new Client({
          ...sample.connection('pg-1'),
          password: `another-${password.slice(0, 6)}`,
        });
        await client.connect();
        await client.query(`ALTER ROLE rollgate PASSWORD ${client.escapeLiteral(password)}`);
        await client.end();
        const state = await until(
          'it went on or is blocked',
          // A run blocked with NO_PRIMARY resumes automatically.
          (s) =>
            s.status.kind === 'ended' ||
            (s.status.kind === 'blocked' && currentFailure(s)?.code !== 'NO_PRIMARY'),
        );
        if (state.status.kind === 'blocked') await handle.retry({ by: 'the test' });
      },
      after: async ({ sample, handle, artifacts }, { state }) => {
        const passfile = await readFile(join(sample.directory, 'replication.pgpass'), 'utf8');
        secrets = [sample.connection('pg-1').password, passfile.trim().split(':').at(-1) ?? ''];
        places = [
          await historyOf(handle.workflowId),
          JSON.stringify(state),
          await readFile(join(sample.directory, '..', 'worker.log'), 'utf8'),
        ];
        for (const entry of await readdir(artifacts, { recursive: true, withFileTypes: true })) {
          if (entry.isFile()) places.push(await readFile(join(entry.parentPath, entry.name), 'utf8'));
        }
      },
    });
    expect(secrets.every((s) => s.length >= 16)).toBe(true);
    expect(places.length).toBeGreaterThan(6);
    // As a control, the search must find a value that is not secret.
    expect(places[0]?.includes('"to":"17.10"')).toBe(true);
    for (const secret of secrets) {
      const forms = [
        secret,
        encodeURIComponent(secret),
        Buffer.from(secret).toString('base64').replace(/=+$/, ''),
      ];
      for (const form of forms) expect(places.filter((p) => p.includes(form))).toHaveLength(0);
    }
  });
});
