import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type Direction,
  type MigrationFacet,
  opposite,
  type Pair,
  type Side,
} from '../../../../../core/index.js';
import type { SampleCluster } from '../../../../../lab/postgres/sample-cluster.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { pairPrimaries } from '../../../../../adapters/systems/postgres/major/servers.js';
import { synchronize } from '../../../../../adapters/systems/postgres/major/unreplicated/synchronize.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createStandbyFixture, ctx } from '../standby/standby-fixture.js';
import { createCopyingPair, nodeOf } from './copying-pair.js';
import { validated } from './cutover/cutover-pair.js';
import { requireNoFencedWrites } from '../../../../../adapters/systems/postgres/major/cutover/fence-audit.js';

/** `checked` fails if it has or can regain the privileges of a superuser, or can bypass the DDL guard. */
const schema = String.raw`
  CREATE ROLE app LOGIN; CREATE ROLE "Re ader"; CREATE ROLE guest; GRANT CREATE ON SCHEMA public TO app;
  CREATE EXTENSION hstore; SET SESSION AUTHORIZATION app;
  CREATE FUNCTION escalate() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    BEGIN RESET ROLE; EXCEPTION WHEN insufficient_privilege THEN END;
    ASSERT NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user), 'runs as a superuser';
    IF current_setting('rollgate.migration', true) = 'on' THEN
      BEGIN CREATE TABLE public.planted (); EXCEPTION WHEN object_not_in_prerequisite_state THEN END;
      BEGIN ALTER TABLE public.note ADD planted int; EXCEPTION WHEN object_not_in_prerequisite_state THEN END;
    END IF;
  END $$;
  CREATE FUNCTION checked(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
    PERFORM public.escalate(), pg_sleep(0.6) WHERE n = 600; PERFORM public.escalate();
    RETURN CASE n WHEN 666 THEN inet_server_port() ELSE n END;
  END $$;
  CREATE TABLE note (id serial PRIMARY KEY, file oid); CREATE INDEX ON note (checked(id)) WHERE id <= 2;
  INSERT INTO note (file) VALUES (lo_from_bytea(1, 'one')), (lo_from_bytea(2, repeat('two', 5000)::bytea));
  SELECT lo_create(3), lo_put(lo_create(4), 100000, 'sparse'), lo_truncate(lo_open(lo_create(4000000000), 131072), 8192);
  GRANT SELECT ON LARGE OBJECT 1 TO "Re ader" WITH GRANT OPTION; GRANT UPDATE ON LARGE OBJECT 2 TO PUBLIC;
  REVOKE ALL ON LARGE OBJECT 3 FROM app; COMMENT ON LARGE OBJECT 2 IS 'it''s two';
  CREATE UNLOGGED TABLE cache (
    id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, gone int, note int REFERENCES note, n int CHECK (checked(n) > 0),
    same int GENERATED ALWAYS AS (checked(n)) STORED, "Odd ""t" text, padded char(3), doc json, tags hstore);
  ALTER TABLE cache DROP gone;
  INSERT INTO cache (note, n, "Odd ""t", padded, doc, tags) VALUES (1, 1, E'ä\t"(,)\\\n', 'a', '{ "a":1}', 'a=>1'), (NULL, NULL, '', NULL, NULL, NULL);
  ALTER TABLE cache ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY visible ON cache USING (n > 0);
  CREATE UNLOGGED TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id);
  CREATE UNLOGGED TABLE part PARTITION OF parted DEFAULT; INSERT INTO parted VALUES (1);
  CREATE MATERIALIZED VIEW total AS SELECT id, random(), 'a'::varchar(3) AS s FROM note;
  CREATE UNIQUE INDEX ON total (id); CREATE INDEX ON total (checked(id));
  CREATE MATERIALIZED VIEW nested AS SELECT sum(random) FROM total;
  CREATE MATERIALIZED VIEW later AS SELECT 1 AS n WITH NO DATA;
  CREATE SEQUENCE unused; CREATE SEQUENCE rewound; SELECT setval('rewound', 50);
  SET SESSION AUTHORIZATION "Re ader"; GRANT SELECT ON LARGE OBJECT 1 TO guest`;

/** No bundled extension has a configuration table, so this adds one as an extension script would. */
const configTable = `
  SET rollgate.migration = on;
  CREATE TABLE config (id serial PRIMARY KEY, builtin boolean); INSERT INTO config VALUES (-1, true);
  ALTER EXTENSION hstore ADD TABLE config; ALTER EXTENSION hstore ADD SEQUENCE config_id_seq;
  UPDATE pg_extension SET extconfig = ARRAY['config'::regclass, 'config_id_seq'], extcondition = '{WHERE NOT builtin,""}' WHERE extname = 'hstore'`;

