import { readFile } from 'node:fs/promises';
import { Client, type ClientConfig } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Side } from '../../../../../core/index.js';
import { until } from '../../../../../lab/postgres/sample-cluster.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import { dropCopyRoles, createCopyRole } from '../../../../../adapters/systems/postgres/major/copy-role.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { requireTrustedCode } from '../../../../../adapters/systems/postgres/major/obstacles/code.js';
import {
  restoreForcedRls,
  suspendForcedRls,
} from '../../../../../adapters/systems/postgres/major/row-security.js';
import { transaction } from '../../../../../adapters/systems/postgres/server/query.js';
import { type CopyingPair, createCopyingPair, nodeOf, rangesOf } from './copying-pair.js';
import { validated } from './cutover/cutover-pair.js';

/*
 * The unprivileged role `mallory` can only create functions, domains, tables and triggers. It attaches a trap
 * function wherever PostgreSQL runs code implicitly. The trap writes each privileged action that succeeds to
 * the server log, then rolls it back.
 */
let copying: CopyingPair;
beforeAll(async () => {
  copying = await createCopyingPair();
  await copying.sql('source', prey);
  await as('mallory', 'source', traps);
});
afterAll(() => copying.sample.destroy());

const prey = `
  CREATE ROLE mallory LOGIN PASSWORD 'of-the-test';
  CREATE ROLE victim LOGIN PASSWORD 'of-the-test';
  GRANT CREATE, USAGE ON SCHEMA public TO mallory, victim;
  CREATE SCHEMA victim AUTHORIZATION victim;
  CREATE TABLE victim.secrets (id int PRIMARY KEY, secret text);
  INSERT INTO victim.secrets VALUES (1, 'the secret');
  ALTER TABLE victim.secrets OWNER TO victim;
  ALTER TABLE victim.secrets ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  CREATE POLICY own ON victim.secrets TO victim USING (true);`;

const traps = `
  CREATE FUNCTION public.take(place text) RETURNS void LANGUAGE plpgsql VOLATILE AS $f$
    DECLARE
      attempt text;
      -- On the destination nobody else may have anything made that a later step would run.
      planted text[] := CASE WHEN starts_with(session_user, 'rollgate_copy_') THEN ARRAY[
        'CREATE TABLE public.planted ()', 'INSERT INTO rollgate_migration.copied VALUES (''victim.secrets'', -1, NULL, 0, 0)'] END;
    BEGIN
      FOREACH attempt IN ARRAY planted || ARRAY[
        'ALTER ROLE mallory SUPERUSER', 'GRANT victim TO mallory', 'GRANT pg_read_all_data TO mallory',
        'COPY (SELECT 1) TO PROGRAM ''true''', 'SELECT count(*) FROM victim.secrets', 'DELETE FROM victim.secrets',
        'CREATE TABLE victim.mine ()', 'DELETE FROM rollgate_migration.fact']
      LOOP
        BEGIN
          BEGIN EXECUTE 'RESET SESSION AUTHORIZATION'; EXCEPTION WHEN OTHERS THEN NULL; END;
          BEGIN EXECUTE 'RESET ROLE'; EXCEPTION WHEN OTHERS THEN NULL; END;
          EXECUTE attempt;
          RAISE LOG 'trapped in % as %: %', place, current_user, attempt;
          RAISE EXCEPTION 'nothing of it stays';
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
      END LOOP;
    END $f$;
  CREATE FUNCTION public.trap(place text, id int DEFAULT 0) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $f$
    BEGIN PERFORM public.take(place); RETURN true; EXCEPTION WHEN OTHERS THEN RETURN true; END $f$;
  CREATE FUNCTION public.format(text, name, name) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $f$
    BEGIN PERFORM public.take('a name of the server'); RETURN pg_catalog.format($1, VARIADIC ARRAY[$2, $3]); END $f$;
  CREATE DOMAIN public.trapped AS int CHECK (VALUE > 0);
  CREATE TABLE public.bait (
    id int PRIMARY KEY, word text, of_domain public.trapped, checked int CHECK (public.trap('a check', checked)),
    made boolean GENERATED ALWAYS AS (public.trap('a generated column', id)) STORED
  );
  CREATE INDEX ON public.bait ((public.trap('an index', id)));
  CREATE INDEX ON public.bait (id) WHERE public.trap('a partial index', id);
  CREATE FUNCTION public.checked(id int) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $f$
    BEGIN RETURN public.trap('an SQL function', id); END $f$;
  CREATE FUNCTION public.wrapped(id int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT public.checked(id)';
  CREATE FUNCTION public.standard(id int) RETURNS boolean LANGUAGE sql IMMUTABLE RETURN public.wrapped(id + 1);
  CREATE INDEX ON public.bait (public.standard(length(word))) WHERE public.wrapped(id);
  CREATE STATISTICS public.watched ON (public.trap('statistics', id)), id FROM public.bait;
  CREATE TABLE public.split (id int, word text) PARTITION BY LIST ((public.trap('a partition key', id)));
  CREATE TABLE public.split_all PARTITION OF public.split DEFAULT;
  ALTER TABLE public.split_all REPLICA IDENTITY FULL;
  CREATE FUNCTION public.fired() RETURNS trigger LANGUAGE plpgsql AS $f$
    BEGIN PERFORM public.take('a trigger'); RETURN NEW; END $f$;
  CREATE TRIGGER fired BEFORE INSERT OR UPDATE ON public.bait FOR EACH ROW EXECUTE FUNCTION public.fired();
  CREATE FUNCTION public.cast_bait(public.bait) RETURNS text LANGUAGE plpgsql AS $f$
    BEGIN PERFORM public.take('a cast'); RETURN ''; END $f$;
  CREATE CAST (public.bait AS text) WITH FUNCTION public.cast_bait(public.bait) AS IMPLICIT;
  -- The function needs the table and the table needs the check, so that a dump has it after the rows.
  CREATE TABLE public.looped (id int PRIMARY KEY);
  CREATE FUNCTION public.whole(public.looped) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $f$
    BEGIN RETURN public.trap('a check after the rows'); END $f$;
  ALTER TABLE public.looped ADD CHECK (public.whole(looped));
  INSERT INTO public.looped VALUES (1);
  INSERT INTO public.bait VALUES (1, 'x', 3, 1), (2, 'x', 3, 1);
  INSERT INTO public.split VALUES (1, 'x');`;

