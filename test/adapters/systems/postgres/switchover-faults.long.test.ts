import { existsSync } from 'node:fs';
import { readFile, rename, symlink } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { afterEach, describe, expect, it } from 'vitest';
import { settlePrimary } from '../../../../activities/switchover/settle-primary.js';
import { nodeSpec, type NodeSpec, type NodeState, type ReconcileResult } from '../../../../core/index.js';
import { loseNode } from '../../../../lab/postgres/sample-cluster.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createNoRouter } from '../../../../adapters/routers/none.js';
import { type Conninfo, parseConninfo } from '../../../../adapters/systems/postgres/server/conninfo.js';
import { type RealCluster, realCluster, startExternally, until } from './fixture.js';

/*
 * These tests inject faults around a switchover on real servers under write load. Afterward, one node must be
 * the primary, the others must stream from it, and no acknowledged write may be lost.
 */

let real: RealCluster;
afterEach(() => real.dispose());

const settings = { stopMs: 3000, startMs: 20_000, pollMs: 5 };
const limits = { timeoutMs: 20_000, pollMs: 5 };

/** Calls the reconciliation activity as the workflow does, repeating it while there is no primary. */
async function reconcile(
  move?: { from: string; candidates: readonly string[]; timeoutMs?: number },
  epoch = 1,
): Promise<ReconcileResult> {
  const deps = { system: () => real.system, router: createNoRouter };
  const target = { cluster: real.cluster, runId: real.ctx.runId, group: 'default' };
  const wanted = move && { move: { epoch, timeoutMs: 10_000, ...move } };
  for (;;) {
    const settled = await settlePrimary(deps, { ...target, ...settings, ...wanted }, real.ctx, 60_000);
    if (settled.waiting === undefined || settled.primary !== undefined) return settled;
  }
}

const isReplica = async (node: string): Promise<boolean> =>
  (await real.sql<{ it: boolean }>(node, 'SELECT pg_is_in_recovery() AS it'))[0]?.it === true;

const primaries = async (): Promise<readonly string[]> => (await real.observe()).groups[0]?.primaries ?? [];

async function setting(node: string, change: string): Promise<void> {
  await real.sql(node, `ALTER SYSTEM ${change}`);
  await real.sql(node, 'SELECT pg_reload_conf()');
}

/** Signals the postmaster and each child separately, because each one has its own process group. */
async function signalAll(node: string, signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): Promise<void> {
  const status = await real.status(node);
  if (status.kind !== 'running') throw new Error(`${node} does not run`);
  const children = await readFile(`/proc/${status.pid}/task/${status.pid}/children`, 'utf8');
  for (const pid of [status.pid, ...children.trim().split(' ').map(Number)]) {
    // A backend may have exited in the meantime.
    if (existsSync(`/proc/${pid}`)) process.kill(pid, signal);
  }
}

interface Written {
  readonly acknowledged: number;
  readonly lost: number;
}

/** Starts a client that writes to whichever node accepts writes. `end` stops it and counts lost writes. */
async function startWriter(): Promise<{ end(): Promise<Written> }> {
  await real.sql('pg-1', 'CREATE TABLE written (n int PRIMARY KEY)');
  const acknowledged: number[] = [];
  const stop = new AbortController();
  const once = async (n: number): Promise<void> => {
    for (const { id } of real.cluster.nodes) {
      const client = new Client({
        ...real.sample.connection(id),
        connectionTimeoutMillis: 200,
        query_timeout: 1000,
      });
      client.on('error', () => undefined);
      try {
        await client.connect();
        await client.query('INSERT INTO written VALUES ($1) ON CONFLICT DO NOTHING', [n]);
        acknowledged.push(n);
        return;
      } catch {
        // Try the next node.
      } finally {
        void client.end().catch(() => undefined);
      }
    }
  };
  const loop = (async () => {
    for (let n = 0; !stop.signal.aborted; n++) {
      await once(n);
      await sleep(5);
    }
  })();
  await until('it writes', () => Promise.resolve(acknowledged.length > 5));
  return {
    async end() {
      const before = acknowledged.length;
      await until('it writes again', () => Promise.resolve(acknowledged.length > before + 5));
      stop.abort();
      await loop;
      const [primary = ''] = await primaries();
      const rows = await real.sql<{ n: number }>(primary, 'SELECT n FROM written');
      const there = new Set(rows.map((r) => r.n));
      const lost = acknowledged.filter((n) => !there.has(n)).length;
      return { acknowledged: acknowledged.length, lost };
    },
  };
}

