import { expect, onTestFinished } from 'vitest';
import type { Position } from '../../../../../core/index.js';
import type { WhichStorage } from '../../../../../core/ports/storage.js';
import type { WantedStorage } from '../../../../../core/spec.js';
import type { SampleClusterOptions } from '../../../../../lab/postgres/cluster.js';
import { dataOf, newDisk } from '../../../../../lab/postgres/storage.js';
import { type Real, realCluster, until } from '../fixture.js';

export const node = 'pg-2';

/** Two nodes with some data, for one test; pg-2 confirms each commit. */
export async function pair(options: SampleClusterOptions = {}) {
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

/** The verbs of the facet, for pg-2. */
export function changing(real: Real, to: WantedStorage) {
  const { cluster, ctx, system } = real;
  const { storage } = system;
  if (!storage) throw new Error('PostgreSQL changes no storage');
  const of = { node, to };
  const change = {
    obstacles: async () =>
      (await storage.inspect(cluster, [of], ctx)).obstacles.map((o) => `${o.code}: ${o.message}`),
    look: () => storage.look(cluster, of, ctx),
    wire: () => storage.wire(cluster, node, ctx),
    compare: (at?: Position) => storage.compare(cluster, of, at, ctx),
    feed: () => storage.feed(cluster, of, ctx),
    cutOver: (use: WhichStorage) => storage.cutOver(cluster, of, use, ctx),
    drop: (which: WhichStorage) => storage.drop(cluster, of, which, ctx),
    async make() {
      const at = await storage.export(cluster, of, ctx);
      await storage.make(cluster, of, at, ctx);
      return at;
    },
    async restartOn(use: WhichStorage) {
      await real.stop(node);
      await change.cutOver(use);
      await real.start(node);
      await real.ready(node);
    },
    /** All up to the acceptance. */
    async forward() {
      expect(await change.obstacles()).toEqual([]);
      expect(await change.compare(await change.make())).toMatchObject({ verdict: 'pass' });
      await change.restartOn('new');
      await change.feed();
    },
  };
  return change;
}
