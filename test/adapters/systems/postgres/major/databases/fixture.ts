import { Client, escapeIdentifier } from 'pg';
import { type Cut, type Direction, opposite, type Side } from '../../../../../../core/index.js';
import { createLocalHost } from '../../../../../../adapters/hosts/local/host.js';
import { createSecretResolver } from '../../../../../../adapters/registry/secrets.js';
import { createMigration } from '../../../../../../adapters/systems/postgres/major/migration.js';
import { createSessions } from '../../../../../../adapters/systems/postgres/server/sessions.js';
import { createStandbyFixture, ctx } from '../../standby/standby-fixture.js';
import { createCopyingPair, nodeOf, rangesOf } from '../copying-pair.js';
import { validated } from '../cutover/cutover-pair.js';
import { createPostgresSystem } from '../../../../../../adapters/systems/postgres/system.js';
import type { SampleVersion } from '../../../../../../lab/postgres/binaries.js';

export const oddName = `Wiki "a".'b' $$ \\ x=ü`;
export const limits = { maxWritePauseMs: 20_000, timeoutMs: 60_000 };
export const addNote = 'INSERT INTO note DEFAULT VALUES';
const settings = { wal_retrieve_retry_interval: '50ms', max_logical_replication_workers: '4' };

async function createClusters(from: 'rows' | 'standby', version: SampleVersion) {
  if (from === 'rows') {
    const { sample, pair } = await createCopyingPair({ version, settings });
    await createPostgresSystem({ host: createLocalHost(), secrets: createSecretResolver() }).scratch.create(
      pair.source,
      ctx,
    );
    return { clusters: sample, pair, standby: undefined, dispose: () => sample.destroy() };
  }
  const real = await createStandbyFixture({ version, settings }, 1);
  return { clusters: real, pair: real.pair, standby: real.standby, dispose: () => real.dispose() };
}

/** Creates a source on which the role `app` owns a table `note` in the databases `postgres` and {@link oddName}. */
export async function createDatabasesFixture(from: 'rows' | 'standby', version: SampleVersion) {
  const { clusters, pair, standby, dispose } = await createClusters(from, version);
  const sessions = createSessions(createSecretResolver());
  const migration = createMigration(sessions);
  const seeding = standby ?? migration;

  async function connect(side: Side, database: string, login = {}): Promise<Client> {
    const client = new Client({ ...clusters[side].connection(nodeOf[side], database), ...login });
    client.on('error', () => undefined);
    await client.connect();
    return client;
  }
  /** Runs statements as a superuser who bypasses the fence, and returns the values of the last result. */
  async function sql(side: Side, database: string, text: string, login = {}): Promise<unknown[]> {
    const client = await connect(side, database, login);
    const results = await client.query<unknown[]>({ text, rowMode: 'array' }).finally(() => client.end());
    return [results].flat().at(-1)?.rows.flat() ?? [];
  }
  const asApp = (side: Side, database: string, text: string) =>
    sql(side, database, text, { user: 'app', password: 'app', options: '' });

  await sql(
    'source',
    'postgres',
    "CREATE ROLE app LOGIN PASSWORD 'app'; GRANT CREATE ON SCHEMA public TO app",
  );
  await sql('source', 'postgres', `CREATE DATABASE ${escapeIdentifier(oddName)} OWNER app`);
  for (const database of ['postgres', oddName])
    await asApp('source', database, `CREATE TABLE note (id serial PRIMARY KEY); ${addNote}`);

  const plan = () => seeding.inspect(pair, ctx, { allDatabases: true });
  return {
    clusters,
    pair,
    sessions,
    migration,
    seeding,
    connect,
    sql,
    asApp,
    plan,
    dispose,
    /** Builds the target and starts replication. */
    async seed(databases: readonly string[] | undefined): Promise<void> {
      await seeding.prepare(pair, ctx, databases);
      if (standby) {
        await standby.follow(pair, {}, ctx);
        await standby.promote(pair, 'new-1', ctx);
        await standby.upgrade(pair, 'new-1', { jobs: 2 }, ctx);
        await standby.start(pair, 'new-1', ctx);
        await standby.checkIndexes(pair, 'keys', ctx);
      } else {
        const cut = await migration.exportAt(pair, ctx);
        await migration.createSchema(pair, ctx);
        const ranges = rangesOf(await migration.tables(pair, 'source', undefined, ctx), 1000);
        await Promise.all(ranges.map((range) => migration.copyRange(pair, cut, range, ctx)));
        await migration.finishSchema(pair, ctx);
      }
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
    },
    async move(direction: Direction): Promise<Cut> {
      await migration.startStream(pair, opposite(direction), { synchronous: false }, ctx);
      const fence = await migration.fence(pair, direction, limits, ctx);
      await migration.cutOver(pair, direction, fence, validated(direction), ctx);
      return fence.cut;
    },
  };
}
