import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { phaseOf } from '../../../core/run/status.js';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { StorageMigrationSpec } from '../../../core/kinds/major-upgrade/spec.js';
import {
  loseNode,
  type SampleCluster,
  sampleContext,
  startAgain,
  until,
} from '../../../lab/postgres/sample-cluster.js';
import { type MigrationSample, runMigrationScenario } from '../../../lab/scenario/migration.js';
import type { ScenarioContext } from '../../../lab/scenario/run.js';
import { ensurePublications } from '../../../adapters/systems/postgres/major/stream/publication.js';
import { createSessions } from '../../../adapters/systems/postgres/server/sessions.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { sql } from '../../support/postgres/lag.js';
import { createJournal } from '../../../adapters/systems/postgres/major/ddl/install.js';
import { locatePrimary } from '../../../adapters/systems/postgres/server/primary.js';

/** Fencing takes longer than usual, because several migrations run concurrently on few cores. */
const longPause = { maxWritePause: '10s' };

/** Starts a crashed node and waits until it has recovered. */
async function restartNode(sample: SampleCluster, node: string): Promise<void> {
  await startAgain(sample, node);
  await until(`${node} answers again`, async () => (await sql(sample, node, 'SELECT 1')).length === 1);
}

/** Lists the objects that a migration has created on a node, including the probe's schema and role. */
const listLeftovers = async (sample: SampleCluster, node: string): Promise<string[]> => {
  const rows = await sql<{ name: string }>(
    sample,
    node,
    `SELECT 'publication ' || pubname AS name FROM pg_publication
     UNION ALL SELECT 'slot ' || slot_name FROM pg_replication_slots WHERE slot_type = 'logical'
     UNION ALL SELECT 'subscription ' || subname FROM pg_subscription
     UNION ALL SELECT 'event trigger ' || evtname FROM pg_event_trigger
     UNION ALL SELECT 'schema ' || nspname FROM pg_namespace WHERE nspname LIKE 'rollgate%'
     UNION ALL SELECT 'role ' || rolname FROM pg_roles WHERE rolname LIKE 'rollgate\\_%'
     UNION ALL SELECT 'session ' || application_name FROM pg_stat_activity WHERE application_name LIKE 'rollgate hold%'
     ORDER BY 1`,
  );
  return rows.map((row) => row.name);
};

/** Returns the count and digest of all rows in the `shop` schema. */
const digestRows = async (sample: SampleCluster, node: string): Promise<string> => {
  const rows = await sql<{ digest: string }>(
    sample,
    node,
    `SELECT count(*) || ' rows, ' || md5(string_agg(line, chr(10) ORDER BY line)) AS digest
       FROM (SELECT o::text AS line FROM shop.orders o UNION ALL SELECT c::text FROM shop.customer c
             UNION ALL SELECT e::text FROM shop.event e UNION ALL SELECT l::text FROM shop.log l) x`,
  );
  return rows[0]?.digest ?? '';
};

/** Returns the keys of the probe's writes on a node. */
const probeWrites = async (sample: SampleCluster, node: string): Promise<string[]> => {
  const rows = await sql<{ key: string }>(
    sample,
    node,
    "SELECT writer || '/' || seq AS key FROM rollgate.ledger",
  );
  return rows.map((row) => row.key);
};

/** Prevents the node from applying the probe's writes until the returned function is called. */
async function blockApply(sample: SampleCluster, node: string): Promise<() => Promise<void>> {
  const client = new Client(sample.connection(node));
  client.on('error', () => undefined);
  await client.connect();
  await client.query('BEGIN; LOCK TABLE rollgate.ledger IN SHARE MODE');
  return () => client.end();
}

/** Waits until the node has 50 more probe writes. */
async function expectWrites(sample: SampleCluster, node: string): Promise<void> {
  const before = await probeWrites(sample, node);
  await until(
    `clients write to ${node}`,
    async () => (await probeWrites(sample, node)).length >= before.length + 50,
  );
}

