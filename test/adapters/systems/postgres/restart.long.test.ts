import { readFile, writeFile } from 'node:fs/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { known, type Obstacle } from '../../../../core/index.js';
import { queryEachNode, queryNode, temporarySettings } from '../../../../lab/scenario/restart.js';
import { dropSlotWhenIdle } from '../../../support/postgres/slots.js';
import { type RealCluster, realCluster, until } from './fixture.js';
import { inspectRules } from '../../../support/safety/inspect.js';

const all = ['pg-1', 'pg-2', 'pg-3'];

describe.each(['13.23', '17.5'] as const)('PostgreSQL %s', (version) => {
  let real: RealCluster;
  const changed = new Set<string>();
  beforeAll(async () => {
    real = await realCluster({ version, artifacts: [] });
  });
  afterAll(() => real.dispose());
  afterEach(async () => {
    await queryEachNode(
      real.sample,
      ...[...changed].map((name) => `ALTER SYSTEM RESET ${name}`),
      'SELECT pg_reload_conf()',
    );
  });

  async function set(nodes: readonly string[], name: string, value: string): Promise<void> {
    changed.add(name);
    for (const node of nodes)
      await queryNode(real.sample, node, `ALTER SYSTEM SET ${name} = '${value}'`, 'SELECT pg_reload_conf()');
  }
  const inspect = async () => real.system.restarts?.inspect(real.cluster, real.ctx);
  const retain = async (node: string) => real.system.retention?.retain(real.cluster, node, real.ctx);
  const release = async (force = false) => real.system.retention?.release(real.cluster, { force }, real.ctx);
  const resolvable = (obstacles: readonly Obstacle[] = []) =>
    obstacles.map((o) => [o.code, o.resolvedByRestart === true]);

  async function restart(node: string, whileStopped?: () => Promise<void>): Promise<void> {
    await retain(node);
    await real.stop(node);
    await whileStopped?.();
    await real.start(node);
    await real.ready(node);
    await real.streaming('pg-1', [node]);
    await release();
    expect(await queryEachNode(real.sample, temporarySettings)).toEqual([]);
  }
  async function recycleWal(): Promise<void> {
    for (let i = 0; i < 4; i++)
      await queryNode(
        real.sample,
        'pg-1',
        "SELECT pg_create_restore_point('test')",
        'SELECT pg_switch_wal()',
        'CHECKPOINT',
      );
  }

  it('resolves a pending limit only if every node has it', async () => {
    await set(['pg-1', 'pg-2'], 'max_connections', '120');
    expect(resolvable((await real.observe()).obstacles)).toEqual([['PG_STANDBY_SETTINGS', false]]);
    await set(all, 'max_connections', '120');
    expect(resolvable((await real.observe()).obstacles)).toEqual([['PG_STANDBY_SETTINGS', true]]);
    expect(await inspect()).toMatchObject({ first: [], obstacles: [] });
  });

  it('allows a change on only some nodes for tuning, but not if it affects clients', async () => {
    await set(['pg-2'], 'shared_buffers', '48MB');
    expect(await inspect()).toMatchObject({
      pending: { 'pg-1': known([]), 'pg-2': known(['shared_buffers']) },
    });
    expect(await inspectRules(real.cluster)).toMatchObject({
      notes: [expect.stringMatching(/pg-2.*32MB.*48MB/)],
      obstacles: [],
    });
    await set(['pg-2'], 'track_commit_timestamp', 'on');
    expect(await inspectRules(real.cluster)).toMatchObject({
      obstacles: [{ acceptAs: 'setting/track_commit_timestamp' }],
    });
    await restart('pg-2');
    const differences = async () => resolvable((await inspectRules(real.cluster)).obstacles);
    expect(await differences()).toContainEqual(['PG_CANDIDATE_SETTING', false]);
    await queryNode(real.sample, 'pg-2', ...[...changed].map((name) => `ALTER SYSTEM RESET ${name}`));
    expect(await differences()).toContainEqual(['PG_CANDIDATE_SETTING', true]);
    await restart('pg-2');
  });

  it('PG_SHARED_MEMORY: shared_buffers exceeds the memory or the huge pages', async () => {
    await set(['pg-2', 'pg-3'], 'shared_buffers', '7TB');
    await set(['pg-3'], 'huge_pages', 'on');
    expect((await inspect())?.obstacles).toMatchObject(
      ['pg-2', 'pg-3'].map((node) => ({ code: 'PG_SHARED_MEMORY', node })),
    );
  });

  it.each(['max_conections = 200', 'shared_preload_libraries = a,b', 'work_mem = 4mb'])(
    'treats the invalid line "%s" as pending, and fails the trial start',
    async (line) => {
      const file = String(await queryNode(real.sample, 'pg-2', 'SHOW config_file'));
      const text = await readFile(file, 'utf8');
      await writeFile(file, `${text}${line}\n`);
      try {
        expect((await inspect())?.pending['pg-2']).toEqual(known([expect.any(String)]));
        const found = await real.system.rehearse?.(real.cluster, { nodes: ['pg-2'], versions: [] }, real.ctx);
        expect(resolvable(found)).toContainEqual(['PG_WOULD_NOT_START', false]);
      } finally {
        await writeFile(file, text);
      }
    },
  );

  it('PG_PENDING_LOCATION: a restart would change the port', async () => {
    await set(['pg-2'], 'port', '5433');
    expect(await inspect()).toMatchObject({ obstacles: [{ code: 'PG_PENDING_LOCATION', node: 'pg-2' }] });
  });

  it('postpones a lowered limit on a delayed replica', async () => {
    await set(all, 'max_connections', '80');
    await set(['pg-3'], 'recovery_min_apply_delay', '1h');
    await expect
      .poll(inspect)
      .toMatchObject({ first: ['pg-1'], pending: { 'pg-2': known(['max_connections']), 'pg-3': known([]) } });
    await restart('pg-3');
  });

  it('bounds the WAL that an unlimited slot retains, and keeps a value that an operator sets meanwhile', async () => {
    await restart('pg-2', async () => {
      expect(await queryNode(real.sample, 'pg-1', 'SHOW max_slot_wal_keep_size')).not.toEqual(['-1']);
      await set(['pg-1'], 'wal_keep_size', '48MB');
    });
    expect(await queryNode(real.sample, 'pg-1', 'SHOW wal_keep_size')).toEqual(['48MB']);
  });

  it('retains WAL beyond max_slot_wal_keep_size while the node is down, and restores the previous entry', async () => {
    await set(all, 'max_slot_wal_keep_size', '16MB');
    await set(['pg-1'], 'wal_keep_size', '1MB');
    await retain('pg-2');
    await restart('pg-2', async () => {
      expect(await release()).toEqual(['pg-2']);
      await recycleWal();
    });
    await expect
      .poll(() => queryEachNode(real.sample, 'SHOW wal_keep_size'))
      .toEqual(['1MB', '16MB', '16MB']);
  });

  it('retains WAL for a replica without a slot, which is lost otherwise', async () => {
    await set(['pg-3'], 'primary_slot_name', '');
    await restart('pg-3', async () => {
      await dropSlotWhenIdle(real.sample, 'pg-1', 'pg_3');
      await recycleWal();
    });
    await real.stop('pg-3');
    await recycleWal();
    await real.start('pg-3');
    await until('the WAL is missing', async () =>
      (await real.observe()).obstacles.some((o) => o.code === 'PG_LOG_GONE'),
    );
  });
});
