import { Socket } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { inspectPrimary } from '../../../../adapters/systems/postgres/major/obstacles/check.js';
import { streamSettingsCheck } from '../../../../adapters/systems/postgres/major/obstacles/server.js';
import { createProbe } from '../../../../adapters/systems/postgres/server/probe.js';
import { createSessions, type Sessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { writeSettings } from '../../../../adapters/systems/postgres/server/system-setting.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';

const sessions = createSessions(createSecretResolver());
const pollLimits = { timeout: 20_000 };
let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
  await real.system.scratch.create(real.cluster, real.ctx);
});
afterAll(() => real.dispose());

const key = (seq: number) => ({ runId: 'r', writer: 1, seq });
const configure = (settings: Record<string, string | undefined>) =>
  sessions.withClient(real.cluster, 'pg-1', (client) => writeSettings(client, 'pg-1', settings, real.ctx));

it('a setting can be restored in a spelling that SHOW does not print', async () => {
  await configure({ wal_writer_delay: '100' });
  expect(await real.sql('pg-1', 'SHOW wal_writer_delay')).toEqual([{ wal_writer_delay: '100ms' }]);
});

it.each([
  ['transaction_timeout', '0s', 0],
  ['transaction_timeout', '0.5h', 1],
  ['default_transaction_read_only', 'OFF', 0],
])('PG_STREAM_SETTINGS: %s = %s yields %i blockers', async (name, value, blockers) => {
  await real.sql('pg-1', `ALTER ROLE ALL SET ${name} = '${value}'`);
  const found = await inspectPrimary(sessions, 'source', real.cluster, (server) =>
    streamSettingsCheck(server, server).run(),
  );
  await real.sql('pg-1', `ALTER ROLE ALL RESET ${name}`);
  expect(found).toHaveLength(blockers);
});

it('the probe closes a connection that opens after the probe was closed', async () => {
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const socket = new Socket();
  const slow: Sessions = {
    ...sessions,
    async config(cluster, node, name) {
      const config = await sessions.config(cluster, node, name);
      return node.id === 'pg-2' ? released.then(() => ({ ...config, stream: () => socket })) : config;
    },
  };
  const probe = createProbe(slow).connect(real.cluster, { name: 'probe' });
  expect(await probe.write(key(1), 60_000)).toEqual({ kind: 'acknowledged' });
  await probe.close();
  release();
  await expect.poll(() => socket.destroyed, pollLimits).toBe(true);
});

it('a standby that is connected but receives no WAL does not count toward the quorum', async () => {
  const verdicts = async () => (await real.observe()).groups[0]?.nodes.slice(1).map((n) => n.stop.verdict);
  const [receiver] = await real.sql<{ pid: number }>('pg-2', 'SELECT pid FROM pg_stat_wal_receiver');
  if (!receiver) throw new Error('pg-2 has no WAL receiver');
  process.kill(receiver.pid, 'SIGSTOP');
  try {
    await real.sql('pg-1', 'CREATE TABLE unreceived ()');
    await expect.poll(verdicts, pollLimits).toEqual(['pass', 'hold']);
  } finally {
    process.kill(receiver.pid, 'SIGCONT');
  }
  await expect.poll(verdicts, pollLimits).toEqual(['pass', 'pass']);
});

it('only the notice of a canceled synchronous wait makes a test write uncertain', async () => {
  await real.sql(
    'pg-1',
    `ALTER ROLE ALL SET client_min_messages = error;
     CREATE FUNCTION public.warn() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE WARNING 'audited'; RETURN NULL; END$$;
     CREATE TRIGGER warn AFTER INSERT ON rollgate.ledger EXECUTE FUNCTION public.warn();
     CREATE TRIGGER warn AFTER INSERT ON rollgate.canary EXECUTE FUNCTION public.warn()`,
  );
  const probe = createProbe(sessions).connect(real.cluster, { name: 'probe' });
  onTestFinished(() => probe.close());
  expect(await probe.write(key(2), 60_000)).toEqual({ kind: 'acknowledged' });
  const canary = { token: 't', from: 'pg-1', on: ['pg-2'], timeoutMs: 60_000, pollMs: 20 };
  expect(await real.system.scratch.prove(real.cluster, canary, real.ctx)).toMatchObject({ seenOn: ['pg-2'] });

  await real.stop('pg-2');
  await real.stop('pg-3');
  const writing = probe.write(key(3), 60_000);
  const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
  await expect.poll(() => real.sql('pg-1', cancel), pollLimits).toHaveLength(1);
  expect(await writing).toMatchObject({ kind: 'unknown' });
});

it('a probe writer leaves only one backend waiting while commits are blocked, and resumes afterward', async () => {
  await configure({ track_activities: 'off' });
  await real.stop('pg-2');
  await real.stop('pg-3');
  const connect = () => createProbe(sessions).connect(real.cluster, { name: 'probe' });
  const waiting = () => real.sql('pg-1', "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
  let seq = 10;
  const [first, replacement] = [connect(), connect()];
  onTestFinished(() => first.close().then(() => replacement.close()));
  await expect.poll(() => first.write(key(++seq), 500).then(waiting), pollLimits).toHaveLength(1);
  for (const probe of [first, first, replacement]) await probe.write(key(++seq), 500);
  expect(await waiting()).toHaveLength(1);

  await real.start('pg-2');
  await expect.poll(() => first.write(key(++seq), 500), pollLimits).toEqual({ kind: 'acknowledged' });
});

it('a probe read that times out while waiting for a lock leaves no backend behind', async () => {
  await real.start('pg-2');
  const primaryOnly = { ...real.cluster, nodes: real.cluster.nodes.slice(0, 1) };
  const probe = createProbe(sessions).connect(primaryOnly, { name: 'probe' });
  onTestFinished(() => probe.close());
  await expect.poll(() => probe.read(500), pollLimits).toBeUndefined();
  await sessions.withClient(real.cluster, 'pg-1', async (locker) => {
    await locker.query('BEGIN; LOCK TABLE rollgate.canary');
    await expect(probe.read(500)).rejects.toThrow();
    await expect
      .poll(() => real.sql('pg-1', 'SELECT FROM pg_locks WHERE NOT granted'), pollLimits)
      .toEqual([]);
    await locker.query('ROLLBACK');
  });
});
