import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Fence, fenceFrom, nodeSpec, type NodeState, type Promotion } from '../../../../core/index.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { parseLsn } from '../../../../adapters/systems/postgres/server/primary.js';
import { type RealCluster, realCluster, startExternally, until } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
  await real.sql('pg-1', 'CREATE TABLE t (n int)');
});
afterAll(() => real.dispose());

const limits = { timeoutMs: 30_000, pollMs: 5 };
const fence = (node: string, epoch: number): Promise<Fence> =>
  real.switchover.fence(real.cluster, node, { ...limits, epoch, heir: 'pg-2' }, real.ctx);
const resume = (node: string): Promise<void> => real.switchover.resume(real.cluster, node, limits, real.ctx);
const rejoin = (node: string, upstream: string): Promise<void> =>
  real.switchover.rejoin(real.cluster, node, upstream, { ...limits, stopMs: 10_000 }, real.ctx);
const readState = async (node: string): Promise<NodeState | undefined> =>
  (await real.switchover.look(real.cluster, 'default', { quick: false }, real.ctx)).find(
    (n) => n.node === node,
  );
const promote = (node: string, held: Fence): Promise<Promotion> =>
  real.switchover.promote(real.cluster, node, held, { ...limits, begun: false }, real.ctx);
const replayed = async (node: string): Promise<string> =>
  (await real.sql<{ at: string }>(node, 'SELECT pg_last_wal_replay_lsn()::text AS at'))[0]?.at ?? '';
const isReplica = async (node: string): Promise<boolean | undefined> =>
  (await real.sql<{ it: boolean }>(node, 'SELECT pg_is_in_recovery() AS it'))[0]?.it;
const waitForReplay = (node: string, position: string): Promise<void> =>
  until(`${node} has applied ${position}`, async () => (await replayed(node)) === position);
const rows = async (node: string): Promise<number | undefined> =>
  (await real.sql<{ n: number }>(node, 'SELECT count(*)::int AS n FROM t'))[0]?.n;
const timeline = async (node: string): Promise<number | undefined> =>
  (
    await real.sql<{ t: number }>(
      node,
      'SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int AS t',
    )
  )[0]?.t;
/** Returns the actions in the host's journal, starting at index `from`. */
async function actions(node: string, from = 0): Promise<string[]> {
  const text = await readFile(layoutOf(nodeSpec(real.cluster, node)).journal, 'utf8');
  return text
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { action: string }).action)
    .slice(from);
}
const hasStandbySignal = async (node: string): Promise<boolean> =>
  (await real.host(nodeSpec(real.cluster, node)).files.read('standby.signal', real.ctx)) !== undefined;

describe('R-ROLL-7, R-SAFE-4: only the primary of the expected epoch is fenced', () => {
  it.each(['pg-2', 'pg-3'])('NOT_PRIMARY: rejects the replica %s', async (node) => {
    const before = (await actions(node)).length;
    await expect(fence(node, 1)).rejects.toMatchObject({ code: 'NOT_PRIMARY' });
    expect(await actions(node, before)).toEqual([]);
    expect(await isReplica(node)).toBe(true);
  });

  it('PRIMARY_MOVED: rejects a primary on another timeline', async () => {
    const before = (await actions('pg-1')).length;
    await expect(fence('pg-1', 2)).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await actions('pg-1', before)).toEqual([]);
    expect(await isReplica('pg-1')).toBe(false);
  });

  it('FENCE_UNCLEAN: rejects a stopped replica', async () => {
    await real.stop('pg-3');
    await expect(fence('pg-3', 1)).rejects.toMatchObject({ code: 'FENCE_UNCLEAN' });
    await real.start('pg-3');
    await real.ready('pg-3');
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
  });
});

