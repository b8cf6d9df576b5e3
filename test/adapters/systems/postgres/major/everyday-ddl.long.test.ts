import { readFile } from 'node:fs/promises';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  type Direction,
  nodeSpec,
  opposite,
  type Pair,
  receiverOf,
  senderOf,
  type Side,
} from '../../../../../core/index.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import type { SampleCluster } from '../../../../../lab/postgres/sample-cluster.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { writeFact } from '../../../../../adapters/systems/postgres/major/bookkeeping.js';
import { journalFact, journalTable } from '../../../../../adapters/systems/postgres/major/ddl/routines.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createStandbyFixture, ctx } from '../standby/standby-fixture.js';
import { createCopyingPair, nodeOf } from './copying-pair.js';
import { validated } from './cutover/cutover-pair.js';

const startUp = `
  CREATE OR REPLACE VIEW recent AS SELECT id, note FROM event WHERE day > 1 AND note LIKE 'a%';
  CREATE OR REPLACE FUNCTION greet(who text = 'you') RETURNS text LANGUAGE sql AS 'SELECT who';
  ALTER TABLE account ADD IF NOT EXISTS name varchar(9), ALTER name SET DEFAULT 'x'; COMMENT ON TABLE account IS 'kept';
  CREATE INDEX IF NOT EXISTS account_name ON account (name); ALTER TYPE mood ADD VALUE IF NOT EXISTS 'ok'`;

const schema = `
  CREATE ROLE app LOGIN; CREATE ROLE team ROLE app; CREATE ROLE early; CREATE ROLE leaver; GRANT ALL ON SCHEMA public TO team;
  CREATE SCHEMA archive AUTHORIZATION team; CREATE SCHEMA util AUTHORIZATION app; SET SESSION AUTHORIZATION app;
  CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE account (id int PRIMARY KEY); INSERT INTO account VALUES (1);
  CREATE TABLE event (
    id serial, gone int, day int, account int DEFAULT 1 REFERENCES account, note text COLLATE "C" CHECK (note <> ''), doc json, mood mood DEFAULT 'ok',
    twice int GENERATED ALWAYS AS (2 * day) STORED, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
  ALTER TABLE event DROP gone; CREATE INDEX ON event (lower(note)) WITH (fillfactor = 80); COMMENT ON COLUMN event.note IS 'it''s';
  CREATE TRIGGER quiet BEFORE UPDATE ON event FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
  CREATE TABLE log (day int, line text, tags text[]) PARTITION BY LIST (day); CREATE TABLE log_rest PARTITION OF log DEFAULT;
  CREATE FUNCTION util.helper(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
    RAISE LOG 'called as superuser: %', (SELECT rolsuper FROM pg_roles WHERE rolname = current_user); RETURN n; END $$;
  CREATE FUNCTION own(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN util.helper(n); END';
  CREATE TYPE level AS ENUM ('low'); CREATE FUNCTION number(level) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN util.helper(1); END';
  CREATE CAST (level AS int) WITH FUNCTION number AS IMPLICIT; CREATE TABLE leveled (level level, day int) PARTITION BY LIST (day);
  CREATE TABLE sale (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE sale_1 PARTITION OF sale DEFAULT; INSERT INTO sale VALUES (1);
  CREATE TABLE "100%" ("%s" int PRIMARY KEY REFERENCES sale); INSERT INTO "100%" VALUES (1);
  CREATE TABLE coded (n int PRIMARY KEY CHECK (own(n) > 0)) PARTITION BY LIST (n); CREATE INDEX ON coded (own(n));
  CREATE FUNCTION add_day(day int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    EXECUTE format('CREATE TABLE event_%1$s PARTITION OF event FOR VALUES IN (%1$s); INSERT INTO event (day) VALUES (%1$s), (%1$s);
      CREATE TABLE log_%1$s (LIKE log INCLUDING ALL); INSERT INTO log_%1$s VALUES (%1$s);
      ALTER TABLE log ATTACH PARTITION log_%1$s FOR VALUES IN (%1$s); UPDATE log SET line = day WHERE day = %1$s', day);
  END $$;
  SELECT add_day(day) FROM generate_series(1, 4) day; ${startUp}`;

const dropReferenced = 'DELETE FROM "100%"; ALTER TABLE sale DETACH PARTITION sale_1; DROP TABLE sale_1';

