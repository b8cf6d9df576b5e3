import { readdir, readFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  type Direction,
  type MigrationFacet,
  nodeSpec,
  opposite,
  type Pair,
  senderOf,
  type Side,
} from '../../../../../core/index.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import { until } from '../../../../../lab/postgres/sample-cluster.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createScratch } from '../../../../../adapters/systems/postgres/server/scratch.js';
import { createSessions, inDatabase } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createStandbyFixture, ctx } from '../standby/standby-fixture.js';
import { createCopyingPair, nodeOf } from './copying-pair.js';
import { validated } from './cutover/cutover-pair.js';
import { makeTablespace } from './rich-schema.js';
import type { SampleVersion } from '../../../../../lab/postgres/binaries.js';

const sides = ['source', 'destination'] as const;
const sessions = createSessions(createSecretResolver());

/** Returns the values of the last statement. */
const query = (pair: Pair, side: Side, text: string): Promise<unknown[]> =>
  sessions.withClient(
    pair[side],
    nodeOf[side],
    async (client) => {
      const results = await client.query<unknown[]>({
        text: `SET search_path = public; ${text}`,
        rowMode: 'array',
      });
      return [results].flat().at(-1)?.rows.flat() ?? [];
    },
    { fresh: true },
  );

/** `witness` logs whether each of its calls has superuser privileges. */
const schema = `
  CREATE ROLE app LOGIN; GRANT CREATE ON DATABASE postgres TO app; GRANT CREATE ON SCHEMA public TO app; SET ROLE app;
  CREATE EXTENSION pg_trgm;
  CREATE FUNCTION witness(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
    RAISE LOG 'called as superuser: %', (SELECT rolsuper FROM pg_roles WHERE rolname = current_user); RETURN $1; END $$;
  CREATE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower($1)';
  CREATE DOMAIN label AS text CHECK (witness(VALUE) <> '');
  CREATE TABLE keyed (id int NOT NULL, doc jsonb, tag label CHECK (witness(lower(tag)) <> ''),
    name text GENERATED ALWAYS AS (witness(doc ->> 'name')) STORED, CONSTRAINT "Key" UNIQUE (id) INCLUDE (tag));
  CREATE INDEX ON keyed (plain(witness(coalesce(name, '') || id::text)));
  CREATE TABLE "odd $$ name" (id int UNIQUE, doc json, list json[], area box, shape polygon, path jsonpath);
  CREATE INDEX ON "odd $$ name" (witness(list[1]::text));
  CREATE TABLE muted (id int PRIMARY KEY); ALTER TABLE muted REPLICA IDENTITY NOTHING;
  CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
  CREATE TABLE split (id int NOT NULL UNIQUE) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF split DEFAULT;
  INSERT INTO keyed SELECT i, '{"name": "x"}', 'y' FROM generate_series(1, 3) i; ANALYZE keyed`;

/** The last two rows without a key differ from the first only in spelling, or in a box of the same area. */
const writes = (id: number): string => `SET ROLE app;
  INSERT INTO "odd $$ name" SELECT NULL, d::json, ARRAY[d::json], b::box, '0,0,1,1,2,0', '$.a'
    FROM (VALUES ('[${id}]', '1,2,0,0'), ('[ ${id}]', '1,2,0,0'), ('[${id}]', '2,1,0,0')) v (d, b);
  UPDATE "odd $$ name" SET id = ${id} WHERE doc::text = '[ ${id}]'; DELETE FROM "odd $$ name" WHERE width(area) = 2;
  ${['keyed', 'muted', 'deferred', 'split'].map((t) => `INSERT INTO ${t} VALUES (${id}); UPDATE ${t} SET id = -id`).join('; ')}`;

const identities = `SELECT string_agg(relname || '=' || relreplident::text, ', ' ORDER BY relname) FROM pg_class
  WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace`;
const original = ['deferred=d, keyed=d, muted=n, odd $$ name=d, part=d'];
const temporary = ['deferred=f, keyed=i, muted=i, odd $$ name=f, part=i'];

interface Upgrade {
  readonly pair: Pair;
  readonly migration: MigrationFacet;
}

async function createPair(version?: SampleVersion) {
  const copying = await createCopyingPair({ version });
  onTestFinished(() => copying.sample.destroy());
  const { pair } = copying;
  const migration = createMigration(sessions);
  await createScratch(sessions).create(pair.source, ctx);
  await query(pair, 'source', `${schema}; ${writes(10)}`);
  const copy = async (): Promise<void> => {
    await migration.prepare(pair, ctx);
    const cut = await migration.exportAt(pair, ctx);
    await migration.createSchema(pair, ctx);
    await copying.copyAll(cut);
    await migration.finishSchema(pair, ctx);
  };
  return { ...copying, migration, copy };
}

async function copyRows(version: SampleVersion): Promise<Upgrade> {
  const upgrade = await createPair(version);
  const { obstacles, notes } = await upgrade.migration.inspect(upgrade.pair, ctx);
  expect(obstacles.map((o) => o.code)).toEqual(version < '16' ? ['PG_APPLY_AS_SUPERUSER'] : []);
  expect(notes).toContainEqual(expect.stringContaining('public.keyed (USING INDEX "Key")'));
  await upgrade.copy();
  return upgrade;
}

