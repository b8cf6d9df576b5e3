import { writeFile } from 'node:fs/promises';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ClusterView, findNode, nodesOf, type NodeView, valueOf } from '../../../../core/index.js';
import { parseLsn } from '../../../../adapters/systems/postgres/server/primary.js';
import { type RealCluster, realCluster, until } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
  await real.sql('pg-1', "ALTER SYSTEM SET autovacuum = 'off'");
  await real.sql('pg-1', 'SELECT pg_reload_conf()');
  await real.sql('pg-1', 'CREATE TABLE t (n int)');
});
afterAll(() => real.dispose());

const node = (view: ClusterView, id: string): NodeView => {
  const found = findNode(view, id);
  if (!found) throw new Error(`the view has no ${id}`);
  return found;
};
const unknowns = (n: NodeView): string[] =>
  Object.entries(n)
    .filter(([, fact]: [string, unknown]) => (fact as { kind?: string } | undefined)?.kind === 'unknown')
    .map(([name]) => name);
const learned = [
  'role',
  'version',
  'serving',
  'position',
  'lag',
  'inSync',
  'upstream',
  'epoch',
  'identity',
  'inFlight',
  'startedAt',
];
const waitForCatchUp = (): Promise<void> =>
  until('every replica has lag 0', async () => {
    const view = await real.observe();
    return nodesOf(view).every((n) => valueOf(n.lag) === 0 && valueOf(n.inSync) === true);
  });

describe('R-ROLL-3: observing real servers', () => {
  it('reports the roles, versions, timeline, upstreams and identity of a healthy cluster', async () => {
    await waitForCatchUp();
    const view = await real.observe();
    const [identity] = await real.sql<{ id: string }>(
      'pg-1',
      'SELECT system_identifier::text AS id FROM pg_control_system()',
    );
    expect(view).toMatchObject({ system: 'postgres', positionUnit: 'bytes', obstacles: [] });
    expect(view.groups).toMatchObject([
      {
        primaries: ['pg-1'],
        epoch: { kind: 'known', value: 1 },
        durability: { kind: 'known', value: 'quorum' },
      },
    ]);
    expect(nodesOf(view).map((n) => [n.id, valueOf(n.role), valueOf(n.upstream), valueOf(n.inSync)])).toEqual(
      [
        ['pg-1', 'primary', undefined, true],
        ['pg-2', 'replica', 'pg-1', true],
        ['pg-3', 'replica', 'pg-1', true],
      ],
    );
    for (const n of nodesOf(view)) {
      expect(unknowns(n)).toEqual([]);
      expect(valueOf(n.version)).toBe('17.5');
      expect(valueOf(n.epoch)).toBe(1);
      expect(valueOf(n.identity)).toBe(identity?.id);
      expect(n.stop.verdict).toBe('pass');
    }
  });

  it('reports lag in bytes, and only for the lagging node', async () => {
    await real.sql('pg-3', 'SELECT pg_wal_replay_pause()');
    await until('replay has stopped', async () => {
      const [row] = await real.sql<{ s: string }>('pg-3', 'SELECT pg_get_wal_replay_pause_state() AS s');
      return row?.s === 'paused';
    });
    await real.sql('pg-1', 'INSERT INTO t SELECT generate_series(1, 1000)');
    const at = async (id: string, f: string): Promise<number> =>
      parseLsn((await real.sql<{ at: string }>(id, `SELECT ${f}()::text AS at`))[0]?.at ?? '').offset;
    await until('pg-2 is level', async () => valueOf(node(await real.observe(), 'pg-2').lag) === 0);

    const before = (await at('pg-1', 'pg_current_wal_lsn')) - (await at('pg-3', 'pg_last_wal_replay_lsn'));
    const view = await real.observe();
    const after = (await at('pg-1', 'pg_current_wal_lsn')) - (await at('pg-3', 'pg_last_wal_replay_lsn'));
    const lag = valueOf(node(view, 'pg-3').lag) ?? -1;
    expect(before).toBeGreaterThan(50_000);
    expect(lag).toBeGreaterThanOrEqual(before);
    expect(lag).toBeLessThanOrEqual(after);
    expect(valueOf(node(view, 'pg-3').position)?.offset).toBe(await at('pg-3', 'pg_last_wal_replay_lsn'));
    expect(valueOf(node(view, 'pg-2').lag)).toBe(0);
    // The replica still streams and acknowledges commits. Paused replay is a separate blocker.
    expect(view.obstacles.map((o) => [o.code, o.node])).toEqual([['PG_REPLAY_PAUSED', 'pg-3']]);
    await real.sql('pg-3', 'SELECT pg_wal_replay_resume()');
    await waitForCatchUp();
  });

  it("counts client transactions as in flight, but not rollgate's", async () => {
    const client = new Client({ ...real.sample.connection('pg-2'), application_name: 'orders' });
    await client.connect();
    try {
      await client.query('BEGIN');
      await new Promise((resolve) => setTimeout(resolve, 120));
      const view = await real.observe();
      expect(valueOf(node(view, 'pg-2').inFlight)).toMatchObject({ count: 1 });
      expect(valueOf(node(view, 'pg-2').inFlight)?.oldestMs).toBeGreaterThanOrEqual(100);
      expect(valueOf(node(view, 'pg-1').inFlight)).toEqual({ count: 0, oldestMs: 0 });
    } finally {
      await client.end();
    }
  });

  it("counts Debezium's transaction only while it has a snapshot", async () => {
    const client = new Client({ ...real.sample.connection('pg-2'), application_name: 'Debezium General' });
    await client.connect();
    const countAfter = async (statements: string) => {
      await client.query(statements);
      return valueOf(node(await real.observe(), 'pg-2').inFlight)?.count;
    };
    try {
      expect(await countAfter('BEGIN; TABLE pg_replication_slots')).toBe(0);
      expect(await countAfter('COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT')).toBe(1);
    } finally {
      await client.end();
    }
  });
});

