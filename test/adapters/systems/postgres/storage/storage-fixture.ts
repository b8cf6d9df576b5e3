import { expect, onTestFinished } from 'vitest';
import type { Position } from '../../../../../core/index.js';
import type { WhichStorage } from '../../../../../core/ports/storage.js';
import type { WantedStorage } from '../../../../../core/kinds/storage-change/spec.js';
import type { SampleClusterOptions } from '../../../../../lab/postgres/cluster.js';
import { dataOf, newDisk } from '../../../../../lab/postgres/storage.js';
import { type RealCluster, realCluster, until } from '../fixture.js';

/*
 * Fixtures for storage change tests, which move the replica pg-2 to another directory or enable checksums on
 * it.
 */

export const node = 'pg-2';

/** Starts two nodes with sample data for the current test. By default, pg-2 is a synchronous replica. */
export async function startTwoNodes(options: SampleClusterOptions = {}) {
  const real = await realCluster({ nodes: 2, artifacts: [], checksums: false, ...options });
  onTestFinished(() => real.dispose());
  await real.sql(
    'pg-1',
    `CREATE TABLE orders (id serial PRIMARY KEY); CREATE UNLOGGED TABLE cache (); CREATE TABLE "no\ncolumns" ();
     CREATE TABLE notes AS SELECT 'a needle' AS text; SELECT lo_from_bytea(0, 'a needle')`,
  );
  const set = async (name: string, value: string): Promise<void> => {
    await real.sql(node, `ALTER SYSTEM SET ${name} = '${value}'`);
    await real.sql(node, 'SELECT pg_reload_conf()');
    await until(`${name} is set`, async () => (await ask(`SHOW ${name}`)) === value);
  };
  const ask = async (statement: string): Promise<unknown> =>
    Object.values((await real.sql(node, statement))[0] ?? {})[0];
  const order = (count: number) =>
    real.sql('pg-1', `INSERT INTO orders SELECT FROM generate_series(1, ${count})`);
  return { real, set, ask, order, disk: await newDisk(real.sample), data: dataOf(real.sample, node) };
}

/** Returns the storage operations, bound to pg-2 and the requested storage. */
export function storageSteps(real: RealCluster, to: WantedStorage) {
  const { cluster, ctx, system } = real;
  const { storage } = system;
  if (!storage) throw new Error('PostgreSQL changes no storage');
  const request = { node, to };
  const change = {
    obstacles: async () =>
      (await storage.inspect(cluster, [request], ctx)).obstacles.map((o) => `${o.code}: ${o.message}`),
    look: () => storage.look(cluster, request, ctx),
    wire: () => storage.wire(cluster, node, ctx),
    compare: (at?: Position) => storage.compare(cluster, request, at, ctx),
    feed: () => storage.feed(cluster, request, ctx),
    cutOver: (use: WhichStorage) => storage.cutOver(cluster, request, use, ctx),
    drop: (which: WhichStorage) => storage.drop(cluster, request, which, ctx),
    async make() {
      const at = await storage.export(cluster, request, ctx);
      await storage.make(cluster, request, at, ctx);
      return at;
    },
    async restartOn(use: WhichStorage) {
      await real.stop(node);
      await change.cutOver(use);
      await real.start(node);
      await real.ready(node);
    },
    /** Runs every step of the change except dropping the old storage. */
    async forward() {
      expect(await change.obstacles()).toEqual([]);
      expect(await change.compare(await change.make())).toMatchObject({ verdict: 'pass' });
      await change.restartOn('new');
      await change.feed();
    },
  };
  return change;
}