/** These settings keep a run in `dual-writing` for as long as the target lags. */
const held = {
  maxLag: '64KiB',
  approvals: { before: ['dual-write'] },
  cutover: { approval: false, ...longPause },
};
async function inDualWrite({
  until: reached,
  handle,
  sample,
}: ScenarioContext<MigrationSample>): Promise<() => Promise<void>> {
  const { plan } = await reached('the stream waits', (s) => awaitedApproval(s)?.step === 'dual-write');
  // The step creates the audit's publication first, which would wait for the lock below.
  const sessions = createSessions(createSecretResolver());
  await createJournal(await locatePrimary(sessions, sample.destination));
  await ensurePublications(sessions, sample.destination, 'back', sampleContext, 'rollgate_back_look');
  const release = await blockApply(sample.pair.destination, 'new-1');
  // Build up the lag before replication starts, because the gate passes as soon as it observes less.
  await until('B is behind', async () => {
    const [row] = await sql<{ behind: number }>(
      sample.pair.source,
      'pg-1',
      `SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), confirmed_flush_lsn)::float8 AS behind
         FROM pg_replication_slots WHERE slot_name = 'rollgate_forward'`,
    );
    return (row?.behind ?? 0) > 2 * 65_536;
  });
  await handle.approve({ by: 'the test', planHash: plan?.hash });
  // Releasing the snapshot is the step's last change on the source before it waits for the target.
  await reached('the snapshot is released', (s) => !s.borrowed.some(({ id }) => id === 'snapshot/export'));
  return release;
}

