import { appendFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { releaseChanges } from '../../../../../adapters/systems/postgres/compatibility/changes.js';
import { checkChanges } from '../../../../../adapters/systems/postgres/compatibility/detect.js';
import { serverOf } from '../../../../../adapters/systems/postgres/server/primary.js';
import { createSessions, inDatabase } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from '../fixture.js';

const mentions = (text: string, type = 'int') =>
  `CREATE FUNCTION f() RETURNS ${type} LANGUAGE plpgsql AS $$ ${text} $$`;
const indexed = (type: string, definition: string, extension = 'plpgsql') =>
  `CREATE EXTENSION IF NOT EXISTS ${extension}; CREATE TABLE t (id int PRIMARY KEY, v ${type}); CREATE INDEX x ON t ${definition}`;
const roleWith = (setting: string) => `CREATE ROLE r; ALTER ROLE r IN DATABASE postgres SET ${setting}`;

/** For each change, the statements that create an affected object, and the object's name. */
const cases: Record<'13.23' | '17.10' | '18.4', Record<string, readonly [string, string | RegExp]>> = {
  '13.23': {
    'catalog-types': [
      'CREATE DOMAIN d AS regconfig[]; CREATE TYPE p AS (x d); CREATE TABLE t (v p, w regclass)',
      't.v',
    ],
    'polymorphic-and-postfix': [
      `CREATE OPERATOR !!! (leftarg = bigint, function = factorial); CREATE AGGREGATE gather(anyelement) (sfunc = array_append, stype = anyarray);
       CREATE AGGREGATE numbers(int) (sfunc = array_append, stype = int[])`,
      'AGGREGATE gather(anyelement),OPERATOR !!!(bigint,NONE)',
    ],
    'encoding-conversions': ["CREATE CONVERSION c FOR 'LATIN1' TO 'UTF8' FROM iso8859_1_to_utf8", 'c'],
    clientcert: ['', /^\d+$/],
    radius: ['', /^\d+$/],
    'password-encryption': [`CREATE ROLE r PASSWORD 'md5${'0'.repeat(32)}'`, 'r'],
    'settings-removed-in-14': [roleWith('operator_precedence_warning = on'), /ROLE r IN DATABASE postgres/],
    'settings-removed-in-16': [
      'ALTER DATABASE postgres SET force_parallel_mode = off',
      /^force_parallel_mode/,
    ],
    'promote-trigger-file': ['', 'promote_trigger_file'],
    'vacuum-defer-cleanup-age': ['', 'vacuum_defer_cleanup_age'],
    'old-snapshot-threshold': ['', 'old_snapshot_threshold'],
    'settings-removed-in-19': [roleWith('escape_string_warning = off'), /^escape_string_warning/],
    'standard-conforming-strings': [roleWith('standard_conforming_strings = off'), /^standard_conforming/],
    'backup-function-grants': [
      'CREATE ROLE barman; GRANT EXECUTE ON FUNCTION pg_start_backup TO barman',
      'pg_start_backup(text,boolean,boolean)',
    ],
    // No build with Python 2 is available.
    'python-2': ["UPDATE pg_extension SET extname = 'plpythonu'", 'plpythonu'],
    'names-removed-in-15': [mentions('BEGIN RETURN pg_is_in_backup(); END'), 'f()'],
    'names-removed-in-17': [mentions('BEGIN RETURN checkpoints_timed FROM pg_stat_bgwriter; END'), 'f()'],
    aclitem: ['CREATE TABLE t (v aclitem[])', 't.v'],
    'bound-cursors': [
      mentions('DECLARE c CURSOR FOR SELECT 1; BEGIN OPEN c; RETURN c; END', 'refcursor'),
      'f()',
    ],
    'removed-extension': ['CREATE EXTENSION adminpack', 'adminpack'],
    'unlogged-partitioned': ['CREATE UNLOGGED TABLE t (v int) PARTITION BY LIST (v)', 't'],
    'restrict-error-code': [
      'CREATE TABLE t (id int PRIMARY KEY, v int REFERENCES t ON DELETE RESTRICT, w int REFERENCES t)',
      't_v_fkey',
    ],
    'inherited-not-null': [
      'CREATE TABLE p (v int NOT NULL); CREATE TABLE t () INHERITS (p); ALTER TABLE t ALTER v DROP NOT NULL',
      't.v',
    ],
    'line-breaks-in-names': ['CREATE ROLE "a\nb"', '"a\\nb"'],
    'btree-gist-inet': [indexed('inet', 'USING gist (v)', 'btree_gist'), 'x'],
    'btree-gist-nan': [indexed('float8', 'USING gist (v)', 'btree_gist'), 'x'],
    'ltree-indexes': [indexed('ltree', 'USING gist (v)', 'ltree'), 'x'],
    unicode: [indexed('text', '(normalize(v)); CREATE INDEX ON t (lower(v))'), 'x'],
    'pgcrypto-ciphers': ['CREATE EXTENSION pgcrypto', 'pgcrypto'],
    'trigram-and-bpchar': [indexed('bpchar, w char(3) UNIQUE', '(v)'), 'x'],
    'self-referencing-partitions': [
      'CREATE TABLE t (id int PRIMARY KEY, v int REFERENCES t) PARTITION BY LIST (id)',
      't_v_fkey',
    ],
  },
  '17.10': {
    createrole: ['CREATE ROLE admin CREATEROLE; CREATE ROLE r; CREATE ROLE team ROLE admin', 'admin,admin'],
    'text-search-indexes': [
      indexed(
        'text',
        "USING gin (v gin_trgm_ops); CREATE INDEX y ON t USING gin (to_tsvector('simple', v))",
        'pg_trgm',
      ),
      'x,y',
    ],
    'text-search-columns': [
      "CREATE TABLE t (w text, v tsvector GENERATED ALWAYS AS (to_tsvector('simple', w)) STORED)",
      't.v',
    ],
    unicode: [indexed('text', '(lower(v)); CREATE INDEX ON t (length(v))'), 'x'],
    'md5-warnings': [`CREATE ROLE r LOGIN PASSWORD 'md5${'0'.repeat(32)}'`, 'r'],
    'json-array': [mentions('BEGIN RETURN json_array(SELECT 1); END', 'json'), 'f()'],
    'names-removed-in-19': [
      mentions('BEGIN RETURN sync_error_count FROM pg_stat_subscription_stats; END'),
      'f()',
    ],
    'brin-bloom': [indexed('int', 'USING brin (v int4_bloom_ops)'), 'x'],
    'gin-row-counts': ["CREATE TABLE t (); UPDATE pg_class SET reltuples = 'NaN' WHERE relname = 't'", 't'],
    'mule-internal': ['', 'mule'],
    'lock-table': ['', 'max_locks_per_transaction = 100'],
    'incremental-backups': ['', 'summarize_wal'],
    'output-plugins': ['', 'feed'],
  },
  '18.4': {
    'not-null-no-inherit': [
      'CREATE TABLE p (v int CONSTRAINT c NOT NULL NO INHERIT); CREATE TABLE t (LIKE p) PARTITION BY LIST (v)',
      'c',
    ],
  },
};

test('every change has a case', () => {
  expect([...new Set(Object.values(cases).flatMap(Object.keys))].sort()).toEqual(
    releaseChanges.map(({ id }) => id).sort(),
  );
});

describe.each(['13.23', '17.10', '18.4'] as const)('on PostgreSQL %s', (version) => {
  let real: RealCluster;
  const sessions = createSessions(createSecretResolver());
  const server = () => serverOf(sessions, inDatabase(real.cluster, 'shop'), 'pg-1');
  const sql = (statement: string) => real.sql<Record<string, string>>('pg-1', statement);
  beforeAll(async () => {
    const settings = version === '13.23' ? {} : { summarize_wal: 'on', max_locks_per_transaction: '100' };
    real = await realCluster(
      { nodes: 1, synchronous: null, logical: true, version, artifacts: [], settings },
      [],
    );
    if (version === '13.23') {
      await sql("COPY (SELECT WHERE false) TO PROGRAM 'sed -i /^password_encryption/d *.conf'");
      await real.stop('pg-1');
      await real.start('pg-1');
      await real.ready('pg-1');
      await sql('CREATE DATABASE shop');
      expect(await checkChanges(sessions, server(), { method: 'in-place', from: '13.0', to: '19' })).toEqual({
        obstacles: [],
        notes: [],
      });
      await sql("ALTER SYSTEM SET promote_trigger_file = 'promote'");
      await sql('ALTER SYSTEM SET vacuum_defer_cleanup_age = 1000');
      await sql("ALTER SYSTEM SET old_snapshot_threshold = '1h'");
      await real.stop('pg-1');
      await real.start('pg-1');
      await real.ready('pg-1');
      appendFileSync(
        (await sql('SHOW hba_file'))[0]?.['hba_file'] ?? '',
        '\n# clientcert=1\nhostssl none all all md5 clientcert=1\nhost none all all radius radiusservers=127.0.0.1 radiussecrets=s\n',
      );
      return;
    }
    await sql("CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'");
    await sql(
      "CREATE DATABASE mule TEMPLATE template0 ENCODING MULE_INTERNAL LOCALE 'C' ALLOW_CONNECTIONS false",
    );
    await sql("SELECT pg_create_logical_replication_slot('feed', '$libdir/test_decoding')");
  });
  afterAll(() => real.dispose());

  test.each(Object.entries(cases[version]))('detects and repairs %s', (id, [create, expected]) =>
    server().withClient(
      async (client) => {
        const change = releaseChanges.find((one) => one.id === id);
        const detect = async () =>
          (await client.query<[string, string | null]>({ text: change?.query ?? '', rowMode: 'array' })).rows;
        await client.query(`BEGIN; SET search_path = public; ${create}`);
        const rows = await detect();
        expect(
          rows
            .map(([name]) => name)
            .sort()
            .join(),
        ).toEqual(typeof expected === 'string' ? expected : expect.stringMatching(expected));
        const repairs = rows.flatMap(([, repair]) => (create !== '' && repair) || []);
        for (const repair of repairs) await client.query(repair.replace('CONCURRENTLY', ''));
        if (repairs.length > 0 && (change?.kind === 'blocker' || id === 'createrole'))
          expect(await detect()).toEqual([]);
        await client.query('ROLLBACK');
      },
      { fresh: true },
    ),
  );

  if (version === '13.23')
    test('a removed feature that is in use must be acknowledged', async () => {
      const { obstacles } = await checkChanges(sessions, server(), {
        method: 'in-place',
        from: '14.0',
        to: '16',
      });
      expect(obstacles.map((o) => o.acceptAs)).toEqual([
        'change/promote-trigger-file',
        'change/vacuum-defer-cleanup-age',
      ]);
    });

  if (version === '17.10')
    test('a rolling upgrade reports only the changes between its releases, and a target that is too new', async () => {
      const plan = (to: string) => real.system.dependents?.(real.cluster, [to], real.ctx);
      expect(JSON.stringify(await plan('17.10'))).not.toContain('PG_RELEASE_CHANGE');
      expect((await plan('17.11'))?.obstacles.map((o) => o.acceptAs)).toContain('change/output-plugins');
      expect((await plan('17.12'))?.notes.join()).not.toContain('release/17.');
      expect((await plan('17.99'))?.notes.join()).toContain('release/17.99');
    });
});