async function startStandby(version: SampleVersion): Promise<Upgrade> {
  const fixture = await createStandbyFixture({ version }, 1);
  onTestFinished(() => fixture.dispose());
  const { pair, standby } = fixture;
  await query(pair, 'source', `${schema}; ${writes(10)}`);
  expect((await standby.inspect(pair, ctx)).obstacles).toEqual([]);
  await standby.prepare(pair, ctx);
  await standby.follow(pair, {}, ctx);
  await standby.promote(pair, 'new-1', ctx);
  // pg_upgrade deletes its server log unless it is told to retain it.
  await fixture
    .altered({ 'rm -rf "$upgraded_dir/pg_upgrade_output.d"': ':' })
    .upgrade(pair, 'new-1', { jobs: 1 }, ctx);
  const output = `${fixture.dataOf('new-1')}/pg_upgrade_output.d`;
  const [run = ''] = await readdir(output);
  expect(await readFile(`${output}/${run}/log/pg_upgrade_server.log`, 'utf8')).not.toContain(
    'called as superuser: t',
  );
  await standby.start(pair, 'new-1', ctx);
  await standby.gatherStatistics(pair, ctx);
  return fixture;
}

/** Moves the writes, and compares the clusters at the fence. */
async function moveWrites({ pair, migration }: Upgrade, direction: Direction): Promise<void> {
  await migration.startStream(pair, opposite(direction), { synchronous: false }, ctx);
  const fence = await migration.fence(pair, direction, { maxWritePauseMs: 20_000, timeoutMs: 30_000 }, ctx);
  await migration.cutOver(pair, direction, fence, validated(direction), ctx);
  for (const { table } of await migration.tables(pair, 'source', direction, ctx))
    expect(await migration.locate(pair, fence.cut, table, { limit: 5, values: true }, ctx)).toEqual([]);
  await migration.releaseCut(pair, fence.cut, ctx);
  await migration.stopStream(pair, direction, ctx);
}

describe(
  'R-MIG-4: tables without keys, and functions and extensions that the application owns',
  { timeout: 180_000 },
  () => {
    it.each([
      ['a row copy', '13.23', copyRows],
      ['a row copy', '16.14', copyRows],
      ['a standby start', '17.10', startStandby],
    ] as const)('survive %s from %s, a failback and finalization', async (_, version, start) => {
      const upgrade = await start(version);
      const { pair, migration } = upgrade;
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
      for (const side of sides) expect(await query(pair, side, identities)).toEqual(temporary);
      expect(await migration.compareDefinitions(pair, ctx)).toEqual([]);
      for (const [index, direction] of (['forward', 'back', 'forward'] as const).entries()) {
        await query(pair, senderOf(direction), writes(20 + index));
        await moveWrites(upgrade, direction);
      }
      await migration.accept(pair, {}, ctx);
      for (const side of sides) {
        expect(await query(pair, side, identities)).toEqual(original);
        expect(
          await query(pair, side, "SELECT opcname FROM pg_opclass WHERE opcintype = 'json'::regtype"),
        ).toEqual([]);
        const log = await readFile(layoutOf(nodeSpec(pair[side], nodeOf[side])).log, 'utf8');
        expect(log).toContain('called as superuser: f');
        expect(log.includes('called as superuser: t')).toBe(side === 'source' && version < '16');
      }
      const owners = `SELECT refobjid::regrole, (SELECT proowner FROM pg_proc WHERE proname = 'similarity')
      FROM pg_shdepend WHERE classid = 'pg_extension'::regclass`;
      expect(await query(pair, 'destination', owners)).toEqual(['app', 10]);
      await query(pair, 'destination', `${writes(30)}; DROP EXTENSION pg_trgm`);
    });

    it('a locked table does not block clients, and a rollback restores an interrupted preparation', async () => {
      const { pair, migration, withClient } = await createPair();
      await withClient('source', async (reader) => {
        await reader.query('BEGIN; TABLE public.keyed');
        const crash = new AbortController();
        const interrupted = expect(migration.prepare(pair, { ...ctx, signal: crash.signal })).rejects.toThrow(
          'crash',
        );
        const partial = 'deferred=f, keyed=d, muted=i, odd $$ name=f, part=i';
        await until(
          'the other tables have an identity',
          async () => (await query(pair, 'source', identities))[0] === partial,
        );
        await query(pair, 'source', writes(20));
        crash.abort(new Error('crash'));
        await interrupted;
      });
      await migration.prepare(pair, ctx);
      expect(await query(pair, 'source', identities)).toEqual(temporary);
      await migration.discard(pair, ctx);
      expect(await query(pair, 'source', identities)).toEqual(original);
    });

    it("moves the target database to the source's tablespace, and back in a rollback", async () => {
      const { pair, migration, withClient, copy } = await createPair();
      for (const side of sides) await withClient(side, makeTablespace);
      await sessions.withClient(inDatabase(pair.source, 'template1'), 'pg-1', (client) =>
        client.query('ALTER DATABASE postgres SET TABLESPACE fast'),
      );
      await copy();
      const directory = (table: string) =>
        query(pair, 'destination', `SELECT split_part(pg_relation_filepath('${table}'), '/', 1)`);
      expect(await directory('keyed')).toEqual(['pg_tblspc']);
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
      await migration.discard(pair, ctx);
      expect(await directory('pg_class')).toEqual(['base']);
      expect(await query(pair, 'source', `${writes(20)}; ${identities}`)).toEqual(original);
    });

    it('restores the identities on the target after the source is lost', async () => {
      const upgrade = await createPair();
      const { pair, migration } = upgrade;
      await upgrade.copy();
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
      await moveWrites(upgrade, 'forward');
      await upgrade.sample.source.stop();
      await migration.accept(pair, { without: 'source' }, ctx);
      expect(await query(pair, 'destination', `${writes(20)}; ${identities}`)).toEqual(original);
    });
  },
);