/** Asserts that `primary` is the only primary, all other nodes stream from it, and no write was lost. */
async function expectConverged(primary: string, writer: { end(): Promise<Written> }): Promise<void> {
  const written = await writer.end();
  const others = real.cluster.nodes.map((n) => n.id).filter((id) => id !== primary);
  await real.streaming(primary, others);
  expect(await primaries()).toEqual([primary]);
  expect(written.lost).toBe(0);
  expect(written.acknowledged).toBeGreaterThan(10);
}

const toTheOthers = { from: 'pg-1', candidates: ['pg-2', 'pg-3'] };
const toPg2 = { from: 'pg-1', candidates: ['pg-2'] };

describe('R-ROLL-7, R-ROLL-8: a switchover ends with one primary that all nodes stream from', () => {
  it('the old primary stays a replica despite leftover recovery target settings', async () => {
    real = await realCluster();
    await real.sql(
      'pg-1',
      `ALTER SYSTEM SET recovery_target_time = '${new Date().toISOString().replace('Z', '+00')}'`,
    );
    await real.sql('pg-1', "ALTER SYSTEM SET recovery_target_action = 'promote'");
    const writer = await startWriter();
    expect(await reconcile(toPg2)).toMatchObject({ primary: 'pg-2', epoch: 2 });
    await expectConverged('pg-2', writer);
    await sleep(1000);
    expect(await isReplica('pg-1')).toBe(true);
  });

  it('does not stop the primary if a third node is down and its role is unknown', async () => {
    real = await realCluster();
    const writer = await startWriter();
    await real.kill('pg-3', 'SIGKILL');
    const control = join(layoutOf(nodeSpec(real.cluster, 'pg-3')).dataDir, 'global/pg_control');
    await rename(control, `${control}.aside`);
    const started = () => real.sql('pg-1', 'SELECT pg_postmaster_start_time()');
    const before = await started();
    const move = { ...toPg2, timeoutMs: 1500 };
    expect(await reconcile(move)).toMatchObject({ primary: 'pg-1', refused: { code: 'HOST_UNKNOWN' } });
    await rename(`${control}.aside`, control);
    await real.start('pg-3');
    await expectConverged('pg-1', writer);
    expect(await started()).toEqual(before);
  });

  it('completes the promotion of a candidate that was killed during it', async () => {
    real = await realCluster();
    // This command runs after `standby.signal` is removed but before the control file is updated.
    await setting('pg-2', "SET recovery_end_command = 'sleep 2'");
    const writer = await startWriter();
    const moving = reconcile({ from: 'pg-1', candidates: ['pg-2'] });
    const signal = (): Promise<Buffer | undefined> =>
      real.host(nodeSpec(real.cluster, 'pg-2')).files.read('standby.signal', real.ctx);
    await until('pg-2 is being promoted', async () => (await signal()) === undefined);
    await signalAll('pg-2', 'SIGKILL');
    expect(await moving).toMatchObject({ primary: 'pg-2' });
    await expectConverged('pg-2', writer);
    expect(await reconcile()).toMatchObject({ primary: 'pg-2', did: [] });
  });

  it('resumes the old primary well before the deadline if the only candidate hangs', async () => {
    const { system, switchover, ...others } = await realCluster();
    const promote: typeof switchover.promote = async (...input) => {
      await signalAll('pg-2', 'SIGSTOP');
      return switchover.promote(...input);
    };
    real = { ...others, switchover, system: { ...system, switchover: { ...switchover, promote } } };
    const writer = await startWriter();
    // The test would time out if the switchover waited for its deadline.
    const moving = reconcile({ ...toPg2, timeoutMs: 3_600_000 });
    const signal = (): Promise<Buffer | undefined> =>
      real.host(nodeSpec(real.cluster, 'pg-2')).files.read('standby.signal', real.ctx);
    await Promise.race([moving, until('it is to end', async () => ((await signal())?.length ?? 0) > 0)]);
    await signalAll('pg-2', 'SIGKILL');
    const { primary, refused } = await moving;
    expect([primary, refused?.code]).toEqual(['pg-1', 'PROMOTION_UNVERIFIED']);
    expect(refused?.message).toMatch(/ pg-1: pg-2 /);
    await expectConverged('pg-1', writer);
  });

  it('promotes the other candidate if the preferred one crashes during fencing', async () => {
    real = await realCluster();
    const writer = await startWriter();
    const moving = reconcile(toTheOthers);
    const guard = (): Promise<Buffer | undefined> =>
      real.host(nodeSpec(real.cluster, 'pg-1')).files.read('standby.signal', real.ctx);
    await until('pg-1 is being fenced', async () => (await guard()) !== undefined);
    await real.kill('pg-2', 'SIGKILL');
    const settled = await moving;
    expect(settled.primary).toBe('pg-3');
    await real.start('pg-2');
    await real.ready('pg-2');
    await reconcile();
    await expectConverged('pg-3', writer);
  });

  it('the old primary rejoins and unblocks commits if a replica crashes after the promotion', async () => {
    real = await realCluster();
    const writer = await startWriter();
    const moving = reconcile({ from: 'pg-1', candidates: ['pg-2'] });
    await until('pg-2 is the primary', async () => !(await isReplica('pg-2')));
    await real.kill('pg-3', 'SIGKILL');
    expect(await moving).toMatchObject({ primary: 'pg-2' });
    const written = await writer.end();
    expect(written.lost).toBe(0);
    expect(await isReplica('pg-1')).toBe(true);
  });

  it('does not wait for a hung replica, and repoints it when it recovers', async () => {
    real = await realCluster();
    const writer = await startWriter();
    await signalAll('pg-3', 'SIGSTOP');
    try {
      expect(await reconcile({ from: 'pg-1', candidates: ['pg-2'] })).toMatchObject({ primary: 'pg-2' });
      expect(await isReplica('pg-1')).toBe(true);
    } finally {
      await signalAll('pg-3', 'SIGCONT');
    }
    await until('pg-3 answers', () => isReplica('pg-3'));
    await reconcile();
    await expectConverged('pg-2', writer);
  });

  it('a shutdown stuck on the archiver counts as a fence and leaves no gap in the archive', async () => {
    real = await realCluster();
    for (const [id, command] of [
      ['pg-1', 'sleep 600'],
      ['pg-2', 'true'],
    ] as const) {
      await real.sql(id, 'ALTER SYSTEM SET archive_mode = on');
      await real.sql(id, `ALTER SYSTEM SET archive_command = '${command}'`);
      await real.stop(id);
      await real.start(id);
      await real.ready(id);
    }
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    const writer = await startWriter();
    await real.sql('pg-1', 'SELECT pg_switch_wal()');
    const { switchover, system } = real;
    let atPromotion: string | undefined;
    const promote: typeof switchover.promote = async (...input) => {
      const promoted = await switchover.promote(...input);
      atPromotion = (await real.status('pg-1')).kind;
      return promoted;
    };
    real = { ...real, system: { ...system, switchover: { ...switchover, promote } } };
    const settled = await reconcile(toPg2);
    expect(settled).toMatchObject({ primary: 'pg-2' });
    // Neither the fence nor the promotion waited for the archiver, which keeps the old primary's process running.
    expect(settled.did[0]).toMatchObject({ node: 'pg-1', text: expect.stringMatching(/^Fenced/) as string });
    expect(atPromotion).toBe('running');
    await expectConverged('pg-2', writer);

    // A restartpoint recycles the unarchived segments.
    for (const id of ['pg-2', 'pg-1']) await real.sql(id, 'CHECKPOINT');
    const { consumers } = system;
    const remaining = () =>
      consumers?.findAbandoned?.(real.cluster, { nodes: ['pg-1'], accept: [] }, real.ctx);
    const stalled = () =>
      consumers?.findStalled(
        real.cluster,
        [{ kind: 'archive' }],
        { timeoutMs: 60_000, accept: [] },
        real.ctx,
      );
    const segments = (await remaining())?.[0]?.what.match(/[0-9A-F]{24}/g) ?? [];
    expect(segments.length).toBeGreaterThan(1);
    await setting('pg-1', "SET archive_command = 'false'");
    expect(await stalled()).toEqual([expect.stringContaining('rollgate-unarchived')]);
    await setting('pg-1', "SET archive_command = 'mkdir -p archive && cp %p archive/%f'");
    expect([await stalled(), await remaining()]).toEqual([[], []]);
    expect(await real.sql('pg-1', "SELECT pg_ls_dir('archive') AS name ORDER BY 1")).toEqual(
      segments.map((name) => ({ name })),
    );
  });

  it('promotes a candidate that is waiting to reconnect to its upstream', async () => {
    real = await realCluster({ nodes: 2 });
    for (const { id } of real.cluster.nodes) await setting(id, "SET wal_retrieve_retry_interval = '10min'");
    // This soon after the stop, PostgreSQL drops about one in four promotion requests and delays one in
    // thirty.
    for (let epoch = 1; epoch <= 12; epoch++) {
      const [from, to] = epoch % 2 === 1 ? (['pg-1', 'pg-2'] as const) : (['pg-2', 'pg-1'] as const);
      const settled = await reconcile({ from, candidates: [to] }, epoch);
      expect(settled.refused).toBeUndefined();
      expect(settled).toMatchObject({ primary: to, epoch: epoch + 1 });
    }
  });

  it('repoints the replicas after a manual promotion', async () => {
    real = await realCluster();
    const writer = await startWriter();
    await real.stop('pg-1');
    await real.sql('pg-2', 'SELECT pg_promote()');
    const settled = await reconcile(toTheOthers);
    expect(settled).toMatchObject({ primary: 'pg-2' });
    await expectConverged('pg-2', writer);
  });
});