describe.concurrent('R-MIG-5: the source is lost during replication', () => {
  it('resumes automatically when the source returns, and both clusters are equal', async () => {
    const result = await runMigrationScenario({
      migration: held,
      during: async (context) => {
        const { source } = context.sample.pair;
        const release = await inDualWrite(context);
        await loseNode(source, 'pg-1');
        await release();
        await new Promise((resolve) => setTimeout(resolve, 4000));
        const meanwhile = await context.handle.status();
        expect([phaseOf(meanwhile), meanwhile.step]).toEqual(['migrating', 'dual-write']);
        await restartNode(source, 'pg-1');
      },
      after: async ({ sample: { pair } }) => {
        expect(await digestRows(pair.destination, 'new-1')).toBe(await digestRows(pair.source, 'pg-1'));
      },
    });
    const { state } = result;
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.decisions.map((d) => d.action)).toEqual(['approve']);
    expect(migrationIn(state)?.phases.map((p) => p.phase)).toContain('accepted');
    expect(migrationIn(state)?.validations.map((v) => [v.cut, v.mismatches])).toEqual([
      ['at-export', 0],
      ['before-cutover-1', 0],
      ['cutover-1', 0],
    ]);
    expect(state.writes).toMatchObject({ lost: 0 });
  });

  it('does not empty the target, which may hold the only copy, while the source is unreachable', async () => {
    const result = await runMigrationScenario({
      migration: { ...held, timeouts: { gate: '8s' } },
      during: async (context) => {
        const { until: reached, handle, cluster, sample } = context;
        const { source, destination } = sample.pair;
        const release = await inDualWrite(context);
        await loseNode(source, 'pg-1');
        await release();
        const blocked = await reached('A is missed', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({ code: 'GATE_HELD', step: 'dual-write' });
        expect(currentFailure(blocked)?.message).toContain(`no reachable node of ${cluster.name}`);

        const before = await digestRows(destination, 'new-1');
        await handle.rollback({ by: 'the test' });
        const kept = await reached('it is not discarded', (s) => currentFailure(s)?.step === 'discard');
        expect(currentFailure(kept)).toMatchObject({ code: 'SYSTEM_UNREACHABLE' });
        expect(currentFailure(kept)?.message).toContain(`${destination.cluster.name} may have the only copy`);
        expect(await digestRows(destination, 'new-1')).toBe(before);
        await expect(handle.skip({ by: 'the test' })).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
        await handle.abort({ by: 'the test', reason: 'its disks are gone' });
      },
      after: async ({ client, cluster, sample }, { state }) => {
        const { source, destination } = sample.pair;
        const input = {
          cluster,
          destination: sample.destination,
          migration: StorageMigrationSpec.parse({
            name: 'm',
            source: cluster.name,
            destination: destination.cluster.name,
          }),
        };
        expect(state.leftUndone.map((l) => [l.what, l.command])).toEqual([
          ['migration', expect.stringContaining('rollgate major discard')],
          ['scratch', expect.stringContaining('test schema')],
        ]);
        const before = await digestRows(destination, 'new-1');
        await expect(client.discardMigration(input)).rejects.toMatchObject({ code: 'SYSTEM_UNREACHABLE' });
        expect(await digestRows(destination, 'new-1')).toBe(before);

        await restartNode(source, 'pg-1');
        await client.discardMigration(input);
        expect(await listLeftovers(source, 'pg-1')).toEqual(['role rollgate_probe', 'schema rollgate']);
        expect(await listLeftovers(destination, 'new-1')).toEqual([]);
      },
    });
    expect(outcomeOf(result.state)).toBe('aborted');
    expect(migrationIn(result.state)).toMatchObject({ phase: 'dual-writing', authority: 'source' });
    expect(result.state.borrowed.map((b) => b.id)).toEqual(['scratch', 'migration', 'stream/forward']);
  });

  it('reports the missing slot after a failover, and cleans up the new primary', async () => {
    const result = await runMigrationScenario({
      sample: { nodes: 2 },
      migration: { cutover: { approval: true, ...longPause }, timeouts: { gate: '8s' } },
      during: async ({ until: reached, handle, client, cluster, sample }) => {
        const { source } = sample.pair;
        const { plan } = await reached('the cutover waits', (s) => awaitedApproval(s)?.step === 'cutover');
        await loseNode(source, 'pg-1');
        await sql(source, 'pg-2', 'SELECT pg_promote()');
        await sql(source, 'pg-2', "ALTER SYSTEM SET synchronous_standby_names = ''");
        await sql(source, 'pg-2', 'SELECT pg_reload_conf()');
        await expectWrites(source, 'pg-2');

        const compared = client.validate(cluster.name);
        await expect(compared).rejects.toMatchObject({
          code: 'CUT_REFUSED',
          message: expect.stringContaining('is missing on pg-2') as string,
        });
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        const blocked = await reached('the stream is missed', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({ code: 'GATE_HELD', step: 'cutover' });
        expect(currentFailure(blocked)?.message).toContain('rollgate_forward is missing on pg-2');
        expect(migrationIn(blocked)).toMatchObject({ authority: 'source', switches: [] });
        await handle.rollback({ by: 'the test' });
      },
      after: async ({ sample: { pair } }) => {
        expect(await listLeftovers(pair.source, 'pg-2')).toEqual([]);
        expect(await listLeftovers(pair.destination, 'new-1')).toEqual([]);
        const left = await sql(pair.destination, 'new-1', "SELECT FROM pg_namespace WHERE nspname = 'shop'");
        expect(left).toEqual([]);
      },
    });
    expect(outcomeOf(result.state)).toBe('rolled-back');
    expect(result.state.leftUndone).toEqual([]);
    expect(result.state.writes).toMatchObject({ lost: 0 });
  });
});

describe.concurrent('R-MIG-1: a replica of the target is lost', () => {
  it('blocks the cutover and finalization, but not commits on the target', async () => {
    const result = await runMigrationScenario({
      sample: { destinationNodes: 2, destinationSynchronous: null },
      migration: {
        cutover: { approval: true, ...longPause },
        observe: { for: '12s', acceptance: true },
        timeouts: { gate: '8s' },
      },
      during: async ({ until: reached, handle, sample }) => {
        const { destination } = sample.pair;
        const missed = 'whether new-2 is reachable';
        const { plan } = await reached('the cutover waits', (s) => awaitedApproval(s)?.step === 'cutover');
        await loseNode(destination, 'new-2');
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        const held = await reached('the cutover is held', (s) => s.status.kind === 'blocked');
        expect(currentFailure(held)).toMatchObject({ code: 'GATE_HELD', step: 'cutover' });
        expect(currentFailure(held)?.message).toContain(missed);
        expect(migrationIn(held)).toMatchObject({ authority: 'source', switches: [] });
        await restartNode(destination, 'new-2');
        await handle.retry({ by: 'the test' });

        await reached('B takes the writes', (s) => migrationIn(s)?.authority === 'destination');
        await loseNode(destination, 'new-2');
        await expectWrites(destination, 'new-1');
        const shown = await reached('the status shows it', (s) =>
          s.gates.some((g) => g.name === 'replicas-caught-up' && g.verdict === 'unknown'),
        );
        expect(shown.step).toBe('observe');
        await reached('the acceptance waits', (s) => awaitedApproval(s)?.step === 'accept');
        await handle.approve({ by: 'the test', planHash: plan?.hash });
        const refused = await reached('the acceptance is held', (s) => s.status.kind === 'blocked');
        expect(currentFailure(refused)).toMatchObject({ code: 'GATE_HELD', step: 'accept' });
        expect(currentFailure(refused)?.message).toContain(missed);
        await expectWrites(destination, 'new-1');
        await restartNode(destination, 'new-2');
        await handle.retry({ by: 'the test' });
      },
      after: async ({ sample: { pair } }) => {
        expect(await digestRows(pair.destination, 'new-2')).toBe(await digestRows(pair.destination, 'new-1'));
      },
    });
    expect(currentFailure(result.state)).toBeUndefined();
    expect(outcomeOf(result.state)).toBe('completed');
    expect(result.state.leftUndone).toEqual([]);
    expect(result.state.writes).toMatchObject({ lost: 0 });
  });
});

describe.concurrent('R-MIG-2: a cluster is lost permanently after the cutover', () => {
  it('stops commits on the target from waiting for an abandoned source', async () => {
    const result = await runMigrationScenario({
      migration: { cutover: { approval: false, ...longPause }, observe: { for: '1h' } },
      during: async ({ until: reached, handle, sample }) => {
        await reached('B takes the writes', (s) => migrationIn(s)?.validations.at(-1)?.cut === 'cutover-1');
        await loseNode(sample.pair.source, 'pg-1');
        await handle.rollback({ by: 'the test' });
        const blocked = await reached('A is missed', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({ code: 'SYSTEM_UNREACHABLE', step: 'cut-back' });
        await handle.skip({ by: 'the test', reason: 'its disks are gone' });
      },
      after: async ({ sample: { pair } }) => {
        expect(await sql(pair.destination, 'new-1', 'SHOW synchronous_standby_names')).toEqual([
          { synchronous_standby_names: '' },
        ]);
        expect(await listLeftovers(pair.destination, 'new-1')).toEqual([]);
      },
    });
    expect(outcomeOf(result.state)).toBe('completed');
    expect(migrationIn(result.state)).toMatchObject({ phase: 'accepted', authority: 'destination' });
    expect(result.state.writes).toMatchObject({ lost: 0 });
    expect(result.state.leftUndone).toEqual([]);
  });

  it('R-PROOF-2: reports the writes lost with the target if reverse replication is asynchronous', async () => {
    let onA: string[] = [];
    let names = { source: '', destination: '' };
    const asynchronous = { observe: { for: '1h', synchronousReverse: false } };
    await runMigrationScenario({
      migration: {
        ...asynchronous,
        cutover: { approval: false, ...longPause },
        accept: ['reverse-asynchronous'],
        probe: { writers: 4, interval: '10ms' },
      },
      during: async ({ until: reached, handle, client, cluster, sample }) => {
        const { source, destination } = sample.pair;
        names = { source: cluster.name, destination: destination.cluster.name };
        await reached('B takes the writes', (s) => migrationIn(s)?.validations.at(-1)?.cut === 'cutover-1');
        const { refusals } = await client.planMigration({
          cluster,
          destination: sample.destination,
          migration: StorageMigrationSpec.parse({ name: 'm', ...names, ...asynchronous }),
        });
        expect(refusals.map((r) => [r.code, r.acceptAs])).toContainEqual([
          'WINDOW_NOT_ACCEPTED',
          'reverse-asynchronous',
        ]);

        const release = await blockApply(source, 'pg-1');
        await expectWrites(destination, 'new-1');
        await loseNode(destination, 'new-1');
        await handle.rollback({ by: 'the test' });
        const blocked = await reached('B is missed', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({ code: 'SYSTEM_UNREACHABLE', step: 'cut-back' });
        onA = await probeWrites(source, 'pg-1');
        await handle.skip({ by: 'the test', reason: 'its disks are gone' });
        await reached('A is open', (s) => migrationIn(s)?.authority === 'source');
        await release();
      },
      after: async ({ sample: { pair } }, { state, artifacts }) => {
        expect(outcomeOf(state)).toBe('failed');
        expect(migrationIn(state)).toMatchObject({ phase: 'discarded', authority: 'source' });
        const { lost = 0, acknowledged, lostBetween } = state.writes ?? {};
        // Restart the target to verify the reported count. The last write of each of the four clients may
        // have been committed without being acknowledged.
        await restartNode(pair.destination, 'new-1');
        const there = new Set(onA);
        const missing = (await probeWrites(pair.destination, 'new-1')).filter((key) => !there.has(key));
        expect(lost).toBeGreaterThanOrEqual(50);
        expect(lost).toBeLessThanOrEqual(missing.length);
        expect(lost).toBeGreaterThanOrEqual(missing.length - 4);

        const message = currentFailure(state)?.message ?? '';
        expect(currentFailure(state)).toMatchObject({ code: 'WRITES_LOST' });
        for (const value of [
          `${lost} of ${acknowledged}`,
          names.destination,
          lostBetween?.from,
          lostBetween?.to,
          'reverse-asynchronous',
        ])
          expect(message).toContain(value);
        const read = (file: string) => readFile(join(artifacts, file), 'utf8');
        const summary = Summary.parse(JSON.parse(await read('summary.json')));
        expect(summary.writes).toMatchObject({ lost, lostBetween });
        expect(summary.failure?.message).toBe(message);
        expect(summary.migration?.lossWindow).toMatchObject({ window: 'reverse-asynchronous', lost });
        const lossPattern = new RegExp(
          `${lost.toLocaleString('en-US')} acknowledged probe writes? .*missing on ${names.source}`,
        );
        for (const text of [await read('summary.txt'), await read('report.html')]) {
          expect(text).toContain(message);
          expect(text).toMatch(lossPattern);
        }
      },
    });
  });
});