const contents = `
  SELECT t::text FROM cache t UNION ALL SELECT t::text FROM total t UNION ALL SELECT t::text FROM nested t
  UNION ALL SELECT t::text FROM parted t UNION ALL SELECT t::text FROM config t WHERE NOT builtin
  UNION ALL SELECT (matviewname, ispopulated)::text FROM pg_matviews
  UNION ALL SELECT (oid, lomowner::regrole, lomacl, md5(lo_get(oid)), obj_description(oid, 'pg_largeobject'))::text FROM pg_largeobject_metadata
  ORDER BY 1`;

describe.each([
  ['rows', '13.23'],
  ['standby', '17.10'],
] as const)('R-MIG-4: data that is not replicated, copied from %s of PostgreSQL %s', (from, version) => {
  const sessions = createSessions(createSecretResolver());
  const migration = createMigration(sessions);
  let clusters: Record<Side, SampleCluster>;
  let pair: Pair;
  let dispose: () => Promise<void>;
  let planned: Awaited<ReturnType<MigrationFacet['inspect']>>;

  async function sql(side: Side, text: string): Promise<unknown[]> {
    const client = new Client(clusters[side].connection(nodeOf[side]));
    await client.connect();
    await client.query('SET search_path = public');
    const results = await client.query<unknown[]>({ text, rowMode: 'array' }).finally(() => client.end());
    return [results].flat().at(-1)?.rows.flat() ?? [];
  }
  const asApp = (side: Side, text: string) => sql(side, `SET SESSION AUTHORIZATION app; ${text}`);
  const fill = () =>
    sql(
      'source',
      `${schema}; RESET SESSION AUTHORIZATION; ${configTable}; INSERT INTO config (builtin) VALUES (false)`,
    );

  /** Moves the writes. `lastWrites` runs after the last pass that precedes the pause. */
  async function move(direction: Direction, lastWrites?: () => Promise<unknown>, maxWritePauseMs = 20_000) {
    await migration.startStream(pair, opposite(direction), { synchronous: false }, ctx);
    const hold = async (): Promise<void> => {
      await lastWrites?.();
    };
    const fence = await migration.fence(pair, direction, { maxWritePauseMs, timeoutMs: 60_000, hold }, ctx);
    await migration.cutOver(pair, direction, fence, validated(direction), ctx);
    await migration.releaseCut(pair, fence.cut, ctx);
    await migration.stopStream(pair, direction, ctx);
  }

  beforeAll(async () => {
    if (from === 'rows') {
      const real = await createCopyingPair({ version });
      [clusters, pair, dispose] = [real.sample, real.pair, () => real.sample.destroy()];
      await fill();
      planned = await migration.inspect(pair, ctx);
      await real.steps.prepare(pair, ctx);
      const cut = await migration.exportAt(pair, ctx);
      await real.steps.createSchema(pair, ctx);
      await sql('destination', `${configTable}; INSERT INTO config VALUES (-2, true)`);
      await migration.createSchema(pair, ctx);
      await real.copyAll(cut);
      await migration.finishSchema(pair, ctx);
    } else {
      const real = await createStandbyFixture({ version }, 1);
      [clusters, pair, dispose] = [real, real.pair, () => real.dispose()];
      await fill();
      planned = await real.standby.inspect(pair, ctx);
      await real.standby.prepare(pair, ctx);
      await real.standby.follow(pair, {}, ctx);
      await sql('source', 'SELECT lo_create(99)');
      await real.standby.promote(pair, 'new-1', ctx);
      await sql('source', 'SELECT lo_unlink(99)');
      await real.serve('new-1');
    }
    for (const side of ['source', 'destination'] as const) {
      await sql(side, "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'");
      await sql(side, 'SELECT pg_reload_conf()');
    }
    await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
  }, 180_000);
  afterAll(() => dispose());

  it('is no blocker, and the plan predicts its pause', () => {
    expect(planned.obstacles.filter((o) => o.code !== 'PG_APPLY_AS_SUPERUSER')).toEqual([]);
    expect(planned.shortestWritePauseMs).toBeGreaterThan(150);
    expect(planned.notes?.join()).toMatch(
      /3 materialized views, 2 unlogged tables, 5 large objects.* \d+ ms/,
    );
  });

  it('is copied before replication starts, without changing the schema', async () => {
    expect(await sql('destination', contents)).toEqual(await sql('source', contents));
    expect(await migration.compareDefinitions(pair, ctx)).toEqual([]);
  });

  it('rejects a copy that differs from the original, and keeps the previous copy', async () => {
    const before = await sql('destination', contents);
    const write = () => asApp('source', 'INSERT INTO cache (n) VALUES (666)');
    await expect(move('forward', write)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    expect(await sql('destination', contents)).toEqual(before);
    expect(await migration.open(pair, ctx)).toMatchObject({ source: { value: true } });
    await asApp('source', 'DELETE FROM cache WHERE n = 666');
  });

  it('lifts the fence if the copy exceeds the write pause', async () => {
    const write = () => asApp('source', 'INSERT INTO cache (n) VALUES (600), (600)');
    await expect(move('forward', write, 2000)).rejects.toMatchObject({ code: 'FENCE_LATE' });
    expect(await migration.open(pair, ctx)).toMatchObject({ source: { value: true } });
    await asApp('source', 'DELETE FROM cache WHERE n = 600');
  });

  it.each([
    ['forward', 'source', 'destination', 10],
    ['back', 'destination', 'source', 20],
    ['forward', 'source', 'destination', 30],
  ] as const)('moves the last changes %s', async (direction, sender, receiver, n) => {
    const unchanged =
      'SELECT xmin::text FROM nested UNION ALL SELECT xmin::text FROM pg_largeobject WHERE loid = 4';
    const before = await sql(receiver, unchanged);
    let expected: unknown[] = [];
    await move(direction, async () => {
      await sql(
        sender,
        `INSERT INTO config (builtin) VALUES (false); ALTER LARGE OBJECT 3 OWNER TO ${n === 20 ? 'app' : 'guest'}`,
      );
      await asApp(
        sender,
        `INSERT INTO note (file) VALUES (lo_from_bytea(${n}, 'new')); GRANT SELECT ON LARGE OBJECT ${n} TO guest;
         SELECT lo_put(2, 3000, '${n}'); SELECT lo_unlink(oid) FROM pg_largeobject_metadata WHERE oid = ${n - 10};
         UPDATE cache SET n = n + 1; INSERT INTO cache (n) VALUES (1);
         REFRESH MATERIALIZED VIEW CONCURRENTLY total; REFRESH MATERIALIZED VIEW later WITH ${n === 20 ? 'NO' : ''} DATA;
         SELECT setval('unused', ${n}, false), setval('rewound', ${n}, false)`,
      );
      expected = await sql(sender, contents);
    });
    expect(await sql(receiver, contents)).toEqual(expected);
    expect(await sql(receiver, unchanged)).toEqual(before);
    expect(await sql(receiver, "SELECT nextval('unused')::int, nextval('rewound')::int")).toEqual([n, n]);
    expect(await migration.compareDefinitions(pair, ctx)).toEqual([]);
    expect(await migration.auditFence?.(pair, sender, ctx)).toMatchObject({ kind: 'intact' });
  });

  it('never overwrites a cluster that accepts writes', async () => {
    await asApp('destination', 'REFRESH MATERIALIZED VIEW total');
    const before = await sql('destination', contents);
    const { source: sender, destination: receiver } = await pairPrimaries(sessions, pair);
    await expect(synchronize({ sender, receiver }, 'forward', 'bulk', ctx)).rejects.toMatchObject({
      code: 'FENCE_VOID',
    });
    expect(await sql('destination', contents)).toEqual(before);
  });

  it('blocks the finalization while the fenced source has changes that its WAL does not show', async () => {
    const { source } = await pairPrimaries(sessions, pair);
    const check = () => requireNoFencedWrites(source, pair, {}, ctx);
    await sql('source', 'VACUUM FULL cache, pg_largeobject');
    await check();
    for (const [write, repair] of [
      ['SET SESSION AUTHORIZATION app; UPDATE cache SET n = 7', 'TRUNCATE cache'],
      ["SELECT lo_put(1, 0, 'lost')", 'SELECT lo_unlink(1)'],
    ] as const) {
      await sql('source', write);
      for (let i = 0; i < 2; i++) await expect(check()).rejects.toMatchObject({ code: 'FENCE_BYPASSED' });
      await sql('source', repair);
      await check();
    }
  });

  it('keeps a large object that bypassed the fence, and an extension table that was never copied', async () => {
    await sql(
      'source',
      `SELECT lo_from_bytea(77, 'stray'); INSERT INTO config VALUES (777, false);
       DELETE FROM rollgate_migration.fact WHERE name = 'checksum/"public"."config"'`,
    );
    expect(await migration.auditFence?.(pair, 'source', ctx)).toMatchObject({ tables: ['pg_largeobject'] });
    await move('back');
    expect(await sql('source', "SELECT encode(lo_get(77), 'escape'), max(id) FROM config")).toEqual([
      'stray',
      777,
    ]);
  });

  if (from === 'rows') {
    it("keeps the rows that each cluster's version of an extension has installed", async () => {
      const installed = 'SELECT id FROM config WHERE builtin ORDER BY 1';
      expect([await sql('source', installed), await sql('destination', installed)]).toEqual([[-1], [-2, -1]]);
    });

    it('is removed only from the target when the upgrade is discarded', async () => {
      await sql('source', 'SELECT lo_create(g) FROM generate_series(1000, 2200) g');
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
      const before = await sql('source', contents);
      expect(await sql('destination', contents)).toEqual(before);
      await migration.discard(pair, ctx);
      expect(await sql('destination', 'SELECT oid FROM pg_largeobject_metadata')).toEqual([]);
      expect(await sql('source', contents)).toEqual(before);
    });
  } else {
    it('is reported as outdated after the target is lost', async () => {
      await move('forward');
      await clusters.destination.stop();
      expect((await migration.openSurvivor(pair, ctx)).unreplicated).toContain('3 materialized views');
    });
  }
});
