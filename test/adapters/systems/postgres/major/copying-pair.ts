import { Client } from 'pg';
import type {
  EffectContext,
  ExportCut,
  Pair,
  Side,
  TableRange,
  TableSize,
} from '../../../../../core/index.js';
import { samplePgDump } from '../../../../../lab/postgres/binaries.js';
import {
  createSamplePair,
  type SamplePair,
  type SamplePairOptions,
} from '../../../../../lab/postgres/sample-pair.js';
import { createCopyRange } from '../../../../../adapters/systems/postgres/major/copy.js';
import { createExport } from '../../../../../adapters/systems/postgres/major/export.js';
import { prepareClusters } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createSchema, finishSchema } from '../../../../../adapters/systems/postgres/major/schema.js';
import { createListTables } from '../../../../../adapters/systems/postgres/major/tables.js';
import { createSessions, type Sessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';

export const nodeOf: Readonly<Record<Side, string>> = { source: 'pg-1', destination: 'new-1' };

/** Running source and target clusters, the steps of the initial copy, and helpers to query both. */
export interface CopyingPair {
  readonly sample: SamplePair;
  readonly pair: Pair;
  readonly sessions: Sessions;
  readonly ctx: EffectContext;
  readonly steps: ReturnType<typeof stepsOf>;
  withClient<T>(side: Side, body: (client: Client) => Promise<T>): Promise<T>;
  sql<T extends object>(side: Side, statement: string, values?: readonly unknown[]): Promise<T[]>;
  /** Returns the tables included in the export. */
  tables(): Promise<readonly TableSize[]>;
  /** Copies all tables in ranges of `pages` pages, three at a time, and returns the row count. */
  copyAll(cut: ExportCut, pages?: number): Promise<number>;
  /** Returns all rows as text, by table. The source is read at the exported snapshot. */
  rowsAt(side: Side, cut: ExportCut): Promise<Record<string, string[]>>;
}

const stepsOf = (sessions: Sessions) => ({
  prepare: prepareClusters.bind(undefined, sessions),
  exportAt: createExport({ sessions }),
  impatientExportAt: createExport({ sessions, timeoutMs: 1000 }),
  copyRange: createCopyRange(sessions),
  createSchema: createSchema.bind(undefined, sessions),
  finishSchema: finishSchema.bind(undefined, sessions),
});

export async function createCopyingPair(options: SamplePairOptions = {}): Promise<CopyingPair> {
  const sample = await createSamplePair(options);
  const sessions = createSessions(createSecretResolver());
  const { source, destination } = sample.pair;
  const pgDump = await samplePgDump();
  const pair: Pair = {
    source,
    destination: { ...destination, settings: { ...destination.settings, pgDump } },
  };
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'run-under-test',
  };
  const steps = stepsOf(sessions);

  const withClient: CopyingPair['withClient'] = async (side, body) => {
    const client = new Client(sample[side].connection(nodeOf[side]));
    client.on('error', () => undefined);
    await client.connect();
    try {
      return await body(client);
    } finally {
      await client.end();
    }
  };
  const tables = () => createListTables(sessions)(pair, 'source', undefined, ctx);
  return {
    sample,
    pair,
    sessions,
    ctx,
    steps,
    withClient,
    sql: async <T extends object>(side: Side, statement: string, values: readonly unknown[] = []) =>
      withClient(side, async (client) => (await client.query<T>(statement, [...values])).rows),
    tables,
    async copyAll(cut, pages = 4) {
      const ranges = rangesOf(await tables(), pages).values();
      let copied = 0;
      const lane = async (): Promise<void> => {
        for (const range of ranges) {
          const { rows } = await steps.copyRange(pair, cut, range, ctx);
          copied += rows;
        }
      };
      await Promise.all([lane(), lane(), lane()]);
      return copied;
    },
    rowsAt: (side, cut) =>
      withClient(side, async (client) => {
        await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ');
        if (side === 'source') await client.query(`SET TRANSACTION SNAPSHOT '${cut.snapshot.id}'`);
        const found: Record<string, string[]> = {};
        for (const { table } of await tables()) {
          const { rows } = await client.query<{ row: string }>(
            `SELECT t::text AS row FROM ONLY ${table} t ORDER BY t::text COLLATE "C"`,
          );
          found[table] = rows.map((r) => r.row);
        }
        return found;
      }),
  };
}

export function rangesOf(tables: readonly TableSize[], pages: number): TableRange[] {
  return tables.flatMap(({ table, pages: all }) => {
    const starts = Array.from({ length: Math.max(1, Math.ceil(all / pages)) }, (_, i) => i * pages);
    return starts.map((from, index) => ({
      table,
      from,
      ...(index < starts.length - 1 && { below: from + pages }),
    }));
  });
}

/** Describes the first differing row of each table, which keeps failure output short. */
export function differences(found: Record<string, string[]>, wanted: Record<string, string[]>): string[] {
  return Object.keys({ ...found, ...wanted }).flatMap((table) => {
    const [some, others] = [found[table] ?? [], wanted[table] ?? []];
    const at = others.findIndex((row, index) => row !== some[index]);
    if (at < 0 && some.length === others.length) return [];
    return [
      `${table}: ${some.length} rows, ${others.length} wanted: ${some[at] ?? 'none'} | ${others[at] ?? 'none'}`,
    ];
  });
}