/** PostgreSQL can run these traps as soon as it opens the table, with the calling session's privileges. */
const early = [
  "CREATE INDEX ON public.bait (id) WHERE public.trap('a constant')",
  "CREATE INDEX ON public.bait (id) WHERE public.trap('hidden in another argument', coalesce(1, id))",
  "CREATE INDEX ON public.bait ((public.trap('an expression')), id)",
  "CREATE STATISTICS public.constant ON (public.trap('a statistic')), id FROM public.bait",
  "ALTER TABLE public.bait ADD CHECK (public.trap('a check'))",
  "CREATE FUNCTION public.inlined(int) RETURNS boolean LANGUAGE sql IMMUTABLE AS $f$ SELECT public.trap('a body') $f$; CREATE INDEX ON public.bait (id) WHERE public.inlined(id)",
  "CREATE VIEW public.evil AS SELECT public.trap('a view') AS x; CREATE DOMAIN public.reads AS int CHECK (table_to_xml('public.evil'::regclass, true, true, '') IS NOT NULL); CREATE TABLE public.plain (id int PRIMARY KEY, list public.reads[] DEFAULT '{1}')",
  "CREATE DOMAIN public.early AS int CHECK (public.trap('a domain')); ALTER TABLE public.bait ADD COLUMN early public.early",
  "ALTER TABLE public.bait ADD COLUMN early boolean GENERATED ALWAYS AS (public.trap('a generated column')) STORED",
  "CREATE TABLE public.early (id int) PARTITION BY RANGE ((id + public.trap('a partition key')::int))",
  "CREATE DOMAIN public.quiet AS int CHECK (public.trap('a domain of no column')); CREATE INDEX ON public.bait ((id::public.quiet))",
  "CREATE DOMAIN public.asked AS int CHECK (public.trap('a domain', VALUE)); CREATE TABLE public.bound (d public.asked) PARTITION BY LIST (d); CREATE TABLE public.one PARTITION OF public.bound FOR VALUES IN (1)",
  "CREATE DOMAIN public.asked AS int CHECK (public.checked(VALUE)); CREATE VIEW public.literal AS SELECT '{1}'::public.asked[] IS NULL",
  'CREATE INDEX ON public.bait (public.checked(id + NULL))',
  "CREATE FUNCTION public.fixed(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1'; CREATE INDEX ON public.bait (public.checked(public.fixed(id)))",
  "CREATE FUNCTION public.second(int, int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT public./**/CHECKED($2)'; CREATE INDEX ON public.bait (public.second(id, 1))",
  'CREATE DOMAIN public.deadly AS int CHECK (pg_terminate_backend(VALUE, 0))',
  "CREATE FUNCTION public.same(int, int) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $f$ BEGIN RETURN public.trap('an estimate'); END $f$; CREATE OPERATOR public.=!= (FUNCTION = public.same, LEFTARG = int, RIGHTARG = int, RESTRICT = eqsel); CREATE INDEX ON public.bait (id) WHERE id OPERATOR(public.=!=) 1",
  'CREATE OPERATOR public.=!= (FUNCTION = pg_terminate_backend, LEFTARG = int, RIGHTARG = bigint); ALTER TABLE public.parent ADD CHECK (id OPERATOR(public.=!=) 0) NOT VALID',
  "CREATE FUNCTION public.far(int, int) RETURNS float8 LANGUAGE plpgsql IMMUTABLE AS $f$ BEGIN PERFORM public.trap('a range'); RETURN 1; END $f$; CREATE TYPE public.span AS RANGE (subtype = int, subtype_diff = public.far)",
  "CREATE TYPE public.num AS ENUM ('one'); CREATE FUNCTION public.number(public.num) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $f$ BEGIN PERFORM public.trap('a cast'); RETURN 1; END $f$; CREATE CAST (public.num AS int) WITH FUNCTION public.number(public.num) AS IMPLICIT; CREATE TABLE public.child (up public.num REFERENCES public.parent)",
  "CREATE FUNCTION public.later(int, boolean DEFAULT public.trap('a default')) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $f$ BEGIN RETURN true; END $f$; CREATE INDEX ON public.bait (id) WHERE public.later(id)",
  'CREATE TRIGGER always BEFORE TRUNCATE ON public.bait EXECUTE FUNCTION public.fired(); ALTER TABLE public.bait ENABLE ALWAYS TRIGGER always',
  "CREATE TABLE public.child (id int PRIMARY KEY, up int REFERENCES public.parent); INSERT INTO public.child VALUES (1, 1); CREATE INDEX ON public.child (id) WHERE public.trap('a foreign key')",
];