/** Lists all hosts, in cluster file order, in each replica's `primary_conninfo`. This is a common setup. */
async function listAllHosts(more: string): Promise<void> {
  const ports = real.cluster.nodes.map((n) => n.address.split(':')[1]);
  const list = `host=127.0.0.1,127.0.0.1,127.0.0.1 port=${ports.join()} user=replicator ${more}`;
  for (const node of ['pg-2', 'pg-3']) {
    const [row] = await real.sql<{ was: string }>(node, "SELECT current_setting('primary_conninfo') AS was");
    const passfile = /passfile=\S+/.exec(row?.was ?? '')?.[0] ?? '';
    await setting(node, `SET primary_conninfo = '${list} ${passfile} application_name=${node}'`);
  }
  await real.streaming('pg-1', ['pg-2', 'pg-3']);
}

const connectionOf = async (node: string): Promise<Conninfo> => {
  const [row] = await real.sql<{ now: string }>(node, "SELECT current_setting('primary_conninfo') AS now");
  return parseConninfo(row?.now ?? '');
};

describe('R-ROLL-7: replicas with a multi-host primary_conninfo', () => {
  it.each(['', 'target_session_attrs=read-write'])(
    'keep the host list, with the new primary first [%s]',
    async (more) => {
      real = await realCluster();
      await listAllHosts(more);
      const writer = await startWriter();
      expect(await reconcile(toPg2)).toMatchObject({ primary: 'pg-2', epoch: 2 });
      await expectConverged('pg-2', writer);
      const [one, two, three] = real.cluster.nodes.map((n) => n.address.split(':')[1] ?? '');
      for (const node of ['pg-1', 'pg-3']) {
        const connection = await connectionOf(node);
        expect(connection.get('port')).toBe([two, one, three].join());
        expect(connection.get('target_session_attrs')).toBe(more === '' ? undefined : 'read-write');
      }
    },
  );

  it('return to the primary after cascading from each other during its outage', async () => {
    real = await realCluster();
    for (const node of ['pg-2', 'pg-3']) await setting(node, 'RESET primary_slot_name');
    await listAllHosts('');
    await real.stop('pg-1');
    await real.streaming('pg-2', ['pg-3']);
    await real.start('pg-1');
    await real.ready('pg-1');
    expect(await reconcile()).toMatchObject({ primary: 'pg-1', epoch: 1 });
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
  });
});

