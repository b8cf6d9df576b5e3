import { cp, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { cacheArtifact } from '../../../lab/artifact-cache.js';
import { debianVersion, preparePostgres } from '../../../lab/postgres/binaries.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { queryEachNode, queryNode } from '../../../lab/scenario/restart.js';
import { runOn, runScenario } from '../../../lab/scenario/run.js';
import { realCluster } from '../../adapters/systems/postgres/fixture.js';
import { runLog } from '../../machines/upgrade.js';
import { reachApproval } from '../../support/postgres/approval.js';
import { expectUpgradeUnderLoad } from '../../support/postgres/major-under-load.js';

/* The releases of November 2026 store `pg_attver` in the catalogs, which the pinned sample versions predate. */

const current = await debianVersion(17);

it('upgrades blue/green to the current minor release', () =>
  expectUpgradeUnderLoad({ version: '16.14', to: current, from: 'standby' }));

it('copies the rows of the current minor release to a release without pg_attver', () =>
  expectUpgradeUnderLoad({ version: current, to: '18.4', from: 'rows' }));

it('rolls to the current minor release, and lists the index that needs a rebuild', async () => {
  const { state } = await runScenario({
    sample: { version: '17.10', artifacts: [current] },
    upgrade: { to: current },
    async before(sample) {
      await queryNode(sample, 'pg-1', 'CREATE TABLE codes (code bpchar PRIMARY KEY)');
      return sample.cluster;
    },
  });
  expect([outcomeOf(state), state.writes?.lost], runLog(state)).toEqual(['completed', 0]);
  expect(state.followUps).toMatchObject([
    { code: 'PG_RELEASE_CHANGE', command: expect.stringContaining('codes_pkey') as string },
  ]);
});

it('lists output_plugin_libraries only until it permits the plugins of all slots', async () => {
  const real = await realCluster(
    { nodes: 1, synchronous: null, logical: true, version: current, artifacts: [] },
    [],
  );
  onTestFinished(() => real.dispose());
  const permit = async (plugins: string) => {
    await real.sql('pg-1', `ALTER SYSTEM SET output_plugin_libraries = ${plugins}`);
    await real.sql('pg-1', 'SELECT pg_reload_conf()');
    await expect
      .poll(() => real.sql('pg-1', 'SHOW output_plugin_libraries'))
      .toEqual([{ output_plugin_libraries: plugins }]);
    return real.system.listRepairs?.(real.cluster, '17.10', real.ctx);
  };
  const stalled = () =>
    real.system.consumers?.findStalled(
      real.cluster,
      [{ kind: 'subscriber', slot: 'feed' }],
      { timeoutMs: 0, accept: [] },
      real.ctx,
    );
  await permit('pgoutput, wal2json');
  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'wal2json')");
  expect(await permit('pgoutput')).toMatchObject([{ code: 'PG_RELEASE_CHANGE' }]);
  expect(await stalled()).toEqual([expect.stringContaining('output_plugin_libraries')]);
  expect(await permit('pgoutput, wal2json')).toEqual([]);
  expect(await stalled()).toEqual([expect.not.stringContaining('output_plugin_libraries')]);
});

/** Debian's client package can be newer than its server package. */
const withNewerClient = () =>
  cacheArtifact(`postgresql-17.10-client-${current}`, async (to) => {
    const [server, client] = [await preparePostgres('17.10'), await preparePostgres(current)];
    const isClient = (path: string) => /\/bin\/(pg_dump|pg_dumpall|pg_restore|psql)$/.test(path);
    await cp(server.directory, to, { recursive: true, verbatimSymlinks: true, filter: (p) => !isClient(p) });
    for (const name of ['pg_dump', 'pg_dumpall', 'pg_restore', 'psql'])
      await symlink(join(client.directory, 'bin', name), join(to, 'bin', name));
  });

it('upgrades in place with a newer client, and finds a late regconfig column before the outage', async () => {
  const cutover = { approval: true, maxWritePause: '10m' };
  await runOn(
    {
      async make(where) {
        const binaries = await withNewerClient();
        const sample = await createSampleCluster({
          ...where,
          version: '17.10',
          binaries,
          artifacts: ['18.4'],
        });
        await newDisk(sample);
        await queryNode(sample, 'pg-1', 'CREATE TABLE pages (id int)');
        return sample;
      },
      start: (client, cluster) =>
        startInPlace(client, cluster, { cutover, onFailure: 'rollback', approveFinalize: false }),
    },
    {
      async during(context) {
        const startTimes = () => queryEachNode(context.sample, 'SELECT pg_postmaster_start_time()::text');
        const before = await startTimes();
        const { approve } = await reachApproval(context, 'cutover');
        await queryNode(context.sample, 'pg-1', 'ALTER TABLE pages ADD language regconfig');
        await approve();
        const state = await context.handle.result();
        expect(outcomeOf(state), runLog(state)).toBe('rolled-back');
        expect(runLog(state)).toContain('pages.language');
        expect(await startTimes()).toEqual(before);

        await queryNode(context.sample, 'pg-1', 'ALTER TABLE pages DROP language');
        await context.startAgain();
        await (await reachApproval(context, 'cutover')).approve();
      },
      after(_, { state }) {
        expect([outcomeOf(state), state.writes?.lost], runLog(state)).toEqual(['completed', 0]);
        return Promise.resolve();
      },
    },
  );
});