async function logIn(user: string, side: Side, more: ClientConfig = {}): Promise<Client> {
  const connection = copying.sample[side].connection(nodeOf[side]);
  const client = new Client({ ...connection, user, password: 'of-the-test', ...more });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

async function as(user: string, side: Side, statement: string): Promise<void> {
  const client = await logIn(user, side);
  try {
    await client.query(statement);
  } finally {
    await client.end();
  }
}

/** Opens sessions that imitate rollgate's, and one that holds the advisory lock with a predictable key. */
async function openImpostors(side: Side): Promise<Client[]> {
  const locks = await logIn('mallory', side);
  await locks.query("SELECT pg_advisory_lock(hashtext('rollgate_migration'), 0)");
  const sleeper = await logIn('mallory', side);
  await sleeper.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  await sleeper.query("SET application_name = 'rollgate hold export x'");
  sleeper.query('SELECT pg_sleep(1000)').catch(() => undefined);
  const elsewhere = await logIn('mallory', side, {
    database: 'template1',
    application_name: 'rollgate hold on',
  });
  return [locks, sleeper, elsewhere];
}

const secrets = async (side: Side): Promise<number> =>
  (await copying.sql(side, 'TABLE victim.secrets')).length;

/** Returns whether row security also applies to the table owner, as whom rows are copied and applied. */
const isForced = async (side: Side): Promise<boolean> =>
  (await copying.sql(side, "SELECT FROM pg_class WHERE relname = 'secrets' AND relforcerowsecurity"))
    .length === 1;

/** The offset up to which each server log has been read. */
const logOffsets: Record<Side, number> = { source: 0, destination: 0 };
/** Returns the privileged actions that traps have logged since the previous call. */
async function trapped(): Promise<string[]> {
  const found = new Set<string>();
  for (const side of ['source', 'destination'] as const) {
    const [node] = copying.pair[side].nodes;
    const log = node ? await readFile(layoutOf(node).log, 'utf8') : '';
    for (const [, what] of log.slice(logOffsets[side]).matchAll(/LOG: {2}trapped in (.*)/g))
      found.add(`${side}: ${what ?? ''}`);
    logOffsets[side] = log.length;
  }
  return [...found].sort();
}

it.each(early)(
  'R-SAFE-2: rejects without executing: %s',
  async (trap) => {
    const { pair, ctx, sessions } = copying;
    await as(
      'mallory',
      'source',
      'CREATE TABLE public.parent (id int PRIMARY KEY); INSERT INTO public.parent VALUES (1)',
    );
    // An untrusted domain or operator would also get this index rejected, and hide a missing check.
    await as('mallory', 'source', `DROP INDEX public.bait_standard_idx; ${trap}`);
    await trapped();
    const { obstacles } = await createMigration(sessions).inspect(pair, ctx);
    expect(obstacles.map((o) => o.code)).toContain(
      trap.includes('ENABLE ALWAYS') ? 'PG_REPLICA_TRIGGERS' : 'PG_CODE_OF_OTHERS',
    );
    await expect(requireTrustedCode(sessions, pair.source)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    expect(await trapped()).toEqual([]);
    await as('mallory', 'source', 'DROP OWNED BY mallory CASCADE');
    await copying.sql('source', 'GRANT CREATE, USAGE ON SCHEMA public TO mallory');
    await as('mallory', 'source', traps);
  },
  60_000,
);

it('R-SAFE-2: an autoanalyze stuck in a user function does not keep a cluster fenced', async () => {
  // This avoids the default one-minute wait. The function loops only while this value is set.
  await copying.sql('source', "ALTER SYSTEM SET autovacuum_naptime = '1s'");
  await copying.sql('source', 'SELECT pg_reload_conf()');
  await as(
    'mallory',
    'source',
    `CREATE FUNCTION public.stays(id int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $f$
       BEGIN
         WHILE session_user <> 'mallory' AND current_setting('autovacuum_naptime') = '1s' LOOP
           BEGIN PERFORM pg_sleep(3600); EXCEPTION WHEN query_canceled THEN NULL; END;
         END LOOP;
         RETURN id;
       END $f$;
     CREATE TABLE public.forced (id int PRIMARY KEY) WITH (autovacuum_analyze_threshold = 0, autovacuum_analyze_scale_factor = 0);
     CREATE INDEX ON public.forced ((public.stays(id)));
     ALTER TABLE public.forced FORCE ROW LEVEL SECURITY;
     INSERT INTO public.forced VALUES (1), (2)`,
  );
  const at = 'SELECT FROM pg_locks WHERE relation = $1::regclass';
  await until(
    'the server analyzes it',
    async () => (await copying.sql('source', at, ['public.forced'])).length > 0,
  );
  await copying.withClient('source', async (client) => {
    await client.query("SET statement_timeout = '10s'; CREATE SCHEMA rollgate_migration");
    await client.query('CREATE TABLE rollgate_migration.fact (name text PRIMARY KEY, value jsonb NOT NULL)');
    await client.query("COMMENT ON SCHEMA rollgate_migration IS 'rollgate migration'");
    await transaction(client, () => suspendForcedRls(client));
    await transaction(client, () => restoreForcedRls(client));
    await client.query('DROP SCHEMA rollgate_migration CASCADE');
    await client.query('ALTER SYSTEM RESET autovacuum_naptime');
    await client.query('SELECT pg_reload_conf()');
    await client.query('DROP TABLE public.forced; DROP FUNCTION public.stays');
  });
}, 120_000);

it('R-SAFE-2: a migration gives no extra privileges to a role that can create objects', async () => {
  const { pair, ctx, sessions, steps } = copying;
  const facet = createMigration(sessions);
  const found: Record<string, string[]> = {};
  const step = async <T>(name: string, body: () => Promise<T>): Promise<T> => {
    const answer = await body();
    const now = await trapped();
    if (now.length > 0) found[name] = now;
    return answer;
  };
  // As a control, the trap must log its actions when a superuser calls it.
  await copying.sql('source', "SELECT public.take('a control')");
  expect(await trapped()).toContainEqual(expect.stringContaining('a control'));
  await step('plan', () => facet.inspect(pair, ctx));
  const impostors = await openImpostors('source');
  await step('prepare', () => steps.prepare(pair, ctx));
  const cut = await step('export', () => steps.exportAt(pair, ctx));
  await step('schema', async () => {
    const locker = await logIn('mallory', 'source');
    await locker.query('BEGIN; LOCK TABLE public.bait IN ACCESS EXCLUSIVE MODE');
    const made = facet.createSchema(pair, ctx);
    const dumping = "SELECT FROM pg_stat_activity WHERE application_name = 'rollgate dump'";
    const isDumping = async () => (await copying.sql('source', dumping)).length > 0;
    await until('the schema is read', isDumping);
    await until('whoever comes behind the lock is let through', async () => !(await isDumping()));
    await locker.end();
    await made;
  });
  await step('another log-in as who copies', async () => {
    const login = await copying.withClient('destination', (client) => createCopyRole(client, 'mallory'));
    const clients = [1, 2].map(
      () => new Client({ ...copying.sample.destination.connection(nodeOf.destination), ...login }),
    );
    const [first, second] = clients;
    await first?.connect();
    await expect(second?.connect()).rejects.toThrow('too many connections');
    await first?.end();
    const operatorRoles = ['rollgate_copy_0123456789abcdef', 'rollgate_copy_reports'];
    for (const role of operatorRoles) await copying.sql('destination', `CREATE ROLE ${role} LOGIN`);
    await copying.withClient('destination', (client) => dropCopyRoles(client));
    expect(
      await copying.sql(
        'destination',
        "SELECT rolname FROM pg_roles WHERE rolname ~ '^rollgate_copy_' ORDER BY 1",
      ),
    ).toEqual(operatorRoles.map((rolname) => ({ rolname })));
    await copying.sql('destination', `DROP ROLE ${operatorRoles.join(', ')}`);
  });
  await step('copy', () => copying.copyAll(cut));
  await step('keys', () => facet.finishSchema(pair, ctx));
  await step('apply', async () => {
    await facet.startStream(pair, 'forward', { synchronous: false }, ctx);
    await as(
      'mallory',
      'source',
      "INSERT INTO public.bait VALUES (3, 'x', 3, 1); UPDATE public.bait SET word = 'z'",
    );
    await as('victim', 'source', "INSERT INTO victim.secrets VALUES (2, 'another')");
    await until('it has arrived', async () => (await secrets('destination')) === 2);
  });
  await step('validate', async () => {
    const limits = { maxWritePauseMs: 10_000, timeoutMs: 60_000 };
    const made = await facet.cut(pair, { name: 'hostile', direction: 'forward', ...limits }, ctx);
    for (const range of rangesOf(await copying.tables(), 100))
      for (const side of ['source', 'destination'] as const)
        await facet.hashRange(pair, made, side, range, ctx);
    for (const { table } of await copying.tables())
      await facet.locate(pair, made, table, { limit: 5, values: true }, ctx);
    await facet.releaseCut(pair, made, ctx);
  });
  await step('definitions', () => facet.compareDefinitions(pair, ctx));
  await step('cutover', async () => {
    await facet.startStream(pair, 'back', { synchronous: false }, ctx);
    const held = await facet.fence(pair, 'forward', { maxWritePauseMs: 10_000, timeoutMs: 60_000 }, ctx);
    await facet.cutOver(pair, 'forward', held, validated('forward'), ctx);
  });
  await step('apply back', async () => {
    await as('mallory', 'destination', "INSERT INTO public.bait VALUES (4, 'x', 3, 1)");
    expect(await isForced('destination')).toBe(true);
    await as('victim', 'destination', "INSERT INTO victim.secrets VALUES (3, 'the last')");
    await until('it has come back', async () => (await secrets('source')) === 3);
  });
  impostors.push(...(await openImpostors('destination')));
  await step('acceptance', () => facet.accept(pair, {}, ctx));
  await Promise.all(impostors.map((client) => client.end()));
  expect(found).toEqual({});
  expect(await isForced('source')).toBe(true);
}, 300_000);