describe('R-ROLL-3: an unresponsive node is unknown, never healthy', () => {
  function expectSilent(view: ClusterView, id: string): void {
    const silent = node(view, id);
    expect(silent.reachable.kind).toBe('unknown');
    expect(unknowns(silent).sort()).toEqual([...learned, 'reachable'].sort());
  }

  it('reports a stopped replica as unknown', async () => {
    await real.stop('pg-3');
    const view = await real.observe();
    expectSilent(view, 'pg-3');
    expect(view.groups[0]?.primaries).toEqual(['pg-1']);
    expect(unknowns(node(view, 'pg-2'))).toEqual([]);
    expect(node(view, 'pg-2').stop.verdict).toBe('hold');
    await real.start('pg-3');
    await real.ready('pg-3');
    await waitForCatchUp();
  });

  it('reports a hung replica as unknown although its port accepts connections', async () => {
    const status = await real.status('pg-2');
    if (status.kind !== 'running') throw new Error('pg-2 does not run');
    process.kill(status.pid, 'SIGSTOP');
    try {
      const view = await real.observe();
      expectSilent(view, 'pg-2');
      expect(valueOf(node(view, 'pg-3').lag)).toBe(0);
    } finally {
      process.kill(status.pid, 'SIGCONT');
    }
    await waitForCatchUp();
  });

  it('reports epoch, lag and stop verdicts as unknown if the primary is stopped', async () => {
    await real.stop('pg-1');
    const view = await real.observe();
    expectSilent(view, 'pg-1');
    expect(view.groups[0]?.primaries).toEqual([]);
    expect(view.groups[0]?.epoch.kind).toBe('unknown');
    expect(view.groups[0]?.durability.kind).toBe('unknown');
    for (const id of ['pg-2', 'pg-3']) {
      expect(node(view, id).lag.kind).toBe('unknown');
      expect(node(view, id).inSync.kind).toBe('unknown');
      expect(valueOf(node(view, id).role)).toBe('replica');
    }
    expect(nodesOf(view).map((n) => n.stop.verdict)).toEqual(['unknown', 'unknown', 'unknown']);
    await real.start('pg-1');
    await real.ready('pg-1');
    await waitForCatchUp();
  });

  it('R-SPEC-3: reports a rejected password without revealing it', async () => {
    const file = `${real.sample.directory}/wrong`;
    await writeFile(file, 'canary-4711-secret');
    const cluster = { ...real.cluster, settings: { ...real.cluster.settings, password: `file:${file}` } };
    const view = await real.system.observe(cluster, real.ctx);
    for (const { id } of cluster.nodes) expectSilent(view, id);
    expect(JSON.stringify(view)).not.toContain('canary-4711');
    expect(node(view, 'pg-1').role).toMatchObject({
      reason: expect.stringMatching(/password authentication failed/) as string,
    });
  });

  it('R-ROLL-8: names both primaries in a split brain and trusts neither', async () => {
    await real.sql('pg-3', 'SELECT pg_promote()');
    const view = await real.observe();
    expect(view.groups[0]?.primaries).toEqual(['pg-1', 'pg-3']);
    expect(view.groups[0]?.epoch).toEqual({
      kind: 'unknown',
      reason: expect.stringMatching(/pg-1 and pg-3/) as string,
    });
    expect(valueOf(node(view, 'pg-3').epoch)).toBe(2);
    expect(node(view, 'pg-2').lag.kind).toBe('unknown');
    expect(node(view, 'pg-2').stop.verdict).toBe('unknown');
  });
});