describe("R-SAFE-4: the primary's identity is verified again before it is stopped", () => {
  it("IDENTITY_CHANGED: the server at the address does not match the host's data", async () => {
    const other = await realCluster({ nodes: 1, synchronous: null });
    try {
      const cluster = {
        ...real.cluster,
        nodes: real.cluster.nodes.map((n) =>
          n.id === 'pg-1' ? { ...n, address: nodeSpec(other.cluster, 'pg-1').address } : n,
        ),
        settings: other.cluster.settings,
      };
      const before = (await actions('pg-1')).length;
      await expect(
        real.switchover.fence(cluster, 'pg-1', { ...limits, epoch: 1, heir: 'pg-2' }, real.ctx),
      ).rejects.toMatchObject({ code: 'IDENTITY_CHANGED' });
      expect(await actions('pg-1', before)).toEqual([]);
      expect(await isReplica('pg-1')).toBe(false);
    } finally {
      await other.dispose();
    }
  });
});

describe('R-ROLL-7, R-SAGA-1: fencing and rollback', () => {
  it('pauses clients after writing standby.signal, and restores the primary if the pause fails', async () => {
    const beforeStop = async (): Promise<void> => {
      throw new Error(`not held; guarded: ${await hasStandbySignal('pg-1')}`);
    };
    const options = { ...limits, epoch: 1, heir: 'pg-2', beforeStop };
    await expect(real.switchover.fence(real.cluster, 'pg-1', options, real.ctx)).rejects.toThrow(
      'guarded: true',
    );
    expect(await hasStandbySignal('pg-1')).toBe(false);
    expect(await isReplica('pg-1')).toBe(false);
  });

  it('fencing twice stops the primary once and returns the same LSN', async () => {
    const before = (await actions('pg-1')).length;
    const first = await fence('pg-1', 1);
    const second = await fence('pg-1', 1);
    expect({ ...second, at: first.at }).toEqual(first);
    expect(first).toMatchObject({ node: 'pg-1', group: 'default', epoch: 1, stopped: true, clean: true });
    const done = await actions('pg-1', before);
    expect(done.filter((a) => a === 'stop')).toEqual(['stop']);
    expect([...done].sort()).toEqual(['stop', 'write']);
    for (const node of ['pg-2', 'pg-3']) await waitForReplay(node, first.position.text);
    expect(await real.switchover.look(real.cluster, 'default', { quick: false }, real.ctx)).toMatchObject([
      { node: 'pg-1', kind: 'closed', epoch: 1, position: first.position, guard: { was: 'primary' } },
      ...['pg-2', 'pg-3'].map((node) => ({
        node,
        kind: 'replica',
        position: first.position,
        upstream: 'pg-1',
      })),
    ]);
  });

  it('resuming twice starts the primary once, on its original timeline', async () => {
    const before = (await actions('pg-1')).length;
    await resume('pg-1');
    await resume('pg-1');
    expect((await actions('pg-1', before)).filter((a) => a === 'start')).toEqual(['start']);
    expect(await isReplica('pg-1')).toBe(false);
    expect(await timeline('pg-1')).toBe(1);
    expect(await hasStandbySignal('pg-1')).toBe(false);
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    // Replication is synchronous, so this returns only once a replica has the row.
    await real.sql('pg-1', 'INSERT INTO t VALUES (1)');
  });

  it('a fenced primary started externally is read-only, voids the fence, and can be resumed', async () => {
    const held = await fence('pg-1', 1);
    await startExternally(real, 'pg-1');
    expect(await isReplica('pg-1')).toBe(true);
    await expect(real.sql('pg-1', 'INSERT INTO t VALUES (2)')).rejects.toMatchObject({ code: '25006' });
    await waitForReplay('pg-2', held.position.text);

    await expect(promote('pg-2', held)).rejects.toMatchObject({ code: 'FENCE_VOID' });
    // The control file now shows a stopped standby, which does not prove the fence either.
    await real.stop('pg-1');
    await expect(promote('pg-2', held)).rejects.toMatchObject({ code: 'FENCE_VOID' });
    expect(await isReplica('pg-2')).toBe(true);

    await startExternally(real, 'pg-1');
    await resume('pg-1');
    expect(await isReplica('pg-1')).toBe(false);
    expect(await timeline('pg-1')).toBe(1);
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    await real.sql('pg-1', 'INSERT INTO t VALUES (3)');
    expect(await rows('pg-1')).toBe(2);
  });

  it('cancels a pending promotion permanently before resuming the primary', async () => {
    const held = await fence('pg-1', 1);
    await waitForReplay('pg-2', held.position.text);
    // Freeze the startup process so that the promotion stays pending.
    const startup = await startupProcess('pg-2');
    process.kill(startup, 'SIGSTOP');
    try {
      await expect(
        real.switchover.promote(
          real.cluster,
          'pg-2',
          held,
          { timeoutMs: 300, pollMs: 5, begun: false },
          real.ctx,
        ),
      ).rejects.toMatchObject({ code: 'PROMOTION_UNVERIFIED' });
      expect(await readState('pg-1')).toMatchObject({ guard: { was: 'primary' } });
      const restrained = real.switchover.restrain(real.cluster, 'pg-2', limits, real.ctx);
      await until('the host is asked to stop pg-2', async () => !(await isReachable('pg-2')));
      process.kill(startup, 'SIGCONT');
      await restrained;
      expect(await readState('pg-2')).toMatchObject({ kind: 'down', was: 'replica', startsAs: 'replica' });
    } finally {
      if (await alive(startup)) process.kill(startup, 'SIGCONT');
    }
    await resume('pg-1');
    // The promotion attempt has already repointed pg-3 to the candidate.
    for (const node of ['pg-2', 'pg-3']) await rejoin(node, 'pg-1');
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    expect(await isReplica('pg-2')).toBe(true);
    expect(await timeline('pg-1')).toBe(1);
  });

  it('HOST_UNKNOWN: neither resumes nor promotes while another node might be a primary', async () => {
    const held = await fence('pg-1', 1);
    await waitForReplay('pg-2', held.position.text);
    // With the server down and the control file missing, the role of pg-3 is unknown.
    await real.kill('pg-3', 'SIGKILL');
    const directory = layoutOf(nodeSpec(real.cluster, 'pg-3')).dataDir;
    await rename(join(directory, 'global/pg_control'), join(directory, 'global/pg_control.aside'));
    expect(await readState('pg-3')).toMatchObject({ kind: 'unknown' });
    await expect(resume('pg-1')).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    await expect(promote('pg-2', held)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    expect(await readState('pg-1')).toMatchObject({ kind: 'closed', ours: true });
    expect(await isReplica('pg-2')).toBe(true);
    await rename(join(directory, 'global/pg_control.aside'), join(directory, 'global/pg_control'));
    // The control file shows that pg-3 crashed as a standby, which is sufficient.
    await resume('pg-1');
    await rejoin('pg-3', 'pg-1');
    expect(await isReplica('pg-3')).toBe(true);
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
  });

  it("FENCE_VOID: the fence's LSN is not the end of the WAL", async () => {
    const held = await fence('pg-1', 1);
    await waitForReplay('pg-2', held.position.text);
    const offset = held.position.offset - 8;
    const other = fenceFrom({ ...held, position: { ...held.position, offset } });
    await expect(promote('pg-2', other)).rejects.toMatchObject({ code: 'FENCE_VOID' });
    expect(await isReplica('pg-2')).toBe(true);
    await resume('pg-1');
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
  });
});

describe('R-ROLL-7, R-ROLL-8: promotion', () => {
  let held: Fence;

  it('CANDIDATE_BEHIND: does not promote a candidate with unreplayed WAL', async () => {
    await real.sql('pg-2', 'SELECT pg_wal_replay_pause()');
    await real.sql('pg-1', 'INSERT INTO t VALUES (4)');
    held = await fence('pg-1', 1);
    expect(parseLsn(await replayed('pg-2')).offset).toBeLessThan(held.position.offset);
    await expect(promote('pg-2', held)).rejects.toMatchObject({ code: 'CANDIDATE_BEHIND' });
    expect(await isReplica('pg-2')).toBe(true);
    await real.sql('pg-2', 'SELECT pg_wal_replay_resume()');
    await waitForReplay('pg-2', held.position.text);
  });

  it('promoting twice increments the epoch once and loses no write', async () => {
    const directory = layoutOf(nodeSpec(real.cluster, 'pg-2')).dataDir;
    const first = await promote('pg-2', held);
    expect(await readdir(directory)).not.toContain('promote');
    // Simulate the file left by a late promotion request.
    await writeFile(join(directory, 'promote'), '');
    const second = await promote('pg-2', held);
    expect(await readdir(directory)).not.toContain('promote');
    expect(first).toMatchObject({ group: 'default', node: 'pg-2', epoch: 2 });
    expect({ ...second, at: first.at }).toEqual(first);
    expect(await timeline('pg-2')).toBe(2);
    expect(await rows('pg-2')).toBe(3);
    const history = join(directory, 'pg_wal', '00000002.history');
    // A history line has the parent timeline, the switch LSN and a reason. The LSN must be the fence's.
    expect((await readFile(history, 'utf8')).split('\t').slice(0, 2)).toEqual(['1', held.position.text]);
    await real.streaming('pg-2', ['pg-3']);
    await real.sql('pg-2', 'INSERT INTO t VALUES (5)');
  });

  it('PRIMARY_MOVED: the old primary is not resumed, and is read-only if started externally', async () => {
    await expect(resume('pg-1')).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await readState('pg-1')).toMatchObject({ kind: 'closed', ours: true });
    await startExternally(real, 'pg-1');
    expect(await isReplica('pg-1')).toBe(true);
    await expect(real.sql('pg-1', 'INSERT INTO t VALUES (6)')).rejects.toMatchObject({ code: '25006' });
    const view = await real.observe();
    expect(view.groups[0]?.primaries).toEqual(['pg-2']);
    await real.stop('pg-1');
  });

  it('the old primary rejoins as a replica with every write', async () => {
    for (let i = 0; i < 2; i++) await rejoin('pg-1', 'pg-2');
    expect(await readState('pg-1')).toEqual(expect.objectContaining({ kind: 'replica', upstream: 'pg-2' }));
    expect(await readState('pg-1')).not.toHaveProperty('guard');
    await real.streaming('pg-2', ['pg-1', 'pg-3']);
    const before = await rows('pg-2');
    expect(before).toBe(4);
    for (const node of ['pg-1', 'pg-3'])
      await until(`${node} has every row`, async () => (await rows(node)) === before);
    expect((await real.observe()).obstacles).toEqual([]);
  });

  it('PRIMARY_MOVED: neither adopts a manually promoted, lagging replica nor promotes another', async () => {
    // Disconnect pg-3 so that only the other replica acknowledges the last write.
    await real.sql('pg-3', "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1'");
    await real.sql('pg-3', 'SELECT pg_reload_conf()');
    await until('pg-3 is cut off', async () => {
      const names = await real.sql('pg-2', "SELECT FROM pg_stat_replication WHERE application_name = 'pg-3'");
      return names.length === 0;
    });
    await real.sql('pg-2', 'INSERT INTO t VALUES (7)');
    const second = await fence('pg-2', 2);
    await waitForReplay('pg-1', second.position.text);
    await real.sql('pg-3', 'SELECT pg_promote()');

    await expect(resume('pg-2')).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await readState('pg-2')).toMatchObject({ kind: 'closed', ours: true });
    await expect(promote('pg-1', second)).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await isReplica('pg-1')).toBe(true);
    await expect(promote('pg-3', second)).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    expect(await timeline('pg-3')).toBe(3);
    expect(await rows('pg-3')).toBe(4);
    expect(await rows('pg-1')).toBe(5);
  });
});

const isReachable = async (node: string): Promise<boolean> => {
  try {
    await real.sql(node, 'SELECT 1');
    return true;
  } catch {
    return false;
  }
};

async function startupProcess(node: string): Promise<number> {
  const [row] = await real.sql<{ pid: number }>(
    node,
    "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'",
  );
  if (!row) throw new Error(`${node} has no startup process`);
  return row.pid;
}

const alive = (pid: number): Promise<boolean> =>
  readFile(`/proc/${pid}/stat`).then(
    () => true,
    () => false,
  );