/** `#` stands for a number that is unique to the direction. */
const maintenance = [
  'ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO "reader #"; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC',
  'SELECT add_day(#0); ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM PUBLIC',
  'BEGIN; SELECT add_day(#1); SAVEPOINT s; SELECT add_day(#2); ROLLBACK TO s; COMMIT',
  'CREATE TABLE "Odd ""#" (LIKE event INCLUDING DEFAULTS INCLUDING CONSTRAINTS INCLUDING GENERATED INCLUDING COMMENTS)',
  `INSERT INTO "Odd ""#" (day) VALUES (#3); ALTER TABLE "Odd ""#" ADD CONSTRAINT bound CHECK (day = #3) NOT VALID, ADD FOREIGN KEY (account) REFERENCES account,
     SET (fillfactor = 70, toast.autovacuum_enabled = off), ALTER note SET STATISTICS 7, ALTER note SET STORAGE MAIN, OWNER TO team;
   ALTER TABLE "Odd ""#" VALIDATE CONSTRAINT bound; ALTER TABLE event ATTACH PARTITION "Odd ""#" FOR VALUES IN (#3);
   ALTER TABLE "Odd ""#" DROP CONSTRAINT bound; UPDATE event SET note = '#'`,
  `CREATE TABLE sub_# (LIKE event INCLUDING CONSTRAINTS INCLUDING GENERATED) PARTITION BY HASH (id);
   CREATE TABLE sub_#_0 PARTITION OF sub_# FOR VALUES WITH (MODULUS 1, REMAINDER 0);
   ALTER TABLE event ATTACH PARTITION sub_# FOR VALUES IN (#4); INSERT INTO event (day) VALUES (#4)`,
  'CREATE INDEX a_# ON event_#0 (mood); CREATE INDEX b_# ON event_#0 (note); ALTER INDEX a_# RENAME TO c_#; DROP INDEX b_#',
  'ALTER TABLE event DETACH PARTITION event_#0; ALTER TABLE event_#0 SET SCHEMA archive; DELETE FROM archive.event_#0 WHERE id % 2 = 0',
  'DROP TABLE event_#1, log_#1; SELECT add_day(#1); ALTER TABLE log_#1 RENAME TO renamed_#; ALTER TABLE log_#0 ADD PRIMARY KEY (day)',
  'CREATE TABLE full_# PARTITION OF log FOR VALUES IN (#5); ALTER TABLE full_# REPLICA IDENTITY FULL',
  'CREATE TABLE coded_# PARTITION OF coded FOR VALUES IN (#); INSERT INTO coded VALUES (#)',
  `CREATE TABLE "coded %#" (LIKE coded INCLUDING CONSTRAINTS); INSERT INTO "coded %#" VALUES (#0);
   ALTER TABLE coded ATTACH PARTITION "coded %#" FOR VALUES IN (#0); CREATE TABLE leveled_# PARTITION OF leveled FOR VALUES IN (#)`,
  'REVOKE ALL ON FUNCTION own FROM PUBLIC; GRANT SELECT ("%s") ON "100%" TO "guest #"',
  `GRANT SELECT, UPDATE (name) ON account TO "reader #" WITH GRANT OPTION; GRANT USAGE ON SCHEMA archive TO "reader #";
   GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO "reader #"; REVOKE ALL ON FUNCTION greet FROM PUBLIC; GRANT USAGE ON TYPE mood TO "reader #"`,
  'SET SESSION AUTHORIZATION "reader #"; GRANT SELECT ON account TO "guest #"',
];