/** A schema with most kinds of object, and values that are easily corrupted in text form. */
export const richSchema = String.raw`
  CREATE ROLE owner_group NOLOGIN;
  CREATE ROLE app LOGIN PASSWORD 'app' CONNECTION LIMIT 7 VALID UNTIL '2099-01-01';
  CREATE ROLE reader LOGIN NOINHERIT;
  CREATE ROLE boss SUPERUSER LOGIN;
  COMMENT ON ROLE app IS 'the application';
  GRANT owner_group TO app WITH ADMIN TRUE, INHERIT FALSE, SET TRUE;
  GRANT owner_group TO reader WITH INHERIT TRUE, SET FALSE GRANTED BY app;
  GRANT pg_monitor TO reader;
  ALTER ROLE app SET search_path = "$user", public, "odd, schema";
  ALTER ROLE app IN DATABASE postgres SET work_mem = '65536kB';
  ALTER ROLE reader SET "my.setting" = 'a=b, ''c''';
  ALTER DATABASE postgres SET timezone = 'Asia/Tokyo';
  ALTER DATABASE postgres SET search_path = '';
  REVOKE TEMPORARY ON DATABASE postgres FROM PUBLIC;
  GRANT CREATE ON DATABASE postgres TO app WITH GRANT OPTION;
  CREATE SCHEMA "odd, schema" AUTHORIZATION app;
  CREATE TYPE public.mood AS ENUM ('sad', 'ok', 'happy');
  CREATE TYPE public.pair AS (a int, b text);
  CREATE DOMAIN public.positive AS numeric CHECK (VALUE > 0);
  CREATE FUNCTION public.twice(x int) RETURNS int LANGUAGE sql IMMUTABLE BEGIN ATOMIC SELECT x * 2; END;
  CREATE TABLE public.rich (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    number numeric, double float8, at timestamptz, span interval, raw bytea, doc jsonb, list text[], grid int[],
    feeling public.mood, both_ public.pair, amount public.positive, price money, words text, ip inet, bits bit varying,
    period tstzrange, doubled int GENERATED ALWAYS AS (public.twice(id::int)) STORED,
    class regclass, "Odd ""Name" text NOT NULL DEFAULT '', made timestamptz DEFAULT clock_timestamp()
  );
  CREATE INDEX rich_words ON public.rich (words);
  INSERT INTO public.rich (number, double, at, span, raw, doc, list, grid, feeling, both_, amount, price, words, ip, bits, period, class)
  VALUES
    (1.10, '-0', 'infinity', '1 mon 2 days 03:04:05.678901', '\x00ff5c', '{"a": [1, null, "\\n"]}', '{a,NULL,"b c","\"q\"",""}',
     '[2:3]={1,2}', 'happy', '(1,"x,y")', 0.0000001, 12.34, E'tab\tline\nback\\slash\\N', '::1/64', B'101', '[2020-01-01,infinity)', 'pg_class'),
    (1.100, 'NaN', '-infinity', '-1 year', '', 'null', '{}', NULL, NULL, '(,)', 'NaN', -0.01, '', NULL, '', 'empty', NULL),
    ('NaN', '-Infinity', '0044-03-15 12:00:00.000001+00 BC', NULL, NULL, NULL, NULL, NULL, 'sad', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
    (1e-30, 0.1::float4, '2020-02-28 00:00:00.5+14', 'P0D', E'\\134', '"\u00e4"', '{{a,b},{c,d}}', '{}', 'ok', ROW(3, '\,"'), 3, 0, E'\r\b\f\vä€😀 ', '10.0.0.0/8', B'0', NULL, NULL);
  CREATE TABLE public.part (id int, region text, v numeric, PRIMARY KEY (region, id)) PARTITION BY LIST (region);
  CREATE TABLE public.part_eu PARTITION OF public.part FOR VALUES IN ('eu');
  CREATE TABLE "odd, schema"."part ""us" PARTITION OF public.part FOR VALUES IN ('us') PARTITION BY RANGE (id);
  CREATE TABLE "odd, schema".us_low PARTITION OF "odd, schema"."part ""us" FOR VALUES FROM (0) TO (100);
  CREATE TABLE "odd, schema".us_high PARTITION OF "odd, schema"."part ""us" DEFAULT;
  INSERT INTO public.part SELECT i, CASE i % 2 WHEN 0 THEN 'eu' ELSE 'us' END, i / 7.0 FROM generate_series(1, 300) i;
  CREATE TABLE public.parent (id int PRIMARY KEY, t text);
  CREATE TABLE public.child (extra text, PRIMARY KEY (id)) INHERITS (public.parent);
  INSERT INTO public.parent VALUES (1, 'parent');
  INSERT INTO public.child VALUES (2, 'child', 'x');
  CREATE TABLE public.account (id int PRIMARY KEY, balance bigint NOT NULL, filler text);
  INSERT INTO public.account SELECT i, i, repeat('x', 200) FROM generate_series(1, 2000) i;
  ALTER TABLE public.account OWNER TO app;
  GRANT SELECT ON public.account TO reader;
  CREATE TABLE public.entry (id bigserial PRIMARY KEY, account int NOT NULL REFERENCES public.account, at timestamptz DEFAULT now());
  INSERT INTO public.entry (account) SELECT i FROM generate_series(1, 500) i;
  CREATE TABLE public.nothing ();
  INSERT INTO public.nothing DEFAULT VALUES;
  CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE EXCEPTION 'fired;'; END$$;
  CREATE TRIGGER refuse BEFORE DELETE ON public.part_eu FOR EACH ROW EXECUTE FUNCTION public.refuse();
  CREATE TRIGGER refuse_truncate BEFORE TRUNCATE ON public.account EXECUTE FUNCTION public.refuse();
  CREATE VIEW public.balances AS SELECT sum(balance) AS total FROM public.account;
  CREATE PUBLICATION users_own FOR TABLE public.account;
`;