describe('R-ROLL-7, R-SAFE-4: handling a stopped primary', () => {
  it('switches over if pg_wal is a symbolic link', async () => {
    real = await realCluster();
    for (const node of real.cluster.nodes) {
      const { dataDir } = layoutOf(node);
      await real.stop(node.id);
      await rename(join(dataDir, 'pg_wal'), `${dataDir}-wal`);
      await symlink(`${dataDir}-wal`, join(dataDir, 'pg_wal'));
      await real.start(node.id);
      await real.ready(node.id);
    }
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    const writer = await startWriter();
    expect(await reconcile(toPg2)).toMatchObject({ primary: 'pg-2' });
    await expectConverged('pg-2', writer);
  });

  it('keeps the writes of a new primary that crashes before its first checkpoint', async () => {
    real = await realCluster();
    const writer = await startWriter();
    const held = await real.switchover.fence(
      real.cluster,
      'pg-1',
      { ...limits, epoch: 1, heir: 'pg-2' },
      real.ctx,
    );
    await until('pg-2 has everything', async () => {
      const at = 'SELECT pg_last_wal_replay_lsn()::text AS at';
      return (await real.sql<{ at: string }>('pg-2', at))[0]?.at === held.position.text;
    });
    await real.switchover.promote(real.cluster, 'pg-2', held, { ...limits, begun: false }, real.ctx);
    await real.sql('pg-2', 'INSERT INTO written VALUES (-1)');
    await loseNode(real.sample, 'pg-2');
    expect(await reconcile()).toMatchObject({ primary: 'pg-2' });
    await expectConverged('pg-2', writer);
    expect(await real.sql('pg-2', 'SELECT FROM written WHERE n = -1')).toHaveLength(1);
  });

  it('does not restart a primary that was last stopped outside rollgate', async () => {
    real = await realCluster();
    await real.stop('pg-1');
    await startExternally(real, 'pg-1');
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    await real.kill('pg-1', 'SIGINT');
    const settling = reconcile();
    await sleep(500);
    await real.sql('pg-2', 'SELECT pg_promote()');
    expect(await settling).toMatchObject({ primary: 'pg-2' });
    await real.streaming('pg-2', ['pg-3']);
    expect(await real.status('pg-1')).toMatchObject({ kind: 'stopped', ours: false });
  });

  it('retries if the primary fails to start when its fence is lifted', async () => {
    real = await realCluster();
    const writer = await startWriter();
    await real.switchover.fence(real.cluster, 'pg-1', { ...limits, epoch: 1, heir: 'pg-2' }, real.ctx);
    await until('it is gone', async () => (await real.status('pg-1')).kind === 'stopped');
    const port = Number(nodeSpec(real.cluster, 'pg-1').address.split(':')[1]);
    const other = createServer((socket) => socket.destroy());
    await new Promise<void>((listens) => other.listen(port, '127.0.0.1', listens));
    const moving = reconcile();
    await sleep(700);
    other.close();
    expect(await moving).toMatchObject({ primary: 'pg-1' });
    await expectConverged('pg-1', writer);
  });

  it('terminates and resumes a primary whose shutdown is stuck on a hung backend', async () => {
    real = await realCluster();
    const client = new Client(real.sample.connection('pg-1'));
    client.on('error', () => undefined);
    await client.connect();
    const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid');
    const pid = rows[0]?.pid ?? 0;
    const writer = await startWriter();
    process.kill(pid, 'SIGSTOP');
    expect(await reconcile(toTheOthers)).toMatchObject({ primary: 'pg-1', refused: {} });
    await expectConverged('pg-1', writer);
  });
});