describe.each([
  ['rows', '13.23'],
  ['standby', '17.10'],
] as const)('R-MIG-4: everyday DDL, with a copy from %s of PostgreSQL %s', (from, version) => {
  const migration = createMigration(createSessions(createSecretResolver()));
  const limits = { maxWritePauseMs: 20_000, timeoutMs: 20_000 };
  let clusters: Record<Side, SampleCluster>;
  let pair: Pair;
  let dispose: () => Promise<void>;

  async function sql(side: Side, text: string): Promise<unknown[]> {
    const client = new Client(clusters[side].connection(nodeOf[side]));
    await client.connect();
    await client.query('SET search_path = public; SET default_transaction_read_only = off');
    const results = await client.query<unknown[]>({ text, rowMode: 'array' }).finally(() => client.end());
    return [results].flat().at(-1)?.rows.flat() ?? [];
  }
  const asApp = (side: Side, text: string) => sql(side, `SET SESSION AUTHORIZATION app; ${text}`);

  /** Compares the schemas and all rows, and returns the tables that `afterCut` has dropped. */
  async function expectEqual(direction: Direction, afterCut = ''): Promise<string[]> {
    const cut = await migration.cut(pair, { name: 'test', direction, ...limits }, ctx);
    const dropped: string[] = [];
    try {
      await asApp(senderOf(direction), afterCut);
      expect(await migration.compareDefinitions(pair, ctx)).toEqual([]);
      for (const { table } of await migration.tables(pair, 'source', direction, ctx, cut)) {
        const hash = (side: Side) => migration.hashRange(pair, cut, side, { table, from: 0 }, ctx);
        const onSource = await hash('source');
        expect(await hash('destination'), table).toEqual(onSource);
        expect(onSource.void, table).toBe(onSource.dropped);
        if (onSource.dropped) dropped.push(table);
      }
    } finally {
      await migration.releaseCut(pair, cut, ctx);
    }
    const failures = "SELECT value FROM rollgate_migration.fact WHERE name ^@ 'ddl-failure'";
    expect(await sql(receiverOf(direction), failures)).toEqual([]);
    return dropped;
  }

  beforeAll(async () => {
    const duringCopy = `SELECT add_day(6); DROP TABLE event_2, log_2, log_3; ALTER TABLE event_3 SET SCHEMA archive; SELECT add_day(2);
      UPDATE event SET note = 'copy'; GRANT SELECT ON account TO early; RESET SESSION AUTHORIZATION; ALTER ROLE early RENAME TO renamed; DROP ROLE leaver`;
    if (from === 'rows') {
      const real = await createCopyingPair({ version });
      [clusters, pair, dispose] = [real.sample, real.pair, () => real.sample.destroy()];
      await sql('source', schema);
      await sql('source', 'ALTER ROLE early RENAME TO earliest');
      await real.steps.prepare(pair, ctx);
      // `pg_dump` fails at this snapshot.
      await real.steps.exportAt(pair, ctx);
      await asApp('source', 'DROP TABLE log_1');
      await migration.exportAt(pair, ctx);
      await migration.createSchema(pair, ctx);
      // The copy restarts from a snapshot with other partitions.
      await asApp('source', 'SELECT add_day(5); DROP TABLE event_1');
      await sql('source', 'GRANT SELECT ON log TO earliest; ALTER ROLE earliest RENAME TO early');
      await migration.releaseCut(pair, { name: 'export' }, ctx);
      const cut = await migration.exportAt(pair, ctx);
      await migration.createSchema(pair, ctx);
      await asApp('source', duringCopy);
      await expect(asApp('source', dropReferenced)).rejects.toMatchObject({ code: '55000' });
      await real.copyAll(cut);
      await migration.finishSchema(pair, ctx);
      await migration.releaseCut(pair, { name: 'export' }, ctx);
    } else {
      const real = await createStandbyFixture({ version }, 1);
      [clusters, pair, dispose] = [real, real.pair, () => real.dispose()];
      await sql('source', schema);
      // With this setting, both clusters are fenced with triggers.
      await sql('source', "ALTER ROLE team SET local_preload_libraries = 'unused'");
      await real.standby.prepare(pair, ctx);
      await real.standby.follow(pair, {}, ctx);
      await asApp('source', 'SELECT add_day(5); DROP TABLE event_1');
      await real.standby.promote(pair, 'new-1', ctx);
      await asApp('source', duringCopy);
      await real.serve('new-1');
    }
    for (const side of ['source', 'destination'] as const) {
      await sql(side, "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'");
      await sql(side, 'SELECT pg_reload_conf()');
    }
    await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
  }, 180_000);
  afterAll(() => dispose());

  it('delivers the changes made during the copy, and validates the tables that existed at a cut', async () => {
    await asApp('source', dropReferenced);
    const afterCut = 'DROP TABLE log_4; SELECT add_day(7); ALTER TABLE event_4 SET SCHEMA archive';
    expect(await expectEqual('forward', afterCut)).toEqual(['"public"."log_4"']);
  });

  it.each([
    'CREATE TABLE other (other int)',
    'CREATE TABLE filled AS TABLE log',
    'CREATE UNLOGGED TABLE fast PARTITION OF log FOR VALUES IN (99)',
    'CREATE INDEX ON event (mood)',
    'ALTER TABLE event ADD extra int',
    'ALTER TABLE event DISABLE TRIGGER quiet',
    'DROP TABLE log',
    'REVOKE UPDATE ON account FROM app',
    'REVOKE ALL ON FUNCTION own FROM PUBLIC, app',
    'REVOKE ALL ON FUNCTION util.helper FROM PUBLIC, app',
    'REVOKE USAGE ON SCHEMA util FROM app',
    'CREATE TABLE casting (LIKE leveled, FOREIGN KEY (level) REFERENCES account) PARTITION BY LIST (day)',
    ...(from === 'standby'
      ? ['CREATE TABLE casting (LIKE leveled); ALTER TABLE casting ADD CHECK (JSON_ARRAY(level) IS NOT NULL)']
      : []),
    'CREATE TABLE hashed (LIKE event) PARTITION BY HASH (mood)',
    'CREATE POLICY p ON log_5 USING (true)',
    'CREATE INDEX ON log_5 (own(1))',
    "ALTER TABLE log_5 ADD CHECK (query_to_xml('SELECT', true, true, '') IS NOT NULL)",
    'CREATE TABLE late (LIKE coded); ALTER TABLE late ADD CHECK (own(n) > 0)',
    'RESET SESSION AUTHORIZATION; CREATE TABLE privileged PARTITION OF coded DEFAULT',
    'ALTER TABLE event_5 REPLICA IDENTITY FULL',
  ])('rejects %s', async (statement) => {
    await expect(asApp('source', statement)).rejects.toMatchObject({ code: '55000' });
  });

  it('lets only superusers write the journal and the facts, and rejects DDL on the fenced cluster', async () => {
    const insert = `GRANT USAGE ON SCHEMA rollgate_migration TO app; GRANT INSERT ON rollgate_migration.ddl_journal TO app;
      SET SESSION AUTHORIZATION app; INSERT INTO rollgate_migration.ddl_journal VALUES (0, 'SELECT', false, '{}')`;
    await expect(sql('source', insert)).rejects.toMatchObject({ code: '42501' });
    const change = `GRANT USAGE ON SCHEMA rollgate_migration TO app; GRANT ALL ON rollgate_migration.fact TO app;
      SET SESSION AUTHORIZATION app; UPDATE rollgate_migration.fact SET value = value`;
    await expect(sql('source', change)).rejects.toMatchObject({ code: '42501' });
    await expect(asApp('destination', 'SELECT add_day(99)')).rejects.toMatchObject({ code: '55000' });
  });

  describe.each([
    ['forward', '1'],
    ['back', '2'],
  ] as const)('in the direction %s', (direction, n) => {
    const [sender, receiver] = [senderOf(direction), receiverOf(direction)];
    const run = (text: string, side = sender) => sql(side, text.replaceAll('#', n));

    it('replicates partitions, and grants to roles that the receiver lacks', async () => {
      await run(`CREATE ROLE "reader #" LOGIN PASSWORD 'a' IN ROLE renamed VALID UNTIL '2100-01-01'; CREATE ROLE "guest #";
        ALTER ROLE "reader #" SET search_path = archive, public; GRANT CONNECT ON DATABASE postgres TO "reader #"`);
      for (const statement of [startUp, ...maintenance])
        await run(`SET SESSION AUTHORIZATION app; ${statement}`);
      if (sender === 'destination' || from === 'standby')
        await run('ALTER TABLE event DETACH PARTITION event_#1 CONCURRENTLY');
      await expectEqual(direction);
      const codes = (await migration.obstacles(pair, direction, ctx)).map(({ code }) => code);
      expect(codes.filter((code) => code !== 'PG_APPLY_AS_SUPERUSER')).toEqual([]);
      expect(await migration.auditFence?.(pair, receiver, ctx)).toMatchObject({ kind: 'intact' });
    });

    it('replicates grants to roles that were renamed since the last synchronization', async () => {
      await run('CREATE ROLE blue_#; CREATE ROLE green_#; GRANT SELECT ON account TO blue_#');
      await migration.auditFence?.(pair, receiver, ctx);
      await run(`ALTER ROLE blue_# RENAME TO old_#; ALTER ROLE green_# RENAME TO blue_#;
        GRANT INSERT ON account TO old_#; GRANT DELETE ON account TO blue_#`);
      await expectEqual(direction);
    });

    it('includes the changes made just before the fence, whose method can change until then', async () => {
      if (from === 'rows') await run('ALTER ROLE team RESET local_preload_libraries');
      await migration.startStream(pair, opposite(direction), { synchronous: false }, ctx);
      await run("ALTER ROLE team SET local_preload_libraries = 'unused'");
      const hold = async (): Promise<void> => {
        await run(`DROP OWNED BY "reader #"; DROP ROLE "reader #"; ALTER ROLE app PASSWORD 'new #'; CREATE ROLE admin_# SUPERUSER LOGIN;
          SET SESSION AUTHORIZATION app; SELECT add_day(#6); DROP TABLE sub_#`);
      };
      const fence = await migration.fence(pair, direction, { ...limits, hold }, ctx);
      await migration.cutOver(pair, direction, fence, validated(direction), ctx);
      await migration.releaseCut(pair, fence.cut, ctx);
      await migration.stopStream(pair, direction, ctx);
      const roles =
        "SELECT rolname, rolpassword FROM pg_authid WHERE rolname ~ '^(app|reader|admin)' ORDER BY 1";
      expect(await run(roles, receiver)).toEqual(await run(roles));
      expect(await run("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'admin_#'", receiver)).toEqual([
        true,
      ]);
      // An apply worker gets the settings of the fence when it restarts.
      await run('SELECT pg_terminate_backend(pid) FROM pg_stat_subscription');
      await run('SET SESSION AUTHORIZATION app; SELECT add_day(#7)', receiver);
      await run("UPDATE log SET line = 'moved #'; UPDATE event SET note = 'moved #'", receiver);
      await expectEqual(opposite(direction));
    });
  });

  it("has run the application's functions as a superuser only where rows are applied that way", async () => {
    for (const side of ['source', 'destination'] as const) {
      const log = await readFile(layoutOf(nodeSpec(pair[side], nodeOf[side])).log, 'utf8');
      expect(log).toContain('called as superuser: f');
      expect(log.includes('called as superuser: t')).toBe(side === 'source' && version < '16');
    }
  });

  it('has not reused the numbers of the entries that it received', async () => {
    const reused = 'SELECT id FROM rollgate_migration.ddl_journal GROUP BY id HAVING count(*) > 1';
    expect(await sql('source', reused)).toEqual([]);
  });

  it('restarts replication while a transaction with DDL is open', async () => {
    const client = new Client(clusters.source.connection(nodeOf.source));
    await client.connect();
    await client.query('BEGIN; DROP TABLE public.log_6');
    const restart = migration.startStream(pair, 'forward', { synchronous: false }, ctx);
    await expect(restart.finally(() => client.end())).resolves.toBeUndefined();
  });

  it('reports an entry that fails, and continues to replicate', async () => {
    await sql('destination', 'SET rollgate.migration = on; CREATE SEQUENCE taken');
    await asApp('source', 'CREATE INDEX taken ON log_5 (line); SELECT add_day(8)');
    expect((await migration.compareDefinitions(pair, ctx))[0]).toContain('CREATE INDEX "taken"');
    expect(await sql('destination', 'SELECT day FROM log_8')).toEqual([8]);
  });

  it('gives no temporary identity to a partition that is created while the journal is being closed', async () => {
    const closer = new Client(clusters.source.connection(nodeOf.source));
    await closer.connect();
    onTestFinished(() => closer.end());
    await closer.query(`BEGIN; LOCK ${journalTable} IN SHARE ROW EXCLUSIVE MODE`);
    await writeFact(closer, journalFact, 'closed');
    const creating = asApp('source', 'CREATE TABLE log_late PARTITION OF log FOR VALUES IN (999)');
    const waiting = `SELECT 1 FROM pg_locks WHERE NOT granted AND relation = '${journalTable}'::regclass`;
    await expect.poll(() => sql('source', waiting), { timeout: 30_000 }).toEqual([1]);
    await closer.query('COMMIT');
    await creating;
    expect(await sql('source', "SELECT relreplident FROM pg_class WHERE relname = 'log_late'")).toEqual([
      'd',
    ]);
  });

  it("restores the replica identities in a rollback, except the user's", async () => {
    // A partition that is created while the subscription is being dropped leaves such a row.
    await sql('source', "INSERT INTO pg_subscription_rel VALUES (1, 'log_5'::regclass, 'r')");
    await migration.discard(pair, ctx);
    expect(await sql('source', 'TABLE pg_subscription_rel')).toEqual([]);
    const identities =
      "SELECT relname FROM pg_class WHERE relkind = 'r' AND oid >= 16384 AND relreplident <> 'd' ORDER BY 1";
    expect(await sql('source', identities)).toEqual(['full_1', 'full_2']);
    for (const side of ['source', 'destination'] as const)
      expect(await sql(side, "SELECT to_regrole('rollgate_apply')")).toEqual([null]);
    const roles = await sql(
      'destination',
      "SELECT rolname FROM pg_roles WHERE rolname ~ '^(admin|guest|renamed)'",
    );
    expect(roles).toHaveLength(from === 'rows' ? 0 : 5);
  });
});
