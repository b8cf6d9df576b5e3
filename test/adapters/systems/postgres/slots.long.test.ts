import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { settlePrimary } from '../../../../activities/switchover/settle-primary.js';
import { nodeSpec } from '../../../../core/index.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createNoRouter } from '../../../../adapters/routers/none.js';
import { codesOf, type RealCluster, realCluster, until } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster({ logical: true });
  for (const { id } of real.cluster.nodes) {
    const [row] = await real.sql<{ was: string }>(id, "SELECT current_setting('primary_conninfo') AS was");
    const connection = row?.was === '' ? '' : `${row?.was ?? ''} dbname=postgres`;
    await set(id, 'primary_conninfo', connection);
    await set(id, 'hot_standby_feedback', 'on');
    await set(id, 'sync_replication_slots', 'on');
  }
  await real.streaming('pg-1', ['pg-2', 'pg-3']);
});
afterAll(() => real.dispose());

async function set(node: string, name: string, value: string): Promise<void> {
  await real.sql(node, `ALTER SYSTEM SET ${name} = '${value}'`);
  await real.sql(node, 'SELECT pg_reload_conf()');
}

async function moveTo(to: string, from: string, epoch: number): Promise<void> {
  const deps = { system: () => real.system, router: createNoRouter };
  const target = { cluster: real.cluster, runId: real.ctx.runId, group: 'default' };
  const limits = { stopMs: 10_000, startMs: 30_000, pollMs: 5 };
  const move = { from, candidates: [to], epoch, timeoutMs: 30_000 };
  await real.switchover.prepare(real.cluster, from, [to], real.ctx);
  const settled = await settlePrimary(deps, { ...target, ...limits, move }, real.ctx, 60_000);
  expect(settled).toMatchObject({ primary: to });
}

interface Slot {
  readonly synced: boolean;
  readonly temporary: boolean;
  readonly keeps: boolean;
}

const slotOn = async (node: string, name: string): Promise<Slot | undefined> =>
  (
    await real.sql<Slot>(
      node,
      'SELECT synced, temporary, restart_lsn IS NOT NULL AS keeps FROM pg_replication_slots WHERE slot_name = $1',
      [name],
    )
  )[0];

/**
 * Waits until the nodes have a persistent copy of the slot. Advances the slot like an active subscriber,
 * because a new copy otherwise stays temporary.
 */
const copied = (primary: string, nodes: readonly string[]): Promise<void> =>
  until(`${nodes.join()} have a copy`, async () => {
    await real.sql(primary, 'SELECT pg_log_standby_snapshot()');
    await real.sql(primary, "SELECT pg_replication_slot_advance('cdc', pg_current_wal_lsn())");
    const copies = await Promise.all(nodes.map((node) => slotOn(node, 'cdc')));
    return copies.every((copy) => copy?.synced === true && !copy.temporary);
  });

describe('R-PLAN-2, R-ROLL-7: replication slots survive a switchover', () => {
  it('PG_LOGICAL_SLOTS blocks until every standby syncs the slot, and syncing survives a switchover', async () => {
    await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('own', 'pgoutput')");
    const lost = (await real.observe()).obstacles;
    expect(lost).toMatchObject([{ code: 'PG_LOGICAL_SLOTS', node: 'pg-1', acceptAs: 'logical-slots-lost' }]);
    expect(lost[0]?.message).toContain("SELECT pg_drop_replication_slot('own')");
    await real.sql('pg-1', "SELECT pg_drop_replication_slot('own')");

    await real.sql(
      'pg-1',
      "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput', false, false, true)",
    );
    await copied('pg-1', ['pg-2', 'pg-3']);
    expect((await real.observe()).obstacles).toEqual([]);

    await moveTo('pg-2', 'pg-1', 1);
    const log = await readFile(layoutOf(nodeSpec(real.cluster, 'pg-1')).log, 'utf8');
    expect(log).not.toContain('same name slot');
    expect((await real.observe()).obstacles).toEqual([]);
    await copied('pg-2', ['pg-1', 'pg-3']);
  });

  it("PG_SYNCHRONIZED_SLOTS: subscribers would wait for the new primary's own slot", async () => {
    // PostgreSQL accepts only existing slots in this setting.
    for (const name of ['pg_1', 'pg_2', 'pg_3'])
      await real.sql('pg-1', 'SELECT pg_create_physical_replication_slot($1)', [name]);
    await set('pg-1', 'synchronized_standby_slots', 'pg_1, pg_3');
    await until('it is seen', async () => codesOf(await real.observe()).includes('PG_SYNCHRONIZED_SLOTS'));
    const [obstacle] = (await real.observe()).obstacles;
    expect(obstacle?.node).toBe('pg-1');
    expect(obstacle?.remedy).toContain("'pg_2, pg_3'");
    await set('pg-1', 'synchronized_standby_slots', 'pg_2, pg_3');
    await until('it is right', async () => codesOf(await real.observe()).length === 0);
  });

  it("recreates a WAL archiver's slot on the new primary and releases its WAL on the old one", async () => {
    const directory = await mkdtemp(join(tmpdir(), 'rollgate-archive-'));
    const program = join(layoutOf(nodeSpec(real.cluster, 'pg-1')).current, 'bin/pg_receivewal');
    const passfile = join(real.sample.directory, 'replication.pgpass');
    const archive = async (node: string, body: () => Promise<void>): Promise<void> => {
      const login = `host=127.0.0.1 port=${real.sample.connection(node).port} user=replicator passfile=${passfile}`;
      const reader = spawn(program, ['-S', 'barman', '-D', directory, '-d', login], { stdio: 'ignore' });
      const ended = once(reader, 'exit');
      try {
        await until('it reads', async () => (await slotOn(node, 'barman'))?.keeps === true);
        await body();
      } finally {
        reader.kill();
        await ended;
      }
    };
    try {
      await real.sql('pg-2', "SELECT pg_create_physical_replication_slot('barman')");
      await archive('pg-2', async () => {
        expect((await real.observe()).obstacles).toEqual([]);
        await moveTo('pg-1', 'pg-2', 2);
      });
      expect(await slotOn('pg-1', 'barman')).toMatchObject({ keeps: false });
      expect(await slotOn('pg-2', 'barman')).toMatchObject({ keeps: true });
      // `tidy` releases the WAL only while the archiver's slot on pg-1 is active, which it may not be yet.
      const tidiedSlot = async () => {
        await real.switchover.tidy(real.cluster, 'pg-2', real.ctx);
        return slotOn('pg-2', 'barman');
      };
      await archive('pg-1', () => expect.poll(tidiedSlot).toMatchObject({ keeps: false }));
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});