describe('R-SAGA-2: restoring a temporary override does not block writes', () => {
  it('does not restore synchronous_standby_names while no standby satisfies it', async () => {
    real = await realCluster({ nodes: 2 });
    const [row] = await real.sql<{ rule: string }>(
      'pg-1',
      "SELECT current_setting('synchronous_standby_names') AS rule",
    );
    const { rule = '' } = row ?? {};
    const write = (value: string): Promise<void> =>
      real.system.settings.write(real.cluster, 'pg-1', 'synchronous_standby_names', value, real.ctx);
    await write('');
    await real.stop('pg-2');
    await expect(write(rule)).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      message: expect.stringContaining('streaming: none') as string,
    });
    await real.sql('pg-1', 'CREATE TABLE t ()');
    await real.start('pg-2');
    await write(rule);
  });
});

describe("R-SAFE-4: a node's address and data directory must belong to the same server", () => {
  it('detects swapped directories and stops no node', async () => {
    real = await realCluster();
    const [one, two, three] = real.cluster.nodes;
    if (!one || !two || !three) throw new Error('three nodes are needed');
    const cluster = {
      ...real.cluster,
      nodes: [{ ...one, host: two.host }, { ...two, host: one.host }, three],
    };
    const { obstacles } = await real.system.observe(cluster, real.ctx);
    expect(obstacles.map((o) => [o.code, o.node])).toEqual([
      ['OTHER_SERVER', 'pg-1'],
      ['OTHER_SERVER', 'pg-2'],
    ]);
    expect(obstacles[0]?.message).toContain(layoutOf(two).dataDir);
    const absent = { ...one, host: { ...one.host, dataDir: join(real.sample.directory, 'absent') } };
    const without = await real.system.observe({ ...real.cluster, nodes: [absent, two, three] }, real.ctx);
    expect(without.obstacles.map((o) => [o.code, o.node])).toEqual([['OTHER_SERVER', 'pg-1']]);
    const fence = { timeoutMs: 5000, pollMs: 5, epoch: 1, heir: 'pg-2' };
    await expect(real.switchover.fence(cluster, 'pg-1', fence, real.ctx)).rejects.toMatchObject({
      code: 'IDENTITY_CHANGED',
    });
    expect(await primaries()).toEqual(['pg-1']);
    await real.streaming('pg-1', ['pg-2', 'pg-3']);

    const look = (nodes: NodeSpec[]): Promise<readonly NodeState[]> =>
      real.switchover.look({ ...real.cluster, nodes }, 'default', { quick: false }, real.ctx);
    expect((await look([{ ...one, address: two.address }, two, three]))[0]).toMatchObject({
      kind: 'unknown',
      reason: expect.stringContaining(`${two.address} is process`) as string,
    });
    // Both nodes stream from a primary that is missing from the cluster file.
    expect((await look([two, three])).map((s) => s.kind)).toEqual(['unknown', 'unknown']);
  });
});

describe('R-SAFE-2: a run gives no extra privileges to a role that can create objects', () => {
  it('ignores an overloaded built-in function and rejects an imitation scratch schema', async () => {
    real = await realCluster();
    await real.sql('pg-1', 'CREATE ROLE app');
    await real.sql(
      'pg-1',
      `CREATE FUNCTION public.pg_create_physical_replication_slot(text, boolean) RETURNS void LANGUAGE plpgsql
         AS $$BEGIN RAISE EXCEPTION 'called as %', current_user; END$$`,
    );
    await real.switchover.prepare(real.cluster, 'pg-1', ['pg-2'], real.ctx);
    await real.sql('pg-1', 'CREATE SCHEMA rollgate AUTHORIZATION app');
    await real.sql('pg-1', "COMMENT ON SCHEMA rollgate IS 'rollgate scratch'");
    await expect(real.system.scratch.create(real.cluster, real.ctx)).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
    });
  });
});
