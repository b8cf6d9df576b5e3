import type { ClientBase } from 'pg';
import type { ClusterSpec, Direction } from '../../../core/index.js';
import { bookkeeping, fenceSchema } from '../server/objects.js';
import { onPrimary } from '../server/primary.js';
import { isOurSchema, relationExists, scalar, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';

/** What a migration makes on either side has a name of this file or of `objects.ts`; `residue` lists what is left. */
export const factTable = `${bookkeeping}.fact`;
export const ddlGuard = 'rollgate_ddl_guard';

/** One for each direction: a table that both sides publish would send its rows round for ever. */
export const markerTable = (direction: Direction): string => `${bookkeeping}.marker_${direction}`;

/**
 * A migration that was begun before publications were muted has this one for both directions, in the one publication of each.
 * Nothing of it is ever mute: both of its servers know origins. It ends as it began.
 */
export const formerMarkerTable = `${bookkeeping}.marker`;

export const isOfFormerKind = (client: ClientBase): Promise<boolean> =>
  relationExists(client, formerMarkerTable);

/** Where the markers of a direction are, on both sides. */
export const markersOf = async (client: ClientBase, direction: Direction): Promise<string> =>
  (await isOfFormerKind(client)) ? formerMarkerTable : markerTable(direction);

/** application_name of the session that holds a snapshot. */
export const holdPrefix = 'rollgate hold ';

/** SQL: whether a schema of that name holds what is the user's; `rollgate`, where canaries are, is among it. */
export const isUserSchema = (name: string): string =>
  `(${name} !~ '^pg_' AND ${name} NOT IN ('information_schema', '${bookkeeping}', '${fenceSchema}'))`;

/** SQL: whether an object belongs to an extension, which makes it by itself. */
export const isOfExtension = (catalog: string, oid: string): string =>
  `EXISTS (SELECT FROM pg_depend x WHERE x.classid = '${catalog}'::regclass AND x.objid = ${oid} AND x.deptype = 'e')`;

/**
 * SQL: `c` and `n` are the user's tables that hold rows of their own, partitions among them; temporary ones end with
 * their session. https://www.postgresql.org/docs/18/catalog-pg-class.html
 */
export const userTables = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
   AND c.relkind = 'r' AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')}`;

/** SQL: the name of relation `c` in schema `n`, quoted where it must be. */
export const relationName = "format('%I.%I', n.nspname, c.relname)";

/** An SQL expression for a qualified name that is always quoted, so that all server versions spell it alike. */
export const quotedName = (schema = 'n.nspname', table = 'c.relname'): string =>
  `'"' || replace(${schema}, '"', '""') || '"."' || replace(${table}, '"', '""') || '"'`;

/** Ranges that have been copied: on the side that receives the copy. */
export const copiedTable = `${bookkeeping}.copied`;

/** Fact on the side that receives the copy: the position of the export that its rows belong to. */
export const copyOf = 'copy-of';
/** The same for whoever copies by lesser rights, who keeps it as it is until the transaction ends. */
export const receivedFunction = `${bookkeeping}.received()`;

/** By this comment on a schema or a publication we know that it is ours to use and to drop. */
export const mark = 'rollgate migration';

/**
 * Make our schema and its tables on one side; idempotent.
 * @param former the other side has {@link formerMarkerTable}
 * @throws SYSTEM_REFUSED when a schema of that name is not ours
 */
export const makeBookkeeping = (sessions: Sessions, cluster: ClusterSpec, former = false): Promise<void> =>
  onPrimary(sessions, cluster, (client) =>
    inTurn(client, async () => {
      if (await hasBookkeeping(client)) return;
      const markers = (former ? [formerMarkerTable] : [markerTable('forward'), markerTable('back')]).map(
        (table) =>
          `CREATE TABLE ${table} (name text PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp());`,
      );
      // What the owner's default privileges would give away is taken back.
      await client.query(`
        CREATE SCHEMA ${bookkeeping};
        COMMENT ON SCHEMA ${bookkeeping} IS '${mark}';
        ${markers.join(' ')}
        CREATE TABLE ${factTable} (name text PRIMARY KEY, value jsonb NOT NULL);
        CREATE TABLE ${copiedTable} (
          "table" text, from_page bigint, below_page bigint, rows bigint NOT NULL, bytes bigint NOT NULL,
          PRIMARY KEY ("table", from_page)
        );
        ALTER TABLE ${copiedTable} ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own ON ${copiedTable} USING (EXISTS (
          SELECT FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass("table") AND pg_has_role(relowner, 'USAGE')));
        CREATE FUNCTION ${receivedFunction} RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
          AS $$SELECT value ->> 'position' FROM ${factTable} WHERE name = '${copyOf}' FOR SHARE$$;
        REVOKE ALL ON SCHEMA ${bookkeeping} FROM PUBLIC;
        REVOKE ALL ON FUNCTION ${receivedFunction} FROM PUBLIC;
        REVOKE ALL ON ALL TABLES IN SCHEMA ${bookkeeping} FROM PUBLIC`);
    }),
  );

/** Remove all of it from one side; idempotent. @throws SYSTEM_REFUSED when a schema of that name is not ours */
export const dropBookkeeping = (sessions: Sessions, cluster: ClusterSpec): Promise<void> =>
  onPrimary(sessions, cluster, (client) =>
    inTurn(client, async () => {
      if (await hasBookkeeping(client)) await client.query(`DROP SCHEMA ${bookkeeping} CASCADE`);
    }),
  );

/** Whether our schema is there. @throws SYSTEM_REFUSED when a schema of that name is not ours */
export const hasBookkeeping = (client: ClientBase): Promise<boolean> =>
  isOurSchema(
    client,
    bookkeeping,
    mark,
    `Rename the schema ${bookkeeping}. rollgate needs this name for its own tables during a major upgrade.`,
  );

/**
 * A transaction during which no other attempt of ours is where this one is. An advisory lock would be anybody's to take;
 * this catalog only a superuser may lock, and nobody but CREATE TRANSFORM writes it.
 */
export const inTurn = <T>(client: ClientBase, body: () => Promise<T>): Promise<T> =>
  transaction(client, async () => {
    await client.query('LOCK TABLE pg_catalog.pg_transform IN SHARE ROW EXCLUSIVE MODE');
    return body();
  });

/** `undefined`: not recorded, or there is no bookkeeping yet. In the transaction of the caller. */
export const readFact = async <T>(client: ClientBase, name: string): Promise<T | undefined> =>
  (await hasBookkeeping(client))
    ? scalar<T>(client, `SELECT value FROM ${factTable} WHERE name = $1`, [name])
    : undefined;

/** In the transaction of the caller, together with the effect that it records. */
export async function writeFact(client: ClientBase, name: string, value: unknown): Promise<void> {
  await client.query(
    `INSERT INTO ${factTable} (name, value) VALUES ($1, $2)
       ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
    [name, JSON.stringify(value)],
  );
}

/** Forget facts by their names; in the transaction of the caller. */
export async function dropFacts(client: ClientBase, names: readonly string[]): Promise<void> {
  await client.query(`DELETE FROM ${factTable} WHERE name = ANY($1)`, [names]);
}

/**
 * SQL: nothing on the server writes down the statements of this transaction, because a secret is in their text. Needs
 * a superuser. https://www.postgresql.org/docs/17/runtime-config-logging.html
 */
export const unlogged = `
  SET LOCAL log_statement = 'none';
  SET LOCAL log_duration = off;
  SET LOCAL log_min_duration_statement = -1;
  SET LOCAL log_min_duration_sample = -1;
  SET LOCAL log_transaction_sample_rate = 0;
  SET LOCAL log_min_error_statement = 'panic';
  SET LOCAL pg_stat_statements.track_utility = off`;
